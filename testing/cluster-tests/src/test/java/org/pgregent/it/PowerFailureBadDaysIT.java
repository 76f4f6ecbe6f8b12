package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.Statement;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.pgregent.launcher.demo.DemoNode;

/** Tests that the cluster recovers after some or all of its machines lose power and reboot. */
@Tag("rejoin")
@Execution(ExecutionMode.CONCURRENT)
@Timeout(600)
class PowerFailureBadDaysIT extends ClustersOnEtcd {

    /**
     * All nodes lose power during a transaction with many subtransactions. They restart as standbys, but cannot accept
     * connections yet, because their WAL does not suffice to build a hot standby snapshot. The cluster must still elect
     * a leader, and the other node must be configured to stream from it while its PostgreSQL is still starting.
     */
    @Test
    void allNodesLosePowerDuringATransactionWithManySubtransactions() throws Exception {
        try (ClusterHarness harness = SyncSteps.inMode(
                        cluster("subtransactions", 2, Map.of("parameters", Map.of("wal_level", "logical"))), "strict")
                .started()) {
            DemoNode primary = harness.leader();
            harness.execute(primary, "SELECT pg_create_logical_replication_slot('subscriber', 'pgoutput')");
            cutPowerDuringSubtransactions(harness);

            harness.cluster().startAll();

            harness.awaitAllStreaming();
            harness.execute(harness.leader(), "INSERT INTO t VALUES (2)");
            assertThat(harness.awaitValue(harness.leader(), "SELECT sum(x) FROM t"))
                    .isEqualTo("42");
        }
    }

    /**
     * After a power failure during a transaction with many subtransactions, the former primary returns tagged
     * nofailover, so the standby must become the leader. The standby accepts connections only after it has replayed the
     * checkpoint from the former primary's crash recovery. It must therefore stream from the former primary while the
     * cluster has no leader.
     */
    @Test
    void theFormerPrimaryReturnsWithNofailoverAfterManySubtransactions() throws Exception {
        try (ClusterHarness harness =
                cluster("opens-without-leader", 2, Map.of()).started()) {
            DemoNode old = harness.leader();
            cutPowerDuringSubtransactions(harness);
            harness.edit(old, config -> {
                config.put("tags", Map.of("nofailover", true));
                return config;
            });

            harness.cluster().startAll();

            DemoNode next = harness.awaitLeaderOtherThan(old);
            harness.execute(next, "INSERT INTO t VALUES (2)");
            assertThat(harness.awaitValue(next, "SELECT sum(x) FROM t")).isEqualTo("42");
        }
    }

    @Test
    void thePrimaryIsLostDuringManySubtransactionsAndHotStandbyCannotStart() throws Exception {
        try (ClusterHarness harness =
                cluster("cannot-open", 2, Map.of("pg_ctl_timeout", 5)).started()) {
            DemoNode standby = harness.nodesExcept(harness.leader()).get(0);
            cutPowerDuringSubtransactions(harness);
            harness.start(standby);
            harness.awaitInLog(standby, "No progress for", "'pg_ctl promote'");

            assertThat(CtlProgram.viaDcs(standby, "", "pause")).matches(result -> result.exit() == 0);
            harness.await("maintenance mode", () -> harness.getJson(standby, "/patroni")
                    .containsKey("pause"));
            // Do the equivalent of pg_ctl promote: create the promote file and send SIGUSR1 to the postmaster.
            Files.createFile(standby.dataDir().resolve("promote"));
            ClusterHarness.signal("USR1", harness.postmasterPid(standby).orElseThrow());
            assertThat(harness.leader()).isEqualTo(standby);
            assertThat(CtlProgram.viaDcs(standby, "", "resume")).matches(result -> result.exit() == 0);

            harness.execute(standby, "INSERT INTO t VALUES (2)");
            assertThat(harness.awaitValue(standby, "SELECT sum(x) FROM t")).isEqualTo("42");
        }
    }

    /** The source of the standby cluster cannot be reached, so only crash recovery can end the open transaction. */
    @Test
    void allNodesLosePowerDuringManySubtransactionsAndReturnAsAStandbyCluster() throws Exception {
        try (ClusterHarness harness = cluster("demotion", 2, Map.of()).started()) {
            DemoNode primary = harness.leader();
            cutPowerDuringSubtransactions(harness);
            assertThat(CtlProgram.viaDcs(
                            primary, "", "edit-config", "--force", "-s", "standby_cluster={host: 127.0.0.1, port: 1}"))
                    .matches(result -> result.exit() == 0);
            harness.cluster().startAll();
            harness.await("a standby leader", () -> SyncSteps.returnsStatus(harness, primary, "/standby-leader", 200));
            for (DemoNode node : harness.nodes()) {
                assertThat(harness.awaitValue(node, "SELECT sum(x) FROM t")).isEqualTo("40");
            }
        }
    }

