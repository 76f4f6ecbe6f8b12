package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * A standby with a large replay backlog takes a long time to become primary. Cancelling its promotion would not help,
 * because the other standbys would take just as long.
 */
@Tag("simulator")
class SlowPromotionTest {

    private static final long SECOND = 1_000_000_000L;

    private final SimCluster cluster = new SimCluster(Setup.quiet(1, 30, 10, 10, 0), RealAgent::new, Mutant.NONE, true);

    @BeforeEach
    void form() {
        cluster.begin();
        cluster.scheduler().runUntil(120 * SECOND);
        assertThat(cluster.healthProblem()).isEmpty();
    }

    @AfterEach
    void end() {
        cluster.scheduler().close();
    }

    /** Crashes the leader's machine, after giving every node twenty minutes of WAL to replay on promotion. */
    private void loseTheLeader(boolean hangs) {
        for (SimNode node : cluster.nodes()) {
            node.postgres().backlogNanos = 1200 * SECOND;
            node.postgres().hangs = hangs;
        }
        cluster.primary().orElseThrow().crashMachine();
    }

    private List<Double> timesOf(String event) {
        return cluster.trace().lines().stream()
                .filter(line -> line.contains(event))
                .map(line ->
                        Double.parseDouble(line.substring(1, line.indexOf('s')).trim()))
                .filter(time -> time > 120)
                .toList();
    }

    @Test
    void isNotCancelledWhileReplayProgresses() {
        loseTheLeader(false);
        cluster.scheduler().runUntil(1440 * SECOND);
        assertThat(cluster.primary()).isPresent();
        assertThat(timesOf("postgres: promotion requested")).hasSize(1);
    }

    /**
     * PostgreSQL exits during the promotion because its max_connections is lower than the old primary's. The node must
     * keep the leader key and try once more, because no other node has more WAL and some may have less.
     */
    @Test
    void isRetriedOnceIfPostgresExitedBecauseMaxConnectionsWasTooLow() {
        cluster.nodes().forEach(node -> node.postgres().hasTooFewConnections = true);
        SimNode former = cluster.primary().orElseThrow();
        int leaders = cluster.ledger().leaderCount();
        former.crashMachine();
        cluster.scheduler().runUntil(220 * SECOND);
        assertThat(cluster.primary()).isPresent();
        assertThat(timesOf("FATAL: recovery aborted")).hasSize(1);
        assertThat(cluster.ledger().leaderCount()).isEqualTo(leaders + 1);
    }

    @Test
    void isCancelledWhenReplayStallsForPrimaryStartTimeout() {
        loseTheLeader(true);
        cluster.scheduler().runUntil(300 * SECOND);
        double requestedAt = timesOf("postgres: promotion requested").get(0);
        assertThat(timesOf("postgres: stopping in immediate mode").get(0))
                .isBetween(requestedAt + 90, requestedAt + 95);
    }
}
