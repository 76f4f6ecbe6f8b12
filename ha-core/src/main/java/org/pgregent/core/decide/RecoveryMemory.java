package org.pgregent.core.decide;

import java.util.Optional;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.TaskView;
import org.pgregent.core.model.TaskView.Divergence;
import org.pgregent.core.model.Timeline;

/**
 * Whether this node's WAL is part of the leader's.
 *
 * @param comparing the leader and timeline that a running comparison is about
 * @param verdict what the last comparison found
 */
public record RecoveryMemory(Optional<Rival> comparing, Optional<Verdict> verdict) implements Memory.Part {

    static final RecoveryMemory NONE = new RecoveryMemory(Optional.empty(), Optional.empty());

    /** A leader on a timeline. */
    public record Rival(NodeName leader, Optional<Timeline> timeline) {}

    /**
     * What comparing with a rival found.
     *
     * @param sinceNanos when
     * @param restarted PostgreSQL was restarted since, because it did not stream all the same
     */
    public record Verdict(Rival rival, Divergence divergence, long sinceNanos, boolean restarted) {}

    RecoveryMemory updated(Situation s) {
        // It may have read past the fork from an archive since it was compared with the leader.
        boolean readOn = s.memory().race().hasNewPosition(s)
                && s.postgres().isReplica()
                && !s.postgres().isStreaming();
        RecoveryMemory next = with(verdict.filter(v -> !readOn || v.divergence() != Divergence.NONE));
        return s.justEnded().map(task -> after(task, next, s)).orElse(next);
    }

    private RecoveryMemory after(TaskView task, RecoveryMemory next, Situation s) {
        boolean done = task.phase() == TaskView.Phase.DONE;
        long now = s.now().monotonicNanos();
        return switch (task.kind()) {
            case CHECK_DIVERGENCE ->
                comparing(Optional.empty()).with(comparing.flatMap(rival -> task.divergence()
                        .filter(d -> d != Divergence.UNKNOWN)
                        .map(d -> new Verdict(rival, d, now, false))));
            case REWIND -> done ? with(verdict.map(v -> new Verdict(v.rival(), Divergence.NONE, now, false))) : next;
            case REMOVE_DATA -> done ? with(Optional.empty()) : next;
            case CLONE, REINITIALIZE, CRASH_RECOVERY -> with(Optional.empty());
            default -> task.kind().makesWritable() ? with(Optional.empty()) : next;
        };
    }

    private RecoveryMemory with(Optional<Verdict> found) {
        return new RecoveryMemory(comparing, found);
    }

    public RecoveryMemory comparing(Optional<Rival> rival) {
        return new RecoveryMemory(rival, verdict);
    }

    /** PostgreSQL is restarted, for it does not stream although its WAL is part of the leader's. */
    public RecoveryMemory restarted() {
        return with(verdict.map(v -> new Verdict(v.rival(), v.divergence(), v.sinceNanos(), true)));
    }
}
