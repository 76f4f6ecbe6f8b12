package org.pgregent.launcher.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.launcher.Logged;
import org.pgregent.launcher.plugin.ProviderCatalog;
import org.pgregent.launcher.plugin.StubProvider;
import org.pgregent.pg.config.PgConfig;

/**
 * Which values of the section {@code postgresql} a node takes from the cluster's configuration, and which of its own override
 * them.
 */
class ServerConfigTest {

    private static final Document FILE = LeastFile.document().with(List.of("postgresql", "database"), "own", "file");

    @TempDir
    static Path programs;

    private static String binDir;

    private static final Map<String, Object> CLUSTERS = Map.of(
            "bin_name",
            Map.of("pg_rewind", "rewind15"),
            "config_base_name",
            "ours",
            "database",
            "theirs",
            "krbsrvname",
            "pg",
            "use_unix_socket",
            true,
            "use_unix_socket_repl",
            "on");

    private final List<PgConfig> taken = new ArrayList<>();
    private final List<String> published = new ArrayList<>();
    private boolean listens = true;

    @BeforeAll
    static void installServer() throws IOException {
        binDir = programs.toString();
        assertThat(Files.createFile(programs.resolve("postgres")).toFile().setExecutable(true))
                .isTrue();
    }

    private static LauncherConfig read(Document document) throws ConfigException {
        return LauncherConfig.parse(document, ProviderCatalog.of(List.of(new StubProvider("zookeeper"))));
    }

    private ServerConfig startedWith(Map<String, Object> clusters) throws ConfigException {
        return new ServerConfig(
                read(FILE),
                new DynamicConfig(Map.of("postgresql", clusters)),
                taken::add,
                () -> listens,
                config -> published.add(config.connUrl()));
    }

    @Test
    void theClustersKeysHoldFromTheStartWhereTheNodeHasNone() throws Exception {
        Map<String, Object> clusters = new LinkedHashMap<>(CLUSTERS);
        clusters.put("bin_dir", binDir);
        PgConfig postgres =
                ClustersKeys.under(read(FILE), ClustersKeys.all(clusters)).postgres();

        assertThat(postgres.folders().binDir()).contains(programs);
        assertThat(postgres.folders().binNames()).containsEntry("pg_rewind", "rewind15");
        assertThat(postgres.folders().confName()).isEqualTo("ours");
        assertThat(postgres.network().socket()).isTrue();
        assertThat(postgres.network().replicationSocket()).isTrue();
        assertThat(postgres.authentication().superuser().options()).containsEntry("krbsrvname", "pg");
        assertThat(postgres.database()).as("the node's own").isEqualTo("own");
    }

    @Test
    void localKeysAreNeverTakenFromTheCluster() throws Exception {
        Map<String, Object> foreign = Map.of(
                "listen",
                "b:9",
                "data_dir",
                "/else",
                "config_dir",
                "/else",
                "pgpass",
                "/else",
                "connect_address",
                "b:9");

        LauncherConfig own = read(FILE);
        assertThat(ClustersKeys.under(own, ClustersKeys.all(foreign))).isEqualTo(own);
    }

    @Test
    void aChangeInTheClusterIsTakenOverOnce() throws Exception {
        ServerConfig config = startedWith(Map.of());
        config.cluster(Map.of());
        assertThat(taken).isEmpty();

        config.cluster(Map.of("bin_dir", binDir));
        config.cluster(Map.of("bin_dir", binDir, "use_slots", true));
        assertThat(taken)
                .singleElement()
                .satisfies(postgres -> assertThat(postgres.folders().binDir()).contains(programs));
    }

    @Test
    void aFolderWithoutAServerIsNotTakenFromTheCluster() throws Exception {
        ServerConfig config = startedWith(Map.of("bin_dir", binDir));
        try (Logged log = new Logged()) {
            config.cluster(Map.of("bin_dir", "/typo", "krbsrvname", "pg"));
            assertThat(log.lines()).singleElement().asString().contains("no program postgres", "/typo");
        }
        assertThat(taken).singleElement().satisfies(postgres -> {
            assertThat(postgres.folders().binDir()).as("as before").contains(programs);
            assertThat(postgres.authentication().superuser().options()).containsEntry("krbsrvname", "pg");
        });
        assertThat(ClustersKeys.under(read(FILE), Map.of("bin_dir", "/typo"))
                        .postgres()
                        .folders()
                        .binDir())
                .as("an agent that starts")
                .isEmpty();
    }

    @Test
    void programAndFileNamesWaitForTheAgentsRestart() throws Exception {
        ServerConfig config = startedWith(Map.of("config_base_name", "ours"));
        try (Logged log = new Logged()) {
            config.cluster(Map.of("config_base_name", "other", "bin_dir", binDir));
            config.cluster(Map.of("config_base_name", "other", "bin_dir", binDir));
            assertThat(log.lines()).singleElement().asString().contains("config_base_name", "restart of this agent");
        }
        assertThat(taken)
                .singleElement()
                .satisfies(postgres -> assertThat(postgres.folders().confName()).isEqualTo("ours"));
    }

    @Test
    void aWrongValueIsNamedAndTheOthersHold() throws Exception {
        try (Logged log = new Logged()) {
            PgConfig postgres = ClustersKeys.under(read(FILE), Map.of("use_unix_socket", "perhaps", "bin_dir", binDir))
                    .postgres();
            assertThat(log.lines()).singleElement().asString().contains("postgresql.use_unix_socket 'perhaps'");
            assertThat(postgres.folders().binDir()).contains(programs);
            assertThat(postgres.network().socket()).isFalse();
        }
    }

    @Test
    void aNewAddressIsPublishedOnlyOnceTheServerListensThere() throws Exception {
        ServerConfig config = startedWith(Map.of());
        listens = false;
        config.own(read(FILE.with(List.of("postgresql", "listen"), "a:7", "file")));
        config.cluster(Map.of());
        assertThat(taken)
                .singleElement()
                .satisfies(postgres -> assertThat(postgres.network().port()).isEqualTo(7));
        assertThat(published).isEmpty();

        listens = true;
        config.cluster(Map.of());
        config.cluster(Map.of());
        assertThat(published).containsExactly("postgres://a:7/own");
    }
}
