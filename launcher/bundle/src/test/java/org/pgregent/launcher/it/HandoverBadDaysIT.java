package org.pgregent.launcher.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.launcher.it.ClusterHarness.run;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.sql.Connection;
import java.sql.Statement;
import java.util.Optional;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.launcher.demo.DemoNode;

/** A leader has to decide whether to step down, or is asked to, while something is wrong with it or with its successor. */
@Timeout(600)
class HandoverBadDaysIT {

    private static final String MUCH_WAL = "SELECT pg_logical_emit_message(true, 'load', repeat('x', 4000000))";

    /** Two nodes are enough, because no agent is lost in these tests. */
    private static ClusterHarness pair(String name) throws Exception {
        return ClusterHarness.create(name, 2, ClusterHarness.LASTING);
    }

    private static DemoNode writing(ClusterHarness harness) throws Exception {
        harness.startWriters();
        return SyncSteps.awaitWrites(harness);
    }

    /** Freezes the standby's WAL receiver until it lags by more than maximum_lag_on_failover. Returns the receiver's pid. */
    private static long makeLag(ClusterHarness harness, DemoNode primary, DemoNode standby) throws Exception {
        long receiver = Long.parseLong(harness.answer(standby, "SELECT pid FROM pg_stat_wal_receiver"));
        ClusterHarness.signal("STOP", receiver);
        harness.execute(primary, MUCH_WAL);
        harness.await(
                "the leader to see the lag",
                () -> harness.document(primary, "/regent/explain").toString().contains("maximum_lag_on_failover is"));
        return receiver;
    }

    private static String failOver(ClusterHarness harness, DemoNode leader, DemoNode candidate) throws Exception {
        return SwitchoverIT.handOver(harness, leader, "/failover", "{\"candidate\": \"" + candidate.name() + "\"}");
    }

    private static String switchOver(DemoNode leader, DemoNode candidate) throws Exception {
        return SwitchoverIT.whenHeard(
                () -> SwitchoverIT.request(leader, "POST", "/switchover", SwitchoverIT.order(leader, candidate)));
    }

    @Test
    void aCrashedPrimaryIsRestartedIfItsOnlyStandbyLagsTooFar() throws Exception {
        try (ClusterHarness harness =
                pair("nobody-can-lead").withDynamic("primary_start_timeout", 0).started()) {
            DemoNode primary = writing(harness);
            DemoNode standby = harness.nodesBut(primary).get(0);
            long receiver = makeLag(harness, primary, standby);

            harness.killPostgres(primary);
            assertThat(SyncSteps.assertNoRowIsLost(harness)).isEqualTo(primary);
            assertThat(harness.logOf(primary)).doesNotContain("Leader key released");

            ClusterHarness.signal("CONT", receiver);
            String end = harness.answer(primary, "SELECT pg_current_wal_lsn()");
            harness.answer(standby, "SELECT 1 WHERE pg_last_wal_receive_lsn() >= '" + end + "'");
            harness.killPostgres(primary);
            assertThat(SyncSteps.awaitWrites(harness)).isEqualTo(standby);
        }
    }

    @Test
    void aSwitchoverWaitsForALaggingCandidateAndTellsWhyItGivesUp() throws Exception {
        try (ClusterHarness harness = pair("lagging-candidate").started()) {
            DemoNode primary = writing(harness);
            DemoNode standby = harness.nodesBut(primary).get(0);
            long receiver = makeLag(harness, primary, standby);

            assertThat(switchOver(primary, standby))
                    .startsWith("503 Switchover failed: ")
                    .contains("exceeds maximum replication lag");

            int logged = harness.logOf(primary).length();
            FutureTask<String> answer = new FutureTask<>(() -> switchOver(primary, standby));
            new Thread(answer).start();
            harness.await("the leader to wait", () -> harness.logOf(primary).indexOf("waiting, because", logged) > 0);
            ClusterHarness.signal("CONT", receiver);
            assertThat(answer.get()).startsWith("200");
            assertThat(SyncSteps.assertNoRowIsLost(harness)).isEqualTo(standby);
        }
    }

    @Test
    void aSwitchoverToANodeWithAWrongConnectAddressIsRefused() throws Exception {
        try (ClusterHarness harness = pair("wrong-address").started()) {
            DemoNode primary = writing(harness);
            DemoNode standby = harness.nodesBut(primary).get(0);
            String port = FreePorts.take(1).get(0).toString();
            harness.edit(standby, config -> {
                ClusterHarness.section(config, "postgresql").put("connect_address", "127.0.0.1:" + port);
                return config;
            });
            harness.cluster().signalAgent(standby, "HUP");
            harness.await(
                    "the new address",
                    () -> harness.document(primary, "/cluster").toString().contains("port=" + port));
            Optional<Long> postmaster = harness.cluster().postmasterPid(primary);

            assertThat(switchOver(primary, standby)).startsWith("503").contains("connect_address", "127.0.0.1:" + port);
            assertThat(harness.cluster().postmasterPid(primary)).isEqualTo(postmaster);
        }
    }

