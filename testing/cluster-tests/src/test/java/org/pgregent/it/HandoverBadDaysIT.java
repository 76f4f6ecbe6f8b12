package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.it.ClusterHarness.run;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.sql.Connection;
import java.sql.Statement;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.dcs.etcd.EtcdServer;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;

/** Tests switchovers and failovers while the leader or the candidate has a problem. */
@Tag("switchover")
@Tag("failover")
@Execution(ExecutionMode.CONCURRENT)
@Timeout(600)
class HandoverBadDaysIT {

    private static final String MUCH_WAL = "SELECT pg_logical_emit_message(true, 'load', repeat('x', 4000000))";

    /**
     * Creates a two-node cluster. Its embedded ZooKeeper needs both agents for a majority, which is acceptable because
     * these tests kill no agent.
     */
    private static ClusterHarness pair(String name) throws Exception {
        return ClusterHarness.create(name, 2, ClusterHarness.LONG_TTL);
    }

    private static DemoNode startWritersAndGetPrimary(ClusterHarness harness) throws Exception {
        harness.startWriters();
        return SyncSteps.awaitWrites(harness);
    }

    /**
     * Freezes the standby's WAL receiver until it lags by more than maximum_lag_on_failover. Returns the receiver's
     * pid.
     */
    private static long makeLag(ClusterHarness harness, DemoNode primary, DemoNode standby) throws Exception {
        long receiver = Long.parseLong(harness.awaitValue(standby, "SELECT pid FROM pg_stat_wal_receiver"));
        ClusterHarness.signal("STOP", receiver);
        harness.execute(primary, MUCH_WAL);
        harness.await(
                "the leader to see the lag",
                () -> harness.getJson(primary, "/regent/explain").toString().contains("maximum_lag_on_failover is"));
        return receiver;
    }

    private static String failOver(ClusterHarness harness, DemoNode leader, DemoNode candidate) throws Exception {
        return SwitchoverIT.requestHandover(
                harness, leader, "/failover", "{\"candidate\": \"" + candidate.name() + "\"}");
    }

    private static String switchOver(DemoNode leader, DemoNode candidate) throws Exception {
        return SwitchoverIT.retryIfNoCandidate(() ->
                SwitchoverIT.request(leader, "POST", "/switchover", SwitchoverIT.switchoverBody(leader, candidate)));
    }

    @Test
    @Tag("current")
    void theDiskOfThePoolersDatabasesFileIsFull() throws Exception {
        try (ClusterHarness harness = pair("pooler-disk-full");
                Pooler pooler = Pooler.on(harness.nodes().get(0), harness)) {
            DemoNode old = harness.started().leader();
            DemoNode next = harness.nodesExcept(old).get(0);
            pooler.awaitLeadsTo(old);
            Path mountPoint = Files.createDirectory(old.directory().resolve("disk"));
            try (SmallDisk disk = SmallDisk.at(mountPoint, "1m")) {
                pooler.moveDatabasesFileTo(mountPoint.resolve("databases.ini"));
                disk.fill(mountPoint.resolve("filler"));

                assertThat(switchOver(old, next)).startsWith("200");

                pooler.awaitLeadsTo(next);
            }
        }
    }

