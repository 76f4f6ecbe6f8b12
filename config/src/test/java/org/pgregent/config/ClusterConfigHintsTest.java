package org.pgregent.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Map;
import org.junit.jupiter.api.Test;

class ClusterConfigHintsTest {

    @Test
    void reportsEachHintOnlyOnce() {
        ClusterConfigHints hints = new ClusterConfigHints();
        Map<String, Object> wrong = Map.of("postgresql", Map.of("data_dir", "/x"));
        assertThat(hints.logNewWarnings(wrong))
                .singleElement()
                .asString()
                .startsWith("postgresql.data_dir '/x' is a local setting and is ignored");
        assertThat(hints.logNewWarnings(wrong)).isEmpty();
        assertThat(hints.logNewWarnings(Map.of("ttl", 40, "postgresql", Map.of("data_dir", "/x"))))
                .isEmpty();
        assertThat(hints.logNewWarnings(Map.of("postgresql", Map.of("data_dir", "/y"))))
                .hasSize(1);
        assertThat(hints.logNewWarnings(Map.of("ttl", 30))).isEmpty();
    }
}
