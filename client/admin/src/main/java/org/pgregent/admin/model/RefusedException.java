package org.pgregent.admin.model;

import java.util.Optional;

/** The request was not carried out, and nothing was changed. It may be repeated once the cause is removed. */
public final class RefusedException extends AdminException {
    private static final long serialVersionUID = 1L;

    RefusedException(Problem problem) {
        super(problem);
    }

    public RefusedException(Problem.Reason reason, String message) {
        this(new Problem(reason, message, Optional.empty()));
    }

    /** Creates the refusal of a request that the state of the cluster does not permit. */
    public RefusedException(String message) {
        this(Problem.Reason.CONFLICT, message);
    }
}
