package org.pgregent.rest;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Memory;
import org.pgregent.core.model.ClientsView;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.ClusterView.LeaderView;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.Evidence;
import org.pgregent.core.model.FailsafeView;
import org.pgregent.core.model.GenerationView;
import org.pgregent.core.model.GuardView;
import org.pgregent.core.model.LeaseView;
import org.pgregent.core.model.Membership;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.PeerAnswers;
import org.pgregent.core.model.SafeTimes;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.Tags;
import org.pgregent.rest.status.NodeStatus;

class NodeStatusTest {

    private static final NodeName ME = new NodeName("n0");
    private static final long SECOND = 1_000_000_000L;

    /**
     * Returns the status of a leader whose last contact with the DCS was the given number of seconds ago. Its lease is
     * guaranteed for 15 s after that contact, which is half of the ttl, as with Consul.
     */
    private static NodeStatus leaderAfter(int seconds, boolean paused) {
        NodeView node = new NodeView(
                ME,
                Tags.NONE,
                NodeView.Bootstrap.NONE,
                Statuses.primary().postgres(),
                new LeaseView(
                        Optional.of("lease"),
                        Optional.of(SafeTimes.of(Duration.ofSeconds(15))),
                        Optional.of(SECOND),
                        false,
                        Optional.empty()),
                GuardView.ABSENT,
                Optional.empty(),
                PeerAnswers.NONE,
                false,
                Optional.empty(),
                false,
                List.of(),
                Membership.NONE,
                FailsafeView.NONE,
                ClientsView.NONE,
                GenerationView.NONE);
        ClusterView cluster = new ClusterView(
                true,
                SECOND,
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.of(new LeaderView(ME, Optional.of("lease"), "1")),
                List.of(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Evidence.NONE,
                false);
        Cycle cycle = new Cycle(
                cluster,
                node,
                Settings.from(new DynamicConfig(Map.of("pause", paused)), Duration.ofSeconds(20)),
                new Decision(new Action.Wait(), "no action", Memory.startingAt(0), Duration.ofSeconds(10), "rule"),
                SECOND,
                Instant.EPOCH);
        LocalNode local = new LocalNode(
                "demo",
                ME,
                "/service/demo",
                "postgres://127.0.0.1:5432/postgres",
                Optional.empty(),
                "http://127.0.0.1:8008/patroni",
                Tags.NONE,
                Optional.empty(),
                Optional.empty(),
                Duration.ofSeconds(20),
                Map.of());
        return NodeStatus.of(local, Optional.of(cycle), node.postgres(), (1 + seconds) * SECOND, Instant.EPOCH, 0);
    }

    private static int primaryCheckStatus(NodeStatus node) {
        return HealthRules.status("/primary", Map.of(), node);
    }

    @Test
    void thePrimaryCheckFailsOnceTheLeaseExpires() {
        assertThat(primaryCheckStatus(leaderAfter(1, false))).isEqualTo(200);
        assertThat(primaryCheckStatus(leaderAfter(20, false))).isEqualTo(503);
    }

    @Test
    void inPauseALeaderStaysLeaderWithoutTheDcs() {
        for (int seconds : new int[] {1, 20, 40, 4000}) {
            assertThat(primaryCheckStatus(leaderAfter(seconds, true)))
                    .as("%d s", seconds)
                    .isEqualTo(200);
        }
    }
}
