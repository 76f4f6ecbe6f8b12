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
 * What this node remembers about the /failover request and the planned stop.
 *
 * @param doneNanos when this node released the leader key to hand over; cleared when its PostgreSQL runs again
 */
public record HandoverMemory(Optional<SeenRequest> request, Optional<PlannedStop> stop, Optional<Long> doneNanos)
        implements Memory.Part {

    static final HandoverMemory NONE = new HandoverMemory(Optional.empty(), Optional.empty(), Optional.empty());

    /**
     * A request in the /failover key, with the time when this node first saw it and the leader at that time.
     *
     * @param withoutLeader whether this node already knew that there was no leader when the request appeared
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

    /**
     * Updates or abandons the planned stop after interruptions that need no action on PostgreSQL. Rollbacks and crashes
     * do need an action, so the HA rules handle them.
     */
    private static Optional<PlannedStop> afterInterruptions(Situation s, PlannedStop before) {
        // The purpose is derived from the /failover key again, because the wait for a clean shutdown may be skipped
        // only while a failover request is still pending.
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

    /**
     * Returns a copy in which the planned stop is in this phase. The phase's timer restarts even if the phase is the
     * same.
     */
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
