package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Tests nodes whose agent cannot read the data directory for a while. */
@Tag("simulator")
class UnreadableDataDirectoryTest {

    private static final long SECOND = 1_000_000_000L;

    /** The restarted agent cannot move the leader key to its new lease. Regression test for seed 1246004613. */
    @Test
    void aRestartedAgentStopsThePrimaryBeforeTheGuardOfALongerLeaseDoes() {
        SimCluster cluster = new SimCluster(Setup.quiet(7, 5, 1, 1, 0), RealAgent::new, Mutant.NONE, true);
        try {
            cluster.begin();
            cluster.scheduler().runUntil(40 * SECOND);
            assertThat(cluster.operator().changeTtl(30)).isTrue();
            cluster.scheduler().runUntil(60 * SECOND);
            SimNode primary = cluster.primary().orElseThrow();

            primary.crashAgent();
            primary.postgres().unreadableUntil = 100 * SECOND;
            primary.restartLater(Duration.ofSeconds(1));
            cluster.scheduler().runUntil(110 * SECOND);

            assertThat(cluster.primary().orElseThrow()).isNotSameAs(primary);
        } finally {
            cluster.scheduler().close();
        }
    }

    @Test
    void aStandbyIsElectedOnceItsDataDirectoryIsReadable() {
        SimCluster cluster = new SimCluster(Setup.quiet(1, 30, 10, 10, 0), RealAgent::new, Mutant.NONE, true);
        try {
            cluster.begin();
            cluster.scheduler().runUntil(60 * SECOND);
            cluster.primary().orElseThrow().crashMachine();
            cluster.nodes().forEach(node -> node.postgres().unreadableUntil = 180 * SECOND);
            cluster.liveness().disturbedUntil(180 * SECOND);

            cluster.scheduler().runUntil(179 * SECOND);
            assertThat(cluster.primary()).isEmpty();

            cluster.scheduler().runUntil(200 * SECOND);
            assertThat(cluster.primary()).isPresent();
        } finally {
            cluster.scheduler().close();
        }
    }
}
