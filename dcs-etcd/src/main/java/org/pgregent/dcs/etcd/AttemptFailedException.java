package org.pgregent.dcs.etcd;

import io.grpc.Status;

/** Thrown when a request to one etcd server has failed or its outcome is unknown. */
final class AttemptFailedException extends Exception {

    private static final long serialVersionUID = 1L;

    private final transient Status status;
    private final boolean sent;

    /** If {@code sent} is false, the request has not reached the server and never will. */
    AttemptFailedException(Status status, Throwable cause, boolean sent) {
        super(status.getCode() + (status.getDescription() == null ? "" : ": " + status.getDescription()), cause);
        this.status = status;
        this.sent = sent;
    }

    Status status() {
        return status;
    }

    boolean sent() {
        return sent;
    }
}
