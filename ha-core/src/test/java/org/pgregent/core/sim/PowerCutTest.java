package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.core.sim.Branch.Point;

/** All database machines lose power, while the DCS keeps running. */
@Tag("simulator")
class PowerCutTest {

    private static final long SECOND = 1_000_000_000L;

    /**
     * When the machines boot again, all leases have expired, and the former leader is the last to boot. The other nodes
     * must not become leader before they have queried it, because it has WAL that they lack.
     */
    @ParameterizedTest
    @ValueSource(longs = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10})
    void unreplicatedCommitsSurviveThePowerFailure(long seed) {
        SimCluster cluster = new SimCluster(Setup.quiet(seed, 30, 10, 10, 0), RealAgent::new, Mutant.NONE, true);
        try {
            cluster.begin();
            cluster.scheduler().runUntil(120 * SECOND);
            SimNode leader = cluster.primary().orElseThrow();
            // Cut the standbys off for 10 s, so that they lag as they would after a heavy write load.
            for (SimNode node : cluster.nodes()) {
                if (node != leader) {
                    cluster.network().cut(leader.index(), node.index(), 130 * SECOND);
                    cluster.network().cut(node.index(), leader.index(), 130 * SECOND);
                }
            }
            cluster.scheduler().runUntil(130 * SECOND);
            Point last = cluster.ledger().lastAcknowledged().orElseThrow();
            cluster.nodes().forEach(SimNode::crashMachine);

            cluster.scheduler().runUntil(200 * SECOND);
            cluster.nodes().stream().filter(node -> node != leader).forEach(SimNode::startAgent);
            cluster.scheduler().runUntil((200 + 2 * seed) * SECOND);
            leader.startAgent();
            cluster.scheduler().runUntil(300 * SECOND);
            assertThat(cluster.primary()).isPresent();
            assertThat(last.isPrefixOf(cluster.primary().orElseThrow().postgres().wal))
                    .isTrue();
        } finally {
            cluster.scheduler().close();
        }
    }
}
