package org.pgregent.core.decide;

import java.util.Optional;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;
import org.pgregent.core.model.Timeline;

/**
 * How far this node is with its promotion, since it took the leader key.
 *
 * @param check what the check before the promotion found
 * @param nextTimeline the number that this node took from the store for the timeline it begins
 * @param allowed pre_promote has allowed the promotion
 * @param announced this node's member key is to say that it may become primary, though its PostgreSQL is stopped
 */
public record PromotionMemory(
        Optional<Check> check, Optional<Timeline> nextTimeline, boolean allowed, boolean announced)
        implements Memory.Part {

    static final PromotionMemory NONE = new PromotionMemory(Optional.empty(), Optional.empty(), false, false);

    /**
     * The outcome of the check before a promotion. It is kept if PostgreSQL is restarted before it is primary, because a
     * restarted standby tells less WAL than it has until all is replayed.
     *
     * @param place where this node's WAL ended then; empty if a person named this node, wherever it was
     * @param onceMore PostgreSQL ended during its promotion, and got its second and last try
     */
    public record Check(Optional<Place> place, boolean onceMore) {}

    /** How far a node's WAL goes. */
    public record Place(Timeline timeline, Lsn position) {

        public static Optional<Place> of(Optional<Timeline> timeline, Optional<Lsn> position) {
            return timeline.flatMap(known -> position.map(at -> new Place(known, at)));
        }

        /** The timeline counts first: a former primary may have more bytes than the node that went on without it. */
        public boolean isAheadOf(Place other) {
            return timeline.equals(other.timeline)
                    ? position.isAfter(other.position)
                    : other.timeline.isBefore(timeline);
        }
    }

    PromotionMemory updated(Situation s) {
        if (s.cluster().reachable() && !s.iLead() || s.isInLeadersRole()) {
            return NONE;
        }
        boolean justAllowed = s.justEnded()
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

    /** PostgreSQL ended during its promotion. */
    public PromotionMemory onceMore() {
        return new PromotionMemory(check.map(c -> new Check(c.place(), true)), Optional.empty(), allowed, announced);
    }

    PromotionMemory announcing() {
        return new PromotionMemory(check, nextTimeline, allowed, true);
    }
}