    /**
     * The position in the DCS is up to a loop_wait old, so the standby seems to be current until the key is released.
     */
    @Test
    void thePrimaryIsShutDownRightAfterABulkLoadThatTheStandbyHasMissed() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("missed-load", 2, new LocalCluster.Timers(60, 20, 10))
                .withDynamic("primary_start_timeout", 0)
                .started()) {
            DemoNode primary = harness.leader();
            long postmaster = harness.postmasterPid(primary).orElseThrow();
            harness.execute(
                    primary,
                    "ALTER ROLE " + harness.awaitValue(primary, "SELECT usename FROM pg_stat_replication")
                            + " NOLOGIN");
            harness.execute(primary, "SELECT pg_terminate_backend(pid) FROM pg_stat_replication");
            harness.execute(primary, "CREATE TABLE t AS SELECT generate_series(1, 100000) AS x");

            ClusterHarness.signal("INT", postmaster);

            harness.await("a new postmaster", () -> harness.postmasterPid(primary)
                    .filter(pid -> pid != postmaster)
                    .isPresent());
            assertThat(harness.awaitValue(primary, "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)"))
                    .as("the timeline; an election would begin a new one")
                    .isEqualTo("00000001");
        }
    }

    /** The lagging standby has the higher priority, so it would win the election. */
    @Test
    void aSwitchoverAvoidsAStandbyThatHasNotReplayedItsWal() throws Exception {
        try (ClusterHarness harness =
                ClusterHarness.create("backlog", 3, ClusterHarness.LONG_TTL).started()) {
            DemoNode primary = harness.leader();
            DemoNode lagging = harness.nodesExcept(primary).get(0);
            harness.edit(lagging, config -> {
                config.put("tags", Map.of("failover_priority", 9));
                return config;
            });
            harness.signalAgent(lagging, "HUP");
            harness.execute(lagging, "SELECT pg_wal_replay_pause()");
            harness.execute(primary, MUCH_WAL + " FROM generate_series(1, 10)");
            harness.await("the backlog in the member key", () -> {
                String cluster = harness.getJson(primary, "/cluster").toString();
                return cluster.contains("failover_priority=9")
                        && cluster.matches(".*replay_lag=4\\d{7}.*")
                        && cluster.contains("replay_lag=0")
                        && !cluster.matches(".*receive_lag=[1-9].*");
            });

            assertThat(SwitchoverIT.retryIfNoCandidate(() -> SwitchoverIT.request(
                            primary, "POST", "/switchover", "{\"leader\": \"" + primary.name() + "\"}")))
                    .startsWith("200 ");

            assertThat(harness.awaitLeaderOtherThan(primary)).isNotEqualTo(lagging);
        }
    }

    @Test
    void aCrashedPrimaryIsRestartedIfItsOnlyStandbyLagsTooFar() throws Exception {
        try (ClusterHarness harness =
                pair("nobody-can-lead").withDynamic("primary_start_timeout", 0).started()) {
            DemoNode primary = startWritersAndGetPrimary(harness);
            harness.allowLostTail("an asynchronous primary is killed");
            DemoNode standby = harness.nodesExcept(primary).get(0);
            long receiver = makeLag(harness, primary, standby);

            harness.killPostgres(primary);
            assertThat(SyncSteps.assertNoRowIsLost(harness)).isEqualTo(primary);
            assertThat(harness.logOf(primary)).doesNotContain("Leader key released");

            ClusterHarness.signal("CONT", receiver);
            String end = harness.awaitValue(primary, "SELECT pg_current_wal_lsn()");
            harness.awaitValue(standby, "SELECT 1 WHERE pg_last_wal_receive_lsn() >= '" + end + "'");
            harness.killPostgres(primary);
            assertThat(SyncSteps.awaitWrites(harness)).isEqualTo(standby);
        }
    }

    @Test
    void aSwitchoverWaitsForALaggingCandidateAndReportsWhyItFails() throws Exception {
        try (ClusterHarness harness = pair("lagging-candidate").started()) {
            DemoNode primary = startWritersAndGetPrimary(harness);
            DemoNode standby = harness.nodesExcept(primary).get(0);
            long receiver = makeLag(harness, primary, standby);

            assertThat(switchOver(primary, standby))
                    .startsWith("503 Switchover failed: ")
                    .contains("exceeds maximum replication lag");

            int logged = harness.logOf(primary).length();
            FutureTask<String> response = new FutureTask<>(() -> switchOver(primary, standby));
            new Thread(response).start();
            // Wait until the leader has queried the candidate twice. That shows that it saw the lag and is retrying.
            harness.await(
                    "the leader to wait",
                    () -> harness.logOf(primary).substring(logged).split("switchover: querying").length > 2);
            ClusterHarness.signal("CONT", receiver);
            assertThat(response.get()).startsWith("200");
            assertThat(SyncSteps.assertNoRowIsLost(harness)).isEqualTo(standby);
        }
    }

    /** The candidate receives no more WAL, but lags so little that it could win an election. */
    @Test
    void aSwitchoverIsRolledBackAlthoughPrimaryStartTimeoutIsZero() throws Exception {
        try (ClusterHarness harness =
                pair("rollback-at-once").withDynamic("primary_start_timeout", 0).started()) {
            DemoNode primary = startWritersAndGetPrimary(harness);
            DemoNode standby = harness.nodesExcept(primary).get(0);
            long receiver = Long.parseLong(harness.awaitValue(standby, "SELECT pid FROM pg_stat_wal_receiver"));
            Path ident = primary.dataDir().resolve("pg_ident.conf");
            replaceWithPipe(ident);
            ClusterHarness.signal("STOP", receiver);
            try {
                FutureTask<String> response = new FutureTask<>(() -> switchOver(primary, standby));
                new Thread(response).start();
                // The new postmaster waits for the end of this file, so its start lasts for several HA cycles.
                run("sh", "-c", "exec 3>$0; rm $0; sleep 3", ident.toString());

                assertThat(response.get()).startsWith("503 Switchover failed: rolling back the handover");
                assertThat(SyncSteps.assertNoRowIsLost(harness)).isEqualTo(primary);
                assertThat(harness.logOf(primary)).doesNotContain("because of startup timeout");
            } finally {
                ClusterHarness.signal("CONT", receiver);
            }
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void theStandbyTakesOverIfTheRollbackOfASwitchoverHangs(boolean onRequest) throws Exception {
        try (ClusterHarness harness = pair("rollback-hangs-" + onRequest)
                .withDynamic("primary_start_timeout", onRequest ? 3600 : 10)
                .started()) {
            DemoNode primary = startWritersAndGetPrimary(harness);
            harness.noteFault(primary);
            harness.allowLostTail("the asynchronous standby has stopped receiving WAL");
            DemoNode standby = harness.nodesExcept(primary).get(0);
            long receiver = Long.parseLong(harness.awaitValue(standby, "SELECT pid FROM pg_stat_wal_receiver"));
            // PostgreSQL reads this file at every start, and has no reason to write it again after this checkpoint.
            harness.execute(primary, "CHECKPOINT");
            replaceWithPipe(primary.dataDir().resolve("pg_multixact/offsets/0000"));
            ClusterHarness.signal("STOP", receiver);
            try {
                assertThat(switchOver(primary, standby)).startsWith("503");
                harness.awaitInLog(primary, "starting as primary again");
            } finally {
                ClusterHarness.signal("CONT", receiver);
            }

            if (onRequest) {
                assertThat(failOver(harness, primary, standby)).startsWith("200");
            }

            assertThat(SyncSteps.awaitWrites(harness)).isEqualTo(standby);
            harness.assertNoSplitBrain(primary, standby);
        }
    }

    @Test
    void aSwitchoverToANodeWithAWrongConnectAddressIsRefused() throws Exception {
        try (ClusterHarness harness = pair("wrong-address").started()) {
            DemoNode primary = startWritersAndGetPrimary(harness);
            DemoNode standby = harness.nodesExcept(primary).get(0);
            String port = FreePorts.take(1).get(0).toString();
            harness.edit(standby, config -> {
                ClusterHarness.section(config, "postgresql").put("connect_address", "127.0.0.1:" + port);
                return config;
            });
            harness.signalAgent(standby, "HUP");
            harness.await(
                    "the new address",
                    () -> harness.getJson(primary, "/cluster").toString().contains("port=" + port));
            Optional<Long> postmaster = harness.postmasterPid(primary);

            assertThat(switchOver(primary, standby)).startsWith("503").contains("connect_address", "127.0.0.1:" + port);
            assertThat(harness.postmasterPid(primary)).isEqualTo(postmaster);
        }
    }

    @Test
    void aFailoverIsPossibleAfterATablespaceWasLost() throws Exception {
        try (ClusterHarness harness = pair("lost-tablespace").started()) {
            DemoNode primary = startWritersAndGetPrimary(harness);
            harness.noteFault(primary);
            harness.allowLostTail("an asynchronous primary is killed");
            DemoNode standby = harness.nodesExcept(primary).get(0);
            // Both servers are on one machine, so each needs the tablespace within its own data directory.
            for (DemoNode node : harness.nodes()) {
                harness.execute(node, "ALTER SYSTEM SET allow_in_place_tablespaces = on");
                harness.execute(node, "SELECT pg_reload_conf()");
                harness.awaitValue(node, "SELECT 1 WHERE current_setting('allow_in_place_tablespaces')::bool");
            }
            harness.execute(primary, "CREATE TABLESPACE lost LOCATION ''");
            harness.execute(primary, "CREATE TABLE there TABLESPACE lost AS SELECT generate_series(1, 1000)");
            String oid = harness.awaitValue(primary, "SELECT oid FROM pg_tablespace WHERE spcname = 'lost'");
            run("rm", "-r", primary.dataDir().resolve("pg_tblspc").resolve(oid).toString());

            assertThat(switchOver(primary, standby)).startsWith("503").contains("the checkpoint failed");
            assertThat(failOver(harness, primary, standby)).startsWith("200");
            assertThat(SyncSteps.awaitWrites(harness)).isEqualTo(standby);
            harness.assertNoSplitBrain(primary, standby);
            assertThat(harness.awaitValue(standby, "SELECT count(*) FROM there"))
                    .isEqualTo("1000");
        }
    }

    /** Makes a process that opens the file block forever. */
    private static void replaceWithPipe(Path file) throws Exception {
        Files.delete(file);
        run("mkfifo", "-m", "666", file.toString());
    }

    private static void crashIntoEndlessRecovery(ClusterHarness harness, DemoNode primary) throws Exception {
        // PostgreSQL's startup process reads this file before recovery.
        replaceWithPipe(primary.dataDir().resolve("pg_logical/replorigin_checkpoint"));
        harness.killPostgres(primary);
        harness.awaitInLog(primary, "starting primary after failure");
    }

    @Test
    void aFailoverDuringCrashRecoveryGoesToTheStandbyThatHasTheSynchronousCommits() throws Exception {
        try (ClusterHarness harness = SyncSteps.inMode(
                        ClusterHarness.create("lacks-commits", 3, ClusterHarness.LONG_TTL), "on")
                .withDynamic("maximum_lag_on_failover", 1 << 30)
                .started()) {
            DemoNode primary = startWritersAndGetPrimary(harness);
            DemoNode synchronous = SyncSteps.awaitVoters(harness, "/sync", 1).get(0);
            DemoNode behind = SyncSteps.awaitVoters(harness, "/async", 1).get(0);
            SyncSteps.holdBackWal(harness, primary, behind);
            SyncSteps.awaitWrites(harness);
            crashIntoEndlessRecovery(harness, primary);

            assertThat(failOver(harness, primary, behind))
                    .startsWith("200")
                    .contains("instead of", "may have lacked acknowledged commits");
            assertThat(SyncSteps.assertNoRowIsLost(harness)).isEqualTo(synchronous);
        }
    }

    @Test
    void aFailoverIsCarriedOutDuringTheLeadersCrashRecovery() throws Exception {
        try (ClusterHarness harness = pair("endless-recovery").started()) {
            DemoNode primary = startWritersAndGetPrimary(harness);
            harness.allowLostTail("an asynchronous primary is killed");
            DemoNode standby = harness.nodesExcept(primary).get(0);
            crashIntoEndlessRecovery(harness, primary);

            assertThat(failOver(harness, primary, standby)).startsWith("200");
            assertThat(SyncSteps.awaitWrites(harness)).isEqualTo(standby);
            harness.assertNoSplitBrain(primary, standby);
        }
    }

    @Test
    void aFailoverIsCarriedOutIfThePrimaryCrashesDuringItsCheckpoint() throws Exception {
        try (ClusterHarness harness = pair("crash-in-checkpoint")
                .withDynamic("primary_start_timeout", 3600)
                .started()) {
            DemoNode primary = startWritersAndGetPrimary(harness);
            harness.allowLostTail("an asynchronous primary is killed");
            DemoNode standby = harness.nodesExcept(primary).get(0);
            ClusterHarness.signal("STOP", pidOf(harness, primary, "checkpointer"));
            FutureTask<String> response = new FutureTask<>(() -> failOver(harness, primary, standby));
            new Thread(response).start();
            harness.awaitInLog(primary, "manual failover: running a checkpoint");

            replaceWithPipe(primary.dataDir().resolve("pg_logical/replorigin_checkpoint"));
            harness.killPostgres(primary);

            assertThat(response.get()).startsWith("200");
            assertThat(SyncSteps.awaitWrites(harness)).isEqualTo(standby);
            harness.assertNoSplitBrain(primary, standby);
        }
    }

    private static long pidOf(ClusterHarness harness, DemoNode node, String backendType) throws Exception {
        return Long.parseLong(harness.awaitValue(
                node, "SELECT pid FROM pg_stat_activity WHERE backend_type = '" + backendType + "'"));
    }

    @Test
    void aFailoverInPauseIsRolledBackIfThePrimaryHadToBeKilled() throws Exception {
        try (ClusterHarness harness = SyncSteps.inMode(
                        ClusterHarness.create("killed-in-pause", 3, ClusterHarness.LONG_TTL), "on")
                .withDynamic("maximum_lag_on_failover", 1 << 30)
                .withDynamic("primary_stop_timeout", 3)
                .started()) {
            DemoNode primary = startWritersAndGetPrimary(harness);
            SyncSteps.awaitVoters(harness, "/sync", 1);
            DemoNode behind = SyncSteps.awaitVoters(harness, "/async", 1).get(0);
            pause(harness);
            SyncSteps.holdBackWal(harness, primary, behind);
            SyncSteps.awaitWrites(harness);
            // The shutdown checkpoint does not begin until this process has exited.
            ClusterHarness.signal("STOP", pidOf(harness, primary, "autovacuum launcher"));

            assertThat(failOver(harness, primary, behind)).startsWith("503").contains("did not shut down cleanly");
            assertThat(SyncSteps.assertNoRowIsLost(harness)).isEqualTo(primary);
        }
    }

    private static void pause(ClusterHarness harness) throws Exception {
        SyncSteps.patch(harness, "{\"pause\": true}");
        for (DemoNode node : harness.nodes()) {
            harness.await("pause mode", () -> harness.getJson(node, "/patroni").containsKey("pause"));
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"agent shutdown", "crash in pause"})
    void aFailoverToAStandbyThatFellBehindIsCanceledIfTheLeaderLeaves(String event) throws Exception {
        try (ClusterHarness harness = SyncSteps.inMode(
                        ClusterHarness.create("leader-leaves", 3, ClusterHarness.LONG_TTL), "on")
                .started()) {
            DemoNode primary = startWritersAndGetPrimary(harness);
            DemoNode synchronous = SyncSteps.awaitVoters(harness, "/sync", 1).get(0);
            DemoNode behind = SyncSteps.awaitVoters(harness, "/async", 1).get(0);
            boolean paused = event.equals("crash in pause");
            if (paused) {
                pause(harness);
            }
            long checkpointer = pidOf(harness, primary, "checkpointer");
            ClusterHarness.signal("STOP", checkpointer);
            FutureTask<String> response = new FutureTask<>(() -> failOver(harness, synchronous, behind));
            new Thread(response).start();
            harness.awaitInLog(primary, "manual failover: running a checkpoint");
            String sender = " FROM pg_stat_replication WHERE application_name = '" + behind.name() + "'";
            harness.execute(
                    primary, "ALTER ROLE " + harness.awaitValue(primary, "SELECT usename" + sender) + " NOLOGIN");
            harness.execute(primary, "SELECT pg_terminate_backend(pid)" + sender);
            SyncSteps.awaitWrites(harness);

            if (paused) {
                ClusterHarness.signal("KILL", checkpointer);
                harness.killPostgres(primary);
            } else {
                harness.signalAgent(primary, "TERM");
                harness.awaitInLog(primary, "agent shutdown: ");
                ClusterHarness.signal("CONT", checkpointer);
            }
            if (response.get().startsWith("503") && paused) {
                SwitchoverIT.request(synchronous, "PATCH", "/config", "{\"pause\": false}");
            }

            assertThat(SyncSteps.assertNoRowIsLost(harness)).isNotEqualTo(behind);
        }
    }

    /** PostgreSQL ignores every reload while postgresql.auto.conf has a syntax error. */
    @Test
    void aSwitchoverInStrictModeIsRefusedIfTheCandidateCannotReload() throws Exception {
        try (ClusterHarness harness =
                SyncSteps.inMode(pair("cannot-reload"), "strict").started()) {
            DemoNode primary = startWritersAndGetPrimary(harness);
            DemoNode standby = SyncSteps.awaitVoters(harness, "/sync", 1).get(0);
            breakAutoConf(standby);

            String body = SwitchoverIT.switchoverBody(primary, standby);
            assertThat(SwitchoverIT.request(primary, "POST", "/switchover", body))
                    .startsWith("412")
                    .contains("unable to load its configuration files");

            assertThat(SyncSteps.assertNoRowIsLost(harness)).isEqualTo(primary);
        }
    }

    @Test
    void theFormerPrimaryTakesOverIfTheElectedStandbyCrashesAndDoesNotStart() throws Exception {
        try (ClusterHarness harness = pair("elected-crashes")) {
            addHoldingScript(harness, "pre_promote");
            DemoNode primary = startWritersAndGetPrimary(harness.started());
            DemoNode standby = harness.nodesExcept(primary).get(0);
            Path hold = Files.createFile(standby.directory().resolve("hold"));
            new Thread(new FutureTask<>(() -> switchOver(primary, standby))).start();
            harness.awaitInLog(standby, "running the pre_promote script");

            breakAutoConf(standby);
            harness.killPostgres(standby);
            Files.delete(hold);

            assertThat(SyncSteps.assertNoRowIsLost(harness)).isEqualTo(primary);
        }
    }

    /** Until its startup process has finished, pg_control shows the previous shutdown. Seed 1266002867 found this. */
    @Test
    void anAgentThatIsShutDownWhileThePrimaryStartsKeepsItsKeyUntilPostgresHasStopped() throws Exception {
        try (ClusterHarness harness =
                SyncSteps.inMode(ClusterHarness.create("term-in-start", 3, ClusterHarness.LONG_TTL), "on")) {
            addHoldingScript(harness, "before_stop");
            DemoNode primary = startWritersAndGetPrimary(harness.started());
            SyncSteps.awaitVoters(harness, "/sync", 1);
            long postmaster = harness.postmasterPid(primary).orElseThrow();
            harness.freezeAgent(primary);
            ClusterHarness.signal("INT", postmaster);
            harness.await("the postmaster to exit", () -> ClusterHarness.isDead(postmaster));
            Path origins = primary.dataDir().resolve("pg_logical/replorigin_checkpoint");
            byte[] content = Files.readAllBytes(origins);
            replaceWithPipe(origins);
            harness.thawAgent(primary);
            harness.await("a new postmaster", () -> harness.isPostgresAlive(primary));

            Path hold = Files.createFile(primary.directory().resolve("hold"));
            harness.signalAgent(primary, "TERM");
            harness.awaitInLog(primary, "agent shutdown: PostgreSQL is stopping");
            Files.write(origins, content);
            harness.await("the primary to accept writes", () -> harness.isInRecovery(primary)
                    .equals(Optional.of(false)));

            assertThat(harness.logOf(primary)).doesNotContain("Leader key released");
            harness.awaitWritesOn(primary, System.nanoTime());
            Files.delete(hold);
            DemoNode next = harness.awaitLeaderOtherThan(primary);
            assertThat(SyncSteps.assertNoRowIsLost(harness)).isEqualTo(next);
        }
    }

    /** Only a member in the /failsafe key may be promoted. Seed 1267003667 found this. */
    @Test
    void inFailsafeModeAStandbyThatReturnsDuringCrashRecoveryTakesOver() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = ClusterHarness.create("unlisted", 2, new LocalCluster.Timers(20, 1, 3))
                        .withDcs("etcd3", etcd.section())
                        .withDynamic("failsafe_mode", true)
                        .withDynamic("primary_start_timeout", 10)
                        .withDynamic("maximum_lag_on_failover", 1 << 30)
                        .started()) {
            DemoNode primary = harness.leader();
            DemoNode standby = harness.nodesExcept(primary).get(0);
            harness.terminate(standby);
            harness.await(
                    "the standby to leave the /failsafe key",
                    () -> harness.getJson(primary, "/failsafe").keySet().equals(Set.of(primary.name())));
            crashIntoEndlessRecovery(harness, primary);

            harness.start(standby);

            assertThat(harness.awaitLeaderOtherThan(primary)).isEqualTo(standby);
        }
    }

    /** Configures a script that does not exit while the node's directory contains the file "hold". */
    private static void addHoldingScript(ClusterHarness harness, String name) throws Exception {
        for (DemoNode node : harness.nodes()) {
            String script = "sh -c 'while test -e %s; do sleep 0.1; done'"
                    .formatted(node.directory().resolve("hold"));
            harness.edit(node, config -> {
                ClusterHarness.section(config, "postgresql").put(name, script);
                return config;
            });
        }
    }

    private static void breakAutoConf(DemoNode node) throws Exception {
        Files.writeString(
                node.dataDir().resolve("postgresql.auto.conf"), "a syntax error\n", StandardOpenOption.APPEND);
    }

    @Test
    void aSmartShutdownIsFinishedAndThePrimaryRestarted() throws Exception {
        try (ClusterHarness harness = pair("smart-shutdown").started()) {
            DemoNode primary = startWritersAndGetPrimary(harness);
            long postmaster = harness.postmasterPid(primary).orElseThrow();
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
    void aStandbyIsPromotedAlthoughItsStateDirectoryIsReadOnly(String mode) throws Exception {
        try (ClusterHarness harness =
                SyncSteps.inMode(pair("full-state-" + mode), mode).started()) {
            DemoNode primary = startWritersAndGetPrimary(harness);
            DemoNode standby = harness.nodesExcept(primary).get(0);
            SyncSteps.awaitVoters(harness, mode.equals("off") ? "/replica" : "/sync", 1);
            Optional<Long> postmaster = harness.postmasterPid(standby);
            Files.setPosixFilePermissions(standby.stateDir(), PosixFilePermissions.fromString("r-x------"));
            try {
                assertThat(switchOver(primary, standby)).startsWith("200");
                assertThat(SyncSteps.assertNoRowIsLost(harness)).isEqualTo(standby);
                assertThat(harness.postmasterPid(standby)).isEqualTo(postmaster);

                harness.killPostgres(standby);
                assertThat(SyncSteps.assertNoRowIsLost(harness)).isEqualTo(standby);
            } finally {
                Files.setPosixFilePermissions(standby.stateDir(), PosixFilePermissions.fromString("rwx------"));
            }
        }
    }
}
