package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.pgregent.host.StateEntry;
import org.pgregent.launcher.demo.DemoNode;

/**
 * Tests promotions that hang. A promotion cannot be cancelled, so if it does not complete in time, the agent must stop
 * PostgreSQL, which could otherwise become primary at any later moment.
 */
@Tag("failover")
@Execution(ExecutionMode.CONCURRENT)
@Timeout(600)
class FailedPromotionIT {

    /**
     * Makes a promotion hang by freezing PostgreSQL's startup process, which performs it. The agent must stop that
     * PostgreSQL before another node becomes the leader, so that the promotion cannot complete later and create a
     * second primary.
     */
    @Test
    void postgresWithAHangingPromotionIsStoppedBeforeAnotherNodeLeads() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("failed-promotion", 3, ClusterHarness.SHORT_TTL)
                .withDynamic("primary_start_timeout", 10)
                .started()) {
            DemoNode old = harness.leader();
            List<DemoNode> replicas = harness.nodesExcept(old);
            harness.startWriters();
            harness.allowLostTail("an asynchronous primary is killed");
            harness.await("acknowledgements", () -> harness.writer(old).acks().size() >= 50);
            for (DemoNode replica : replicas) {
                NodeSignals.toPostgresChild(replica, "startup", "STOP");
            }

            harness.killAgentAndPostgres(old);
            DemoNode hanging = awaitPromotionOn(harness, replicas);
            DemoNode other = replicas.get(0).equals(hanging) ? replicas.get(1) : replicas.get(0);
            assertThat(harness.isStandby(hanging)).isTrue();
            NodeSignals.toPostgresChild(other, "startup", "CONT");

            DemoNode next = harness.awaitLeaderOtherThan(hanging);
            assertThat(next).isEqualTo(other);
            harness.awaitWritesOn(next, 0);
            harness.awaitInLog(hanging, "promotion failed and may still happen: stopping PostgreSQL");
            assertThat(harness.writer(hanging).acks()).isEmpty();
            harness.assertNoSplitBrain(old, next);

            // Try to resume the startup process whose promotion hung. The agent has already killed it, so the promotion
            // must not complete, and the node must follow the new leader as a standby.
            NodeSignals.toPostgresChild(hanging, "startup", "CONT");
            harness.start(old);
            harness.awaitAllStreaming();
            assertThat(harness.leader()).isEqualTo(next);
            assertThat(harness.writer(hanging).acks()).isEmpty();
        }
    }

    /**
     * Kills the agent and its guard process while a promotion hangs. PostgreSQL could still complete the promotion at
     * any time, so the restarted agent must detect the pending promotion and stop PostgreSQL.
     */
    @Test
    void aRestartedAgentStopsPostgresWithAPendingPromotion() throws Exception {
        try (ClusterHarness harness = ClusterHarness.running("forgotten-promotion", 3)) {
            DemoNode old = harness.leader();
            List<DemoNode> replicas = harness.nodesExcept(old);
            harness.startWriters();
            harness.allowLostTail("an asynchronous primary is killed");
            harness.await("acknowledgements", () -> harness.writer(old).acks().size() >= 50);
            for (DemoNode replica : replicas) {
                NodeSignals.toPostgresChild(replica, "startup", "STOP");
            }
            harness.killAgentAndPostgres(old);
            DemoNode hanging = awaitPromotionOn(harness, replicas);
            harness.await("the promotion marker file", () -> Files.exists(StateEntry.PROMOTING.in(hanging.stateDir())));
            long promotingPostmaster = harness.postmasterPid(hanging).orElseThrow();
            harness.killAgent(hanging);
            harness.killGuard(hanging);

            // Restart the agent on the node whose promotion hangs. Its guard process is dead and no other node can take
            // over, so only this agent can stop the PostgreSQL that is being promoted.
            harness.start(hanging);
            harness.await(
                    "the postmaster with the pending promotion to exit",
                    () -> ClusterHarness.isDead(promotingPostmaster));

            for (DemoNode replica : harness.nodesExcept(old)) {
                NodeSignals.toPostgresChild(replica, "startup", "CONT");
            }
            DemoNode next = harness.awaitLeaderOtherThan(old);
            harness.awaitWritesOn(next, 0);
            harness.assertNoSplitBrain(old, next);
            harness.start(old);
            harness.awaitAllStreaming();
        }
    }

    private static DemoNode awaitPromotionOn(ClusterHarness harness, List<DemoNode> replicas) throws Exception {
        DemoNode[] found = new DemoNode[1];
        harness.await("a promotion", () -> {
            for (DemoNode replica : replicas) {
                if (harness.logOf(replica).contains("promoted self to leader by acquiring session lock")) {
                    found[0] = replica;
                }
            }
            return found[0] != null;
        });
        return found[0];
    }
}
