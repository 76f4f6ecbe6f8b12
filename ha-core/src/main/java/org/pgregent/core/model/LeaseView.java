package org.pgregent.core.model;

import static java.util.Objects.requireNonNull;

import java.util.Optional;

/**
 * What this node knows of its lease in the store.
 *
 * @param id the lease, if one was granted and is not known to be gone
 * @param times what the safe inequality makes of it
 * @param renewedNanos when the request of the last confirmed renewal was about to be sent (t0)
 * @param lost the store said, since the last decision, that this node's lease is gone
 * @param trouble why the last attempt to grant or renew failed, if it did
 * @param outdated the lease was requested with another ttl than the one configured now
 */
public record LeaseView(
        Optional<String> id,
        Optional<SafeTimes> times,
        Optional<Long> renewedNanos,
        boolean lost,
        Optional<String> trouble,
        boolean outdated) {

    public static final LeaseView NONE =
            new LeaseView(Optional.empty(), Optional.empty(), Optional.empty(), false, Optional.empty());

    public LeaseView {
        requireNonNull(id, "id");
        requireNonNull(times, "times");
        requireNonNull(renewedNanos, "renewedNanos");
        requireNonNull(trouble, "trouble");
    }

    public LeaseView(
            Optional<String> id,
            Optional<SafeTimes> times,
            Optional<Long> renewedNanos,
            boolean lost,
            Optional<String> trouble) {
        this(id, times, renewedNanos, lost, trouble, false);
    }

    public boolean isHeld() {
        return id.isPresent() && renewedNanos.isPresent() && times.isPresent();
    }

    /** While the leader key hangs on this lease, no other node can have it. */
    public WriteRight writeRight() {
        return isHeld()
                ? new WriteRight(
                        WriteRight.Source.LEASE,
                        renewedNanos.get() + times.get().safeTtl().toNanos(),
                        times.get())
                : WriteRight.NONE;
    }
}
