package org.pgregent.pg.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class ConnInfoResolveTest {

    @Test
    void parsesKeywordsUrlsAndEnvironmentVariables() {
        assertThat(ConnInfo.resolve("host=a port = 1 user='b c' password=p dbname=d", Map.of()))
                .isEqualTo(new ConnInfo("a", 1, "b c", Optional.of("p"), "d"));
        assertThat(ConnInfo.resolve("postgres://u:p%40@h:7/d", Map.of()))
                .isEqualTo(new ConnInfo("h", 7, "u", Optional.of("p@"), "d"));
        assertThat(ConnInfo.resolve("", Map.of("PGHOST", "h", "PGPORT", "9", "PGUSER", "u", "PGPASSWORD", "p")))
                .isEqualTo(new ConnInfo("h", 9, "u", Optional.of("p"), "postgres"));
    }

    @Test
    void errorsForMalformedInputOmitThePassword() {
        assertThatThrownBy(() -> ConnInfo.resolve("postgres://u:s3cret@ h", Map.of()))
                .isInstanceOf(IllegalArgumentException.class)
                .message()
                .doesNotContain("s3cret");
        assertThatThrownBy(() -> ConnInfo.resolve("what s3cret", Map.of()))
                .isInstanceOf(IllegalArgumentException.class)
                .message()
                .doesNotContain("s3cret");
    }

    @Test
    void aStrayWordBeforeAKeywordIsRefused() {
        assertThatThrownBy(() -> ConnInfo.resolve("what host=a", Map.of())).hasMessageContaining("must be a URL");
    }

    @Test
    void aBackslashEscapesInPlainAndLongQuotedValues() {
        String name = "x".repeat(50_000);
        assertThat(ConnInfo.resolve("host=a password=p\\ q user='\\'" + name + "'", Map.of()))
                .isEqualTo(new ConnInfo("a", 5432, "'" + name, Optional.of("p q"), "postgres"));
    }

    @Test
    void aDirectoryAsHostSelectsAUnixSocket() {
        assertThat(ConnInfo.resolve("host=/run/postgresql port=7", Map.of()).socket())
                .contains(Path.of("/run/postgresql/.s.PGSQL.7"));
        assertThat(ConnInfo.resolve("postgres://u@/d?host=/run/postgresql", Map.of()))
                .isEqualTo(new ConnInfo("/run/postgresql", 5432, "u", Optional.empty(), "d"));
        assertThat(ConnInfo.resolve("postgres://u:p@%2Frun%2Fpostgresql:7/d", Map.of()))
                .isEqualTo(new ConnInfo("/run/postgresql", 7, "u", Optional.of("p"), "d"));
        assertThat(ConnInfo.resolve("host=a", Map.of()).socket()).isEmpty();
    }

    /** Like libpq, a DSN without a host uses the Unix socket; if the socket does not exist, it uses localhost. */
    @Test
    void defaultsToTheUnixSocketIfItExists() throws Exception {
        Path socket = Files.createTempFile(Path.of("/tmp"), ".s.PGSQL.", "");
        int port = 70_000 + (int) (ProcessHandle.current().pid() % 10_000);
        Path named = Files.move(socket, Path.of("/tmp/.s.PGSQL." + port));
        try {
            assertThat(ConnInfo.resolve("port=" + port, Map.of()).socket()).contains(named);
        } finally {
            Files.delete(named);
        }
        assertThat(ConnInfo.resolve("port=" + port, Map.of()).host()).isEqualTo("localhost");
    }
}