    private static void cutPowerDuringSubtransactions(ClusterHarness harness) throws Exception {
        DemoNode primary = harness.leader();
        DemoNode standby = harness.nodesExcept(primary).get(0);
        harness.execute(primary, "CREATE TABLE t AS SELECT 40 AS x");
        try (Connection connection = harness.login(primary);
                Statement batch = connection.createStatement()) {
            batch.execute("BEGIN;" + "SAVEPOINT s; INSERT INTO t VALUES (1);".repeat(100));
            harness.execute(primary, "CHECKPOINT");
            awaitReplay(harness, primary, standby);
            harness.execute(standby, "CHECKPOINT");
            harness.killAgentAndPostgres(standby);
            harness.killAgentAndPostgres(primary);
        }
        // The machines stay down until the leases have expired.
        Thread.sleep(ClusterHarness.LEASE_EXPIRY_NANOS / 1_000_000);
    }

    static void awaitReplay(ClusterHarness harness, DemoNode primary, DemoNode standby) throws Exception {
        harness.await(standby.name() + " to replay all WAL", () -> Optional.of(
                        harness.awaitValue(standby, "SELECT pg_last_wal_replay_lsn()"))
                .equals(harness.query(primary, "SELECT pg_current_wal_insert_lsn()")));
    }

    @Test
    void anIdlePrimaryRebootsAndRejoinsWithoutPgRewind() throws Exception {
        Map<String, Object> removing =
                Map.of("use_pg_rewind", false, "remove_data_directory_on_diverged_timelines", true);
        try (ClusterHarness harness = cluster("idle-reboot", 2, removing).started()) {
            DemoNode old = harness.leader();
            Path marker = Files.createFile(old.dataDir().resolve("not-removed"));
            awaitReplay(harness, old, harness.nodesExcept(old).get(0));
            harness.killAgentAndPostgres(old);
            DemoNode next = harness.awaitLeaderOtherThan(old);
            harness.execute(next, "CREATE TABLE t AS SELECT 42 AS x");

            harness.start(old);

            assertThat(harness.awaitValue(old, "SELECT x FROM t")).isEqualTo("42");
            assertThat(marker).exists();
        }
    }

    /**
     * A standby cluster elects its leader without votes, so that node may lack commits when the demotion is canceled.
     */
    @Test
    void aDemotionIsCanceledWhileTheOnlyRunningVoterLacksACommit() throws Exception {
        try (ClusterHarness harness = SyncSteps.inMode(cluster("canceled-demotion", 3, Map.of()), "quorum")
                .started()) {
            DemoNode old = harness.leader();
            List<DemoNode> voters = SyncSteps.awaitVoters(harness, "/quorum", 2);
            DemoNode behind = voters.get(0);
            harness.await("a quorum of 1", () -> harness.logOf(old).contains("quorum to 1 of"));
            SyncSteps.holdBackWal(harness, old, behind);
            harness.execute(old, "CREATE TABLE t AS SELECT 42 AS x");
            harness.killAgentAndPostgres(old);
            harness.killAgentAndPostgres(voters.get(1));

            editConfig(behind, "standby_cluster={host: 127.0.0.1, port: 1}");
            harness.await("a standby leader", () -> SyncSteps.returnsStatus(harness, behind, "/standby-leader", 200));
            editConfig(behind, "standby_cluster=null");
            harness.await(
                    "the standby leader to step down or be promoted",
                    () -> !SyncSteps.returnsStatus(harness, behind, "/leader", 200) || !harness.isStandby(behind));
            harness.start(voters.get(1));

            assertThat(harness.awaitValue(harness.awaitLeaderOtherThan(old), "SELECT to_regclass('t') IS NOT NULL"))
                    .isEqualTo("t");
        }
    }

    private static void editConfig(DemoNode node, String setting) throws Exception {
        assertThat(CtlProgram.viaDcs(node, "", "edit-config", "--force", "-s", setting))
                .matches(result -> result.exit() == 0);
    }

    @Test
    void theVotersRestartWithoutThePrimaryAndRestoreCommandIsSlowToFail() throws Exception {
        Map<String, Object> slow =
                Map.of("recovery_conf", Map.of("restore_command", "test ! -e ../slow || sleep 3; false"));
        try (ClusterHarness harness =
                SyncSteps.inMode(cluster("slow-restore", 3, slow), "quorum").started()) {
            DemoNode old = harness.leader();
            List<DemoNode> voters = SyncSteps.awaitVoters(harness, "/quorum", 2);
            harness.execute(old, "CREATE TABLE t AS SELECT 42 AS x");
            harness.killAgent(old);
            for (DemoNode node : voters) {
                harness.killAgentAndPostgres(node);
                Files.createFile(node.directory().resolve("slow"));
            }
            harness.killPostgres(old);
            Thread.sleep(ClusterHarness.LEASE_EXPIRY_NANOS / 1_000_000);

            for (DemoNode node : voters) {
                harness.start(node);
            }

            assertThat(harness.awaitValue(harness.awaitLeaderOtherThan(old), "SELECT x FROM t"))
                    .isEqualTo("42");
        }
    }
}
