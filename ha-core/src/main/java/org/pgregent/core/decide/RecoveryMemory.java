package org.pgregent.core.decide;

import java.util.Optional;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.TaskView;
import org.pgregent.core.model.TaskView.Divergence;
import org.pgregent.core.model.Timeline;

/**
 * The state of the divergence check, which finds out whether this node has WAL that the leader lacks.
 *
 * @param standbySignal whether standby.signal existed in the last cycle
 */
public record RecoveryMemory(
        Optional<ComparedLeader> comparing, Optional<DivergenceResult> verdict, boolean standbySignal)
        implements Memory.Part {

    static final RecoveryMemory NONE = new RecoveryMemory(Optional.empty(), Optional.empty(), false);

    public record ComparedLeader(NodeName leader, Optional<Timeline> timeline) {}

    /** The result of a divergence check. {@code restarted}: the standby was restarted since, to make it stream. */
    public record DivergenceResult(
            ComparedLeader comparedLeader, Divergence divergence, long sinceNanos, boolean restarted) {}

    RecoveryMemory updated(Situation s) {
        // Discard a "not diverged" result if the standby has since replayed more WAL from the archive, because that WAL
        // may go past the point where the leader's timeline forked.
        boolean replayedMore = s.memory().race().hasNewPosition(s)
                && s.postgres().isReplica()
                && !s.postgres().isStreaming();
        // Discard it after a promotion too, which may be a manual one. Every promotion removes standby.signal.
        boolean promoted = standbySignal && !s.postgres().standbySignal();
        RecoveryMemory next = new RecoveryMemory(
                comparing.filter(leader -> !promoted),
                verdict.filter(v -> !replayedMore && !promoted || v.divergence() != Divergence.NONE),
                s.postgres().standbySignal());
        return s.justFinished().map(task -> next.after(task, s)).orElse(next);
    }

    private RecoveryMemory after(TaskView task, Situation s) {
        boolean done = task.phase() == TaskView.Phase.DONE;
        long now = s.now().monotonicNanos();
        return switch (task.kind()) {
            case CHECK_DIVERGENCE ->
                comparing(Optional.empty()).with(comparing.flatMap(leader -> task.divergence()
                        .filter(d -> d != Divergence.UNKNOWN)
                        .map(d -> new DivergenceResult(leader, d, now, false))));
            case REWIND ->
                done
                        ? with(verdict.map(v -> new DivergenceResult(v.comparedLeader(), Divergence.NONE, now, false)))
                        : this;
            // The source of a standby cluster may change its timeline unnoticed, so compare again after a failed start.
            case START_REPLICA -> !done && s.inStandbyCluster() ? with(Optional.empty()) : this;
            case REMOVE_DATA -> done ? with(Optional.empty()) : this;
            case CLONE, REINITIALIZE, CRASH_RECOVERY -> with(Optional.empty());
            default -> task.kind().makesWritable() ? with(Optional.empty()) : this;
        };
    }

    private RecoveryMemory with(Optional<DivergenceResult> found) {
        return new RecoveryMemory(comparing, found, standbySignal);
    }

    public RecoveryMemory comparing(Optional<ComparedLeader> leader) {
        return new RecoveryMemory(leader, verdict, standbySignal);
    }

    public RecoveryMemory restarted() {
        return with(verdict.map(v -> new DivergenceResult(v.comparedLeader(), v.divergence(), v.sinceNanos(), true)));
    }
}
