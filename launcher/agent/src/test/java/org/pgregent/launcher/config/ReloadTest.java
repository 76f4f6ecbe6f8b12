package org.pgregent.launcher.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.pgregent.launcher.Logged;
import org.pgregent.launcher.plugin.ProviderCatalog;
import org.pgregent.launcher.plugin.StubProvider;

class ReloadTest {

    private static final Document START = LeastFile.document();

    private final List<LauncherConfig> taken = new ArrayList<>();
    private final ProviderCatalog catalog = ProviderCatalog.of(List.of(new StubProvider("zookeeper")));
    private Document file = START;
    private final Reload reload = new Reload(() -> file, catalog, LauncherConfig.parse(START, catalog), taken::add);

    ReloadTest() throws ConfigException {}

    @Test
    void handsOnWhatCanChangeAndKeepsTheRest() {
        file = START.with(
                Map.of(
                        "tags", Map.of("rack", 7),
                        "scope", "other",
                        "postgresql", Map.of("use_pg_rewind", true, "parameters", Map.of("work_mem", "8MB"))),
                "file");
        reload.run();

        assertThat(taken).singleElement().satisfies(config -> {
            assertThat(config.scope()).isEqualTo("main");
            assertThat(config.tags().all()).containsEntry("rack", 7);
            assertThat(config.postgres().parameters()).containsEntry("work_mem", "8MB");
            assertThat(config.postgresql()).isEqualTo(Map.of("use_pg_rewind", true));
        });
    }

    /** A new connection would not have the lease of the present one. */
    @Test
    void theStoresSettingsWaitForTheAgentsRestartAndAreNamed() {
        file = START.with(
                Map.of("zookeeper", Map.of("hosts", List.of("z:2"), "auth_data", Map.of("digest", "u:s3cret"))),
                "file");
        try (Logged log = new Logged()) {
            reload.run();
            assertThat(log.lines())
                    .containsExactly("changed, but in force only after a restart of this agent: zookeeper.hosts,"
                            + " zookeeper.auth_data.digest");
        }
        assertThat(taken)
                .singleElement()
                .satisfies(config -> assertThat(config.store().settings()).containsEntry("hosts", List.of("z:1")));
    }

    @Test
    void aRotatedPasswordIsInForceAtOnce() {
        file = START.with(List.of("postgresql", "authentication", "superuser", "password"), "new", "file");
        reload.run();

        assertThat(taken).singleElement().satisfies(config -> assertThat(
                        config.postgres().authentication().superuser().password())
                .contains("new"));
    }

    @Test
    void addressesAreInForceAtOnce() {
        file = START.with(Map.of("postgresql", Map.of("connect_address", "b:3", "proxy_address", "p:4")), "file");
        reload.run();
        file = START.with(
                Map.of("postgresql", Map.of("connect_address", "b:5", "proxy_address", "p:6", "listen", "c:5")),
                "file");
        reload.run();

        assertThat(taken)
                .extracting(LauncherConfig::connUrl)
                .containsExactly("postgres://b:3/postgres", "postgres://b:5/postgres");
        assertThat(taken)
                .extracting(LauncherConfig::proxyUrl)
                .containsExactly(Optional.of("postgres://p:4/postgres"), Optional.of("postgres://p:6/postgres"));
        assertThat(taken.get(1).postgres().network().listen()).containsExactly("c");
    }

    @Test
    void anInvalidConfigurationIsRefusedAsAWhole() {
        file = START.with(Map.of("tags", Map.of("rack", 7), "postgresql", Map.of("listen", "10.0.0.1:port")), "file");
        reload.run();
        assertThat(taken).isEmpty();

        file = START.with(Map.of("tags", Map.of("rack", 8)), "file");
        reload.run();
        assertThat(taken)
                .singleElement()
                .satisfies(config -> assertThat(config.tags().all()).containsEntry("rack", 8));
    }

    @Test
    void anUnchangedConfigurationLogsPatronisLine() {
        try (Logged log = new Logged()) {
            reload.run();
            assertThat(log.lines()).containsExactly("No local configuration items changed.");
        }
    }
}
