package org.pgregent.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.pgregent.config.plugin.ProviderCatalog;
import org.pgregent.config.plugin.StubProvider;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.config.schema.Document;

class WitnessConfigTest {

    private static Map<String, Object> witness() {
        Map<String, Object> document = new HashMap<>();
        document.put("scope", "main");
        document.put("name", "w1");
        document.put("stub", Map.of("embedded", Map.of("id", 3, "data_dir", "/var/lib/quorum/main")));
        document.put("regent", Map.of("witness", true));
        return document;
    }

    private static WitnessConfig parse(Map<String, Object> document) throws ConfigException {
        return WitnessConfig.parse(
                Document.of(document, "test"), ProviderCatalog.of(List.of(new StubProvider("stub"))));
    }

    private static void assertRefused(Map<String, Object> document, String... fragments) {
        assertThatThrownBy(() -> parse(document))
                .isInstanceOf(ConfigException.class)
                .satisfies(e ->
                        assertThat(((ConfigException) e).problems().toString()).contains(fragments));
    }

    @Test
    void needsNoPostgresql() throws Exception {
        WitnessConfig config = parse(witness());
        assertThat(WitnessConfig.isWitness(witness())).isTrue();
        assertThat(config.name().value()).isEqualTo("w1");
        assertThat(config.dataDir()).isEqualTo(Path.of("/var/lib/quorum/main"));
        assertThat(config.own().stateDir()).isEqualTo(Path.of("/var/lib/quorum/.main.regent"));
    }

    @Test
    void unknownKeysGetAHint() throws Exception {
        Map<String, Object> document = witness();
        assertThat(parse(document).hints()).isEmpty();
        document.put("skope", "x");
        document.put("log", Map.of("level", "DEBUG"));
        WitnessConfig config = parse(document);
        assertThat(config.hints())
                .containsExactlyInAnyOrder("skope is not a known key and is ignored: did you mean scope?");
        assertThat(config.log().level()).isEqualTo("DEBUG");
    }

    @Test
    void witnessModeMustBeEnabledExplicitly() throws Exception {
        Map<String, Object> withoutFlag = witness();
        withoutFlag.remove("regent");
        assertThat(WitnessConfig.isWitness(withoutFlag)).isFalse();
        Map<String, Object> both = witness();
        both.put("postgresql", Map.of("data_dir", "/data"));
        assertRefused(both, "regent.witness", "postgresql", "remove one");
    }

    @Test
    void requiresAnEmbeddedDcsServer() {
        Map<String, Object> external = witness();
        external.put("stub", Map.of("hosts", "z1"));
        assertRefused(external, "regent.witness", "stub.embedded");
        Map<String, Object> withoutDataDir = witness();
        withoutDataDir.put("stub", Map.of("embedded", Map.of("id", 3)));
        assertRefused(withoutDataDir, "stub.embedded.data_dir");
        Map<String, Object> withoutName = witness();
        withoutName.remove("name");
        assertRefused(withoutName, "name");
    }
}
