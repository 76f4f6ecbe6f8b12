package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.it.SyncSteps.SHOW_STANDBY_NAMES;
import static org.pgregent.it.SyncSteps.assertNoRowIsLost;
import static org.pgregent.it.SyncSteps.awaitVoters;
import static org.pgregent.it.SyncSteps.awaitWrites;
import static org.pgregent.it.SyncSteps.inMode;
import static org.pgregent.it.SyncSteps.returnsStatus;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;

/** Tests production incidents in which commits wait for a synchronous standby. */
@Tag("synchronous")
@Execution(ExecutionMode.CONCURRENT)
@Timeout(600)
class SynchronousBadDaysIT {

    /**
     * The timers combine the default loop_wait with a very long ttl (300 s). No member key expires during a test, so
     * the primary's agent cannot rely on the DCS to detect a lost standby.
     */
    private static final LocalCluster.Timers TIMERS = new LocalCluster.Timers(300, 10, 10);

    @TempDir
    Path directory;

    /**
     * Freezes the synchronous standby and checks that the primary replaces it with the other standby, so that commits
     * resume. To the primary, a frozen standby looks like a lost machine or a network partition: the connection stays
     * open, but no WAL is confirmed.
     */
    @ParameterizedTest
    @ValueSource(strings = {"on", "strict", "quorum"})
    void theSynchronousStandbyFreezes(String mode) throws Exception {
        try (ExternalDcs dcs = new EtcdClusterIT().open(directory);
                ClusterHarness harness = create("silent-" + mode, 3, mode, dcs)) {
            DemoNode spare = harness.nodes().get(2);
            // Tag the third node nofailover, which keeps it out of synchronous_standby_names at first. Commits then
            // depend on a single standby even in quorum mode.
            harness.edit(spare, config -> {
                config.put("tags", Map.of("nofailover", true));
                return config;
            });
            harness.started().startWriters();
            DemoNode primary = awaitWrites(harness);
            DemoNode silent = harness.nodesExcept(primary).get(0);
            String path = mode.equals("quorum") ? "/quorum" : "/sync";
            harness.await(
                    "exactly one synchronous standby",
                    () -> returnsStatus(harness, silent, path, 200) && !returnsStatus(harness, spare, path, 200));
            harness.execute(primary, "ALTER SYSTEM SET wal_sender_timeout = 0");
            harness.awaitValue(primary, "SELECT pg_reload_conf()");
            // Wait before freezing the standby. For a while after synchronous replication is reconfigured, the leader
            // checks its standbys more often than usual, so the measured commit stall would be unrealistically short.
            TimeUnit.SECONDS.sleep(20);

            harness.freezeAgent(silent);
            harness.freezePostgres(silent);
            long frozen = System.nanoTime();
            try {
                awaitWrites(harness);
                report("silent standby, " + mode, harness, primary, frozen);
                assertThat(harness.awaitValue(primary, SHOW_STANDBY_NAMES)).contains(spare.name());
                harness.await(
                        "the spare standby to become synchronous", () -> returnsStatus(harness, spare, path, 200));
            } finally {
                harness.thawPostgres(silent);
                harness.thawAgent(silent);
            }
            assertNoRowIsLost(harness);
        }
    }

    @Test
    void thePrimarysPostgresIsKilledInStrictMode() throws Exception {
        try (ExternalDcs dcs = new EtcdClusterIT().open(directory);
                ClusterHarness harness =
                        create("strict-restart", 2, "strict", dcs).started()) {
            harness.startWriters();
            DemoNode primary = awaitWrites(harness);
            DemoNode standby = awaitVoters(harness, "/sync", 1).get(0);
            for (int round = 0; round < 3; round++) {
                TimeUnit.SECONDS.sleep(6);
                harness.killPostgres(primary);
                long killed = System.nanoTime();
                long admitted = harness.await(
                        "the primary to admit clients",
                        () -> harness.writer(primary).acks().stream().anyMatch(ack -> ack.sent() - killed > 0)
                                && returnsStatus(harness, primary, "/primary", 200));
                report("strict mode after a kill", harness, primary, killed);
                System.out.printf("MEASURED /primary answers 200 after %.2f s%n", (admitted - killed) / 1e9);
            }
            assertThat(assertNoRowIsLost(harness)).isEqualTo(primary);
            assertThat(harness.awaitValue(standby, "SHOW wal_retrieve_retry_interval"))
                    .isEqualTo("500ms");
        }
    }

