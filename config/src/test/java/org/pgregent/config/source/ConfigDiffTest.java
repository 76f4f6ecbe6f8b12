package org.pgregent.config.source;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.pgregent.config.schema.Document;

class ConfigDiffTest {

    private static final Map<String, Object> RUNNING = Map.of(
            "scope",
            "main",
            "tags",
            Map.of("nofailover", false, "rack", 7),
            "restapi",
            Map.of("listen", "a:1", "http_extra_headers", Map.of("X", "1")),
            "bootstrap",
            Map.of("dcs", Map.of("ttl", 30)),
            "postgresql",
            Map.of(
                    "data_dir",
                    "/d",
                    "parameters",
                    Map.of("work_mem", "4MB", "pg_stat_statements.max", 100),
                    "pg_hba",
                    List.of("one")));

    private static ConfigDiff diff(Map<String, Object> changes) {
        return ConfigDiff.between(
                Document.of(RUNNING, "old"), Document.of(RUNNING, "new").with(changes, "new"));
    }

    @Test
    void anEqualValueInAnotherNotationIsNoChange() {
        assertThat(diff(Map.of("bootstrap", Map.of("dcs", Map.of("ttl", "30")))).isEmpty())
                .isTrue();
    }

    @Test
    void aReloadableKeyTakesEffect() {
        ConfigDiff diff = diff(Map.of(
                "tags", Map.of("nofailover", true, "rack", 8, "clonefrom", true),
                "log", Map.of("level", "DEBUG", "loggers", Map.of("a.b", "INFO")),
                "restapi", Map.of("http_extra_headers", Map.of("Y", "2")),
                "postgresql",
                        Map.of(
                                "use_pg_rewind",
                                true,
                                "parameters",
                                Map.of("pg_stat_statements.max", 200),
                                "pg_hba",
                                List.of("one", "two"))));

        assertThat(diff.restart()).isEmpty();
        assertThat(diff.bootstrap()).isEmpty();
        assertThat(diff.now())
                .containsExactlyInAnyOrder(
                        "tags.nofailover",
                        "tags.rack",
                        "tags.clonefrom",
                        "log.level",
                        "log.loggers.a.b",
                        "restapi.http_extra_headers.Y",
                        "postgresql.use_pg_rewind",
                        "postgresql.parameters.pg_stat_statements.max",
                        "postgresql.pg_hba");
        assertThat(diff.merged().at(List.of("postgresql", "parameters", "pg_stat_statements.max")))
                .contains(200);
    }

    @Test
    void userDefinedSectionsNeedNoRestart() {
        ConfigDiff diff = diff(Map.of(
                "postgresql", Map.of("wal_g", Map.of("command", "fetch", "no_leader", true)),
                "bootstrap", Map.of("from_backup", Map.of("command", "restore"))));

        assertThat(diff.restart()).isEmpty();
        assertThat(diff.now()).containsExactlyInAnyOrder("postgresql.wal_g.command", "postgresql.wal_g.no_leader");
        assertThat(diff.bootstrap()).containsExactly("bootstrap.from_backup.command");
        assertThat(diff.merged().at(List.of("postgresql", "wal_g", "command"))).contains("fetch");
    }

    @Test
    void aKeyThatNeedsARestartKeepsItsOldValue() {
        ConfigDiff diff = diff(Map.of(
                "scope", "other",
                "mystore", Map.of("url", "x"),
                "bootstrap", Map.of("dcs", Map.of("ttl", 60)),
                "postgresql", Map.of("data_dir", "/y", "config_dir", "/x", "parameters", Map.of("work_mem", "8MB"))));

        assertThat(diff.restart())
                .containsExactlyInAnyOrder("scope", "mystore.url", "postgresql.data_dir", "postgresql.config_dir");
        assertThat(diff.bootstrap()).containsExactly("bootstrap.dcs.ttl");
        assertThat(diff.now()).containsExactly("postgresql.parameters.work_mem");
        Document merged = diff.merged();
        assertThat(merged.at(List.of("scope"))).contains("main");
        assertThat(merged.at(List.of("postgresql", "data_dir"))).contains("/d");
        assertThat(merged.at(List.of("postgresql", "config_dir"))).isEmpty();
        assertThat(merged.at(List.of("postgresql", "parameters", "work_mem"))).contains("8MB");
        // The merged configuration kept the old scope, so a second reload must again report that the changed scope
        // needs a restart.
        assertThat(ConfigDiff.between(merged, Document.of(RUNNING, "new").with(Map.of("scope", "other"), "new"))
                        .restart())
                .containsExactly("scope");
    }

    @Test
    void aRemovedKeyIsAChange() {
        ConfigDiff diff = ConfigDiff.between(
                Document.of(RUNNING, "old"),
                Document.of(RUNNING, "new")
                        .without(List.of("tags", "rack"))
                        .without(List.of("postgresql", "data_dir")));

        assertThat(diff.now()).containsExactly("tags.rack");
        assertThat(diff.restart()).containsExactly("postgresql.data_dir");
        assertThat(diff.merged().at(List.of("postgresql", "data_dir"))).contains("/d");
        assertThat(diff.merged().at(List.of("tags", "rack"))).isEmpty();
    }

    @Test
    void anUnusedKeyNeedsNoRestartAndHasNoEffect() {
        ConfigDiff diff = diff(Map.of("thread_pool_size", 9));

        assertThat(diff.idle()).containsExactly("thread_pool_size");
        assertThat(diff.restart()).isEmpty();
        assertThat(diff.now()).isEmpty();
        assertThat(diff.isEmpty()).isFalse();
        // The change is reported only once: reloading the same file again yields no difference.
        assertThat(ConfigDiff.between(diff.merged(), diff.merged()).isEmpty()).isTrue();
        assertThat(diff.merged().at(List.of("thread_pool_size"))).contains(9);
    }
}
