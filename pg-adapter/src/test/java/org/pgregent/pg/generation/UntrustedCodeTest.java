package org.pgregent.pg.generation;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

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
}
