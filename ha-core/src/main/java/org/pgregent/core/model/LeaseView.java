package org.pgregent.core.model;

import java.util.Optional;

/**
 * The state of this node's lease in the DCS.
 *
 * @param renewedNanos the time just before the last successful renewal request was sent
 * @param lost whether the DCS has reported since the last HA cycle that the lease no longer exists
 * @param outdated whether the lease was requested with a different ttl than the one configured now
 */
public record LeaseView(
        Optional<String> id,
        Optional<SafeTimes> times,
        Optional<Long> renewedNanos,
        boolean lost,
        Optional<String> error,
        boolean outdated) {

    public static final LeaseView NONE =
            new LeaseView(Optional.empty(), Optional.empty(), Optional.empty(), false, Optional.empty());

    public LeaseView(
            Optional<String> id,
            Optional<SafeTimes> times,
            Optional<Long> renewedNanos,
            boolean lost,
            Optional<String> error) {
        this(id, times, renewedNanos, lost, error, false);
    }

    public boolean isHeld() {
        return id.isPresent() && renewedNanos.isPresent() && times.isPresent();
    }

    /** Whether the interval between two renewals has passed, or the last attempt has failed. */
    public boolean isRenewalDue(Settings settings, long nanos) {
        return !isHeld()
                || error.isPresent()
                || nanos - renewedNanos.get()
                        >= times.get()
                                .longestSleep(settings.loopWait(), settings.retryTimeout())
                                .toNanos();
    }

    /** Returns the permission to write until this lease expires and another node can take the leader key. */
    public WriteRight writeRight() {
        return isHeld()
                ? new WriteRight(
                        WriteRight.Source.LEASE,
                        renewedNanos.get() + times.get().safeTtl().toNanos(),
                        times.get())
                : WriteRight.NONE;
    }
}
