package org.pgregent.operations.generation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.pg.process.Programs;

class UntrustedCodeTest {
    @ParameterizedTest
    @ValueSource(
            strings = {
                "f(); Type: FUNCTION; Schema: public; Owner: app",
                "d; Type: DOMAIN; Schema: public; Owner: app",
                "f\u0085; Type: TABLE; Owner: postgres(); Type: FUNCTION; Schema: public; Owner: app",
                "f(); Type: FUNCTION; Schema: public; Owner: app; Owner: postgres"
            })
    void noNameHidesCodeInADump(String heading, @TempDir Path directory) throws Exception {
        Path dump = Files.writeString(directory.resolve("dump"), """
                -- Name: t; Type: TABLE; Schema: public; Owner: app
                -- Name: g(); Type: FUNCTION; Schema: public; Owner: postgres
                """);
        UntrustedCode.requireNoneInDump(dump, List.of("postgres"));

        Files.writeString(dump, "-- Name: " + heading + "\n", StandardOpenOption.APPEND);
        assertThatThrownBy(() -> UntrustedCode.requireNoneInDump(dump, List.of("postgres")))
                .hasMessageContaining("ordinary user");
    }

    @Test
    @Timeout(60)
    void aCancellationLetsTheServerShutDown(@TempDir Path directory) throws Exception {
        Path server = Files.writeString(directory.resolve("postgres"), """
            #!/bin/sh
            cd "$3"; cat >/dev/null; touch started; sleep 1; touch stopped
            printf '\\t 1: value = "61"\\n'
            """);
        assertThat(server.toFile().setExecutable(true)).isTrue();
        FutureTask<Boolean> check = new FutureTask<>(() -> {
            UntrustedCode.requireNoneInData(new Programs(Optional.of(directory), Map.of()), directory, List.of());
            return true;
        });
        Thread thread = new Thread(check);
        thread.start();
        while (Files.notExists(directory.resolve("started"))) {
            Thread.sleep(10);
        }
        thread.interrupt();

        assertThatThrownBy(check::get).hasCauseInstanceOf(InterruptedException.class);
        assertThat(directory.resolve("stopped")).exists();
    }
}
