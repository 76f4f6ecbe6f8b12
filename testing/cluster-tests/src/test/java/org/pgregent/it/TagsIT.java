package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.pgregent.dcs.etcd.EtcdServer;
import org.pgregent.launcher.demo.DemoNode;

/** Tests how a member's tags affect its replication slots and the choice of the next leader. */
@Tag("operations")
@Execution(ExecutionMode.CONCURRENT)
@Timeout(600)
class TagsIT {

    @Test
    void aNostreamStandbyReplaysTheArchiveAndKeepsOnlyPhysicalSlots() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = ClusterHarness.create("tags-nostream", 3, ClusterHarness.SHORT_TTL)
                        .withDcs("etcd3", etcd.section())) {
            DemoNode primary = harness.nodes().get(0);
            DemoNode streaming = harness.nodes().get(1);
            DemoNode restoring = harness.nodes().get(2);
            Path archive = primary.directory().resolve("archive");
            String command = "mkdir -p %1$s && cp %%p %1$s/new && mv %1$s/new %1$s/%%f".formatted(archive);
            harness.withDynamic(
                            "slots",
                            Map.of("events", LogicalSlotsIT.EVENTS.get("events"), "backup", Map.of("type", "physical")))
                    .withDynamic(
                            "postgresql",
                            Map.of(
                                    "parameters",
                                            Map.of(
                                                    "wal_level",
                                                    "logical",
                                                    "archive_mode",
                                                    "on",
                                                    "archive_timeout",
                                                    2,
                                                    "archive_command",
                                                    command),
                                    "recovery_conf", Map.of("restore_command", "cp " + archive + "/%f %p")));
            tag(harness, streaming, Map.of("nofailover", true));
            tag(harness, restoring, Map.of("nostream", true));
            harness.start(streaming);
            harness.start(primary);
            assertThat(harness.leader()).isEqualTo(primary);
            harness.start(restoring);
            awaitSlots(harness, primary, "backup,events,n2");
            harness.execute(primary, "CREATE TABLE archived AS SELECT 1 AS one");
            harness.awaitValue(restoring, "SELECT one FROM archived");

            String backup = "SELECT restart_lsn FROM pg_replication_slots WHERE slot_name = 'backup'";
            harness.execute(
                    primary, "SELECT pg_replication_slot_advance('backup', pg_current_wal_lsn()); DROP TABLE archived");
            harness.awaitValue(restoring, backup + " AND restart_lsn >= '" + harness.awaitValue(primary, backup) + "'");
            assertThat(harness.awaitValue(restoring, "SELECT count(*) FROM pg_stat_wal_receiver"))
                    .isEqualTo("0");
            assertThat(harness.awaitValue(
                            restoring, "SELECT count(*) FROM pg_replication_slots WHERE slot_type = 'logical'"))
                    .isEqualTo("0");
            awaitSlots(harness, primary, "backup,events,n2");
        }
    }

    /** PostgreSQL synchronizes no failover slot to the cascading standby, which would otherwise win by its priority. */
    @Test
    void aSwitchoverPrefersTheStandbyWhoseSlotsAreReady() throws Exception {
        PostgresVersionsIT.assumeAtLeast(18);
        try (ClusterHarness harness = ClusterHarness.create("tags-ready", 3, ClusterHarness.LONG_TTL)
                .withDynamic("postgresql", LogicalSlotsIT.LOGICAL)
                .started()) {
            DemoNode primary = harness.leader();
            DemoNode ready = harness.nodesExcept(primary).get(0);
            DemoNode cascading = harness.nodesExcept(primary).get(1);
            tag(harness, cascading, Map.of("replicatefrom", ready.name(), "failover_priority", 5));
            harness.signalAgent(cascading, "HUP");
            harness.awaitValue(ready, "SELECT 1 FROM pg_stat_replication WHERE state = 'streaming'");
            harness.execute(
                    primary, "SELECT pg_create_logical_replication_slot('orders', 'test_decoding', failover => true)");
            harness.await("a standby's slot to be ready", () -> {
                harness.query(
                        primary,
                        "SELECT pg_log_standby_snapshot(),"
                                + " count(*) FROM pg_logical_slot_get_changes('orders', NULL, NULL)");
                return harness.getJson(primary, "/regent/explain").toString().contains("slots_ready=true");
            });

            assertThat(SwitchoverIT.requestHandover(
                            harness, primary, "/switchover", "{\"leader\": \"" + primary.name() + "\"}"))
                    .startsWith("200 ");

            assertThat(harness.awaitLeaderOtherThan(primary)).isEqualTo(ready);
            harness.awaitInLog(primary, "choosing " + ready.name() + ", because its logical slots are ready");
            harness.awaitValue(ready, "SELECT count(*) FROM pg_logical_slot_get_changes('orders', NULL, NULL)");
        }
    }

    @Test
    void aStandbyLogsThePriorityOfAWinnerThatWasFaster() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = ClusterHarness.create("tags-priority", 3, ClusterHarness.LONG_TTL)
                        .withDcs("etcd3", etcd.section())
                        .started()) {
            DemoNode primary = harness.leader();
            DemoNode winner = harness.nodesExcept(primary).get(0);
            DemoNode loser = harness.nodesExcept(primary).get(1);
            tag(harness, winner, Map.of("failover_priority", 5));
            harness.signalAgent(winner, "HUP");
            harness.await(
                    "the tag",
                    () -> harness.getJson(primary, "/cluster").toString().contains("failover_priority=5"));

            harness.freezeAgent(loser);
            harness.terminate(primary);
            harness.awaitValue(winner, "SELECT 1 WHERE NOT pg_is_in_recovery()");
            harness.thawAgent(loser);

            harness.awaitInLog(
                    loser,
                    winner.name()
                            + " has equally tolerable WAL position and priority 5, while this node has priority 1");
        }
    }

    private static void tag(ClusterHarness harness, DemoNode node, Map<String, Object> tags) throws IOException {
        harness.edit(node, config -> {
            config.put("tags", tags);
            return config;
        });
    }

    private static void awaitSlots(ClusterHarness harness, DemoNode node, String names) throws Exception {
        harness.awaitValue(
                node,
                "SELECT 1 FROM pg_replication_slots WHERE NOT temporary"
                        + " HAVING string_agg(slot_name, ',' ORDER BY slot_name) = '"
                        + names + "'");
    }
}
