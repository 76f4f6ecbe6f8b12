package org.pgregent.dcs.spi;

import java.time.Duration;
import java.util.concurrent.TimeUnit;

/**
 * For back ends: the moment at which a call to the store has to end, shared by all requests of that call.
 *
 * @param endNanos on the clock of {@link System#nanoTime}
 * @param timeout the whole time that the call was given, for messages
 */
public record DcsDeadline(long endNanos, Duration timeout) {

    public static DcsDeadline in(Duration timeout) {
        return new DcsDeadline(System.nanoTime() + timeout.toNanos(), timeout);
    }

    /** Negative after the deadline. */
    public long leftNanos() {
        return endNanos - System.nanoTime();
    }

    public boolean isOver() {
        return leftNanos() <= 0;
    }

    /** Sleeps that long, but not beyond the deadline. An interrupt ends it as {@link #interrupted} says. */
    public void sleep(long nanos, String store) throws DcsIndeterminateException {
        try {
            TimeUnit.NANOSECONDS.sleep(Math.max(0, Math.min(nanos, leftNanos())));
        } catch (InterruptedException e) {
            throw interrupted(e, store);
        }
    }

    /** Sets the thread's interrupt flag again, and returns the exception for an interrupted call to the named store. */
    public static DcsIndeterminateException interrupted(InterruptedException e, String store) {
        Thread.currentThread().interrupt();
        return new DcsIndeterminateException("interrupted while waiting for " + store, e);
    }
}
