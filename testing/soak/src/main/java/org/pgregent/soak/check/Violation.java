package org.pgregent.soak.check;

/** Thrown when a check finds that the cluster has violated one of its guarantees. */
public final class Violation extends RuntimeException {
    private static final long serialVersionUID = 1;

    public Violation(String message) {
        super(message);
    }
}
