package org.pgregent.core.decide;

import java.util.Optional;
import org.pgregent.core.model.ClusterView.LeaderView;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.Versioned;

/**
 * The state of a switchover or manual failover. {@code doneNanos} is when this node released the leader key for it, and
 * is cleared when this node's PostgreSQL runs again.
 */
public record HandoverMemory(Optional<SeenRequest> request, Optional<Progress> progress, Optional<Long> doneNanos)
        implements Memory.Part {

    static final HandoverMemory NONE = new HandoverMemory(Optional.empty(), Optional.empty(), Optional.empty());

    /** A request in the /failover key, with the time when this node first saw it and the leader at that time. {@code withoutLeader}: this node had seen before that there was none. */
    public record SeenRequest(String version, long sinceNanos, Optional<NodeName> leader, boolean withoutLeader) {}

    /**
     * The leader's progress since the current phase began. {@code version} is that of the /failover key, or empty for a
     * handover at agent shutdown. {@code position} is the end of the stopped primary's WAL.
     */
    public record Progress(String version, Phase phase, long sinceNanos, Optional<Lsn> position) {}

    /** The steps of a switchover or failover, in sequence. An aborted one ends with {@link #TAKE_BACK}. */
    public enum Phase {
        /** The leader tests a connection to the address that the candidate has published. */
        CONNECT,
        /** A checkpoint runs while clients are still served, to shorten the shutdown checkpoint. */
        CHECKPOINT,
        /** New transactions wait, and running ones finish. */
        DRAIN,
        STOP,
        /** PostgreSQL has stopped, and the leader verifies that its successor has received all WAL. */
        CONFIRM,
        /** The handover could not be completed, so PostgreSQL is started as primary again. */
        TAKE_BACK;

        public boolean precedesDrain() {
            return this == CONNECT || this == CHECKPOINT;
        }
    }

    HandoverMemory updated(Situation s) {
        if (!s.cluster().reachable()) {
            return this;
        }
        Optional<String> version = s.request().map(Versioned::version);
        boolean finished = !s.iLead()
                || s.isHandingOver(Phase.TAKE_BACK) && s.postgres().isPrimary()
                || (s.isHandingOver(Phase.CONNECT) || s.isHandingOver(Phase.CHECKPOINT) || s.isHandingOver(Phase.DRAIN))
                        && !version.equals(progress.map(Progress::version));
        boolean runsAgain = s.iLead() || s.postgres().role().isPresent();
        return new HandoverMemory(
                version.map(v -> request.filter(known -> known.version().equals(v))
                        .orElseGet(() -> new SeenRequest(
                                v,
                                s.now().monotonicNanos(),
                                s.cluster().leader().map(LeaderView::name),
                                s.nobodyLeads()
                                        && s.memory().dcs().leaderlessSince().isPresent()))),
                progress.filter(p -> !finished),
                doneNanos.filter(at -> !runsAgain));
    }

    public HandoverMemory at(Progress next) {
        return new HandoverMemory(request, Optional.of(next), doneNanos);
    }

    public HandoverMemory cancelled() {
        return new HandoverMemory(request, Optional.empty(), doneNanos);
    }

    public HandoverMemory doneAt(long nanos) {
        return new HandoverMemory(request, progress, Optional.of(nanos));
    }
}
