package org.pgregent.core.model;

import java.time.Duration;

/**
 * The safety margins that ensure that a primary stops before its lease expires; {@code docs/fencing.md} derives them.
 *
 * <p>Let t0 be the time just before the last renewal was sent. The deadline D = t0 + T is the earliest time at which
 * another node can hold the leader key. The agent stops PostgreSQL at D - B, the guard kills it at D - G, and by D none
 * of its processes can commit.
 *
 * @param safeTtl T: the granted ttl minus the time by which the DCS may expire a lease early
 * @param stopMargin B: how long before the deadline the agent stops PostgreSQL
 * @param killMargin G: the guard signals PostgreSQL to exit at D - G, and forces it at D - G/2
 */
public record SafeTimes(Duration safeTtl, Duration stopMargin, Duration killMargin) {

    /** This is enough time to stop or kill PostgreSQL on a loaded machine (see docs/fencing.md). */
    private static final Duration STOP_MARGIN_MAX = Duration.ofSeconds(5);

    public SafeTimes {
        if (killMargin.isNegative()
                || killMargin.isZero()
                || killMargin.compareTo(stopMargin) >= 0
                || stopMargin.compareTo(safeTtl) >= 0) {
            throw new IllegalArgumentException("0 < killMargin < stopMargin < safeTtl is required, but killMargin="
                    + killMargin + " stopMargin=" + stopMargin + " safeTtl=" + safeTtl);
        }
    }

    /** Derives the margins from the ttl. A short ttl gets short margins, to leave time for lease renewal. */
    public static SafeTimes of(Duration safeTtl) {
        Duration quarter = safeTtl.dividedBy(4);
        Duration stop = quarter.compareTo(STOP_MARGIN_MAX) < 0 ? quarter : STOP_MARGIN_MAX;
        return new SafeTimes(safeTtl, stop, stop.dividedBy(2));
    }

    /** Returns the margins of the shortest ttl that has this kill margin. */
    static SafeTimes withKillMargin(Duration killMargin) {
        return of(killMargin.multipliedBy(8));
    }

    public boolean allows(Duration loopWait, Duration retryTimeout) {
        return loopWait.plus(retryTimeout).plus(stopMargin).compareTo(safeTtl) <= 0;
    }

    /**
     * Returns the longest interval between lease renewals (and thus HA cycles) that leaves time for retry_timeout and
     * the stop margin. The minimum is a twentieth of the ttl, because more frequent renewals would only load the DCS.
     */
    public Duration longestSleep(Duration loopWait, Duration retryTimeout) {
        Duration room = safeTtl.minus(stopMargin).minus(retryTimeout);
        Duration sleep = loopWait.compareTo(room) < 0 ? loopWait : room;
        Duration floor = safeTtl.dividedBy(20);
        return sleep.compareTo(floor) < 0 ? floor : sleep;
    }
}
