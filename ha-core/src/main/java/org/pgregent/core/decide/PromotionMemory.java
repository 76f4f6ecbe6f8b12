package org.pgregent.core.decide;

import java.util.Optional;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.WalEnd;

/**
 * The progress of this node's promotion since it acquired the leader key.
 *
 * @param nextTimeline the timeline number that this node reserved in the DCS for its promotion
 * @param allowed whether the pre_promote script has succeeded
 * @param announced whether the member key must say that this node may become primary, although PostgreSQL is stopped
 */
public record PromotionMemory(
        Optional<Check> check, Optional<Timeline> nextTimeline, boolean allowed, boolean announced)
        implements Memory.Part {

    static final PromotionMemory NONE = new PromotionMemory(Optional.empty(), Optional.empty(), false, false);

    /**
     * The WAL position with which this node passed the check before promotion. If PostgreSQL exits, the promotion is
     * retried once with this position, because a restarted standby reports too low an LSN until it has replayed its
     * WAL.
     */
    public record Check(Optional<WalEnd> walEnd, boolean secondAttempt) {}

    PromotionMemory updated(Situation s) {
        boolean lacksLeaderKey = s.cluster().reachable() && !s.iLead();
        if (lacksLeaderKey || s.isInLeadersRole()) {
            return NONE;
        }
        boolean justAllowed = s.justFinished()
                .filter(t -> t.kind() == TaskKind.PRE_PROMOTE && t.phase() == TaskView.Phase.DONE)
                .isPresent();
        return new PromotionMemory(check, nextTimeline, allowed || justAllowed, announced);
    }

    public PromotionMemory checked(Check found) {
        return new PromotionMemory(Optional.of(found), nextTimeline, allowed, announced);
    }

    public PromotionMemory beginning(Timeline next) {
        return new PromotionMemory(check, Optional.of(next), allowed, announced);
    }

    public PromotionMemory retryingOnce() {
        return new PromotionMemory(check.map(c -> new Check(c.walEnd(), true)), Optional.empty(), allowed, announced);
    }

    PromotionMemory announcing() {
        return new PromotionMemory(check, nextTimeline, allowed, true);
    }
}
