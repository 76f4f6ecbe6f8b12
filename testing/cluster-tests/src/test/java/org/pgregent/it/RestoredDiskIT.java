package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.it.Restores.assertHas;
import static org.pgregent.it.Restores.awaitFloor;
import static org.pgregent.it.Restores.awaitPrimary;
import static org.pgregent.it.Restores.commit;
import static org.pgregent.it.Restores.ctl;
import static org.pgregent.it.Restores.restore;
import static org.pgregent.it.Restores.shell;
import static org.pgregent.it.Restores.takeImage;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.pgregent.dcs.etcd.EtcdServer;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.launcher.demo.DemoNode;

/**
 * A node's disk returns to an earlier state, or has WAL that cannot be replayed. Each test needs its own mode or size.
 */
@Tag("failover")
@Tag("rejoin")
@Execution(ExecutionMode.CONCURRENT)
@Timeout(900)
class RestoredDiskIT {

    private static ClusterHarness start(String name, int size, String mode, EtcdServer etcd) throws Exception {
        return SyncSteps.inMode(ClusterHarness.create(name, size, ClusterHarness.SHORT_TTL), mode)
                .withDcs("etcd3", etcd.section())
                .started();
    }

    @Test
    void aRestoredPrimaryDoesNotLeadAgain() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = start("restored-primary", 2, "quorum", etcd)) {
            DemoNode second = SyncSteps.awaitVoters(harness, "/quorum", 1).get(0);
            DemoNode first = harness.leader();

            // It starts first after a power failure. The last commits are followed by a segment switch.
            takeImage(harness, first);
            commit(harness, first, "night");
            harness.execute(first, "SELECT pg_switch_wal()");
            awaitFloor(harness, first, first);
            harness.killAgentAndPostgres(second);
            restore(harness, first);
            harness.await("the leader key to expire", () -> etcd.ctl(0, "get", "/service/demo/leader")
                    .isBlank());
            harness.start(first);
            harness.awaitInLog(first, "were acknowledged, so I may lack");
            harness.start(second);
            awaitPrimary(harness, second);
            assertHas(harness, second, "night");
            harness.awaitAllStreaming();

            // It is back within ttl.
            SyncSteps.awaitVoters(harness, "/quorum", 1);
            takeImage(harness, second);
            commit(harness, second, "morning");
            awaitFloor(harness, second, second);
            restore(harness, second);
            harness.start(second);
            awaitPrimary(harness, first);
            assertHas(harness, first, "morning");
            harness.awaitAllStreaming();

            // In asynchronous mode, only the standby's position shows it.
            SyncSteps.patch(harness, "{\"synchronous_mode\": false}");
            harness.awaitValue(first, "SELECT 1 WHERE current_setting('synchronous_standby_names') = ''");
            takeImage(harness, first);
            commit(harness, first, "noon");
            harness.awaitValue(second, "SELECT 1 FROM noon WHERE n = 199");
            restore(harness, first);
            harness.start(first);
            awaitPrimary(harness, second);
            assertHas(harness, second, "noon");
            harness.awaitAllStreaming();

            // An ordinary crash, also right after a segment switch, is no reason to step down.
            harness.execute(second, "SELECT pg_switch_wal()");
            awaitFloor(harness, second, second);
            harness.killAgentAndPostgres(second);
            harness.start(second);
            awaitPrimary(harness, second);
            assertThat(harness.logOf(second)).contains("starting primary after failure");
        }
    }

    @Test
    void aRestoredSynchronousStandbyIsNotElected() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = start("restored-standby", 3, "on", etcd)) {
            DemoNode voter = SyncSteps.awaitVoters(harness, "/sync", 1).get(0);
            DemoNode primary = harness.leader();
            DemoNode third = harness.nodesExcept(primary).stream()
                    .filter(node -> !node.equals(voter))
                    .findFirst()
                    .orElseThrow();
            takeImage(harness, voter);
            commit(harness, primary, "night");
            awaitFloor(harness, primary, third);
            harness.awaitValue(third, "SELECT 1 FROM night WHERE n = 199");
            harness.killAgentAndPostgres(primary);
            restore(harness, voter);
            harness.start(voter);
            harness.awaitInLog(voter, "were acknowledged, so I may lack");

            Headline.awaitDown(harness, third, "no leader");
            assertThat(ctl(third, "", "failover --force --candidate " + voter.name()))
                    .contains("Failed over to \"" + third.name() + "\" instead of");
            awaitPrimary(harness, third);
            assertHas(harness, third, "night");
        }
    }

    @Test
    void aFailoverPrefersTheQuorumStandbyThatHasTheCommits() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = start("lagging-candidate", 3, "quorum", etcd)) {
            List<DemoNode> voters = SyncSteps.awaitVoters(harness, "/quorum", 2);
            DemoNode primary = harness.leader();
            SyncSteps.holdBackWal(harness, primary, voters.get(0));
            commit(harness, primary, "night");
            harness.killAgentAndPostgres(primary);
            etcd.ctl(
                    0,
                    "put",
                    "/service/demo/failover",
                    "{\"member\": \"" + voters.get(0).name() + "\"}");

            awaitPrimary(harness, voters.get(1));
            assertHas(harness, voters.get(1), "night");
            harness.awaitInLog(voters.get(0), "becomes the candidate");
        }
    }

    @Test
    void aStandbyWithDamagedWalDoesNotWin() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = start("damaged-wal", 3, "quorum", etcd)) {
            List<DemoNode> voters = SyncSteps.awaitVoters(harness, "/quorum", 2);
            DemoNode damaged = voters.get(0);
            DemoNode healthy = voters.get(1);
            DemoNode primary = harness.leader();
            harness.execute(damaged, "SELECT pg_wal_replay_pause()");
            commit(harness, primary, "early");
            String[] place = harness.awaitValue(
                            primary,
                            "SELECT file_name || ' ' || file_offset FROM"
                                    + " pg_walfile_name_offset(pg_current_wal_flush_lsn() + 100)")
                    .split(" ");
            commit(harness, primary, "night");
            harness.awaitValue(healthy, "SELECT 1 FROM night WHERE n = 199");
            SyncSteps.holdBackWal(harness, primary, healthy);
            harness.execute(primary, "SET synchronous_commit = local; CREATE TABLE ahead ()");
            harness.awaitValue(
                    damaged,
                    "SELECT 1 WHERE pg_last_wal_receive_lsn() >= '"
                            + harness.awaitValue(primary, "SELECT pg_current_wal_flush_lsn()") + "'");
            harness.killAgentAndPostgres(primary);
            shell(
                    damaged,
                    "printf 'damaged record' | dd of=data/pg_wal/%s bs=1 seek=%s conv=notrunc status=none"
                            .formatted(place[0], place[1]));
            harness.execute(damaged, "SELECT pg_wal_replay_resume()");

            awaitPrimary(harness, healthy);
            assertHas(harness, healthy, "night");
            harness.awaitInLog(damaged, "is damaged");
            harness.awaitValue(damaged, "SELECT 1 FROM night WHERE n = 199");
        }
    }

    /** A promotion with pg_ctl stands for an election that went wrong. */
    @Test
    void theLastCopyIsKeptUntilAnOperatorChooses() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = start("last-copy", 2, "on", etcd)) {
            DemoNode stale = SyncSteps.awaitVoters(harness, "/sync", 1).get(0);
            DemoNode good = harness.leader();
            takeImage(harness, stale);
            commit(harness, good, "night");
            awaitFloor(harness, good, good);
            ctl(good, "", "pause --wait");
            restore(harness, stale);
            harness.killAgentAndPostgres(good);
            harness.await("the leader key to expire", () -> etcd.ctl(0, "get", "/service/demo/leader")
                    .isBlank());
            shell(
                    stale,
                    ("runuser -u $(stat -c %%U data) -- sh -c '%1$s/pg_ctl start"
                                    + " -D data -l data/by-hand.log && %1$s/pg_ctl promote -D data'")
                            .formatted(TestedPostgres.binDir()));
            harness.start(stale);
            awaitPrimary(harness, stale);
            SyncSteps.awaitVoters(harness, "/sync", 0);
            awaitFloor(harness, stale, stale);
            ctl(stale, "", "resume");
            harness.start(good);
            harness.awaitInLog(good, "so its data is kept");
            harness.await("the finding", () -> ctl(stale, "", "health")
                    .contains(good.name() + " has commits that the primary lacks"));
            assertThat(harness.logOf(good)).doesNotContain("running pg_rewind");

            assertThat(ctl(stale, "", "failover --force --accept-data-loss --candidate " + good.name()))
                    .contains("Successfully failed over");
            awaitPrimary(harness, good);
            assertHas(harness, good, "night");
            harness.awaitAllStreaming();

            // After 'regentctl remove', the cluster can start again from an earlier state.
            SyncSteps.awaitVoters(harness, "/sync", 1);
            takeImage(harness, good);
            commit(harness, good, "unwanted");
            awaitFloor(harness, good, stale);
            harness.killAgentAndPostgres(stale);
            restore(harness, good);
            ctl(good, "demo\nYes I am aware\n" + good.name() + "\n", "remove demo");
            harness.start(good);
            awaitPrimary(harness, good);
            harness.start(stale);
            harness.awaitAllStreaming();
            assertThat(harness.awaitValue(stale, "SELECT to_regclass('unwanted') IS NULL"))
                    .isEqualTo("t");
        }
    }

    /** The drill's timeline is in the archive, but the standby's WAL has gone past its beginning. */
    @Test
    void aStandbyStartsAlthoughADrillHasArchivedALaterTimeline() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = start("drill", 2, "off", etcd)) {
            DemoNode primary = harness.leader();
            DemoNode standby = harness.nodesExcept(primary).get(0);
            String fork = harness.awaitValue(primary, "SELECT pg_current_wal_flush_lsn()");
            shell(
                    standby,
                    "mkdir archive; printf '1\\t%s\\tdrill\\n' >archive/00000002.history; chmod -R a+rX archive"
                            .formatted(fork));
            commit(harness, primary, "night");
            harness.awaitValue(standby, "SELECT 1 FROM night WHERE n = 199");
            harness.terminate(standby);
            harness.edit(standby, config -> {
                ClusterHarness.section(config, "postgresql")
                        .put(
                                "recovery_conf",
                                Map.of("restore_command", "cp " + standby.directory() + "/archive/%f %p"));
                return config;
            });
            harness.start(standby);
            commit(harness, primary, "morning");
            harness.awaitValue(standby, "SELECT 1 FROM morning WHERE n = 199");
            harness.awaitAllStreaming();
        }
    }
}
