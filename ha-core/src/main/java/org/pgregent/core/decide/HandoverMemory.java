package org.pgregent.core.decide;

import java.util.Optional;
import org.pgregent.core.model.ClusterView.LeaderView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.stop.Interruption;
import org.pgregent.core.stop.Interruption.Response;
import org.pgregent.core.stop.Phase;
import org.pgregent.core.stop.PlannedStop;
import org.pgregent.core.stop.Purpose;

/**
 * The /failover request and the planned stop. {@code doneNanos} is when this node released the leader key for that, and
 * is cleared when this node's PostgreSQL runs again.
 */
public record HandoverMemory(Optional<SeenRequest> request, Optional<PlannedStop> stop, Optional<Long> doneNanos)
        implements Memory.Part {

    static final HandoverMemory NONE = new HandoverMemory(Optional.empty(), Optional.empty(), Optional.empty());

    /**
     * A request in the /failover key, with the time when this node first saw it and the leader at that time. {@code
     * withoutLeader}: this node had seen before that there was none.
     */
    public record SeenRequest(String version, long sinceNanos, Optional<NodeName> leader, boolean withoutLeader) {}

    HandoverMemory updated(Situation s) {
        Optional<PlannedStop> next = stop.flatMap(before -> afterInterruptions(s, before));
        if (!s.cluster().reachable()) {
            return new HandoverMemory(request, next, doneNanos);
        }
        boolean runsAgain = s.iLead() || s.postgres().role().isPresent();
        return new HandoverMemory(
                s.request().map(Versioned::version).map(v -> request.filter(
                                known -> known.version().equals(v))
                        .orElseGet(() -> new SeenRequest(
                                v,
                                s.now().monotonicNanos(),
                                s.cluster().leader().map(LeaderView::name),
                                s.nobodyLeads()
                                        && s.memory().dcs().leaderlessSince().isPresent()))),
                next.filter(
                        now -> now.phase() != Phase.TAKE_BACK || !s.postgres().isPrimary()),
                doneNanos.filter(at -> !runsAgain));
    }

    /** Applies the responses that need no action. The rules carry out a rollback, and the response to a crash. */
    private static Optional<PlannedStop> afterInterruptions(Situation s, PlannedStop before) {
        // Only a failover request that is still pending waives the wait for a clean shutdown.
        PlannedStop stop =
                before.purpose().isRequested() && s.cluster().reachable() ? before.with(s.requestedPurpose()) : before;
        for (Interruption interruption : Interruption.values()) {
            Response response = interrupts(s, stop, interruption) ? stop.responseTo(interruption) : Response.CONTINUE;
            if (response == Response.TAKE_OVER) {
                stop = stop.with(Purpose.AGENT_SHUTDOWN);
            } else if (response == Response.ABANDON && interruption != Interruption.CRASH) {
                return Optional.empty();
            }
        }
        return Optional.of(stop);
    }

    /** Returns whether the interruption affects the stop in this HA cycle. */
    public static boolean interrupts(Situation s, PlannedStop stop, Interruption interruption) {
        boolean known = s.cluster().reachable();
        return switch (interruption) {
            case AGENT_SHUTDOWN -> s.node().shutdownRequested() && stop.purpose() != Purpose.AGENT_SHUTDOWN;
            case LOST_DCS -> !known;
            case LOST_KEY -> known && !s.iLead();
            case WITHDRAWN ->
                known
                        && stop.purpose().isRequested()
                        && s.dueRequest()
                                .filter(due -> due.version().equals(stop.request()))
                                .isEmpty();
            case PAUSE ->
                known
                        && s.paused()
                        && s.dueRequest()
                                .flatMap(due -> due.value().candidate())
                                .isEmpty();
            case CRASH ->
                s.postgres().isStopped() && s.postgres().shutdownCheckpoint().isEmpty();
        };
    }

    /** Enters a phase, or begins it again. */
    public HandoverMemory entering(Situation s, Purpose purpose, Phase phase) {
        PlannedStop next = new PlannedStop(
                purpose,
                phase,
                stop.map(PlannedStop::request)
                        .or(() -> s.request().map(Versioned::version))
                        .orElse(""),
                s.now().monotonicNanos(),
                s.postgres().wal().written().or(() -> stop.flatMap(PlannedStop::position)));
        return new HandoverMemory(request, Optional.of(next), doneNanos);
    }

    public HandoverMemory cancelled() {
        return new HandoverMemory(request, Optional.empty(), doneNanos);
    }

    public HandoverMemory doneAt(long nanos) {
        return new HandoverMemory(request, stop, Optional.of(nanos));
    }
}