    /**
     * The checkpointer, which decides whether commits wait for a standby, loads no configuration during that command.
     */
    @Test
    void theArchiveCleanupCommandHangsOnTheCandidateInStrictMode() throws Exception {
        try (ExternalDcs dcs = new EtcdClusterIT().open(directory);
                ClusterHarness harness = create("strict-cleanup", 3, "strict", dcs)) {
            for (DemoNode node : harness.nodes()) {
                harness.edit(node, config -> {
                    ClusterHarness.section(config, "postgresql")
                            .put(
                                    "recovery_conf",
                                    Map.of("archive_cleanup_command", "test -e hang && touch hangs && sleep 600"));
                    return config;
                });
            }
            harness.started().startWriters();
            DemoNode primary = awaitWrites(harness);
            DemoNode candidate = awaitVoters(harness, "/sync", 1).get(0);
            Files.createFile(candidate.dataDir().resolve("hang"));
            harness.await("archive_cleanup_command to hang", () -> {
                harness.query(primary, "CHECKPOINT");
                harness.query(candidate, "CHECKPOINT");
                return Files.exists(candidate.dataDir().resolve("hangs"));
            });

            assertThat(SwitchoverIT.requestHandover(
                            harness, primary, "/switchover", SwitchoverIT.switchoverBody(primary, candidate)))
                    .startsWith("200 ");

            assertThat(assertNoRowIsLost(harness)).isEqualTo(candidate);
            harness.assertNoSplitBrain(primary, candidate);
            for (DemoNode standby : harness.nodesExcept(candidate)) {
                harness.killAgentAndPostgres(standby);
            }
            harness.awaitValue(candidate, "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'SyncRep'");
            harness.stopWriters();
            harness.killAgentAndPostgres(candidate);
        }
    }

    /**
     * The remaining standby must have the placeholder although strict mode was enabled after its start, and must get
     * rid of it before its promotion. Otherwise commits would wait until its first checkpoint as the primary has ended.
     */
    @Test
    void theLaggingStandbyIsPromotedManuallyAfterThePrimaryHasFailedInQuorumMode() throws Exception {
        try (ExternalDcs dcs = new EtcdClusterIT().open(directory);
                ClusterHarness harness = inMode(
                                ClusterHarness.create("quorum-promoted", 3, ClusterHarness.SHORT_TTL), "quorum")
                        .withDcs(dcs.section(), dcs.settings())
                        .started()) {
            DemoNode primary = harness.leader();
            List<DemoNode> voters = awaitVoters(harness, "/quorum", 2);
            DemoNode behind = voters.get(0);
            DemoNode ahead = voters.get(1);
            SyncSteps.holdBackWal(harness, primary, behind);
            harness.execute(primary, "CREATE TABLE acknowledged AS SELECT 42 AS x");
            harness.killAgentAndPostgres(primary);

            harness.awaitValue(behind, "SELECT pg_promote(false)");

            harness.await(
                    "the election",
                    () -> harness.logOf(behind).contains("I may lack acknowledged commits")
                            || harness.logOf(behind).contains("promoted self to leader"));
            assertThat(harness.logOf(behind)).doesNotContain("promoted self to leader");
            assertThat(SwitchoverIT.request(ahead, "POST", "/failover", "{\"candidate\": \"" + ahead.name() + "\"}"))
                    .startsWith("200");
            assertThat(harness.awaitValue(behind, "SELECT x FROM acknowledged")).isEqualTo("42");
        }
    }

