package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** The store loses its data while nodes are down, in synchronous mode. */
class WipedStoreTest {

    private static final long SECOND = 1_000_000_000L;

    private final SimCluster cluster = new SimCluster(
            Setup.quiet(1, "quorum,no-strict,no-failsafe", 30, 10, 10, 0), RealAgent::new, Mutant.NONE, true);

    @AfterEach
    void end() {
        cluster.scheduler().close();
    }

    /** Found by seed 1006555. */
    @Test
    void anEmptyNodeWaitsForTheMemberThatItSawWithData() {
        List<SimNode> standbys = standbys();
        SimNode empty = standbys.get(0);
        SimNode withData = standbys.get(1);
        crashAllAndWipe();
        empty.postgres().emptied();
        withData.startAgent();
        empty.startAgent();
        pass(5);
        assertThat(empty.said()).contains("has data of a cluster");

        withData.crashMachine();
        pass(120);

        assertThat(empty.said()).contains("Not making another cluster; start this agent again");
    }

    /** Found by seeds 1005382 and 1007043. */
    @Test
    void aReplicaOnATwinTimelineSaysSoAndKeepsItsData() {
        List<SimNode> standbys = standbys();
        SimNode first = cluster.primary().orElseThrow();
        first.crashMachine();
        pass(90);
        SimNode replica = standbys.stream()
                .filter(node -> node.postgres().isReplica())
                .findFirst()
                .orElseThrow();
        crashAllAndWipe();
        Branch.Point wal = replica.postgres().wal;
        // WAL that no standby has received, so that the two timelines begin at different positions.
        first.postgres().wal = new Branch.Point(
                first.postgres().wal.branch(), first.postgres().wal.lsn() + 640);
        first.startAgent();
        pass(120);

        standbys.forEach(SimNode::startAgent);
        pass(120);

        assertThat(replica.said()).contains("both began timeline 2");
        assertThat(replica.postgres().wal).isEqualTo(wal);

        cluster.reinitializeTwins();
        pass(90);

        assertThat(cluster.missing()).isEmpty();
    }

    private List<SimNode> standbys() {
        cluster.begin();
        pass(60);
        return cluster.nodes().stream()
                .filter(node -> node.postgres().isReplica())
                .toList();
    }

    private void crashAllAndWipe() {
        cluster.nodes().forEach(SimNode::crashMachine);
        cluster.faults().mistakes().wipeTheStore();
    }

    private void pass(long seconds) {
        cluster.scheduler().runUntil(cluster.scheduler().now() + seconds * SECOND);
    }
}
