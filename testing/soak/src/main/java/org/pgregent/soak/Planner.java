package org.pgregent.soak;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.function.BiPredicate;
import org.pgregent.soak.cluster.Choices;
import org.pgregent.soak.fault.Fault;
import org.pgregent.soak.operation.OperationType;

/** Chooses random steps. It prefers what has been done least, so that a short soak is varied. */
record Planner(Choices choices) {

    Step next(List<OperationType> possible, List<StepResult> past) {
        OperationType operation = leastDone(possible, past, StepResult::hasCompleted);
        Fault fault = leastDone(List.of(Fault.values()), past, StepResult::hasSurvived);
        int variant = choices.between(1, Step.VARIANT_MAX);
        if (choices.oneIn(8) && fault != Fault.KILL_COMMAND) {
            return new Step(Optional.empty(), Optional.of(fault), variant);
        }
        boolean withFault = choices.oneIn(2) && !wasAlwaysInterrupted(operation, past);
        return new Step(Optional.of(operation), withFault ? Optional.of(fault) : Optional.empty(), variant);
    }

    /**
     * Whether the operation was tried but has never completed. Some operations depend on an earlier one, so faults must
     * not interrupt every attempt.
     */
    private static boolean wasAlwaysInterrupted(OperationType type, List<StepResult> past) {
        boolean wasTried =
                past.stream().anyMatch(result -> result.step().operation().equals(Optional.of(type)));
        return wasTried && past.stream().noneMatch(result -> result.hasCompleted(type));
    }

    private <T> T leastDone(List<T> candidates, List<StepResult> past, BiPredicate<StepResult, T> hasDone) {
        List<T> lots = new ArrayList<>();
        for (T candidate : candidates) {
            boolean isNew = past.stream().noneMatch(result -> hasDone.test(result, candidate));
            lots.addAll(Collections.nCopies(isNew ? 10 : 1, candidate));
        }
        return choices.of(lots);
    }
}
