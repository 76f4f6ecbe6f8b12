package org.pgregent.core.model;

import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.util.Optional;

/**
 * What this node knows of its guard, the small process that kills PostgreSQL when the lease runs out unattended.
 *
 * @param alive it answers
 * @param deadlineNanos the last deadline (D) it has acknowledged, on this node's monotonic clock; empty when disarmed
 * @param watchdogFailed the hardware watchdog is required and cannot be used
 */
public record GuardView(boolean alive, Optional<Long> deadlineNanos, boolean watchdogFailed) {

    public static final GuardView ABSENT = new GuardView(false, Optional.empty());

    public GuardView {
        requireNonNull(deadlineNanos, "deadlineNanos");
    }

    public GuardView(boolean alive, Optional<Long> deadlineNanos) {
        this(alive, deadlineNanos, false);
    }

    public boolean allowsLeading() {
        return alive && !watchdogFailed;
    }

    public boolean isArmed() {
        return alive && deadlineNanos.isPresent();
    }

    public boolean isNear(Duration margin, long monotonicNanos) {
        return isArmed() && deadlineNanos.get() - margin.toNanos() - monotonicNanos <= 0;
    }

    /** It would let PostgreSQL write on after this right has ended. */
    public boolean outlives(WriteRight right) {
        return isArmed() && right.exists() && deadlineNanos.get() - right.untilNanos() > 0;
    }

    /** It would kill PostgreSQL before this right ends, or knows no deadline at all. */
    public boolean endsBefore(WriteRight right) {
        return right.exists()
                && deadlineNanos.map(own -> own - right.untilNanos() < 0).orElse(true);
    }

    /** Alive and armed with a deadline not after the end of this right, and the stop margin before it has not begun. */
    public boolean covers(WriteRight right, long monotonicNanos) {
        return isArmed()
                && right.exists()
                && !outlives(right)
                && !isNear(right.times().stopMargin(), monotonicNanos);
    }

    /** A former process of this agent set this deadline when it led. */
    public WriteRight writeRight(SafeTimes times) {
        return isArmed() ? new WriteRight(WriteRight.Source.ADOPTED, deadlineNanos.get(), times) : WriteRight.NONE;
    }
}
