package org.pgregent.admin.model;

import java.util.Optional;

/**
 * The request may have been carried out, or may still be running. If {@link Problem#operation} is present, follow that
 * operation, or repeat the request with that ID.
 */
public final class OutcomeUnknownException extends AdminException {
    private static final long serialVersionUID = 1L;

    public OutcomeUnknownException(String message, Optional<String> operation) {
        super(new Problem(Problem.Reason.OUTCOME_UNKNOWN, message, operation));
    }
}
