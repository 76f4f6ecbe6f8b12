package org.pgregent.launcher;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.pgregent.config.LauncherConfig;
import org.pgregent.config.plugin.ProviderCatalog;
import org.pgregent.config.plugin.StubProvider;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.config.schema.Document;
import org.pgregent.config.schema.Key;
import org.pgregent.config.schema.Kind;
import org.pgregent.config.schema.Schema;

/**
 * Checks the schema against the parser: a key marked as used must change the parsed configuration, and a key marked as
 * having no effect must not.
 */
class KeysTakeEffectTest {

    private static final Document MINIMAL = Document.of(
            Map.of(
                    "scope", "main",
                    "name", "n1",
                    "restapi", Map.of("listen", "a:1"),
                    "bootstrap", Map.of("dcs", Map.of("ttl", 30)),
                    "zookeeper", Map.of("hosts", List.of("z:1")),
                    "postgresql",
                            Map.of(
                                    "listen",
                                    "a:2",
                                    "data_dir",
                                    "/x/y",
                                    "authentication",
                                    Map.of(
                                            "superuser",
                                            Map.of("username", "u"),
                                            "replication",
                                            Map.of("username", "r"),
                                            "rewind",
                                            Map.of("username", "w")))),
            "test");

    /** Sample values for keys that do not accept arbitrary text. */
    private static final Map<String, Object> SAMPLES = Map.ofEntries(
            Map.entry("regent.state_dir", "/x/s"),
            Map.entry("restapi.listen", "b:3"),
            Map.entry("restapi.connect_address", "b:3"),
            Map.entry("restapi.certfile", "/x/cert"),
            Map.entry("restapi.keyfile", "/x/key"),
            Map.entry("restapi.cafile", "/x/ca"),
            Map.entry("restapi.ciphers", "HIGH"),
            Map.entry("ctl.certfile", "/x/cert"),
            Map.entry("ctl.keyfile", "/x/key"),
            Map.entry("postgresql.listen", "b:3"),
            Map.entry("postgresql.connect_address", "b:3"),
            Map.entry("postgresql.data_dir", "/x/z"),
            Map.entry("postgresql.config_dir", "/x/c"),
            Map.entry("postgresql.bin_dir", "/x/b"),
            Map.entry("postgresql.pgpass", "/x/p"),
            Map.entry("regent.minimum_ttl", 7),
            Map.entry("regent.webhook", "https://alerts.example.com/hook"),
            Map.entry("regent.drain_timeout", "500ms"),
            Map.entry("regent.poolers", List.of(Map.of("console", "host=b"))),
            Map.entry("log.dir", System.getProperty("java.io.tmpdir")));

    /**
     * Configuration keys that this test skips because they are not parsed into {@link LauncherConfig}. Each value names
     * the code that reads the key instead, or the test that covers it.
     */
    private static final Map<String, String> READ_ELSEWHERE = Map.of(
            "regent.witness", "Main: WitnessConfigTest",
            "ctl.insecure", "regentctl, by ClientConfig",
            "ctl.authentication.username", "regentctl, by ClientConfig",
            "ctl.authentication.password", "regentctl, by ClientConfig",
            "ctl.cacert", "regentctl, by ClientConfig",
            "regent.plugins", "ProviderCatalog, before the records are read",
            "postgresql.name", "only where name is missing: OldLayoutsTest",
            "postgresql.superuser", "OldLayouts, before the records are read",
            "postgresql.replication", "OldLayouts, before the records are read",
            "postgresql.pg_rewind", "OldLayouts, before the records are read");

    private static final Set<String> TLS_KEYS = Set.of(
            "restapi.keyfile",
            "restapi.keyfile_password",
            "restapi.cafile",
            "restapi.ciphers",
            "restapi.verify_client",
            "restapi.verify_members",
            "restapi.https_extra_headers");

    private static final Set<String> DCS_SECTIONS =
            Set.of("consul", "etcd", "etcd3", "zookeeper", "exhibitor", "kubernetes", "raft");

    private final ProviderCatalog catalog = ProviderCatalog.of(List.of(new StubProvider("zookeeper")));

    KeysTakeEffectTest() throws ConfigException {}