    @Test
    void aFailoverIsPossibleAfterATablespaceWasLost() throws Exception {
        try (ClusterHarness harness = pair("lost-tablespace").started()) {
            DemoNode primary = writing(harness);
            DemoNode standby = harness.nodesBut(primary).get(0);
            // Both servers are on one machine, so each needs the tablespace within its own data directory.
            for (DemoNode node : harness.nodes()) {
                harness.execute(node, "ALTER SYSTEM SET allow_in_place_tablespaces = on");
                harness.execute(node, "SELECT pg_reload_conf()");
                harness.answer(node, "SELECT 1 WHERE current_setting('allow_in_place_tablespaces')::bool");
            }
            harness.execute(primary, "CREATE TABLESPACE lost LOCATION ''");
            harness.execute(primary, "CREATE TABLE there TABLESPACE lost AS SELECT generate_series(1, 1000)");
            String oid = harness.answer(primary, "SELECT oid FROM pg_tablespace WHERE spcname = 'lost'");
            run("rm", "-r", primary.dataDir().resolve("pg_tblspc").resolve(oid).toString());

            assertThat(switchOver(primary, standby)).startsWith("503").contains("the checkpoint failed");
            assertThat(failOver(harness, primary, standby)).startsWith("200");
            assertThat(SyncSteps.awaitWrites(harness)).isEqualTo(standby);
            harness.assertOneAfterTheOther(primary, standby);
            assertThat(harness.answer(standby, "SELECT count(*) FROM there")).isEqualTo("1000");
        }
    }

    private static void crashIntoEndlessRecovery(ClusterHarness harness, DemoNode primary) throws Exception {
        // The startup process reads this file first, and waits for ever if it is a pipe.
        Path file = primary.dataDir().resolve("pg_logical/replorigin_checkpoint");
        Files.delete(file);
        run("mkfifo", "-m", "666", file.toString());
        harness.killPostgres(primary);
        harness.awaitInLog(primary, "starting primary after failure");
    }

    @Test
    void aFailoverDuringCrashRecoveryIsRefusedIfTheCandidateLacksSynchronousCommits() throws Exception {
        try (ClusterHarness harness = SyncSteps.inMode(
                        ClusterHarness.create("lacks-commits", 3, ClusterHarness.LASTING), "on")
                .withDynamic("maximum_lag_on_failover", 1 << 30)
                .started()) {
            DemoNode primary = writing(harness);
            DemoNode synchronous = SyncSteps.awaitVoters(harness, "/sync", 1).get(0);
            DemoNode behind = SyncSteps.awaitVoters(harness, "/async", 1).get(0);
            SyncSteps.holdBackWal(harness, primary, behind);
            SyncSteps.awaitWrites(harness);
            crashIntoEndlessRecovery(harness, primary);

            assertThat(failOver(harness, primary, behind)).startsWith("503").contains("all synchronous commits");
            assertThat(failOver(harness, primary, synchronous)).startsWith("200");
            assertThat(SyncSteps.assertNoRowIsLost(harness)).isEqualTo(synchronous);
        }
    }

    @Test
    void aFailoverIsCarriedOutDuringTheLeadersCrashRecovery() throws Exception {
        try (ClusterHarness harness = pair("endless-recovery").started()) {
            DemoNode primary = writing(harness);
            DemoNode standby = harness.nodesBut(primary).get(0);
            crashIntoEndlessRecovery(harness, primary);

            assertThat(failOver(harness, primary, standby)).startsWith("200");
            assertThat(SyncSteps.awaitWrites(harness)).isEqualTo(standby);
            harness.assertOneAfterTheOther(primary, standby);
        }
    }

    @Test
    void aSmartShutdownIsFinishedAndThePrimaryRestarted() throws Exception {
        try (ClusterHarness harness = pair("smart-shutdown").started()) {
            DemoNode primary = writing(harness);
            long postmaster = harness.cluster().postmasterPid(primary).orElseThrow();
            try (Connection idle = harness.login(primary);
                    Statement statement = idle.createStatement()) {
                statement.execute("BEGIN");
                ClusterHarness.signal("TERM", postmaster);
                harness.await("the postmaster to exit", () -> ClusterHarness.isDead(postmaster));
            }
            assertThat(SyncSteps.assertNoRowIsLost(harness)).isEqualTo(primary);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"off", "strict"})
    void aStandbyIsPromotedAlthoughItsStateDirectoryTakesNoNewFile(String mode) throws Exception {
        try (ClusterHarness harness =
                SyncSteps.inMode(pair("full-state-" + mode), mode).started()) {
            DemoNode primary = writing(harness);
            DemoNode standby = harness.nodesBut(primary).get(0);
            SyncSteps.awaitVoters(harness, mode.equals("off") ? "/replica" : "/sync", 1);
            Optional<Long> postmaster = harness.cluster().postmasterPid(standby);
            Files.setPosixFilePermissions(standby.stateDir(), PosixFilePermissions.fromString("r-x------"));
            try {
                assertThat(switchOver(primary, standby)).startsWith("200");
                assertThat(SyncSteps.assertNoRowIsLost(harness)).isEqualTo(standby);
                assertThat(harness.cluster().postmasterPid(standby)).isEqualTo(postmaster);

                harness.killPostgres(standby);
                assertThat(SyncSteps.assertNoRowIsLost(harness)).isEqualTo(standby);
            } finally {
                Files.setPosixFilePermissions(standby.stateDir(), PosixFilePermissions.fromString("rwx------"));
            }
        }
    }
}
