package org.pgregent.launcher.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.launcher.it.SyncSteps.answers;
import static org.pgregent.launcher.it.SyncSteps.assertNoRowIsLost;
import static org.pgregent.launcher.it.SyncSteps.awaitVoters;
import static org.pgregent.launcher.it.SyncSteps.awaitWrites;
import static org.pgregent.launcher.it.SyncSteps.holdBackWal;
import static org.pgregent.launcher.it.SyncSteps.inMode;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.launcher.demo.DemoNode;

/** Faults on real processes, with a ledger of every acknowledged row. {@code docs/synchronous.md} has the lines LOST. */
@Tag("long")
@Timeout(1100)
class SynchronousFaultsIT {

    private static final String REFUSAL = "I may lack acknowledged commits";

    private enum Fault {
        NODE_LOST,
        AGENT_FROZEN,
        STORE_AWAY,
        TWO_FAILURES,
        POSTGRES_KILLED,
        STANDBY_COPIED
    }

    @TempDir
    Path folder;

    /** The faults come in a random order, which is printed. Without synchronous mode the same faults must lose rows, or they prove nothing. */
    @ParameterizedTest
    @ValueSource(strings = {"on", "strict", "quorum", "off"})
    void noAcknowledgedRowIsLost(String mode) throws Exception {
        try (ExternalStore store = new EtcdClusterIT().open(folder);
                ClusterHarness harness = inMode(ClusterHarness.create("faults-" + mode, 3, ClusterHarness.STEADY), mode)
                        .withStore(store.section(), store.settings())
                        .started()) {
            harness.startWriters();
            List<Fault> faults = new ArrayList<>(List.of(Fault.values()));
            Collections.shuffle(faults);
            int lost = 0;
            for (Fault fault : faults) {
                harness.awaitWhole();
                DemoNode primary = awaitWrites(harness);
                DemoNode ahead = mode.equals("off")
                        ? harness.nodesBut(primary).get(0)
                        : (mode.equals("quorum")
                                        ? awaitVoters(harness, "/quorum", 2)
                                        : awaitVoters(harness, "/sync", 1))
                                .get(0);
                happen(fault, harness, store, primary, ahead, !mode.equals("off"));
                harness.awaitWhole();
                int all = SwitchoverIT.missing(harness, awaitWrites(harness)).size();
                System.out.printf("LOST %s %s: %d rows%n", mode, fault, all - lost);
                lost = all;
            }
            assertThat(lost > 0).as("%d rows lost", lost).isEqualTo(mode.equals("off"));
        }
    }

    private static void happen(
            Fault fault,
            ClusterHarness harness,
            ExternalStore store,
            DemoNode primary,
            DemoNode ahead,
            boolean synchronous)
            throws Exception {
        DemoNode behind = harness.nodesBut(primary).stream()
                .filter(node -> !node.equals(ahead))
                .findFirst()
                .orElseThrow();
        long since = System.nanoTime();
        switch (fault) {
            case NODE_LOST -> {
                holdBackWal(harness, primary, behind);
                holdBackWal(harness, primary, ahead);
                TimeUnit.SECONDS.sleep(1);
                harness.killAgentAndPostgres(primary);
                harness.awaitLeaderOtherThan(primary);
                harness.start(primary);
            }
            case AGENT_FROZEN -> {
                harness.freezeAgent(primary);
                DemoNode next = harness.awaitLeaderOtherThan(primary);
                harness.awaitWritesOn(next, since);
                harness.assertOneAfterTheOther(primary, next, since);
                harness.thawAgent(primary);
            }
            case STORE_AWAY -> {
                store.freeze();
                harness.await("the primary steps down", () -> harness.isStandby(primary));
                store.thaw();
            }
            case TWO_FAILURES -> {
                holdBackWal(harness, primary, behind);
                awaitWrites(harness);
                int before = harness.logOf(behind).length();
                harness.killAgentAndPostgres(primary);
                harness.killAgentAndPostgres(ahead);
                harness.await(
                        behind.name() + " decides",
                        () -> harness.logOf(behind).indexOf(REFUSAL, before) > 0 || !harness.isStandby(behind));
                assertThat(harness.isStandby(behind)).isEqualTo(synchronous);
                harness.start(ahead);
                harness.awaitLeaderOtherThan(primary);
                harness.start(primary);
            }
            case POSTGRES_KILLED -> harness.killPostgres(primary);
            case STANDBY_COPIED -> {
                String started = harness.answer(ahead, OperationsIT.STARTED);
                assertThat(SwitchoverIT.request(ahead, "POST", "/reinitialize", "{\"force\": true}"))
                        .startsWith("200");
                harness.await("the copy", () -> !harness.answer(ahead, OperationsIT.STARTED)
                        .equals(started));
            }
        }
    }

    /**
     * n2 leads on timeline 2 and dies, and n1 never saw that timeline. If PostgreSQL gave n1 the number 2 again, n2 would confirm n1's
     * commits without having them.
     */
    @Test
    void twoNodesInStrictModeDieInTurn() throws Exception {
        try (ExternalStore store = new EtcdClusterIT().open(folder);
                ClusterHarness harness = inMode(ClusterHarness.create("in-turn", 2, ClusterHarness.STEADY), "strict")
                        .withStore(store.section(), store.settings())
                        .started()) {
            harness.startWriters();
            DemoNode one = awaitWrites(harness);
            DemoNode two = awaitVoters(harness, "/sync", 1).get(0);
            harness.killAgentAndPostgres(one);
            harness.awaitInLog(
                    two, "Commits will be delayed. Waiting for [" + one.name() + "] before clients are admitted");
            assertThat(SwitchoverIT.request(two, "GET", "/primary", "")).startsWith("503");
            assertThat(SwitchoverIT.request(two, "GET", "/regent/explain", ""))
                    .contains("\"not_streaming\": [\"" + one.name());
            assertThat(harness.writer(two).acks()).isEmpty();

            harness.killAgentAndPostgres(two);
            harness.start(one);
            harness.awaitLeaderOtherThan(two);
            harness.start(two);
            assertThat(assertNoRowIsLost(harness)).isEqualTo(one);
            assertThat(harness.document(one, "/patroni")).containsEntry("timeline", 3);
            harness.await("clients are admitted", () -> answers(harness, one, "/primary", 200));

            awaitVoters(harness, "/sync", 1);
            harness.killAgentAndPostgres(one);
            harness.awaitLeaderOtherThan(one);
            assertThat(SwitchoverIT.missing(harness, two)).isEmpty();
        }
    }
}
