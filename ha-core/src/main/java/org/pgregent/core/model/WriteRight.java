package org.pgregent.core.model;

import java.time.Duration;

/**
 * Until when this node's PostgreSQL may take writes, and what allows it. Fencing, the guard, the last check before a promotion and the
 * length of a pass all go by this value.
 *
 * @param untilNanos the deadline: the first moment at which another node may be primary
 * @param times the margins before the deadline
 */
public record WriteRight(Source source, long untilNanos, SafeTimes times) {

    public static final WriteRight NONE = new WriteRight(Source.NONE, 0, SafeTimes.of(Duration.ofSeconds(1)));

    public enum Source {
        NONE,
        /** This node's lease in the store: the leader key hangs on it, and another node can have the key only when it has ended. */
        LEASE,
        /** Every other member in the failsafe key has accepted this primary, and does not lead before this right ends. */
        FAILSAFE,
        /** A former process of this agent led, and this one is taking its primary over. */
        ADOPTED
    }

    public boolean exists() {
        return source != Source.NONE;
    }

    /** The deadline less the stop margin: from here on PostgreSQL must be on its way down. */
    public long stopAtNanos() {
        return untilNanos - times.stopMargin().toNanos();
    }

    /** Time left until the deadline less the stop margin; zero if there is no right. */
    public Duration leftAt(long monotonicNanos) {
        return exists() ? Duration.ofNanos(Math.max(0, stopAtNanos() - monotonicNanos)) : Duration.ZERO;
    }

    public boolean isOverAt(long monotonicNanos) {
        return leftAt(monotonicNanos).isZero();
    }

    /** Both rights count, so PostgreSQL may write for as long as one of them lasts. */
    public WriteRight or(WriteRight other) {
        return !exists() || other.exists() && other.stopAtNanos() - stopAtNanos() > 0 ? other : this;
    }
}
