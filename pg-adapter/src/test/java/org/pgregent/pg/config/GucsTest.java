package org.pgregent.pg.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.pgregent.pg.PgFixture;

class GucsTest {

    private final PgConfig config = PgFixture.config(Path.of("/srv"), "n1", 5432, PgFixture.USERS);

    private final List<String> warnings = new ArrayList<>();

    private Map<String, String> controlled(String name, String value) {
        return Gucs.controlled(Map.of(name, value), config, 18, warnings::add);
    }

    @Test
    void defaultsArePatronis() {
        assertThat(Gucs.controlled(Map.of(), config, 18, warnings::add))
                .isEqualTo(new TreeMap<>(
                        new HashMap<>(Map.of(
                                "max_connections", "100",
                                "max_locks_per_transaction", "64",
                                "max_worker_processes", "8",
                                "max_prepared_transactions", "0",
                                "max_wal_senders", "10",
                                "max_replication_slots", "10",
                                "wal_level", "replica",
                                "track_commit_timestamp", "off",
                                "wal_log_hints", "on")) {
                            private static final long serialVersionUID = 1L;

                            {
                                put("hot_standby", "on");
                                put("listen_addresses", "127.0.0.1");
                                put("port", "5432");
                                put("cluster_name", "it's a scope");
                            }
                        }));
        assertThat(Gucs.controlled(Map.of(), config, 18, warnings::add).keySet())
                .isEqualTo(Gucs.onCommandLine());
    }

    @Test
    void postgres19GetsItsOwnDefaultNumberOfLocks() {
        assertThat(Gucs.controlled(Map.of(), config, 19, warnings::add))
                .containsEntry("max_locks_per_transaction", "128");
        assertThat(Gucs.controlled(Map.of("max_locks_per_transaction", "64"), config, 19, warnings::add))
                .containsEntry("max_locks_per_transaction", "64");
    }

    @Test
    void aValueThatFailsValidationBecomesTheDefault() {
        assertThat(controlled("max_connections", "24")).containsEntry("max_connections", "100");
        assertThat(controlled("max_connections", "25")).containsEntry("max_connections", "25");
        assertThat(controlled("max_connections", "many")).containsEntry("max_connections", "100");
        assertThat(controlled("hot_standby", "off")).containsEntry("hot_standby", "on");
        assertThat(controlled("wal_level", "minimal")).containsEntry("wal_level", "replica");
        assertThat(controlled("wal_level", "LOGICAL")).containsEntry("wal_level", "logical");
        assertThat(controlled("wal_level", "hot_standby")).containsEntry("wal_level", "replica");
        assertThat(controlled("port", "1")).as("never settable").containsEntry("port", "5432");
        assertThat(warnings)
                .startsWith("postgresql parameter max_connections=24 failed validation, defaulting to 100")
                .contains("postgresql parameter wal_level=minimal failed validation, defaulting to hot_standby");
    }

    private Map<String, String> walKeep(Map<String, String> dynamic, int major) {
        return Gucs.walKeep(dynamic, major, warnings::add);
    }

    @Test
    void walKeepFollowsTheVersion() {
        assertThat(walKeep(Map.of(), 15)).isEqualTo(Map.of("wal_keep_size", "128MB"));
        assertThat(walKeep(Map.of("wal_keep_segments", "4"), 13)).isEqualTo(Map.of("wal_keep_size", "64MB"));
        assertThat(walKeep(Map.of("wal_keep_size", "1GB"), 12)).isEqualTo(Map.of("wal_keep_segments", "64"));
        assertThat(walKeep(Map.of(), 12)).isEqualTo(Map.of("wal_keep_segments", "8"));
        assertThat(warnings).isEmpty();
        assertThat(walKeep(Map.of("wal_keep_size", "8MB"), 15)).isEqualTo(Map.of("wal_keep_size", "128MB"));
        assertThat(warnings)
                .containsExactly("postgresql parameter wal_keep_size=8MB failed validation, defaulting to 128MB");
    }
}
