package org.pgregent.dcs.testkit;

/**
 * Thrown when a test times out waiting for a condition. {@code bin/test} reruns a test class if this is its only kind
 * of failure and the machine stalled while it ran. Other failures are never retried.
 */
public final class WaitTimedOut extends AssertionError {

    private static final long serialVersionUID = 1;

    public WaitTimedOut(String message) {
        super(message);
    }

    public WaitTimedOut(String message, Throwable cause) {
        super(message, cause);
    }
}
