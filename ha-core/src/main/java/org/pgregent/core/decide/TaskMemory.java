package org.pgregent.core.decide;

import java.time.Duration;
import java.util.Collections;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;

/**
 * How the long work of this node ended.
 *
 * @param failures for each kind of task how often it failed in a row, and when to try again
 * @param lastEnded the last ended task that is already noted here
 */
public record TaskMemory(SortedMap<TaskKind, Failure> failures, long lastEnded) implements Memory.Part {

    static final TaskMemory NONE = new TaskMemory(new TreeMap<>(), 0);

    /** Failures in a row. */
    public record Failure(int times, long notBeforeNanos, String why) {}

    public TaskMemory {
        failures = Collections.unmodifiableSortedMap(new TreeMap<>(failures));
    }

    TaskMemory updated(Situation s) {
        TreeMap<TaskKind, Failure> next = new TreeMap<>(failures);
        if (s.postgres().role().isPresent()) {
            // A start that timed out may still succeed: a running server clears the recorded failure.
            next.remove(TaskKind.START_PRIMARY);
            next.remove(TaskKind.RESTART_PRIMARY);
            next.remove(TaskKind.RESTART_REPLICA);
            next.remove(TaskKind.START_REPLICA);
        }
        if (s.postgres().isStopped()) {
            next.remove(TaskKind.STOP);
        }
        if (s.postgres().isPrimary()) {
            next.remove(TaskKind.PROMOTE);
        }
        if (s.iLead() && s.memory().leader().lease().isEmpty()) {
            // These are tried again for each leader key.
            next.remove(TaskKind.PRE_PROMOTE);
            next.keySet().removeIf(TaskKind::isOfSynchronousMode);
        }
        Optional<TaskView> ended = s.justEnded();
        ended.ifPresent(task -> note(task, s, next));
        return new TaskMemory(next, ended.map(TaskView::id).orElse(lastEnded));
    }

    private void note(TaskView task, Situation s, SortedMap<TaskKind, Failure> next) {
        if (task.phase() == TaskView.Phase.FAILED) {
            int times = Optional.ofNullable(failures.get(task.kind()))
                            .map(Failure::times)
                            .orElse(0)
                    + 1;
            long again =
                    s.now().monotonicNanos() + pauseAfter(task.kind(), times).toNanos();
            next.put(task.kind(), new Failure(times, again, task.failure().orElse("no reason given")));
        } else if (task.phase() == TaskView.Phase.DONE) {
            next.remove(task.kind());
        }
        if (task.kind() == TaskKind.CHECK_DIVERGENCE) {
            // A failed pg_rewind belonged to an earlier comparison.
            next.remove(TaskKind.REWIND);
        }
    }

    private static Duration pauseAfter(TaskKind kind, int times) {
        Duration first = kind == TaskKind.CLONE ? Duration.ofSeconds(5) : Duration.ofSeconds(1);
        Duration pause = first.multipliedBy(1L << Math.min(times - 1, 5));
        Duration most = Duration.ofSeconds(kind.isOfSynchronousMode() ? 2 : 30);
        return pause.compareTo(most) < 0 ? pause : most;
    }
}
