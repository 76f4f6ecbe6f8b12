package org.pgregent.dcs.kubernetes;

import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.ReentrantLock;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Lease;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Grants, renews and revokes this process's leases, and decides which stored keys have expired. */
final class Leases {

    private static final Logger LOG = LoggerFactory.getLogger(Leases.class);

    interface Call<T> {
        T run() throws DcsException;
    }

    private final ObjectStore objects;
    private final OwnPod pod;
    private final LeaseExpiryTracker expiry;
    private final String process = Stamp.random() + "-";
    private final AtomicLong count = new AtomicLong();
    private final Map<String, OwnLease> own = new ConcurrentHashMap<>();
    private final ReentrantLock lock = new ReentrantLock();

    /**
     * The keys that were deleted while attached to our lease, with the time when a renewal noticed. {@link #renew}
     * throws until the caller has read the DCS again after that time, so that the caller cannot overlook the lost key.
     */
    private final Map<String, Long> unseenLosses = new ConcurrentHashMap<>();

    /** The last renewal of each key already reported as expired. {@link #isInGracePeriod} never revives these. */
    private final Map<String, Stamp.Term> reportedExpired = new ConcurrentHashMap<>();

    Leases(ObjectStore objects, OwnPod pod, LeaseExpiryTracker expiry) {
        this.objects = objects;
        this.pod = pod;
        this.expiry = expiry;
    }

    /** Runs the call under a lock, so that no key is attached to a lease while that lease is being renewed. */
    <T> T oneAtATime(DcsDeadline deadline, Call<T> call) throws DcsException {
        try {
            if (!lock.tryLock(deadline.leftNanos(), TimeUnit.NANOSECONDS)) {
                throw new DcsUnavailableException("Kubernetes has not answered an earlier call yet");
            }
        } catch (InterruptedException e) {
            throw DcsDeadline.interrupted(e, "Kubernetes");
        }
        try {
            return call.run();
        } finally {
            lock.unlock();
        }
    }

    Optional<OwnLease> activeLease(String id) {
        return Optional.ofNullable(own.get(id)).filter(lease -> !lease.isExpired());
    }

    /** Returns the DCS entry for a key, or empty if the key is missing or its lease has expired. */
    Optional<DcsSnapshot.Entry> entry(ApiObject object, KeyMapping mapping) {
        return StoredKey.in(object, mapping).flatMap(key -> {
            Optional<String> lease = key.term().flatMap(term -> leaseOf(key, term, object.requestedNanos()));
            return key.term().isEmpty() || lease.isPresent() || isInGracePeriod(key)
                    ? Optional.of(key.on(lease))
                    : Optional.empty();
        });
    }

    /**
     * Returns whether another member's expired key is still reported as present. That is so for one ttl after this
     * process failed to reach the API server or to write to its pod: the other member probably could not renew for the
     * same reason, and a primary must not drop healthy standbys because of that.
     */
    private boolean isInGracePeriod(StoredKey key) {
        Stamp.Term term = key.term().orElseThrow();
        if (!key.mapping().isInPod() || expiry.isDead(term) || !objects.hasFailedWithin(term.ttl())) {
            reportedExpired.put(key.mapping().key(), term);
        }
        return !term.equals(reportedExpired.get(key.mapping().key()));
    }

    void wasRead(long beganNanos) {
        unseenLosses.values().removeIf(at -> beganNanos - at > 0);
    }

    private Optional<String> leaseOf(StoredKey key, Stamp.Term term, long requestedNanos) {
        for (OwnLease lease : own.values()) {
            if (!lease.isExpired() && lease.wasEditedExternally(key)) {
                return Optional.of(lease.lease().id());
            }
        }
        String id = term.lease();
        if (id.startsWith(process)) {
            Optional<OwnLease> lease = activeLease(id);
            if (lease.isEmpty() || lease.get().covers(key)) {
                return lease.map(mine -> term.lease());
            }
            id += "-not-renewed";
        }
        return expiry.isExpired(key.mapping().key(), term, requestedNanos) ? Optional.empty() : Optional.of(id);
    }

    /** Grants a lease. The ttl is rounded up to whole seconds, because Patroni parses it as an integer. */
    Lease grant(Duration ttl, DcsDeadline deadline) throws DcsException {
        long began = System.nanoTime();
        pod.confirm(objects.get(pod.name(), deadline), Map.of());
        own.values().removeIf(OwnLease::isExpired);
        Lease lease = new Lease(
                process + count.incrementAndGet(),
                Duration.ofSeconds(ttl.minusNanos(1).toSeconds() + 1),
                Duration.ZERO);
        own.put(lease.id(), new OwnLease(lease, pod.origin(), began));
        return lease;
    }

