package org.pgregent.launcher;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.pgregent.launcher.config.ConfigException;
import org.pgregent.launcher.config.Document;
import org.pgregent.launcher.config.Key;
import org.pgregent.launcher.config.Kind;
import org.pgregent.launcher.config.LauncherConfig;
import org.pgregent.launcher.config.Schema;
import org.pgregent.launcher.plugin.ProviderCatalog;
import org.pgregent.launcher.plugin.StubProvider;

/** A key that counts as used must change what is read, and one that is said to have no effect must not. */
class KeysTakeEffectTest {

    private static final Document LEAST = Document.of(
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

    /** Values for keys that do not accept any text. */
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
            Map.entry("log.dir", System.getProperty("java.io.tmpdir")));

    /** Keys that are not read by the records, each with its reader and the test for it. */
    private static final Map<String, String> ELSEWHERE = Map.of(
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

    private static final Set<String> OF_TLS = Set.of(
            "restapi.keyfile",
            "restapi.keyfile_password",
            "restapi.cafile",
            "restapi.ciphers",
            "restapi.verify_client",
            "restapi.https_extra_headers");

    private static final Set<String> STORES =
            Set.of("consul", "etcd", "etcd3", "zookeeper", "exhibitor", "kubernetes", "raft");

    private final ProviderCatalog catalog = ProviderCatalog.of(List.of(new StubProvider("zookeeper")));

    KeysTakeEffectTest() throws ConfigException {}

    private static Stream<Key> local() {
        return Schema.local().keys().stream()
                .filter(key -> !key.path().startsWith("bootstrap.dcs"))
                .filter(key -> key.kind() != Kind.SECTION)
                .filter(key -> !STORES.contains(key.path().split("\\.")[0]))
                .filter(key -> !ELSEWHERE.containsKey(key.path()));
    }

    /** The parsed records without their source document, and the settings that override the cluster's. */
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
                        read.store(),
                        read.own(),
                        read.log(),
                        Document.EMPTY));
    }

    private static Document with(Key key, Object value) {
        return LEAST.with(List.of(key.path().split("\\.")), value, "test");
    }

    /** A value other than the default. */
    private static Object sample(Key key) {
        if (SAMPLES.containsKey(key.path())) {
            return SAMPLES.get(key.path());
        }
        return switch (key.kind()) {
            case TEXT ->
                key.choices().stream()
                        .filter(choice -> !choice.equals(key.fallback())
                                && !key.refusedValues().contains(choice))
                        .findFirst()
                        .orElse("else");
            case WHOLE ->
                String.valueOf(Math.max(key.least(), 0)).equals(key.fallback())
                        ? Math.max(key.least(), 0) + 1
                        : Math.max(key.least(), 0);
            case REAL -> 1.5;
            case FLAG -> !Boolean.parseBoolean(key.fallback());
            case LIST, TEXTS, OPTIONS -> List.of("else");
            case MAP, SECTION -> Map.of("some", "else");
            case ANY -> "else";
        };
    }

    @Test
    void aUsedKeyChangesARecord() throws Exception {
        List<Object> least = read(LEAST);
        List<String> idle = new ArrayList<>();
        for (Key key : local().filter(key -> key.use() == Key.Use.USED).toList()) {
            if (read(complete(key)).equals(least)) {
                idle.add(key.path());
            }
        }
        assertThat(idle).as("keys said to be used that change nothing").isEmpty();
    }

    /** Adds the other keys that this one needs to take effect. */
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
        if (OF_TLS.contains(key.path())) {
            Map<String, Object> tls = Map.of("certfile", "/x/cert", "cafile", "/x/ca", "verify_client", "optional");
            return document.with(Map.of("restapi", tls), "test");
        }
        return key.path().startsWith("ctl.keyfile")
                ? document.with(List.of("ctl", "certfile"), "/x/cert", "test")
                : document;
    }

    @Test
    void anUnusedKeyChangesNoRecord() throws Exception {
        List<Object> least = read(LEAST);
        List<String> busy = new ArrayList<>();
        for (Key key : local().filter(key -> key.use() == Key.Use.NONE).toList()) {
            // A node with such a key refuses to create a cluster, so the key has an effect although it changes no
            // record.
            boolean hinders = key.path().startsWith("bootstrap.post_");
            if (!hinders && !read(with(key, sample(key))).equals(least)) {
                busy.add(key.path());
            }
        }
        assertThat(busy).as("keys said to have no effect that have one").isEmpty();
    }
}
