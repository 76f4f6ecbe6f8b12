package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;

/**
 * Tests the deliberate bugs (mutants) in synchronous mode that few random seeds expose. Each has a scenario that the
 * real agent passes and in which the faulty agent violates an invariant.
 */
@Tag("simulator")
class SyncScenariosTest {

    private static final long SECOND = 1_000_000_000L;

    private static final Setup QUORUM = Setup.quiet(1, "quorum,no-strict,no-failsafe", 30, 10, 10, 0);

    private interface Scenario {
        void play(SimCluster cluster, SimNode primary, List<SimNode> standbys);
    }

    private static final Map<String, Scenario> SCENARIOS = Map.of(
            "sync-timeline", SyncScenariosTest::theFormerPrimaryHasAHigherLsn,
            "sync-replay", SyncScenariosTest::theStandbyWithTheLastCommitRestarts,
            "sync-returns", SyncScenariosTest::onlyTheLeaderComesBack,
            "sync-silent", SyncScenariosTest::theSynchronousStandbyIsCutOff,
            "sync-lag", SyncScenariosTest::thePrimaryDiesInABulkLoad);

    static boolean covers(Mutant mutant) {
        return SCENARIOS.containsKey(mutant.name());
    }

    @TestFactory
    Stream<DynamicTest> everyMutantIsDetected() {
        return SCENARIOS.keySet().stream()
                .sorted()
                .map(name -> DynamicTest.dynamicTest(name, () -> {
                    Mutant mutant = Mutants.named(name).orElseThrow();
                    assertThat(run(SCENARIOS.get(name), Mutant.NONE)).isEmpty();
                    assertThat(run(SCENARIOS.get(name), mutant).map(Violation::invariant))
                            .contains(mutant.invariant());
                }));
    }

    @Test
    void aBusyCheckpointerDelaysNoFailoverInStrictMode() {
        Setup strict = Setup.quiet(1, "on,strict,no-failsafe", 30, 10, 10, 0);
        SimCluster cluster = new SimCluster(strict, RealAgent::new, Mutant.NONE, true);
        try {
            cluster.begin();
            runFor(cluster, 60);
            cluster.nodes().forEach(node -> node.postgres().sync.checkpointerBusyUntil = 3600 * SECOND);
            cluster.primary().orElseThrow().crashMachine();
            runFor(cluster, 45);

            assertThat(cluster.primary().orElseThrow().postgres().sync.clientsHeld)
                    .isFalse();
        } finally {
            cluster.scheduler().close();
        }
    }

    /** Only one voter is left after the demotion has begun, and the other one has confirmed the last commits. */
    @Test
    void aStandbyLeaderThatMayLackCommitsKeepsTheSyncKey() {
        Scenario demotionIsCanceled = (cluster, primary, standbys) -> {
            cluster.network().cut(primary.index(), standbys.get(0).index(), 70 * SECOND);
            runFor(cluster, 0.5);
            primary.crashAgent();
            cluster.operator().set("standby_cluster", Map.of("host", primary.name()));
            primary.crashMachine();
            standbys.get(1).crashMachine();
            cluster.liveness().suspendUntil(150 * SECOND);
            runFor(cluster, 60);
            cluster.operator().set("standby_cluster", null);
            runFor(cluster, 20);
            standbys.get(1).startAgent();
        };

        assertThat(run(demotionIsCanceled, Mutant.NONE)).isEmpty();
    }

    /** Regression test for seed 1242004694, in which the only member of the /sync key was barred from elections. */
    @Test
    void aNewCloneThatCrashesDuringAManualFailoverIsElectedLater() {
        Scenario crashAfterTheClaim = (cluster, primary, standbys) -> {
            SimNode clone = standbys.get(0);
            primary.crashMachine();
            clone.postgres().sync.newClone = true;
            cluster.liveness().suspendUntil(200 * SECOND);
            runFor(cluster, 40);
            cluster.failoverRequests().failOverTo(clone);
            while (!cluster.dcs().text(SimCluster.BASE + "/sync").orElseThrow().contains("null")) {
                assertThat(cluster.scheduler().now()).isLessThan(130 * SECOND);
                runFor(cluster, 0.001);
            }
            clone.crashMachine();
            cluster.dcs().operatorWrites(SimCluster.BASE + "/failover", "{}");
            runFor(cluster, 40);
            clone.startAgent();
        };

        assertThat(run(crashAfterTheClaim, Mutant.NONE)).isEmpty();
    }