    @Test
    void strictModeIsSwitchedOffAfterThePrimaryAndItsSynchronousStandbyHaveFailed() throws Exception {
        try (ExternalDcs dcs = new EtcdClusterIT().open(directory);
                ClusterHarness harness = inMode(ClusterHarness.create("strict-off", 3, ClusterHarness.SHORT_TTL), "on")
                        .withDcs(dcs.section(), dcs.settings())
                        .started()) {
            DemoNode primary = harness.leader();
            DemoNode synchronous = awaitVoters(harness, "/sync", 1).get(0);
            DemoNode last = harness.nodesExcept(primary).stream()
                    .filter(node -> !node.equals(synchronous))
                    .findFirst()
                    .orElseThrow();
            SyncSteps.patch(harness, "{\"synchronous_mode_strict\": true}");
            harness.awaitValue(last, "SELECT 1 WHERE current_setting('synchronous_standby_names') <> ''");
            harness.freezeAgent(primary);
            harness.killAgentAndPostgres(synchronous);
            harness.killAgentAndPostgres(primary);
            harness.awaitInLog(last, "not the healthiest node");

            assertThat(SwitchoverIT.request(last, "PATCH", "/config", "{\"synchronous_mode\": false}"))
                    .startsWith("200");

            harness.awaitLeaderOtherThan(primary);
            harness.execute(last, "CREATE TABLE t ()");
            harness.awaitInLog(last, "promoted self to leader");
            assertThat(harness.logOf(last))
                    .containsSubsequence("Disabled synchronous replication", "applying it", "promoted self to leader");
        }
    }

    /** No standby can exist yet, so no commit of the bootstrap may wait for one. */
    @Test
    void aClusterInStrictModeIsBootstrappedWithAScript() throws Exception {
        try (ExternalDcs dcs = new EtcdClusterIT().open(directory);
                ClusterHarness harness = create("strict-bootstrap", 2, "strict", dcs)) {
            String script = TestedPostgres.binDir() + "/psql -c 'CREATE TABLE t AS SELECT 42'";
            for (DemoNode node : harness.nodes()) {
                harness.edit(node, config -> {
                    ClusterHarness.section(config, "bootstrap").put("post_bootstrap", script);
                    return config;
                });
            }

            assertThat(harness.awaitValue(harness.started().leader(), "TABLE t"))
                    .isEqualTo("42");
        }
    }

    /** The candidate cannot get two votes. The former leader must not wait for it until the request expires. */
    @Test
    void twoOfThreeVotersAreLostDuringASwitchover() throws Exception {
        try (ExternalDcs dcs = new EtcdClusterIT().open(directory);
                ClusterHarness harness = create("lost-voters", 4, "quorum", dcs)) {
            Path hold = Files.createFile(harness.cluster().directory().resolve("hold"));
            for (DemoNode node : harness.nodes()) {
                harness.edit(node, config -> {
                    ClusterHarness.section(config, "postgresql")
                            .put("before_stop", "sh -c 'while test -e " + hold + "; do sleep 0.1; done'");
                    return config;
                });
            }
            harness.started().startWriters();
            List<DemoNode> voters = awaitVoters(harness, "/quorum", 3);
            DemoNode primary = awaitWrites(harness);
            FutureTask<String> switchover = new FutureTask<>(() -> SwitchoverIT.request(
                    primary,
                    "POST",
                    "/switchover",
                    "{\"leader\": \"%s\", \"candidate\": \"%s\"}"
                            .formatted(primary.name(), voters.get(0).name())));
            new Thread(switchover).start();
            harness.awaitInLog(primary, "switchover: demoting myself");
            harness.killAgentAndPostgres(voters.get(1));
            harness.killAgentAndPostgres(voters.get(2));
            Files.delete(hold);
            long released = System.nanoTime();

            harness.awaitInLog(primary, "is unable to reach the quorum");
            assertThat(assertNoRowIsLost(harness)).isEqualTo(primary);
            report("switchover without a quorum", harness, primary, released);
            assertThat(switchover.get()).doesNotContain("Successfully");
        }
    }

    private static ClusterHarness create(String name, int size, String mode, ExternalDcs dcs) throws Exception {
        return inMode(ClusterHarness.create(name, size, TIMERS), mode).withDcs(dcs.section(), dcs.settings());
    }

    /** Prints the longest time between two acknowledged commits since the fault. */
    private static void report(String situation, ClusterHarness harness, DemoNode primary, long fault) {
        List<DirectWriter.Ack> acks = harness.writer(primary).acks();
        long longest = 0;
        for (int i = 1; i < acks.size(); i++) {
            if (acks.get(i).nanos() - fault > 0) {
                longest =
                        Math.max(longest, acks.get(i).nanos() - acks.get(i - 1).nanos());
            }
        }
        System.out.printf("MEASURED %s: no commit for %.2f s%n", situation, longest / 1e9);
    }
}
