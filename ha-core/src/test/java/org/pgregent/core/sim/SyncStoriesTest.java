package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.TestFactory;

/** Mistakes that few seeds find. Each has a story that the agent survives, and in which the mutant breaks its invariant. */
class SyncStoriesTest {

    private static final long SECOND = 1_000_000_000L;

    private static final Setup QUORUM = Setup.quiet(1, "quorum,no-strict,no-failsafe", 30, 10, 10, 0);

    private interface Story {
        void happen(SimCluster cluster, SimNode primary, List<SimNode> standbys);
    }

    private static final Map<String, Story> STORIES = Map.of(
            "sync-timeline", SyncStoriesTest::theFormerPrimaryHasMoreBytes,
            "sync-replay", SyncStoriesTest::theStandbyWithTheLastCommitRestarts,
            "sync-returns", SyncStoriesTest::onlyTheLeaderComesBack,
            "sync-silent", SyncStoriesTest::theSynchronousStandbyIsCutOff,
            "sync-lag", SyncStoriesTest::thePrimaryDiesInABulkLoad);

    static boolean tellsOf(Mutant mutant) {
        return STORIES.containsKey(mutant.name());
    }

    @TestFactory
    Stream<DynamicTest> isFound() {
        return STORIES.keySet().stream()
                .sorted()
                .map(name -> DynamicTest.dynamicTest(name, () -> {
                    Mutant mutant = Mutants.named(name).orElseThrow();
                    assertThat(run(STORIES.get(name), Mutant.NONE)).isEmpty();
                    assertThat(run(STORIES.get(name), mutant).map(Violation::invariant))
                            .contains(mutant.invariant());
                }));
    }

    private static Optional<Violation> run(Story story, Mutant mutant) {
        SimCluster cluster = new SimCluster(QUORUM, mutant.agents()::apply, mutant, false);
        try {
            cluster.begin();
            pass(cluster, 60);
            SimNode primary = cluster.primary().orElseThrow();
            story.happen(
                    cluster,
                    primary,
                    cluster.nodes().stream().filter(node -> node != primary).toList());
            pass(cluster, 150);
            return cluster.primary().isPresent()
                    ? Optional.empty()
                    : Optional.of(new Violation(Invariant.SYNC_ELECTS, "there is no primary"));
        } catch (Violation broken) {
            return Optional.of(broken);
        } finally {
            cluster.scheduler().close();
        }
    }

    private static void pass(SimCluster cluster, double seconds) {
        cluster.scheduler().runUntil(cluster.scheduler().now() + (long) (seconds * SECOND));
    }

    private static void writeMegabytes(SimNode primary) {
        PgServer pg = primary.postgres();
        pg.wal = new Branch.Point(pg.wal.branch(), pg.wal.lsn() + 4_000_000);
    }

    /** The next primary acknowledges commits, and its agent dies before it can write the history key. */
    private static void theFormerPrimaryHasMoreBytes(SimCluster cluster, SimNode primary, List<SimNode> standbys) {
        writeMegabytes(primary);
        primary.crashMachine();
        for (int i = 0; i < 2000 && standbys.stream().noneMatch(node -> node.postgres().promoting); i++) {
            pass(cluster, 0.05);
        }
        SimNode next = standbys.stream()
                .filter(node -> node.postgres().promoting)
                .findFirst()
                .orElseThrow();
        next.crashAgent();
        pass(cluster, 15);
        next.crashMachine();
        primary.startAgent();
    }

    private static void theStandbyWithTheLastCommitRestarts(
            SimCluster cluster, SimNode primary, List<SimNode> standbys) {
        standbys.get(0).postgres().sync.slowUntil = 70 * SECOND;
        pass(cluster, 5);
        primary.crashMachine();
        standbys.get(1).postgres().kill("crashed");
        pass(cluster, 10);
        standbys.get(1).postgres().sync.replaysUntil = 120 * SECOND;
        // The election must wait for this replay, which takes longer than a failover otherwise may.
        cluster.liveness().troubledUntil(120 * SECOND);
    }

    private static void theSynchronousStandbyIsCutOff(SimCluster cluster, SimNode primary, List<SimNode> standbys) {
        cluster.operator().set("synchronous_mode", "on");
        pass(cluster, 30);
        SimNode synchronous =
                cluster.node(primary.postgres().sync.inFile.standbys().first());
        cluster.network()
                .cut(primary.index(), synchronous.index(), cluster.scheduler().now() + 40 * SECOND);
    }

    private static void onlyTheLeaderComesBack(SimCluster cluster, SimNode primary, List<SimNode> standbys) {
        standbys.forEach(SimNode::crashMachine);
        primary.crashMachine();
        pass(cluster, 40);
        primary.startAgent();
    }

    private static void thePrimaryDiesInABulkLoad(SimCluster cluster, SimNode primary, List<SimNode> standbys) {
        standbys.forEach(node -> node.postgres().sync.slowUntil = 80 * SECOND);
        writeMegabytes(primary);
        pass(cluster, 15);
        primary.crashMachine();
    }
}
