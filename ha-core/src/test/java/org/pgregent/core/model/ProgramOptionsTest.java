package org.pgregent.core.model;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.pgregent.core.model.ProgramOptions.Program;

class ProgramOptionsTest {

    private static ProgramOptions basebackup(Object given) {
        return ProgramOptions.of(Program.BASEBACKUP, Map.of("basebackup", given));
    }

    @Test
    void aListAndAMappingAreReadAlike() {
        Map<String, Object> mapping = new LinkedHashMap<>();
        mapping.put("max-rate", "100M");
        mapping.put("verbose", null);
        List<Object> list = List.of(Map.of("max-rate", "100M"), "verbose");

        assertThat(basebackup(mapping).accepted()).containsExactly("max-rate=100M", "verbose");
        assertThat(basebackup(list)).isEqualTo(basebackup(mapping));
        assertThat(basebackup(List.of("max-rate=100M", "verbose"))).isEqualTo(basebackup(mapping));
        assertThat(ProgramOptions.of(Program.REWIND, Map.of("basebackup", list)).accepted())
                .isEmpty();
    }

    @Test
    void anOptionWhoseValueIsNullIsDroppedIfItNeedsOne() {
        ProgramOptions options = basebackup(Collections.singletonMap("max-rate", null));

        assertThat(options.accepted()).isEmpty();
        assertThat(options.refused()).singleElement().asString().contains("'max-rate', which needs a value");
    }

    @Test
    void dropsReservedOptionsAndKeepsTheRest() {
        ProgramOptions options = basebackup(List.of("pgdata=/x", "no-sync", Map.of("host", "h")));

        assertThat(options.accepted()).containsExactly("no-sync");
        assertThat(options.refused())
                .containsExactly(
                        "postgresql.basebackup has 'pgdata',"
                                + " which is reserved for the agent or would interfere with it",
                        "postgresql.basebackup has 'host', which is reserved for the agent or would interfere with it");
    }

    @Test
    void aReservedOptionMayHaveTheValueThatTheAgentUses() {
        assertThat(basebackup(Map.of("wal-method", "stream", "format", "plain")))
                .isEqualTo(new ProgramOptions(List.of(), List.of()));
        assertThat(basebackup(Map.of("wal-method", "none")).refused()).hasSize(1);
    }

    @Test
    void allowsOnlyServerSideCompression() {
        assertThat(basebackup(Map.of("compress", "server-lz4")).accepted()).containsExactly("compress=server-lz4");
        for (Object refused : List.of(Map.of("compress", 5), List.of("compress"), List.of("compress=gzip"))) {
            assertThat(basebackup(refused).accepted()).isEmpty();
            assertThat(basebackup(refused).refused())
                    .singleElement()
                    .asString()
                    .startsWith("postgresql.basebackup has 'compress', which must name a server-side method");
        }
    }

    @Test
    void skipsMalformedOptions() {
        Map<String, Object> nested = new HashMap<>(Map.of("label", List.of(1, 2)));
        List<Object> items = Arrays.asList("", "a\0b", null, nested, List.of("x"), "progress");

        assertThat(basebackup(items).accepted()).containsExactly("progress");
        assertThat(basebackup(items).refused()).hasSize(5);
        assertThat(basebackup(7).refused()).containsExactly("postgresql.basebackup is neither a list nor a mapping");
        assertThat(basebackup("")).isEqualTo(new ProgramOptions(List.of(), List.of()));
    }
}