    boolean renew(Lease requested, DcsDeadline deadline) throws DcsException {
        long began = System.nanoTime();
        OwnLease lease = activeLease(requested.id()).orElse(null);
        if (lease == null) {
            // The lease has expired. This read only makes the call throw if the API server is unreachable.
            objects.get(pod.name(), deadline);
            return false;
        }
        lease.beginRenewal();
        boolean confirmed = false;
        for (OwnLease.Held held : lease.keys()) {
            if (confirmed && held.mapping().isInPod()) {
                writeAgainIfPossible(lease, held, deadline);
                continue;
            }
            ObjectStore.Outcome outcome = writeAgain(lease, held, deadline);
            confirmed |= outcome.after().isPresent();
            if (outcome.after().isEmpty() && held.sure() && !held.mapping().isInPod()) {
                if (StoredKey.in(outcome.before(), held.mapping()).isPresent()) {
                    // Another process has taken over the key because it saw our lease as expired, so give the lease up.
                    lease.terminate();
                    return false;
                }
                unseenLosses.put(held.mapping().key(), System.nanoTime());
            }
        }
        if (!unseenLosses.isEmpty()) {
            throw new DcsUnavailableException(
                    String.join(", ", unseenLosses.keySet()) + " was deleted while attached to this agent's lease");
        }
        if (!confirmed) {
            pod.confirm(objects.get(pod.name(), deadline), Map.of());
        }
        lease.confirmRenewal(began);
        return true;
    }

    /**
     * Renews a member key and only logs a failure, because a broken admission webhook for pods must not make the node
     * lose the leader key.
     */
    private void writeAgainIfPossible(OwnLease lease, OwnLease.Held held, DcsDeadline deadline) {
        try {
            writeAgain(lease, held, DcsDeadline.in(Duration.ofNanos(deadline.leftNanos() / 4)));
        } catch (DcsException e) {
            // Detach the member key from the lease. The caller sees that in its next read and writes the key again.
            lease.forget(held.mapping());
            LOG.warn(
                    "Could not renew the member key {}; it will be written again: {}",
                    held.mapping().key(),
                    e.getMessage());
        }
    }

    private ObjectStore.Outcome writeAgain(OwnLease lease, OwnLease.Held held, DcsDeadline deadline)
            throws DcsException {
        ObjectStore.Change renewal = edit -> {
            Optional<StoredKey> key = StoredKey.in(edit.before(), held.mapping())
                    .filter(now -> now.isOn(lease.lease()) || lease.wasEditedExternally(now));
            if (key.isPresent()) {
                objects.set(
                        edit,
                        held.mapping(),
                        key.get().value(),
                        new Stamp(key.get().version().token(), Optional.of(lease.term())));
            }
            return key.isPresent();
        };
        ObjectStore.Outcome outcome;
        try {
            outcome = objects.update(held.mapping(), deadline, renewal);
        } catch (DcsIndeterminateException unknown) {
            if (deadline.leftNanos() < deadline.timeout().toNanos() / 4
                    || Thread.currentThread().isInterrupted()) {
                throw unknown;
            }
            // The outcome of the renewal is unknown, so repeat it; renewing a key twice is harmless.
            outcome = objects.update(held.mapping(), deadline, renewal);
        }
        if (outcome.after().isEmpty()) {
            lease.forget(held.mapping());
        }
        return outcome;
    }

    /** Records which lease the key is attached to, if any, after this process has written or deleted it. */
    void recordAttachment(KeyMapping mapping, Optional<OwnLease> to, byte[] value) {
        to.ifPresent(lease -> lease.holds(mapping, value));
        own.values().stream().filter(lease -> !to.equals(Optional.of(lease))).forEach(lease -> lease.forget(mapping));
    }

    boolean revoke(Lease requested, DcsDeadline deadline) throws DcsException {
        OwnLease lease = own.get(requested.id());
        if (lease != null) {
            lease.terminate();
            for (OwnLease.Held held : lease.keys()) {
                objects.deleteIf(held.mapping(), deadline, object -> StoredKey.in(object, held.mapping())
                        .filter(key -> key.isOn(requested))
                        .isPresent());
            }
        }
        return own.remove(requested.id()) != null;
    }
}
