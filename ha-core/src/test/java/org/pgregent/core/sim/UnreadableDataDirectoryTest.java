package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

/** The primary is lost while the data directories of all standbys are unreadable. */
class UnreadableDataDirectoryTest {

    private static final long SECOND = 1_000_000_000L;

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