    private static Stream<Key> local() {
        return Schema.local().keys().stream()
                .filter(key -> !key.path().startsWith("bootstrap.dcs"))
                .filter(key -> key.kind() != Kind.SECTION)
                .filter(key -> !DCS_SECTIONS.contains(key.path().split("\\.")[0]))
                .filter(key -> !READ_ELSEWHERE.containsKey(key.path()));
    }

    /**
     * Parses the configuration and returns its settings as a list, so that two configurations can be compared with
     * equals. The list includes the local {@code postgresql} overrides. It omits the raw document, which would differ
     * even for a key that has no effect.
     */
    private List<Object> read(Document document) throws ConfigException {
        LauncherConfig read = LauncherConfig.parse(document, catalog);
        return List.of(
                read.postgresql(),
                read.proxyUrl(),
                read.watchdog(),
                new LauncherConfig(
                        read.scope(),
                        read.namespace(),
                        read.name(),
                        read.rest(),
                        read.postgres(),
                        read.tags(),
                        read.bootstrap(),
                        read.dcs(),
                        read.regent(),
                        read.log(),
                        Document.EMPTY));
    }

    private static Document with(Key key, Object value) {
        return MINIMAL.with(List.of(key.path().split("\\.")), value, "test");
    }

    /** Returns a valid value for the key that differs from its default. */
    private static Object sample(Key key) {
        if (SAMPLES.containsKey(key.path())) {
            return SAMPLES.get(key.path());
        }
        return switch (key.kind()) {
            case TEXT ->
                key.choices().stream()
                        .filter(choice -> !choice.equals(key.defaultValue())
                                && !key.refusedValues().contains(choice))
                        .findFirst()
                        .orElse("else");
            case WHOLE ->
                String.valueOf(Math.max(key.min(), 0)).equals(key.defaultValue())
                        ? Math.max(key.min(), 0) + 1
                        : Math.max(key.min(), 0);
            case REAL -> 1.5;
            case FLAG -> !Boolean.parseBoolean(key.defaultValue());
            case LIST, TEXTS, OPTIONS -> List.of("else");
            case MAP, SECTION -> Map.of("some", "else");
            case ANY -> "else";
        };
    }

    @Test
    void aUsedKeyChangesARecord() throws Exception {
        List<Object> baseline = read(MINIMAL);
        List<String> withoutEffect = new ArrayList<>();
        for (Key key : local().filter(key -> key.use() == Key.Use.USED).toList()) {
            if (read(complete(key)).equals(baseline)) {
                withoutEffect.add(key.path());
            }
        }
        assertThat(withoutEffect)
                .as("keys that are marked as used but change nothing")
                .isEmpty();
    }

    /** Returns a configuration with a sample value for the key, plus any other keys that it needs to take effect. */
    private static Document complete(Key key) {
        Document document = with(key, sample(key));
        if (key.path().equals("bootstrap.method")) {
            return document.with(List.of("bootstrap", "else", "command"), "x", "test");
        }
        String section = key.path().split("\\.")[0];
        if (key.path().startsWith(section + ".authentication")
                && Set.of("restapi", "ctl").contains(section)) {
            return document.with(
                    Map.of(section, Map.of("authentication", Map.of("username", "else", "password", "else"))), "test");
        }
        if (TLS_KEYS.contains(key.path())) {
            Map<String, Object> tls = Map.of("certfile", "/x/cert", "cafile", "/x/ca", "verify_client", "optional");
            return document.with(Map.of("restapi", tls), "test");
        }
        return key.path().startsWith("ctl.keyfile")
                ? document.with(List.of("ctl", "certfile"), "/x/cert", "test")
                : document;
    }

    @Test
    void anUnusedKeyChangesNoRecord() throws Exception {
        List<Object> baseline = read(MINIMAL);
        List<String> withEffect = new ArrayList<>();
        for (Key key : local().filter(key -> key.use() == Key.Use.NONE).toList()) {
            // Skip bootstrap.post_bootstrap and bootstrap.post_init, which the parser always reads.
            boolean alwaysParsed = key.path().startsWith("bootstrap.post_");
            if (!alwaysParsed && !read(with(key, sample(key))).equals(baseline)) {
                withEffect.add(key.path());
            }
        }
        assertThat(withEffect)
                .as("keys that are marked as having no effect but change the configuration")
                .isEmpty();
    }
}
