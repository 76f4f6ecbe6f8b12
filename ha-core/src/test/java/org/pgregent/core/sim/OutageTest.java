package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.core.sim.Branch.Point;

/** Tests DCS and network outages that last longer than the ttl, so that the primary must stop. */
@Tag("simulator")
class OutageTest {

    private static final long SECOND = 1_000_000_000L;

    /**
     * Once the agent has stopped PostgreSQL during a DCS outage, it must cancel the guard's deadline at once, or the
     * hardware watchdog resets the machine. In particular, it must not first wait {@code retry_timeout} for the DCS.
     * Here the stop task returns 2 s after PostgreSQL has exited, so the cancellation falls into a later HA cycle.
     */
    @Test
    void theGuardIsDisarmedBeforeTheWatchdogResetsTheMachine() {
        Mutant slowStop = Mutant.ports(
                "slow-stop",
                "",
                "a stop returns late",
                (node, ports) -> Wrappers.changing(ports, "stop", (real, args, call) -> {
                    // Exclude shutdowns that wait for the archiver, which this test does not cover.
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
                    .cut(node.index(), cluster.network().dcs(), 200 * SECOND));
            cluster.scheduler().runUntil(150 * SECOND);

            assertThat(cluster.primary()).isEmpty();
            assertThat(leader.guard().watchdog.resets).as("resets").isZero();
        } finally {
            cluster.scheduler().close();
        }
    }

    /** The primary outlives its lease, which used to start an HA cycle every 20 ms. Seed 278 found this. */
    @Test
    void thePrimaryOfAPausedClusterWaitsForTheDcsWithoutABusyLoop() {
        SimCluster cluster = new SimCluster(Setup.quiet(1, 30, 10, 10, 0), RealAgent::new, Mutant.NONE, true);
        try {
            cluster.begin();
            cluster.scheduler().runUntil(60 * SECOND);
            SimNode leader = cluster.primary().orElseThrow();
            assertThat(cluster.operator().pause()).isTrue();
            cluster.scheduler().runUntil(90 * SECOND);

            cluster.dcs().beginOutage(200 * SECOND, true);
            cluster.scheduler().runUntil(200 * SECOND);

            assertThat(cluster.primary()).contains(leader);
        } finally {
            cluster.scheduler().close();
        }
    }

    /** On a busy machine, PostgreSQL still responds as a primary in the HA cycle after the decision to stop it. */
    @Test
    void aPrimaryThatIsSlowToStopServesReadsDuringTheOutage() {
        Mutant lateStop = Mutant.ports(
                "late-stop",
                "",
                "a stop begins late",
                (node, ports) -> Wrappers.changing(ports, "stop", (real, args, call) -> {
                    node.cluster().scheduler().current().sleep(3 * SECOND / 2);
                    return call.call();
                }));
        SimCluster cluster = new SimCluster(Setup.quiet(1, 30, 10, 10, 0), RealAgent::new, lateStop, true);
        try {
            cluster.begin();
            cluster.scheduler().runUntil(60 * SECOND);
            SimNode leader = cluster.primary().orElseThrow();

            cluster.network().cut(leader.index(), cluster.network().dcs(), 300 * SECOND);
            cluster.scheduler().runUntil(250 * SECOND);

            assertThat(leader.postgres().isReplica()).isTrue();
        } finally {
            cluster.scheduler().close();
        }
    }

    /**
     * After a total network outage, the first node that reaches the DCS again sees no other member keys. It must not
     * become leader before it has queried the former primary, which has more WAL.
     */
    @ParameterizedTest
    @ValueSource(longs = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20})
    void unreplicatedCommitsSurviveTheOutage(long seed) {
        SimCluster cluster = new SimCluster(Setup.quiet(seed, 30, 10, 10, 0), RealAgent::new, Mutant.NONE, true);
        try {
            cluster.begin();
            cluster.scheduler().runUntil(120 * SECOND);
            assertThat(cluster.healthProblem()).isEmpty();
            Point before = cluster.ledger().lastAcknowledged().orElseThrow();

            long end = (180 + seed) * SECOND;
            cluster.liveness().disturbedUntil(end);
            for (int one = 0; one <= 3; one++) {
                for (int other = 0; other <= 3; other++) {
                    cluster.network().cut(one, other, end);
                }
            }
            // Give the standbys a head start: they notice first that the DCS is back. Also clear their upstream,
            // because real standbys retry streaming only every few seconds and would not catch up at once.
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
