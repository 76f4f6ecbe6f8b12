package org.pgregent.admin.model;

import java.util.Optional;

/** The operation started, but then failed or was canceled. The message describes the state that it left behind. */
public final class FailedException extends AdminException {
    private static final long serialVersionUID = 1L;

    FailedException(Problem problem) {
        super(problem);
    }

    public FailedException(String message) {
        this(new Problem(Problem.Reason.FAILED, message, Optional.empty()));
    }
}
