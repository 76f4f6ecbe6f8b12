package org.pgregent.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.pgregent.config.plugin.ProviderCatalog;
import org.pgregent.config.plugin.StubProvider;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.config.schema.Document;

class ConfigReloaderTest {

    private static final Document START = MinimalConfig.document();

    private final List<LauncherConfig> applied = new ArrayList<>();
    private final ProviderCatalog catalog = ProviderCatalog.of(List.of(new StubProvider("zookeeper")));
    private Document file = START;
    private final ConfigReloader reload =
            new ConfigReloader(() -> file, catalog, LauncherConfig.parse(START, catalog), applied::add);

    ConfigReloaderTest() throws ConfigException {}

    @Test
    void appliesOnlyReloadableSettings() {
        file = START.with(
                Map.of(
                        "tags", Map.of("rack", 7),
                        "scope", "other",
                        "postgresql", Map.of("use_pg_rewind", true, "parameters", Map.of("work_mem", "8MB"))),
                "file");
        reload.run();

        assertThat(applied).singleElement().satisfies(config -> {
            assertThat(config.scope()).isEqualTo("main");
            assertThat(config.tags().all()).containsEntry("rack", 7);
            assertThat(config.postgres().parameters()).containsEntry("work_mem", "8MB");
            assertThat(config.postgresql()).isEqualTo(Map.of("use_pg_rewind", true));
        });
    }

    /** DCS settings cannot be reloaded, because a new DCS connection would not hold the current connection's lease. */
    @Test
    void changedDcsSettingsAreLoggedAsNeedingAnAgentRestart() {
        file = START.with(
                Map.of("zookeeper", Map.of("hosts", List.of("z:2"), "auth_data", Map.of("digest", "u:s3cret"))),
                "file");
        try (LogCapture log = new LogCapture()) {
            reload.run();
            assertThat(log.lines())
                    .containsExactly(
                            "These changed settings take effect only after a restart of this agent: zookeeper.hosts,"
                                    + " zookeeper.auth_data.digest");
        }
        assertThat(applied)
                .singleElement()
                .satisfies(config -> assertThat(config.dcs().settings()).containsEntry("hosts", List.of("z:1")));
    }

    @Test
    void aRotatedPasswordAppliesImmediately() {
        file = START.with(List.of("postgresql", "authentication", "superuser", "password"), "new", "file");
        reload.run();

        assertThat(applied).singleElement().satisfies(config -> assertThat(
                        config.postgres().authentication().superuser().password())
                .contains("new"));
    }

    @Test
    void addressesApplyImmediately() {
        file = START.with(Map.of("postgresql", Map.of("connect_address", "b:3", "proxy_address", "p:4")), "file");
        reload.run();
        file = START.with(
                Map.of("postgresql", Map.of("connect_address", "b:5", "proxy_address", "p:6", "listen", "c:5")),
                "file");
        reload.run();

        assertThat(applied)
                .extracting(LauncherConfig::connUrl)
                .containsExactly("postgres://b:3/postgres", "postgres://b:5/postgres");
        assertThat(applied)
                .extracting(LauncherConfig::proxyUrl)
                .containsExactly(Optional.of("postgres://p:4/postgres"), Optional.of("postgres://p:6/postgres"));
        assertThat(applied.get(1).postgres().network().listen()).containsExactly("c");
    }

    @Test
    void anInvalidConfigurationIsRefusedAsAWhole() {
        file = START.with(Map.of("tags", Map.of("rack", 7), "postgresql", Map.of("listen", "10.0.0.1:port")), "file");
        reload.run();
        assertThat(applied).isEmpty();

        file = START.with(Map.of("tags", Map.of("rack", 8)), "file");
        reload.run();
        assertThat(applied)
                .singleElement()
                .satisfies(config -> assertThat(config.tags().all()).containsEntry("rack", 8));
    }

    @Test
    void anUnchangedConfigurationLogsPatronisLine() {
        try (LogCapture log = new LogCapture()) {
            reload.run();
            assertThat(log.lines()).containsExactly("No local configuration items changed.");
        }
    }
}
