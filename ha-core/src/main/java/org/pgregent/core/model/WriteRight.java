package org.pgregent.core.model;

import java.time.Duration;

/**
 * The time-limited permission of this node's PostgreSQL to accept writes. {@code untilNanos} is the earliest time at
 * which another node may be primary. Fencing, the guard's deadline and the time limit of an HA cycle depend on it.
 */
public record WriteRight(Source source, long untilNanos, SafeTimes times) {

    public static final WriteRight NONE = new WriteRight(Source.NONE, 0, SafeTimes.of(Duration.ofSeconds(1)));

    public enum Source {
        NONE,
        /** The leader key is attached to this node's lease, so no other node can take it before that expires. */
        LEASE,
        /** All other members in the /failsafe key have promised this primary not to promote until the deadline. */
        FAILSAFE,
        /** The previous agent process was the leader, and this process is taking over its running primary. */
        ADOPTED
    }

    public boolean exists() {
        return source != Source.NONE;
    }

    /** Returns the time at which the agent must begin to stop PostgreSQL: the deadline minus the stop margin. */
    public long stopAtNanos() {
        return untilNanos - times.stopMargin().toNanos();
    }

    public Duration leftAt(long monotonicNanos) {
        return exists() ? Duration.ofNanos(Math.max(0, stopAtNanos() - monotonicNanos)) : Duration.ZERO;
    }

    public boolean isOverAt(long monotonicNanos) {
        return leftAt(monotonicNanos).isZero();
    }

    /** Returns whichever permission lasts longer, because PostgreSQL may accept writes as long as either is valid. */
    public WriteRight or(WriteRight other) {
        if (!exists()) {
            return other;
        }
        return other.exists() && other.stopAtNanos() - stopAtNanos() > 0 ? other : this;
    }
}
