package org.pgregent.core.decide;

import java.util.Optional;
import org.pgregent.core.model.ClusterView.LeaderView;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.Versioned;

/**
 * Orders in the failover key, and how far this leader is with handing over.
 *
 * @param request the order in the failover key, and since when this node knows it
 * @param progress how far this leader is with a hand-over
 * @param doneNanos when this node last released the key in a hand-over; its PostgreSQL has not run since
 */
public record HandoverMemory(Optional<SeenRequest> request, Optional<Progress> progress, Optional<Long> doneNanos)
        implements Memory.Part {

    static final HandoverMemory NONE = new HandoverMemory(Optional.empty(), Optional.empty(), Optional.empty());

    /**
     * A request in the failover key.
     *
     * @param leader who led when it was first seen
     */
    public record SeenRequest(String version, long sinceNanos, Optional<NodeName> leader) {}

    /**
     * A leader on its way out.
     *
     * @param version of the request it does this for; empty when its agent is to end
     * @param sinceNanos when this phase began
     * @param position how far it had written when it was stopped
     */
    public record Progress(String version, Phase phase, long sinceNanos, Optional<Lsn> position) {}

    /** The steps, in order; the last one instead of those before it. */
    public enum Phase {
        /** A test connection to the address that the candidate has published. */
        CONNECT,
        /** A checkpoint under full load, so that the one of the shutdown is short. */
        CHECKPOINT,
        /** PostgreSQL goes down. */
        STOP,
        /** It is down, and the next leader has to have all of its WAL. */
        CONFIRM,
        /** It could not be ended: PostgreSQL is to be primary again. */
        TAKE_BACK
    }

    HandoverMemory updated(Situation s) {
        if (!s.cluster().reachable()) {
            return this;
        }
        Optional<String> version = s.request().map(Versioned::version);
        boolean ended = !s.iLead()
                || s.isHandingOver(Phase.TAKE_BACK) && s.postgres().isPrimary()
                || (s.isHandingOver(Phase.CONNECT) || s.isHandingOver(Phase.CHECKPOINT))
                        && !version.equals(progress.map(Progress::version));
        boolean runsAgain = s.iLead() || s.postgres().role().isPresent();
        return new HandoverMemory(
                version.map(v -> request.filter(known -> known.version().equals(v))
                        .orElseGet(() -> new SeenRequest(
                                v,
                                s.now().monotonicNanos(),
                                s.cluster().leader().map(LeaderView::name)))),
                progress.filter(p -> !ended),
                doneNanos.filter(at -> !runsAgain));
    }

    public HandoverMemory at(Progress next) {
        return new HandoverMemory(request, Optional.of(next), doneNanos);
    }

    public HandoverMemory calledOff() {
        return new HandoverMemory(request, Optional.empty(), doneNanos);
    }

    public HandoverMemory doneAt(long nanos) {
        return new HandoverMemory(request, progress, Optional.of(nanos));
    }
}
