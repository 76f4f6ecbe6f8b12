package org.pgregent.rest;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.decide.Action;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PostgresView;
import org.pgregent.operations.events.EventRecorder;
import org.pgregent.rest.metrics.LeaderChangeTimings.LeaderChange;

/**
 * Records an event when this node has become the leader, or gives that up unasked. The new leader knows the durations
 * best, and only the former leader knows its own reason. Only the HA loop's thread uses it.
 */
public final class LeaderEvents {
    private static final Map<String, String> PHASES = Map.of(
            "detection",
            "until the loss was certain",
            "without_leader",
            "without a leader",
            "promote",
            "for the promotion");

    private final NodeName me;
    private final LeaderChangeCauses causes;
    private final EventRecorder recorder;
    private boolean wasElected;
    private boolean leads;
    private Optional<LeaderChange> measured = Optional.empty();

    public LeaderEvents(NodeName me, LeaderChangeCauses causes, EventRecorder recorder) {
        this.me = me;
        this.causes = causes;
        this.recorder = recorder;
    }

    public void onCycle(Cycle cycle) {
        Action action = cycle.decision().action();
        PostgresView postgres = cycle.node().postgres();
        // A primary that only takes its key again, as after an outage of the DCS, is not a new leader.
        if (action instanceof Action.AcquireLeadership) {
            wasElected = !postgres.isPrimary();
            measured = Optional.empty();
        }
        measured = causes.onCycle(cycle).or(() -> measured);
        if (action instanceof Action.ReleaseLeadership || action instanceof Action.ReleaseAtPosition) {
            recordRelease(cycle);
            return;
        }
        boolean inLeadersRole = cycle.cluster().isStandbyCluster() ? postgres.isReplica() : postgres.isPrimary();
        if (cycle.cluster().isLeader(me) && inLeadersRole) {
            if (wasElected) {
                recordPromotion(cycle);
            }
            wasElected = false;
            leads = true;
        }
    }

    private void recordRelease(Cycle cycle) {
        boolean requested =
                cycle.cluster().failover().filter(key -> !key.value().isEmpty()).isPresent();
        if (leads && !requested) {
            recorder.leaderChange(
                    me + " has given up the leader key.",
                    List.of("Cause: " + cycle.decision().because() + "."),
                    Optional.empty());
        }
        leads = false;
    }

    private void recordPromotion(Cycle cycle) {
        String role = cycle.cluster().isStandbyCluster() ? "standby leader" : "primary";
        List<String> details = new ArrayList<>();
        if (measured.isPresent()) {
            causes.lastCause().ifPresent(cause -> details.add("Cause: " + cause + "."));
            details.add(phasesOf(measured.get()));
        }
        String how = measured.map(change -> " in a " + change.kind().label() + " from " + change.from())
                .orElse("");
        recorder.leaderChange(me + " was promoted to " + role + how + ".", details, measured.map(LeaderChange::total));
    }

    private static String phasesOf(LeaderChange change) {
        return change.secondsByPhase().entrySet().stream()
                .map(phase -> String.format(
                        Locale.ROOT,
                        "%.2f s %s",
                        phase.getValue(),
                        PHASES.getOrDefault(phase.getKey(), "for the " + phase.getKey())))
                .collect(Collectors.joining(", ", "", "."));
    }
}
