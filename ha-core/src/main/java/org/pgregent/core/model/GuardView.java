package org.pgregent.core.model;

import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.util.Optional;

/**
 * The state of the guard, the separate process that kills PostgreSQL if the agent fails to stop it in time.
 *
 * @param deadlineNanos the last deadline that the guard acknowledged, on the monotonic clock; empty when disarmed
 * @param watchdogFailed whether the hardware watchdog is required but cannot be used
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

    public boolean outlives(WriteRight right) {
        return isArmed() && right.exists() && deadlineNanos.get() - right.untilNanos() > 0;
    }

    /** Whether the guard has no deadline, or would kill PostgreSQL before the given permission to write expires. */
    public boolean endsBefore(WriteRight right) {
        return right.exists()
                && deadlineNanos.map(own -> own - right.untilNanos() < 0).orElse(true);
    }

    /**
     * Whether the guard is armed with a deadline that is no later than the expiry of {@code right}, and that is more
     * than the stop margin away, so that the agent can still stop PostgreSQL itself.
     */
    public boolean covers(WriteRight right, long monotonicNanos) {
        return isArmed()
                && right.exists()
                && !outlives(right)
                && !isNear(right.times().stopMargin(), monotonicNanos);
    }

    /** Returns a permission to write until the guard's deadline, which the previous agent set as leader. */
    public WriteRight writeRight(SafeTimes times) {
        return isArmed() ? new WriteRight(WriteRight.Source.ADOPTED, deadlineNanos.get(), times) : WriteRight.NONE;
    }
}
