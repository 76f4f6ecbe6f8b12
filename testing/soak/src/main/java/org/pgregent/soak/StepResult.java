package org.pgregent.soak;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.pgregent.soak.check.Period;
import org.pgregent.soak.fault.Fault;
import org.pgregent.soak.operation.OperationType;

/**
 * The result of one step.
 *
 * @param strike the injected fault; empty if the step has no fault, or the fault found no target
 * @param remedies the commands that were run because {@code health} advised them
 */
record StepResult(Step step, Period period, Outcome outcome, Optional<Strike> strike, List<String> remedies) {

    enum Outcome {
        /** All commands have succeeded, and all checks have passed. */
        COMPLETED,
        /** The fault has made a command fail or refuse, and all checks have passed. */
        INTERRUPTED,
        /** The operation from {@code --steps} did not fit the state of the cluster. */
        SKIPPED,
        FAILED
    }

    record Strike(Period period, String description) {}

    boolean hasCompleted(OperationType type) {
        return outcome == Outcome.COMPLETED && step.operation().equals(Optional.of(type));
    }

    boolean hasSurvived(Fault fault) {
        return outcome != Outcome.FAILED && strike.isPresent() && step.fault().equals(Optional.of(fault));
    }

    String remarks() {
        List<String> remarks = new ArrayList<>();
        strike.map(Strike::description).ifPresent(remarks::add);
        remedies.forEach(command -> remarks.add("health advised " + command));
        return String.join("; ", remarks);
    }
}
