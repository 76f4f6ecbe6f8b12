package org.pgregent.config;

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
import org.pgregent.config.plugin.ProviderCatalog;
import org.pgregent.config.plugin.StubProvider;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.config.schema.Document;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.pg.config.PgConfig;

/**
 * Tests which {@code postgresql} settings a node takes from the dynamic configuration in the DCS, and which local
 * settings override them.
 */
class ServerConfigTest {

    private static final Document FILE =
            MinimalConfig.document().with(List.of("postgresql", "database"), "own", "file");

    @TempDir
    static Path programs;

    private static String binDir;

    private static final Map<String, Object> DYNAMIC = Map.of(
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

    private final List<PgConfig> applied = new ArrayList<>();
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

    private ServerConfig startedWith(Map<String, Object> dynamic) throws ConfigException {
        return new ServerConfig(
                read(FILE),
                new DynamicConfig(Map.of("postgresql", dynamic)),
                applied::add,
                () -> listens,
                config -> published.add(config.connUrl()));
    }

    @Test
    void dynamicSettingsApplyAtStartupUnlessSetLocally() throws Exception {
        Map<String, Object> dynamic = new LinkedHashMap<>(DYNAMIC);
        dynamic.put("bin_dir", binDir);
        PgConfig postgres = ClusterWideDefaults.applyTo(read(FILE), ClusterWideDefaults.all(dynamic))
                .postgres();

        assertThat(postgres.directories().binDir()).contains(programs);
        assertThat(postgres.directories().binNames()).containsEntry("pg_rewind", "rewind15");
        assertThat(postgres.directories().confName()).isEqualTo("ours");
        assertThat(postgres.network().socket()).isTrue();
        assertThat(postgres.network().replicationSocket()).isTrue();
        assertThat(postgres.authentication().superuser().options()).containsEntry("krbsrvname", "pg");
        assertThat(postgres.database()).as("the local setting takes precedence").isEqualTo("own");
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

        LauncherConfig local = read(FILE);
        assertThat(ClusterWideDefaults.applyTo(local, ClusterWideDefaults.all(foreign)))
                .isEqualTo(local);
    }

    @Test
    void aDynamicChangeIsAppliedOnce() throws Exception {
        ServerConfig config = startedWith(Map.of());
        config.applyDynamic(Map.of());
        assertThat(applied).isEmpty();

        config.applyDynamic(Map.of("bin_dir", binDir));
        config.applyDynamic(Map.of("bin_dir", binDir, "use_slots", true));
        assertThat(applied).singleElement().satisfies(postgres -> assertThat(
                        postgres.directories().binDir())
                .contains(programs));
    }

    @Test
    void aDynamicBinDirWithoutPostgresIsIgnored() throws Exception {
        ServerConfig config = startedWith(Map.of("bin_dir", binDir));
        try (LogCapture log = new LogCapture()) {
            config.applyDynamic(Map.of("bin_dir", "/typo", "krbsrvname", "pg"));
            assertThat(log.lines()).singleElement().asString().contains("no program postgres", "/typo");
        }
        assertThat(applied).singleElement().satisfies(postgres -> {
            assertThat(postgres.directories().binDir())
                    .as("the previous bin_dir")
                    .contains(programs);
            assertThat(postgres.authentication().superuser().options()).containsEntry("krbsrvname", "pg");
        });
        assertThat(ClusterWideDefaults.applyTo(read(FILE), Map.of("bin_dir", "/typo"))
                        .postgres()
                        .directories()
                        .binDir())
                .as("bin_dir at agent startup")
                .isEmpty();
    }

    @Test
    void programAndFileNamesWaitForTheAgentsRestart() throws Exception {
        ServerConfig config = startedWith(Map.of("config_base_name", "ours"));
        try (LogCapture log = new LogCapture()) {
            config.applyDynamic(Map.of("config_base_name", "other", "bin_dir", binDir));
            config.applyDynamic(Map.of("config_base_name", "other", "bin_dir", binDir));
            assertThat(log.lines()).singleElement().asString().contains("config_base_name", "restart of this agent");
        }
        assertThat(applied).singleElement().satisfies(postgres -> assertThat(
                        postgres.directories().confName())
                .isEqualTo("ours"));
    }

    @Test
    void anInvalidValueIsLoggedAndTheOthersApply() throws Exception {
        try (LogCapture log = new LogCapture()) {
            PgConfig postgres = ClusterWideDefaults.applyTo(
                            read(FILE), Map.of("use_unix_socket", "perhaps", "bin_dir", binDir))
                    .postgres();
            assertThat(log.lines()).singleElement().asString().contains("postgresql.use_unix_socket 'perhaps'");
            assertThat(postgres.directories().binDir()).contains(programs);
            assertThat(postgres.network().socket()).isFalse();
        }
    }

    @Test
    void aNewAddressIsPublishedOnlyOnceTheServerListensThere() throws Exception {
        ServerConfig config = startedWith(Map.of());
        listens = false;
        config.local(read(FILE.with(List.of("postgresql", "listen"), "a:7", "file")));
        config.applyDynamic(Map.of());
        assertThat(applied)
                .singleElement()
                .satisfies(postgres -> assertThat(postgres.network().port()).isEqualTo(7));
        assertThat(published).isEmpty();

        listens = true;
        config.applyDynamic(Map.of());
        config.applyDynamic(Map.of());
        assertThat(published).containsExactly("postgres://a:7/own");
    }
}
