package org.pgregent.core.decide;

import java.util.Optional;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.TaskKind;

/**
 * Why this node should not be a synchronous standby for now.
 *
 * @param leavingSince its PostgreSQL is to be stopped or restarted
 * @param copyRunsSince its data is a fresh copy, on which PostgreSQL runs
 * @param goal where the leader was at some moment after that; all commits that this node confirmed with its former data lie before it
 */
public record StandbyMemory(
        Optional<Long> leavingSince, Optional<Long> copyRunsSince, Optional<PromotionMemory.Place> goal)
        implements Memory.Part {

    static final StandbyMemory NONE = new StandbyMemory(Optional.empty(), Optional.empty(), Optional.empty());

    StandbyMemory updated(Situation s) {
        if (!s.settings().sync().isOn() || s.iLead()) {
            return NONE;
        }
        Optional<Long> now = Optional.of(s.now().monotonicNanos());
        boolean leaves =
                s.node().shutdownRequested() || s.memory().restart().underWay().isPresent();
        boolean copyRuns = s.postgres().sync().freshCopy()
                && s.postgres().isReplica()
                && !s.node().isRunning(TaskKind.REINITIALIZE);
        Optional<Long> since = copyRuns ? copyRunsSince.or(() -> now) : Optional.empty();
        return new StandbyMemory(
                leaves ? leavingSince.or(() -> now) : Optional.empty(),
                since,
                since.flatMap(at -> goal.or(() -> placeOfLeader(s, at))));
    }

    private static Optional<PromotionMemory.Place> placeOfLeader(Situation s, long askedAfter) {
        Optional<NodeName> leader = s.leaderMember().map(MemberView::name);
        return s.node().peers().answers().stream()
                .filter(answer -> answer.writable() && leader.equals(Optional.of(answer.name())))
                .findFirst()
                .filter(answer -> s.node().peers().countFor(askedAfter, s.now()))
                .flatMap(answer -> PromotionMemory.Place.of(answer.timeline(), answer.position()));
    }

    /** While it is unfit, this node publishes the tag nosync, which a leader that runs Patroni obeys, too. */
    public boolean isUnfit() {
        return leavingSince.isPresent() || copyRunsSince.isPresent();
    }
}