    /** The standby is in the state in which its agent leaves it after a pg_ctl promote: stopped, on a new timeline. */
    @Test
    void aLaggingStandbyThatWasPromotedManuallyIsNotElected() {
        Scenario manualPromotion = (cluster, primary, standbys) -> {
            PgServer behind = standbys.get(0).postgres();
            behind.sync.slowUntil = 70 * SECOND;
            runFor(cluster, 5);
            primary.crashMachine();
            behind.kill("stopped after a manual promotion");
            behind.wal = new Branch.Point(
                    cluster.newBranch(2, behind.wal.branch(), behind.wal.lsn()),
                    behind.wal.lsn() + PgServer.RECORD_BYTES);
            cluster.liveness().suspendUntil(200 * SECOND);
            runFor(cluster, 60);
            cluster.failoverRequests().failOverTo(standbys.get(1));
        };

        assertThat(run(manualPromotion, Mutant.NONE)).isEmpty();
    }

    /** The remaining standby would need the primary's vote. Regression test for seed 1245002613. */
    @Test
    void aPrimaryThatCouldNotStartAgainDoesNotCountItsOwnVote() {
        Scenario unreadable = (cluster, primary, standbys) -> {
            standbys.get(0).crashAgent();
            primary.postgres().unreadableUntil = 80 * SECOND;
            runFor(cluster, 19);
            assertThat(primary.postgres().acceptsWrites()).isTrue();
        };

        assertThat(run(unreadable, Mutant.NONE)).isEmpty();
    }

    private static Optional<Violation> run(Scenario scenario, Mutant mutant) {
        SimCluster cluster = new SimCluster(QUORUM, mutant.agents()::apply, mutant, false);
        try {
            cluster.begin();
            runFor(cluster, 60);
            SimNode primary = cluster.primary().orElseThrow();
            scenario.play(
                    cluster,
                    primary,
                    cluster.nodes().stream().filter(node -> node != primary).toList());
            runFor(cluster, 150);
            return cluster.primary().isPresent()
                    ? Optional.empty()
                    : Optional.of(new Violation(Invariant.SYNC_ELECTS, "there is no primary"));
        } catch (Violation broken) {
            return Optional.of(broken);
        } finally {
            cluster.scheduler().close();
        }
    }

    private static void runFor(SimCluster cluster, double seconds) {
        cluster.scheduler().runUntil(cluster.scheduler().now() + (long) (seconds * SECOND));
    }

    private static void writeMegabytes(SimNode primary) {
        PgServer pg = primary.postgres();
        pg.wal = new Branch.Point(pg.wal.branch(), pg.wal.lsn() + 4_000_000);
    }

    /**
     * The old primary crashes with unreplicated WAL. Its successor acknowledges commits on a new timeline, but crashes
     * before it writes the /history key. When the old primary returns, it has the highest LSN but lacks those commits,
     * so it must not win the election.
     */
    private static void theFormerPrimaryHasAHigherLsn(SimCluster cluster, SimNode primary, List<SimNode> standbys) {
        writeMegabytes(primary);
        primary.crashMachine();
        for (int i = 0; i < 2000 && standbys.stream().noneMatch(node -> node.postgres().promoting); i++) {
            runFor(cluster, 0.05);
        }
        SimNode next = standbys.stream()
                .filter(node -> node.postgres().promoting)
                .findFirst()
                .orElseThrow();
        next.crashAgent();
        runFor(cluster, 15);
        next.crashMachine();
        primary.startAgent();
    }

    private static void theStandbyWithTheLastCommitRestarts(
            SimCluster cluster, SimNode primary, List<SimNode> standbys) {
        standbys.get(0).postgres().sync.slowUntil = 70 * SECOND;
        runFor(cluster, 5);
        primary.crashMachine();
        standbys.get(1).postgres().kill("crashed");
        runFor(cluster, 10);
        standbys.get(1).postgres().sync.replaysUntil = 120 * SECOND;
        // The election must wait until this standby has replayed its WAL, so suspend the simulator's time limit for a
        // failover until then.
        cluster.liveness().suspendUntil(120 * SECOND);
    }

    private static void theSynchronousStandbyIsCutOff(SimCluster cluster, SimNode primary, List<SimNode> standbys) {
        cluster.operator().set("synchronous_mode", "on");
        runFor(cluster, 30);
        SimNode synchronous =
                cluster.node(primary.postgres().sync.inFile.standbys().first());
        cluster.network()
                .cut(primary.index(), synchronous.index(), cluster.scheduler().now() + 40 * SECOND);
    }

    private static void onlyTheLeaderComesBack(SimCluster cluster, SimNode primary, List<SimNode> standbys) {
        standbys.forEach(SimNode::crashMachine);
        primary.crashMachine();
        runFor(cluster, 40);
        primary.startAgent();
    }

    private static void thePrimaryDiesInABulkLoad(SimCluster cluster, SimNode primary, List<SimNode> standbys) {
        standbys.forEach(node -> node.postgres().sync.slowUntil = 80 * SECOND);
        writeMegabytes(primary);
        runFor(cluster, 15);
        primary.crashMachine();
    }
}
