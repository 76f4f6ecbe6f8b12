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
 * The time limits of the calls in an HA cycle. Used by the agent's thread.
 *
 * <p>While the DCS answers promptly, a call gets a third of {@code retry_timeout}, so that a dead server is soon left for another one. After
 * a slow call, each call gets the whole {@code retry_timeout}. A leader then reserves time for the next renewal of its lease, and its other
 * calls get only what is left before that.
 */
final class Budget {

    /** Reconnecting to another DCS server takes about this long, however short the timers are. */
    private static final Duration SHORTEST_CALL = Duration.ofSeconds(1);

    /** Calls that take longer add up to a noticeable part of the time for which the members' answers are valid. */
    private static final Duration SLOW_CALL = Duration.ofMillis(250);

    private static final Duration SHORTEST_SLEEP = Duration.ofMillis(100);

    private final Clock clock;
    private final Supplier<WriteRight> leadersLease;

    private Duration retryTimeout = Duration.ZERO;
    private Duration slowFor = Duration.ZERO;
    private Duration share = Duration.ZERO;
    private long endNanos;
    private long slowUntilNanos;
    private OptionalLong callBegan = OptionalLong.empty();

    /** @param leadersLease the lease that the leader key is attached to; {@link WriteRight#NONE} if this node does not lead */
    Budget(Clock clock, Supplier<WriteRight> leadersLease) {
        this.clock = clock;
        this.leadersLease = leadersLease;
        this.slowUntilNanos = clock.monotonicNanos();
    }

    /** Begins a cycle in which all calls must have returned after {@code most}. */
    void begin(Settings settings, Duration most) {
        retryTimeout = settings.retryTimeout();
        slowFor = settings.loopWait().plus(retryTimeout);
        share = longer(shorter(most, retryTimeout).dividedBy(3), SHORTEST_CALL);
        endNanos = clock.monotonicNanos() + most.toNanos();
    }

    /** The limit of a DCS call that begins now; zero if no time is left. */
    Duration next() {
        Duration limit = beginCall();
        return isSlow() ? shorter(limit, untilTheReserve()) : limit;
    }

    /** The same for a renewal. If there is time for it, a leader keeps a moment for one more attempt, in case this request is lost. */
    Duration forRenewal() {
        Duration limit = beginCall();
        Duration beforeLastTry = leftAsLeader().minus(lastTry());
        return isSlow() && beforeLastTry.compareTo(share) > 0 ? shorter(limit, beforeLastTry) : limit;
    }

    Duration forPostgres() {
        endCall();
        return shorter(share, leftInCycle());
    }

    /** Whether a recent DCS call was slow or timed out. */
    boolean isSlow() {
        return slowUntilNanos - clock.monotonicNanos() > 0;
    }

    /** Whether a leader must renew its lease now, even before {@code loop_wait} has passed. */
    boolean isRenewalUrgent() {
        return isSlow() && untilTheReserve().compareTo(share) < 0;
    }

    /** Ends the cycle, and shortens the sleep after it so that the next renewal gets its time. */
    Duration end(Duration sleep) {
        endCall();
        return isSlow() ? shorter(sleep, longer(untilTheReserve(), SHORTEST_SLEEP)) : sleep;
    }

    private Duration beginCall() {
        endCall();
        callBegan = OptionalLong.of(clock.monotonicNanos());
        return shorter(isSlow() ? longer(retryTimeout, share) : share, leftInCycle());
    }

    /** A call has returned at the latest when the limit of the next one is requested. */
    private void endCall() {
        long now = clock.monotonicNanos();
        if (callBegan.isPresent() && now - callBegan.getAsLong() > SLOW_CALL.toNanos()) {
            slowUntilNanos = now + slowFor.toNanos();
        }
        callBegan = OptionalLong.empty();
    }

    /** A lease counts from before its renewal was sent, so a renewal that needs more than half of it could not keep it anyway. */
    private Duration untilTheReserve() {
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
