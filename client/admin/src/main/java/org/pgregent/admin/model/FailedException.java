package org.pgregent.admin.model;

import java.util.Optional;

/** The work has begun, and has then failed or was canceled. The message says what it has left. */
public final class FailedException extends AdminException {
    private static final long serialVersionUID = 1L;

    FailedException(Problem problem) {
        super(problem);
    }

    public FailedException(String message) {
        this(new Problem(Problem.Reason.FAILED, message, Optional.empty()));
    }
}
