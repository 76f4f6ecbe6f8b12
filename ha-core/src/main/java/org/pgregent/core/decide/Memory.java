package org.pgregent.core.decide;

import java.util.Optional;
import java.util.TreeMap;
import org.pgregent.core.model.TaskKind;

/**
 * What one decision leaves to the next. Immutable; every change is a new one. Each part has one owner, which says how it follows from
 * what is seen ({@code updated}). All nanos are of this node's monotonic clock.
 *
 * @param startedNanos when this agent made its first decision
 * @param ending this agent is about to end, and why
 */
public record Memory(
        long startedNanos,
        Optional<String> ending,
        StoreMemory store,
        LeaderMemory leader,
        FencingMemory fencing,
        RaceMemory race,
        PromotionMemory promotion,
        HandoverMemory handover,
        RecoveryMemory recovery,
        RestartMemory restart,
        SyncMemory sync,
        StandbyMemory standby,
        TaskMemory tasks) {

    /** One of the parts. */
    public sealed interface Part
            permits StoreMemory,
                    LeaderMemory,
                    FencingMemory,
                    RaceMemory,
                    PromotionMemory,
                    HandoverMemory,
                    RecoveryMemory,
                    RestartMemory,
                    SyncMemory,
                    StandbyMemory,
                    TaskMemory {}

    /** Nothing yet. */
    public static Memory startingAt(long nanos) {
        return new Memory(
                nanos,
                Optional.empty(),
                StoreMemory.startingAt(nanos),
                LeaderMemory.NONE,
                FencingMemory.NONE,
                RaceMemory.NONE,
                PromotionMemory.NONE,
                HandoverMemory.NONE,
                RecoveryMemory.NONE,
                RestartMemory.NONE,
                SyncMemory.NONE,
                StandbyMemory.NONE,
                TaskMemory.NONE);
    }

    /** The memory before the rules are asked. Each part is made from what the others were at the last decision. */
    static Memory updated(Situation s) {
        Memory last = s.memory();
        return new Memory(
                last.startedNanos,
                last.ending,
                last.store.updated(s),
                last.leader.updated(s),
                last.fencing.updated(s),
                last.race.updated(s),
                last.promotion.updated(s),
                last.handover.updated(s),
                last.recovery.updated(s),
                last.restart,
                last.sync.updated(s),
                last.standby.updated(s),
                last.tasks.updated(s));
    }

    public Optional<TaskMemory.Failure> failure(TaskKind kind) {
        return Optional.ofNullable(tasks.failures().get(kind));
    }

    /** These tasks may be tried again at once. */
    public Memory withoutFailure(TaskKind... kinds) {
        TreeMap<TaskKind, TaskMemory.Failure> failures = new TreeMap<>(tasks.failures());
        for (TaskKind kind : kinds) {
            failures.remove(kind);
        }
        return with(new TaskMemory(failures, tasks.lastEnded()));
    }

    public Memory ending(String why) {
        return with(Optional.of(why), store);
    }

    /** The same with this part in the place of the one of its kind. */
    public Memory with(Part next) {
        return with(ending, next);
    }

    private Memory with(Optional<String> ends, Part next) {
        return new Memory(
                startedNanos,
                ends,
                next instanceof StoreMemory part ? part : store,
                next instanceof LeaderMemory part ? part : leader,
                next instanceof FencingMemory part ? part : fencing,
                next instanceof RaceMemory part ? part : race,
                next instanceof PromotionMemory part ? part : promotion,
                next instanceof HandoverMemory part ? part : handover,
                next instanceof RecoveryMemory part ? part : recovery,
                next instanceof RestartMemory part ? part : restart,
                next instanceof SyncMemory part ? part : sync,
                next instanceof StandbyMemory part ? part : standby,
                next instanceof TaskMemory part ? part : tasks);
    }
}
