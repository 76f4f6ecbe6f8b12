package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Tests leases that are barely longer than {@code loop_wait} + {@code retry_timeout}, as with Consul, where only half
 * of the ttl is guaranteed.
 */
@Tag("simulator")
class ShortLeaseTest {

    private static final long SECOND = 1_000_000_000L;

    /**
     * The agent must renew a short lease more often than every {@code loop_wait}. Otherwise a DCS outage of little more
     * than a second could force the primary to stop.
     */
    @ParameterizedTest
    @CsvSource({"30, 10, 10, 15, 6", "20, 10, 5, 10, 1", "30, 30, 30, 0, 3"})
    void aBriefDcsOutageDoesNotStopThePrimary(int ttl, int loopWait, int retryTimeout, int slack, int outageSeconds) {
        SimCluster cluster =
                new SimCluster(Setup.quiet(7, ttl, loopWait, retryTimeout, slack), RealAgent::new, Mutant.NONE, true);
        try {
            cluster.begin();
            cluster.scheduler().runUntil(120 * SECOND);
            SimNode primary = cluster.primary().orElseThrow();
            // Each outage begins at a different point of the HA cycle.
            for (int round = 0; round < 40; round++) {
                long begin = (130 + 30L * round) * SECOND + round * SECOND / 4;
                cluster.scheduler().runUntil(begin);
                int dcs = cluster.network().dcs();
                for (int node = 0; node < 3; node++) {
                    cluster.network().cut(dcs, node, begin + outageSeconds * SECOND);
                    cluster.network().cut(node, dcs, begin + outageSeconds * SECOND);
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
     * The leader holds a lease with a ttl of 45 s, and its restarted agent starts with a ttl of 20 s. If that agent
     * hangs right after it moves the leader key to the new lease, the guard must kill PostgreSQL before the new,
     * shorter lease expires.
     */
    @Test
    void theGuardKnowsAShorterLeaseBeforeTheLeaderKeyIsMovedToIt() {
        SimCluster cluster = new SimCluster(Setup.quiet(7, 20, 5, 5, 0), RealAgent::new, Mutant.NONE, true);
        try {
            cluster.begin();
            cluster.scheduler().runUntil(60 * SECOND);
            assertThat(cluster.operator().changeTtl(45)).isTrue();
            cluster.scheduler().runUntil(120 * SECOND);
            // A leader keeps its lease when ttl changes, so force a failover to get a leader with the longer ttl.
            cluster.primary().orElseThrow().crashMachine();
            cluster.scheduler().runUntil(200 * SECOND);
            SimNode leader = cluster.primary().orElseThrow();
            leader.crashAgent();
            leader.restartLater(Duration.ofSeconds(1));
            Optional<SimDcsServer.Holder> former = cluster.dcs().holder();
            while (cluster.dcs().holder().equals(former)) {
                cluster.scheduler().runUntil(cluster.scheduler().now() + SECOND / 1000);
            }
            assertThat(cluster.dcs().holder().map(SimDcsServer.Holder::node)).contains(leader.name());
            leader.process().orElseThrow().freezeUntil(cluster.scheduler().now() + 60 * SECOND);
            // No explicit assertion is needed for the guard: the simulator fails the test if the old primary accepts
            // writes after its lease has expired.
            cluster.scheduler().runUntil(cluster.scheduler().now() + 60 * SECOND);
            assertThat(cluster.primary()).isPresent().get().isNotEqualTo(leader);
        } finally {
            cluster.scheduler().close();
        }
    }

    /**
     * The guard is armed for a ttl of 30 s, but the restarted agent begins with an outdated ttl of 5 s. It cannot take
     * the deleted leader key, so it must stop PostgreSQL with the margin of the longer ttl. Regression test for seed
     * 1242003865.
     */
    @Test
    void anAgentWithAnOutdatedTtlStopsAnAdoptedPrimaryBeforeItsGuard() {
        SimCluster cluster = new SimCluster(Setup.quiet(7, 5, 1, 1, 0), RealAgent::new, Mutant.NONE, true);
        try {
            cluster.begin();
            cluster.scheduler().runUntil(40 * SECOND);
            assertThat(cluster.operator().changeTtl(30)).isTrue();
            cluster.scheduler().runUntil(60 * SECOND);
            SimNode primary = cluster.primary().orElseThrow();

            primary.crashAgent();
            cluster.faults().mistakes().deleteLeaderKey();
            primary.postgres().unreadableUntil = 100 * SECOND;
            primary.restartLater(Duration.ofSeconds(1));
            cluster.scheduler().runUntil(90 * SECOND);

            assertThat(primary.postgres().acceptsWrites()).isFalse();
        } finally {
            cluster.scheduler().close();
        }
    }

    /** A hardware watchdog with a fixed timeout would be refused if the guard's first deadline were much closer. */
    @Test
    void aNewLeaderRenewsItsLeaseBeforeItArmsTheGuard() {
        SimCluster cluster = new SimCluster(Setup.quiet(7, 30, 10, 10, 0), RealAgent::new, Mutant.NONE, true);
        try {
            cluster.begin();
            cluster.scheduler().runUntil(60 * SECOND);
            SimNode next = cluster.nodes().get((cluster.primary().orElseThrow().index() + 1) % 3);

            cluster.failoverRequests().failOverTo(next);
            while (next.guard().deadlineNanos().isEmpty() && cluster.scheduler().now() < 120 * SECOND) {
                cluster.scheduler().runUntil(cluster.scheduler().now() + SECOND / 1000);
            }

            assertThat(next.guard().deadlineNanos().orElseThrow() - next.clock().monotonicNanos())
                    .isGreaterThan(29 * SECOND);
        } finally {
            cluster.scheduler().close();
        }
    }

    /**
     * Even with a lease of only 2 s, a running agent must stop its primary before the guard process has to kill it; the
     * simulator fails the test otherwise. Regression test for seed 1001269.
     */
    @Test
    void withALeaseOfTwoSecondsTheAgentStopsBeforeItsGuard() {
        SimCluster cluster = new SimCluster(Setup.quiet(7, 4, 1, 5, 2), RealAgent::new, Mutant.NONE, true);
        try {
            cluster.begin();
            cluster.scheduler().runUntil(40 * SECOND);
            SimNode primary = cluster.primary().orElseThrow();
            // Wait for a lease renewal, then drop the DCS's responses. The agent thus sleeps as long as possible before
            // it has to stop PostgreSQL.
            Optional<Long> former = primary.guard().deadlineNanos();
            while (primary.guard().deadlineNanos().equals(former)) {
                cluster.scheduler().runUntil(cluster.scheduler().now() + SECOND / 100_000);
            }
            cluster.network().cut(cluster.network().dcs(), primary.index(), 60 * SECOND);
            cluster.scheduler().runUntil(50 * SECOND);
            assertThat(primary.postgres().acceptsWrites()).isFalse();
        } finally {
            cluster.scheduler().close();
        }
    }
}
