package org.pgregent.launcher.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.launcher.it.SyncSteps.NAMES;
import static org.pgregent.launcher.it.SyncSteps.answers;
import static org.pgregent.launcher.it.SyncSteps.assertNoRowIsLost;
import static org.pgregent.launcher.it.SyncSteps.awaitVoters;
import static org.pgregent.launcher.it.SyncSteps.awaitWrites;
import static org.pgregent.launcher.it.SyncSteps.inMode;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;

/** Situations from production in which commits wait for a synchronous standby. */
@Timeout(600)
class SynchronousBadDaysIT {

    /** The default loop_wait. No member key expires during a test, so only the primary's own observations can help. */
    private static final LocalCluster.Timers TIMERS = new LocalCluster.Timers(300, 10, 10);

    @TempDir
    Path folder;

    /** To the primary, a frozen machine looks like a lost one or a cut network: the connection stays, and nothing is confirmed. */
    @ParameterizedTest
    @ValueSource(strings = {"on", "strict", "quorum"})
    void theSynchronousStandbyFreezes(String mode) throws Exception {
        try (ExternalStore store = new EtcdClusterIT().open(folder);
                ClusterHarness harness = create("silent-" + mode, 3, mode, store)) {
            DemoNode spare = harness.nodes().get(2);
            // Otherwise commits would not depend on one standby in quorum mode.
            harness.edit(spare, config -> {
                config.put("tags", Map.of("nofailover", true));
                return config;
            });
            harness.started().startWriters();
            DemoNode primary = awaitWrites(harness);
            DemoNode silent = harness.nodesBut(primary).get(0);
            String path = mode.equals("quorum") ? "/quorum" : "/sync";
            harness.await(
                    "one voter", () -> answers(harness, silent, path, 200) && !answers(harness, spare, path, 200));
            harness.execute(primary, "ALTER SYSTEM SET wal_sender_timeout = 0");
            harness.answer(primary, "SELECT pg_reload_conf()");
            // After a change the leader checks more often for a while, which would make the figure look better than it
            // is.
            TimeUnit.SECONDS.sleep(20);

            harness.freezeAgent(silent);
            harness.freezePostgres(silent);
            long frozen = System.nanoTime();
            try {
                awaitWrites(harness);
                report("silent standby, " + mode, harness, primary, frozen);
                assertThat(harness.answer(primary, NAMES)).contains(spare.name());
                harness.await("the spare standby votes", () -> answers(harness, spare, path, 200));
            } finally {
                harness.thawPostgres(silent);
                harness.thawAgent(silent);
            }
            assertNoRowIsLost(harness);
        }
    }

    @Test
    void thePrimarysPostgresIsKilledInStrictMode() throws Exception {
        try (ExternalStore store = new EtcdClusterIT().open(folder);
                ClusterHarness harness =
                        create("strict-restart", 2, "strict", store).started()) {
            harness.startWriters();
            DemoNode primary = awaitWrites(harness);
            DemoNode standby = awaitVoters(harness, "/sync", 1).get(0);
            for (int round = 0; round < 3; round++) {
                TimeUnit.SECONDS.sleep(6);
                harness.killPostgres(primary);
                long killed = System.nanoTime();
                long admitted = harness.await(
                        "clients are admitted",
                        () -> harness.writer(primary).acks().stream().anyMatch(ack -> ack.sent() - killed > 0)
                                && answers(harness, primary, "/primary", 200));
                report("strict mode after a kill", harness, primary, killed);
                System.out.printf("MEASURED /primary answers 200 after %.2f s%n", (admitted - killed) / 1e9);
            }
            assertThat(assertNoRowIsLost(harness)).isEqualTo(primary);
            assertThat(harness.answer(standby, "SHOW wal_retrieve_retry_interval"))
                    .isEqualTo("500ms");
        }
    }

    private static ClusterHarness create(String name, int size, String mode, ExternalStore store) throws Exception {
        return inMode(ClusterHarness.create(name, size, TIMERS), mode).withStore(store.section(), store.settings());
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
