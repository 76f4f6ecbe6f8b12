package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Leases that are hardly longer than {@code loop_wait} + {@code retry_timeout}, as with Consul, where only half of the ttl is
 * safe.
 */
class ShortLeaseTest {

    private static final long SECOND = 1_000_000_000L;

    /**
     * If the lease were renewed only every {@code loop_wait}, the store might be silent for a second at most before the primary
     * had to stop.
     */
    @ParameterizedTest
    @CsvSource({"30, 10, 10, 15, 6", "20, 10, 5, 10, 1", "30, 30, 30, 0, 3"})
    void aSilentStoreIsNoReasonToStopAPrimary(int ttl, int loopWait, int retryTimeout, int slack, int silence) {
        SimCluster cluster =
                new SimCluster(Setup.quiet(7, ttl, loopWait, retryTimeout, slack), RealAgent::new, Mutant.NONE, true);
        try {
            cluster.begin();
            cluster.scheduler().runUntil(120 * SECOND);
            SimNode primary = cluster.primary().orElseThrow();
            // Each round begins at another moment of the agent's loop.
            for (int round = 0; round < 40; round++) {
                long begin = (130 + 30L * round) * SECOND + round * SECOND / 4;
                cluster.scheduler().runUntil(begin);
                int store = cluster.network().store();
                for (int node = 0; node < 3; node++) {
                    cluster.network().cut(store, node, begin + silence * SECOND);
                    cluster.network().cut(node, store, begin + silence * SECOND);
                }
                for (int half = 1; half <= 50; half++) {
                    cluster.scheduler().runUntil(begin + half * SECOND / 2);
                    assertThat(cluster.primary())
                            .as("round %d, %d/2 s", round, half)
                            .contains(primary);
                }
            }
        } finally {
            cluster.scheduler().close();
        }
    }

    /**
     * n1 leads with a ttl of 45 s, its agent is restarted and begins with a ttl of 20 s. If that agent hangs as soon as the leader key
     * is on the new lease, the guard has to end PostgreSQL by the end of the new lease, not of the former one.
     */
    @Test
    void theGuardKnowsAShorterLeaseBeforeTheLeaderKeyIsMovedToIt() {
        SimCluster cluster = new SimCluster(Setup.quiet(7, 20, 5, 5, 0), RealAgent::new, Mutant.NONE, true);
        try {
            cluster.begin();
            cluster.scheduler().runUntil(60 * SECOND);
            assertThat(cluster.operator().changeTtl(45)).isTrue();
            cluster.scheduler().runUntil(120 * SECOND);
            // A leader keeps its lease when ttl changes. So another node has to lead first to get a lease with the
            // longer ttl.
            cluster.primary().orElseThrow().crashMachine();
            cluster.scheduler().runUntil(200 * SECOND);
            SimNode leader = cluster.primary().orElseThrow();
            leader.crashAgent();
            leader.restartLater(Duration.ofSeconds(1));
            Optional<SimStore.Holder> former = cluster.store().holder();
            while (cluster.store().holder().equals(former)) {
                cluster.scheduler().runUntil(cluster.scheduler().now() + SECOND / 1000);
            }
            assertThat(cluster.store().holder().map(SimStore.Holder::node)).contains(leader.name());
            leader.process().orElseThrow().freezeUntil(cluster.scheduler().now() + 60 * SECOND);
            // The simulator fails if a node takes writes without a lease.
            cluster.scheduler().runUntil(cluster.scheduler().now() + 60 * SECOND);
            assertThat(cluster.primary()).isPresent().get().isNotEqualTo(leader);
        } finally {
            cluster.scheduler().close();
        }
    }

    /** Found by seed 1001269. The simulator fails if the guard has to stop a primary whose agent is awake. */
    @Test
    void withALeaseOfTwoSecondsTheAgentStopsBeforeItsGuard() {
        SimCluster cluster = new SimCluster(Setup.quiet(7, 4, 1, 5, 2), RealAgent::new, Mutant.NONE, true);
        try {
            cluster.begin();
            cluster.scheduler().runUntil(40 * SECOND);
            SimNode primary = cluster.primary().orElseThrow();
            // The store goes silent right after a renewal, so that the agent sleeps until its stop is due.
            Optional<Long> former = primary.guard().deadlineNanos();
            while (primary.guard().deadlineNanos().equals(former)) {
                cluster.scheduler().runUntil(cluster.scheduler().now() + SECOND / 100_000);
            }
            cluster.network().cut(cluster.network().store(), primary.index(), 60 * SECOND);
            cluster.scheduler().runUntil(50 * SECOND);
            assertThat(primary.postgres().acceptsWrites()).isFalse();
        } finally {
            cluster.scheduler().close();
        }
    }
}
