package org.pgregent.operations.health;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.HandoverMemory;
import org.pgregent.core.decide.Memory;
import org.pgregent.core.model.ClientsView;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.FailsafeView;
import org.pgregent.core.model.GenerationView;
import org.pgregent.core.model.GuardView;
import org.pgregent.core.model.LeaseView;
import org.pgregent.core.model.Membership;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.PeerAnswers;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.Tags;
import org.pgregent.core.stop.PlannedStop;

/** Builds HA cycle records like those that a running agent publishes. */
public final class Cycles {

    private static final Instant BEGIN = Instant.parse("2026-11-21T03:30:00Z");

    private Cycles() {}

    /**
     * Returns the record of an HA cycle that decided to take no action.
     *
     * @param millis the time since the first HA cycle
     */
    public static Cycle at(
            int millis, String name, ClusterView cluster, PostgresView postgres, Optional<PlannedStop> handover) {
        NodeView node = new NodeView(
                new NodeName(name),
                Tags.NONE,
                NodeView.Bootstrap.NONE,
                postgres,
                LeaseView.NONE,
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
        Memory memory = Memory.startingAt(0).with(new HandoverMemory(Optional.empty(), handover, Optional.empty()));
        return new Cycle(
                cluster,
                node,
                Settings.from(new DynamicConfig(Map.of()), Duration.ofSeconds(20)),
                new Decision(new Action.Wait(), "no action", memory, Duration.ofSeconds(10), "rule"),
                Duration.ofMillis(millis).toNanos(),
                BEGIN.plusMillis(millis));
    }
}
