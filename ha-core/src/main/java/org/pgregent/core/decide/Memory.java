package org.pgregent.core.decide;

import java.util.Optional;
import java.util.TreeMap;
import org.pgregent.core.model.TaskKind;

/**
 * The immutable state that is carried from one HA cycle to the next. All nanosecond values are from this node's
 * monotonic clock. {@code ending} is the reason why the agent is about to exit, if it is.
 */
public record Memory(
        long startedNanos,
        Optional<String> ending,
        DcsMemory dcs,
        LeaderMemory leader,
        FencingMemory fencing,
        RaceMemory race,
        PromotionMemory promotion,
        HandoverMemory handover,
        DrainMemory drain,
        RecoveryMemory recovery,
        RestartMemory restart,
        SyncMemory sync,
        StandbyMemory standby,
        SlotMemory slots,
        GenerationMemory generation,
        TaskMemory tasks) {

    public sealed interface Part
            permits DcsMemory,
                    LeaderMemory,
                    FencingMemory,
                    RaceMemory,
                    PromotionMemory,
                    HandoverMemory,
                    DrainMemory,
                    RecoveryMemory,
                    RestartMemory,
                    SyncMemory,
                    StandbyMemory,
                    GenerationMemory,
                    SlotMemory,
                    TaskMemory {}

    public static Memory startingAt(long nanos) {
        return new Memory(
                nanos,
                Optional.empty(),
                DcsMemory.startingAt(nanos),
                LeaderMemory.NONE,
                FencingMemory.NONE,
                RaceMemory.NONE,
                PromotionMemory.NONE,
                HandoverMemory.NONE,
                DrainMemory.NONE,
                RecoveryMemory.NONE,
                RestartMemory.NONE,
                SyncMemory.NONE,
                StandbyMemory.NONE,
                SlotMemory.NONE,
                GenerationMemory.NONE,
                TaskMemory.NONE);
    }

    /** Updates all parts before the rules run. Each part sees the others as they were in the last HA cycle. */
    static Memory updated(Situation s) {
        Memory last = s.memory();
        return new Memory(
                last.startedNanos,
                last.ending,
                last.dcs.updated(s),
                last.leader.updated(s),
                last.fencing.updated(s),
                last.race.updated(s),
                last.promotion.updated(s),
                last.handover.updated(s),
                last.drain.updated(s),
                last.recovery.updated(s),
                last.restart,
                last.sync.updated(s),
                last.standby.updated(s),
                last.slots.updated(s),
                last.generation.updated(s),
                last.tasks.updated(s));
    }

    public Optional<TaskMemory.Failure> failure(TaskKind kind) {
        return Optional.ofNullable(tasks.failures().get(kind));
    }

    public Memory withoutFailure(TaskKind... kinds) {
        TreeMap<TaskKind, TaskMemory.Failure> failures = new TreeMap<>(tasks.failures());
        for (TaskKind kind : kinds) {
            failures.remove(kind);
        }
        return with(new TaskMemory(failures, tasks.lastEnded()));
    }

    public Memory ending(String why) {
        return with(Optional.of(why), dcs);
    }

    public Memory with(Part next) {
        return with(ending, next);
    }

    private Memory with(Optional<String> exitReason, Part next) {
        return new Memory(
                startedNanos,
                exitReason,
                next instanceof DcsMemory part ? part : dcs,
                next instanceof LeaderMemory part ? part : leader,
                next instanceof FencingMemory part ? part : fencing,
                next instanceof RaceMemory part ? part : race,
                next instanceof PromotionMemory part ? part : promotion,
                next instanceof HandoverMemory part ? part : handover,
                next instanceof DrainMemory part ? part : drain,
                next instanceof RecoveryMemory part ? part : recovery,
                next instanceof RestartMemory part ? part : restart,
                next instanceof SyncMemory part ? part : sync,
                next instanceof StandbyMemory part ? part : standby,
                next instanceof SlotMemory part ? part : slots,
                next instanceof GenerationMemory part ? part : generation,
                next instanceof TaskMemory part ? part : tasks);
    }
}
