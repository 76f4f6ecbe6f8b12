package org.pgregent.pg.process;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.testkit.TestedPostgres;

class PgVersionsTest {

    @Test
    void anUntestedVersionIsNamedInAWarning() {
        assertThat(TestedPostgres.VERSIONS)
                .allSatisfy(version -> assertThat(PgVersions.warning(version)).isEmpty());
        assertThat(PgVersions.warning(20))
                .contains("PostgreSQL 20 is untested: pgregent is tested with versions 13 to 19");
        assertThat(PgVersions.warning(12)).isPresent();
    }

    @Test
    void prefersTheNewestInstalledVersionInAnyLocation(@TempDir Path usr) throws Exception {
        for (String directory : List.of("lib/postgresql/9.6", "lib/postgresql/15", "pgsql-18", "lib/postgresql/17")) {
            Files.createDirectories(usr.resolve(directory));
        }
        assertThat(Programs.installed(usr))
                .map(directory -> usr.relativize(directory).toString())
                .containsExactly(
                        "pgsql-18/bin", "lib/postgresql/17/bin", "lib/postgresql/15/bin", "lib/postgresql/9.6/bin");
    }

    @Test
    void allProgramsMatchTheVersionOfPostgresInPath(@TempDir Path directory) throws Exception {
        Path path = Files.createDirectories(directory.resolve("path"));
        Path old = Files.createDirectories(directory.resolve("15")).toRealPath();
        Path newest = Files.createDirectories(directory.resolve("18"));
        for (Path bin : List.of(old, newest)) {
            assertThat(Files.createFile(bin.resolve("postgres")).toFile().setExecutable(true))
                    .isTrue();
        }
        Files.createSymbolicLink(path.resolve("postgres"), old.resolve("postgres"));
        assertThat(Programs.serversFirst(List.of(path, newest, old), "postgres"))
                .startsWith(old);
    }
}
