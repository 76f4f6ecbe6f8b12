package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.core.sim.Branch.Point;

/** All connections between the nodes and to the store are cut for longer than a lease, and the leader writes on for a while. */
class OutageTest {

    private static final long SECOND = 1_000_000_000L;

    /**
     * One pass sees that PostgreSQL is down while the task that stops it still runs. The next pass disarms the guard, and must not
     * wait a retry_timeout for the silent store first.
     */
    @Test
    void theGuardIsDisarmedBeforeTheWatchdogResetsTheMachine() {
        Mutant slowStop = Mutant.ports(
                "slow-stop",
                "",
                "a stop returns late",
                (node, ports) -> Wrappers.changing(ports, "stop", (real, args, call) -> {
                    // A shutdown that waits for the archiver is another situation.
                    node.postgres().archiverIsIdle = true;
                    Object result = call.call();
                    node.cluster().scheduler().current().sleep(2 * SECOND);
                    return result;
                }));
        SimCluster cluster = new SimCluster(Setup.quiet(1, 30, 10, 10, 0), RealAgent::new, slowStop, true);
        try {
            cluster.nodes().forEach(node -> node.guard().watchdog.present = true);
            cluster.begin();
            cluster.scheduler().runUntil(60 * SECOND);
            SimNode leader = cluster.primary().orElseThrow();

            cluster.nodes().forEach(node -> cluster.network()
                    .cut(node.index(), cluster.network().store(), 200 * SECOND));
            cluster.scheduler().runUntil(150 * SECOND);

            assertThat(cluster.primary()).isEmpty();
            assertThat(leader.guard().watchdog.resets).as("resets").isZero();
        } finally {
            cluster.scheduler().close();
        }
    }

    /**
     * The first node that reaches the store again sees no other members. It must not lead before it has asked the node with more
     * WAL.
     */
    @ParameterizedTest
    @ValueSource(longs = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20})
    void whatTheLeaderWroteAloneIsThereAfterwards(long seed) {
        SimCluster cluster = new SimCluster(Setup.quiet(seed, 30, 10, 10, 0), RealAgent::new, Mutant.NONE, true);
        try {
            cluster.begin();
            cluster.scheduler().runUntil(120 * SECOND);
            assertThat(cluster.missing()).isEmpty();
            Point before = cluster.ledger().lastAcknowledged().orElseThrow();

            long end = (180 + seed) * SECOND;
            cluster.liveness().disturbedUntil(end);
            for (int one = 0; one <= 3; one++) {
                for (int other = 0; other <= 3; other++) {
                    cluster.network().cut(one, other, end);
                }
            }
            // The leader is the last to notice that the store is back, and the standbys try to stream only every few
            // seconds.
            SimNode leader = cluster.primary().orElseThrow();
            cluster.nodes().stream().filter(n -> n != leader).forEach(n -> n.postgres().upstream = Optional.empty());
            cluster.scheduler().at(end + 1, () -> cluster.nodes().stream()
                    .filter(n -> n != leader)
                    .forEach(n -> n.dcs().ifPresent(SimDcs::reconnected)));
            cluster.scheduler().runUntil(end);
            assertThat(cluster.primary()).isEmpty();
            Point last = cluster.ledger().lastAcknowledged().orElseThrow();
            assertThat(last.lsn()).isGreaterThan(before.lsn());

            cluster.scheduler().runUntil(end + 60 * SECOND);
            assertThat(cluster.primary()).isPresent();
            assertThat(last.isPrefixOf(cluster.primary().orElseThrow().postgres().wal))
                    .isTrue();
        } finally {
            cluster.scheduler().close();
        }
    }
}
