package org.pgregent.launcher.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.NodeSignals;

/**
 * A promotion cannot be cancelled. If it does not succeed in time, PostgreSQL must be stopped, because it could become primary at
 * any later moment.
 */
@Tag("long")
@Timeout(600)
class FailedPromotionIT {

    /** The startup process, which carries out the promotion, is frozen. It must not go on while another node leads. */
    @Test
    void aPromotionThatHangsIsEndedWithItsPostgresBeforeAnotherNodeLeads() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("failed-promotion", 3, ClusterHarness.STEADY)
                .withDynamic("primary_start_timeout", 10)
                .started()) {
            DemoNode old = harness.leader();
            List<DemoNode> replicas = harness.nodesBut(old);
            harness.startWriters();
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
            harness.assertOneAfterTheOther(old, next);

            // The frozen process has been killed, so SIGCONT has no effect, and the node follows the new leader.
            NodeSignals.toPostgresChild(hanging, "startup", "CONT");
            harness.start(old);
            harness.awaitWhole();
            assertThat(harness.leader()).isEqualTo(next);
            assertThat(harness.writer(hanging).acks()).isEmpty();
        }
    }

    /** A promotion goes on although the agent and the guard are dead. The next agent must know of it. */
    @Test
    void aRestartedAgentStopsAPostgresThatItsFormerSelfHasAskedToPromote() throws Exception {
        try (ClusterHarness harness = ClusterHarness.running("forgotten-promotion", 3)) {
            DemoNode old = harness.leader();
            List<DemoNode> replicas = harness.nodesBut(old);
            harness.startWriters();
            harness.await("acknowledgements", () -> harness.writer(old).acks().size() >= 50);
            for (DemoNode replica : replicas) {
                NodeSignals.toPostgresChild(replica, "startup", "STOP");
            }
            harness.killAgentAndPostgres(old);
            DemoNode hanging = awaitPromotionOn(harness, replicas);
            harness.await("the order", () -> Files.exists(hanging.stateDir().resolve("promoting")));
            long asked = harness.cluster().postmasterPid(hanging).orElseThrow();
            harness.killAgent(hanging);
            harness.killGuard(hanging);

            // No other node can lead or stop this PostgreSQL. Only its own next agent can.
            harness.start(hanging);
            harness.await("the one that was asked is stopped", () -> ClusterHarness.isDead(asked));

            for (DemoNode replica : harness.nodesBut(old)) {
                NodeSignals.toPostgresChild(replica, "startup", "CONT");
            }
            DemoNode next = harness.awaitLeaderOtherThan(old);
            harness.awaitWritesOn(next, 0);
            harness.assertOneAfterTheOther(old, next);
            harness.start(old);
            harness.awaitWhole();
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
