package org.pgregent.dcs.zookeeper;

import java.time.Duration;
import java.util.OptionalLong;

/**
 * Tracks heartbeats to prove that the ZooKeeper leader has recently reset this session's expiry timer.
 *
 * <p>A committed write alone does not prove that, because followers report session activity to the leader only every
 * half {@code tickTime}. But if heartbeats were less than {@link #maxGap} apart for at least {@link #forwardDelay}, the
 * leader reset the timer at most {@link #slack} ago. If a write then commits, the session will live for at least its
 * timeout minus the slack, counted from when the write was sent. See {@code docs/adr/0003-zookeeper-lease.md}.
 */
final class SessionLivenessProof {

    /** The allowance for a heartbeat's network and scheduling delays. ZooKeeper's tickTime is used if shorter. */
    private static final Duration MAX_DELAY = Duration.ofSeconds(1);

    private static final Duration CALM = Duration.ofSeconds(30);

    private final Duration tick;
    private boolean broken = true;
    private long unbrokenSinceNanos;
    private long latestSentNanos;
    private long latestDelayNanos;

    SessionLivenessProof(Duration tick) {
        this.tick = tick;
    }

    static Duration slack(Duration tick) {
        return maxGap(tick).plus(forwardDelay(tick));
    }

    /** Returns the longest time between two heartbeats that still counts as an uninterrupted series. */
    private static Duration maxGap(Duration tick) {
        return tick.compareTo(MAX_DELAY) < 0 ? tick : MAX_DELAY;
    }

    /**
     * Returns the longest time until the ZooKeeper leader learns of a heartbeat. A follower reports it at the leader's
     * next ping, up to half a tick later, and an allowance for network and scheduling delays is added.
     */
    static Duration forwardDelay(Duration tick) {
        return tick.dividedBy(2).plus(tick.compareTo(MAX_DELAY) < 0 ? tick : MAX_DELAY);
    }

    /** Returns the heartbeat interval: a quarter of the largest allowed gap, to tolerate a few late heartbeats. */
    static Duration interval(Duration tick) {
        return maxGap(tick).dividedBy(4);
    }

    /**
     * Returns whether the heartbeat that is due may be left out. Every second one is, as long as all have been prompt
     * for some time. The proof does not rely on that, because it measures the gaps.
     */
    synchronized boolean maySkip(long nowNanos) {
        boolean previousWasAnswered =
                !broken && nowNanos - latestSentNanos < interval(tick).toNanos() * 3 / 2;
        return previousWasAnswered && nowNanos - latestDelayNanos > CALM.toNanos();
    }

    /** Forgets all heartbeats after a connection change; only those on a single connection count as a series. */
    synchronized void reset() {
        broken = true;
    }

    /**
     * Records an answered heartbeat. Its arrival time at the server is unknown, so the worst case is assumed: the gap
     * between two heartbeats is measured from the sending of the first to the response to the second.
     */
    synchronized void answered(long sentNanos, long answeredNanos) {
        if (broken || answeredNanos - latestSentNanos > 3 * interval(tick).toNanos()) {
            latestDelayNanos = answeredNanos;
        }
        if (broken || answeredNanos - latestSentNanos > maxGap(tick).toNanos()) {
            broken = false;
            unbrokenSinceNanos = answeredNanos;
            latestSentNanos = sentNanos;
        } else if (sentNanos - latestSentNanos > 0) {
            latestSentNanos = sentNanos;
        }
    }

    /**
     * Returns whether the connection is so new that a lease renewal need not wait for heartbeats. A server accepts a
     * connection only after the ZooKeeper leader has restarted the session's timeout. So that timeout began no earlier
     * than the connection attempt.
     */
    boolean isProvedByConnecting(OptionalLong acceptedAttemptNanos, long nowNanos) {
        return acceptedAttemptNanos.isPresent()
                && nowNanos - acceptedAttemptNanos.getAsLong() <= slack(tick).toNanos();
    }

    /** Returns whether a heartbeat sent at or after the given time has been answered on the current connection. */
    synchronized boolean answeredSince(long nanos) {
        return !broken && latestSentNanos - nanos >= 0;
    }

    /**
     * Returns how much longer heartbeats must continue without a gap before a write can confirm a lease renewal. The
     * result is zero or negative if they have already lasted long enough.
     */
    synchronized long untilProofNanos(long nowNanos) {
        if (broken || nowNanos - latestSentNanos > maxGap(tick).toNanos()) {
            return forwardDelay(tick).toNanos();
        }
        return unbrokenSinceNanos + forwardDelay(tick).toNanos() - nowNanos;
    }
}
