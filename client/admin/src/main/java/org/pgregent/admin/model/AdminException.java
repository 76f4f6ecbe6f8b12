package org.pgregent.admin.model;

import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** A request has not succeeded. The subclass says whether it has had an effect. */
public abstract sealed class AdminException extends Exception
        permits RefusedException, FailedException, OutcomeUnknownException {
    private static final long serialVersionUID = 1L;

    private final Problem.Reason reason;
    private final @Nullable String operation;

    AdminException(Problem problem) {
        super(problem.message());
        this.reason = problem.reason();
        this.operation = problem.operation().orElse(null);
    }

    public Problem problem() {
        return new Problem(reason, String.valueOf(getMessage()), Optional.ofNullable(operation));
    }

    public Problem.Reason reason() {
        return reason;
    }
}
