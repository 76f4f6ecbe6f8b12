package org.pgregent.dcs.spi;

import java.time.Duration;
import java.util.concurrent.TimeUnit;

/**
 * The deadline of one {@link Dcs} call. Implementations use it to share the call's timeout among several requests.
 *
 * @param endNanos the deadline as a {@link System#nanoTime} value
 * @param timeout the total timeout of the call, for use in error messages
 */
public record DcsDeadline(long endNanos, Duration timeout) {

    public static DcsDeadline in(Duration timeout) {
        return new DcsDeadline(System.nanoTime() + timeout.toNanos(), timeout);
    }

    /** Returns the nanoseconds until the deadline; the value is negative once the deadline has passed. */
    public long leftNanos() {
        return endNanos - System.nanoTime();
    }

    public boolean isOver() {
        return leftNanos() <= 0;
    }

    /** Sleeps for the given time, but not past the deadline. Throws if the thread is interrupted. */
    public void sleep(long nanos, String dcsName) throws DcsIndeterminateException {
        try {
            TimeUnit.NANOSECONDS.sleep(Math.max(0, Math.min(nanos, leftNanos())));
        } catch (InterruptedException e) {
            throw interrupted(e, dcsName);
        }
    }

    /** Restores the thread's interrupt flag and returns the exception to throw for an interrupted DCS call. */
    public static DcsIndeterminateException interrupted(InterruptedException e, String dcsName) {
        Thread.currentThread().interrupt();
        return new DcsIndeterminateException("interrupted while waiting for " + dcsName, e);
    }
}
