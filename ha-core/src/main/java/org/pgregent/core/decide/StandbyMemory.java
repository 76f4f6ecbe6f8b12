package org.pgregent.core.decide;

import java.util.Optional;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.WalEnd;

/**
 * The reasons why this node should temporarily not be a synchronous standby.
 *
 * @param leavingSince since when a stop or restart of PostgreSQL has been pending
 * @param cloneRunsSince since when PostgreSQL has been running on a new clone that has not caught up yet
 * @param goal the leader's WAL position that a new clone must reach to have all commits that this node ever confirmed
 */
public record StandbyMemory(Optional<Long> leavingSince, Optional<Long> cloneRunsSince, Optional<WalEnd> goal)
        implements Memory.Part {

    static final StandbyMemory NONE = new StandbyMemory(Optional.empty(), Optional.empty(), Optional.empty());

    StandbyMemory updated(Situation s) {
        if (!s.settings().sync().isOn() || s.iLead()) {
            return NONE;
        }
        Optional<Long> now = Optional.of(s.now().monotonicNanos());
        // In a pause, PostgreSQL keeps running when its agent exits.
        boolean stopsWithAgent = s.node().shutdownRequested() && !s.paused();
        boolean leaves = stopsWithAgent
                || s.memory().restart().underWay().isPresent()
                || s.cluster().change().restoresInPlaceOn(s.me());
        boolean cloneRuns = s.postgres().sync().newClone()
                && s.postgres().isReplica()
                && !s.node().isRunning(TaskKind.REINITIALIZE);
        Optional<Long> since = cloneRuns ? cloneRunsSince.or(() -> now) : Optional.empty();
        return new StandbyMemory(
                leaves ? leavingSince.or(() -> now) : Optional.empty(),
                since,
                since.flatMap(at -> goal.or(() -> leaderWalEnd(s, at))));
    }

    private static Optional<WalEnd> leaderWalEnd(Situation s, long queriedAfter) {
        Optional<NodeName> leader = s.leaderMember().map(MemberView::name);
        return s.node().peers().answers().stream()
                .filter(answer -> answer.writable() && leader.equals(Optional.of(answer.name())))
                .findFirst()
                .filter(answer -> s.node().peers().areFresh(queriedAfter, s.now()))
                .flatMap(answer -> WalEnd.of(answer.timeline(), answer.position()));
    }

    /** Whether this node must not be a synchronous standby. It then publishes nosync, which Patroni obeys too. */
    public boolean isUnfit() {
        return leavingSince.isPresent() || cloneRunsSince.isPresent();
    }
}
