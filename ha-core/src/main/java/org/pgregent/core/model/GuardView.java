package org.pgregent.core.model;

import java.time.Duration;
import java.util.Optional;

/**
 * The state of the guard, the separate process that kills PostgreSQL if the agent fails to stop it in time.
 *
 * @param deadlineNanos the last deadline that the guard acknowledged, on the monotonic clock; empty when disarmed
 * @param killMargin how long before that deadline the guard kills PostgreSQL; zero if that is unknown
 * @param watchdogFailed whether the hardware watchdog is required but cannot be used
 */
public record GuardView(boolean alive, Optional<Long> deadlineNanos, Duration killMargin, boolean watchdogFailed) {

    public static final GuardView ABSENT = new GuardView(false, Optional.empty());

    public GuardView(boolean alive, Optional<Long> deadlineNanos) {
        this(alive, deadlineNanos, Duration.ZERO, false);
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

    /** Whether the agent must stop PostgreSQL now, so that it does so before the guard. */
    public boolean isNear(SafeTimes assumed, long monotonicNanos) {
        return isArmed() && writeRight(assumed).isOverAt(monotonicNanos);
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
        return isArmed() && right.exists() && !outlives(right) && !isNear(right.times(), monotonicNanos);
    }

    /**
     * Returns a permission to write until the guard's deadline. That deadline may belong to an earlier lease with
     * another ttl, so the margins are those of the guard. The {@code assumed} margins apply only if it has not reported
     * its own.
     */
    public WriteRight writeRight(SafeTimes assumed) {
        SafeTimes times = killMargin.isZero() ? assumed : SafeTimes.withKillMargin(killMargin);
        return isArmed() ? new WriteRight(WriteRight.Source.ADOPTED, deadlineNanos.get(), times) : WriteRight.NONE;
    }
}
