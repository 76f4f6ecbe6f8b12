package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("simulator")
class HangingDiskTest {

    private static final long SECOND = 1_000_000_000L;

    @Test
    void aLeaderRenewsItsLeaseWhileItsConfigurationIsWritten() {
        SimCluster cluster = new SimCluster(Setup.quiet(3, 30, 10, 10, 0), RealAgent::new, Mutant.NONE, true);
        try {
            cluster.begin();
            cluster.scheduler().runUntil(120 * SECOND);
            SimNode leader = cluster.primary().orElseThrow();
            leader.postgres().writesFilesNanos = 100 * SECOND;
            // Restart the agent, because it writes the PostgreSQL configuration at startup.
            leader.crashAgent();
            leader.restartLater(Duration.ofSeconds(1));
            for (int second = 121; second <= 240; second++) {
                cluster.scheduler().runUntil(second * SECOND);
                assertThat(cluster.primary()).as("at %d s", second).contains(leader);
            }
        } finally {
            cluster.scheduler().close();
        }
    }

    /**
     * The leader's agent runs and reaches the DCS, but its PostgreSQL processes hang in disk I/O and can neither answer
     * nor exit. The agent must stop renewing its lease, so that another node takes over.
     */
    @Test
    void aLeaderWithAHungDiskLetsItsLeaseExpire() {
        SimCluster cluster = new SimCluster(Setup.quiet(3, 30, 10, 10, 0), RealAgent::new, Mutant.NONE, true);
        try {
            cluster.begin();
            cluster.scheduler().runUntil(120 * SECOND);
            SimNode leader = cluster.primary().orElseThrow();
            leader.postgres().hasDeadDisk = true;
            cluster.liveness().suspendUntil(900 * SECOND);
            cluster.scheduler().runUntil(900 * SECOND);
            assertThat(cluster.nodes())
                    .filteredOn(node -> node.postgres().acceptsWrites())
                    .singleElement()
                    .isNotEqualTo(leader);
            leader.postgres().diskIsBack();
            cluster.scheduler().runUntil(1000 * SECOND);
            assertThat(cluster.healthProblem()).isEmpty();
        } finally {
            cluster.scheduler().close();
        }
    }
}
