package org.pgregent.core.model;

import java.time.Duration;
import java.time.Instant;

/**
 * The time of a decision and the seed for its random choices. Leases and timeouts use {@code monotonicNanos}, which
 * never jumps and is only comparable within this node. Schedules use the wall clock.
 */
public record Now(long monotonicNanos, Instant wall, long seed) {

    public boolean isAtOrAfter(long nanos) {
        return monotonicNanos - nanos >= 0;
    }

    public Duration since(long nanos) {
        return Duration.ofNanos(monotonicNanos - nanos);
    }

    public Duration until(long nanos) {
        return Duration.ofNanos(nanos - monotonicNanos);
    }
}
