package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The leader leaves while a failover is requested to a standby that lacks synchronous commits. */
@Tag("simulator")
class InterruptedFailoverTest {

    private static final long SECOND = 1_000_000_000L;

    private final SimCluster cluster = new SimCluster(
            Setup.quiet(1, "on,no-strict,no-failsafe", 30, 10, 10, 0), RealAgent::new, Mutant.NONE, true);

    private SimNode leader;
    private SimNode behind;

    @BeforeEach
    void cutOffTheAsynchronousStandby() {
        cluster.begin();
        runFor(90);
        leader = cluster.primary().orElseThrow();
        String sync = cluster.dcs().text(SimCluster.BASE + "/sync").orElseThrow();
        behind = cluster.nodes().stream()
                .filter(node -> !sync.contains(node.name()))
                .findFirst()
                .orElseThrow();
        cluster.network().cut(leader.index(), behind.index(), Long.MAX_VALUE);
        runFor(5);
    }

    @AfterEach
    void end() {
        cluster.scheduler().close();
    }

    @Test
    void theAgentIsShutDown() {
        cluster.failoverRequests().failOverTo(behind);
        leader.shutDownAgent();
        runFor(60);

        assertThat(cluster.primary().orElseThrow()).isNotSameAs(behind);
    }

    @Test
    void thePrimaryCrashesInPause() {
        cluster.operator().pause();
        runFor(15);

        cluster.failoverRequests().failOverTo(behind);
        leader.postgres().kill("crashed");
        runFor(60);

        assertThat(cluster.primary())
                .as("the synchronous standby replaces the candidate")
                .get()
                .isNotIn(behind, leader);
    }

    private void runFor(long seconds) {
        cluster.scheduler().runUntil(cluster.scheduler().now() + seconds * SECOND);
    }
}
