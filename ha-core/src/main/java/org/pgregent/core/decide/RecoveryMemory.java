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

    /**
     * The result of a divergence check.
     *
     * @param restarted whether the standby was restarted since, to make it stream
     * @param hasCommits whether the diverged WAL has commits that should have survived; empty until that is checked
     */
    public record DivergenceResult(
            ComparedLeader comparedLeader,
            Divergence divergence,
            long sinceNanos,
            boolean restarted,
            Optional<Boolean> hasCommits) {

        public DivergenceResult(
                ComparedLeader comparedLeader, Divergence divergence, long sinceNanos, boolean restarted) {
            this(comparedLeader, divergence, sinceNanos, restarted, Optional.empty());
        }
    }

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
                verdict.filter(v -> (!replayedMore && !promoted) || v.divergence() != Divergence.NONE)
                        .filter(v -> !keepsCommits() || (!s.postgres().isStreaming() && s.hasData() && !promoted)),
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
            case CHECK_COMMITS ->
                with(verdict.map(v -> new DivergenceResult(
                        v.comparedLeader(),
                        v.divergence(),
                        v.sinceNanos(),
                        v.restarted(),
                        task.divergence().map(found -> found != Divergence.NONE))));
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

    /** Whether this node keeps its data, because it has commits that should have survived and that the leader lacks. */
    public boolean keepsCommits() {
        return verdict.flatMap(DivergenceResult::hasCommits).orElse(false);
    }

    public RecoveryMemory restarted() {
        return with(verdict.map(v -> new DivergenceResult(v.comparedLeader(), v.divergence(), v.sinceNanos(), true)));
    }
}
