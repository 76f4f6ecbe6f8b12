package org.pgregent.core.decide;

import java.time.Duration;
import java.util.Collections;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;

/** The failures of this node's background tasks. {@code lastEnded} is the ID of the last task recorded here. */
public record TaskMemory(SortedMap<TaskKind, Failure> failures, long lastEnded) implements Memory.Part {

    static final TaskMemory NONE = new TaskMemory(new TreeMap<>(), 0);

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
            // This node has just become leader, so forget the failures from its previous term.
            next.remove(TaskKind.PRE_PROMOTE);
            next.keySet().removeIf(TaskKind::isOfSynchronousMode);
        }
        Optional<TaskView> finished = s.justFinished();
        finished.ifPresent(task -> recordOutcome(task, s, next));
        return new TaskMemory(next, finished.map(TaskView::id).orElse(lastEnded));
    }

    private void recordOutcome(TaskView task, Situation s, SortedMap<TaskKind, Failure> next) {
        if (task.phase() == TaskView.Phase.FAILED) {
            int times = Optional.ofNullable(failures.get(task.kind()))
                            .map(Failure::times)
                            .orElse(0)
                    + 1;
            long retryAt =
                    s.now().monotonicNanos() + retryDelay(task.kind(), times).toNanos();
            next.put(task.kind(), new Failure(times, retryAt, task.failure().orElse("no reason given")));
        } else if (task.phase() == TaskView.Phase.DONE) {
            next.remove(task.kind());
        }
        if (task.kind() == TaskKind.CHECK_DIVERGENCE) {
            // A new divergence check makes an earlier pg_rewind failure obsolete.
            next.remove(TaskKind.REWIND);
        }
    }

    private static Duration retryDelay(TaskKind kind, int times) {
        Duration first = kind == TaskKind.CLONE ? Duration.ofSeconds(5) : Duration.ofSeconds(1);
        Duration delay = first.multipliedBy(1L << Math.min(times - 1, 5));
        Duration limit = Duration.ofSeconds(kind.isOfSynchronousMode() ? 2 : 30);
        return delay.compareTo(limit) < 0 ? delay : limit;
    }
}
