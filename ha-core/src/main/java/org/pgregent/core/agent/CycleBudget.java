package org.pgregent.core.agent;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.OptionalLong;
import java.util.function.Supplier;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.WriteRight;
import org.pgregent.core.port.Clock;

/**
 * Computes the timeouts of the calls in an HA cycle. Used only by the HA loop thread. A DCS call normally gets a third
 * of {@code retry_timeout}, so that the client soon switches from a dead server to another. While the DCS is slow, a
 * call gets the whole {@code retry_timeout}, minus any time that a leader needs to renew its lease.
 */
final class CycleBudget {

    /** The minimum timeout of a call. Reconnecting to another DCS server takes about this long. */
    private static final Duration SHORTEST_CALL = Duration.ofSeconds(1);

    /** The DCS counts as slow after a longer call, during which the members' responses could become too old. */
    private static final Duration SLOW_CALL = Duration.ofMillis(250);

    private static final Duration SHORTEST_SLEEP = Duration.ofMillis(100);

    private final Clock clock;
    private final Supplier<WriteRight> leadersLease;

    private Duration retryTimeout = Duration.ZERO;
    private Duration slowFor = Duration.ZERO;
    private Duration normalTimeout = Duration.ZERO;
    private long endNanos;
    private long slowUntilNanos;
    private OptionalLong callStartNanos = OptionalLong.empty();

    /** {@code leadersLease} supplies this node's lease if it is the leader, else {@link WriteRight#NONE}. */
    CycleBudget(Clock clock, Supplier<WriteRight> leadersLease) {
        this.clock = clock;
        this.leadersLease = leadersLease;
        this.slowUntilNanos = clock.monotonicNanos();
    }

    void begin(Settings settings, Duration limit) {
        retryTimeout = settings.retryTimeout();
        slowFor = settings.loopWait().plus(retryTimeout);
        normalTimeout = longer(shorter(limit, retryTimeout).dividedBy(3), SHORTEST_CALL);
        endNanos = clock.monotonicNanos() + limit.toNanos();
    }

    /** Shortens this cycle, if necessary, so that the next one can stop PostgreSQL before the permission expires. */
    void endBy(WriteRight right) {
        if (right.stopAtNanos() - endNanos < 0) {
            endNanos = right.stopAtNanos();
        }
    }

    /** Returns the timeout for a DCS call that starts now, or zero if no time is left. */
    Duration nextTimeout() {
        Duration limit = beginCall();
        return isSlow() ? shorter(limit, timeUntilRenewalReserve()) : limit;
    }

    /** Returns the timeout for a lease renewal. With a slow DCS, a leader leaves time for a second attempt. */
    Duration forRenewal() {
        Duration limit = beginCall();
        Duration beforeLastTry = leftAsLeader().minus(lastTry());
        return isSlow() && beforeLastTry.compareTo(normalTimeout) > 0 ? shorter(limit, beforeLastTry) : limit;
    }

    Duration forPostgres() {
        endCall();
        return shorter(normalTimeout, leftInCycle());
    }

    boolean isSlow() {
        return slowUntilNanos - clock.monotonicNanos() > 0;
    }

    /** Whether a leader must renew its lease now, even before {@code loop_wait} has passed. */
    boolean isRenewalUrgent() {
        return isSlow() && timeUntilRenewalReserve().compareTo(normalTimeout) < 0;
    }

    /** Ends the HA cycle. With a slow DCS, shortens the sleep so that the lease can still be renewed in time. */
    Duration end(Duration sleep) {
        endCall();
        return isSlow() ? shorter(sleep, longer(timeUntilRenewalReserve(), SHORTEST_SLEEP)) : sleep;
    }

    private Duration beginCall() {
        endCall();
        callStartNanos = OptionalLong.of(clock.monotonicNanos());
        return shorter(isSlow() ? longer(retryTimeout, normalTimeout) : normalTimeout, leftInCycle());
    }

    /** Marks the DCS as slow if the previous call, which has returned by now, took longer than SLOW_CALL. */
    private void endCall() {
        long now = clock.monotonicNanos();
        if (callStartNanos.isPresent() && now - callStartNanos.getAsLong() > SLOW_CALL.toNanos()) {
            slowUntilNanos = now + slowFor.toNanos();
        }
        callStartNanos = OptionalLong.empty();
    }

    /**
     * Returns how long a leader can wait before it must start to renew its lease. The time reserved for the renewal is
     * {@code retry_timeout} plus 10 % for a second attempt, but at most half of the usable lease time.
     */
    private Duration timeUntilRenewalReserve() {
        Duration left = leftAsLeader();
        if (left.isZero()) {
            return slowFor;
        }
        var times = leadersLease.get().times();
        Duration half = times.safeTtl().minus(times.stopMargin()).dividedBy(2);
        return longer(left.minus(shorter(retryTimeout.plus(lastTry()), half)), Duration.ZERO);
    }

    private Duration lastTry() {
        return retryTimeout.dividedBy(10);
    }

    private Duration leftAsLeader() {
        return leadersLease.get().leftAt(clock.monotonicNanos());
    }

    private Duration leftInCycle() {
        return Duration.ofNanos(Math.max(0, endNanos - clock.monotonicNanos()));
    }

    private static Duration shorter(Duration one, Duration other) {
        return Collections.min(List.of(one, other));
    }

    private static Duration longer(Duration one, Duration other) {
        return Collections.max(List.of(one, other));
    }
}
