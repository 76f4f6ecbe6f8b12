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

/** Grants, renews and ends this process's leases, and tells which stored keys still count. */
final class Leases {

    private static final Logger LOG = LoggerFactory.getLogger(Leases.class);

    interface Call<T> {
        T run() throws DcsException;
    }

    private final ObjectStore objects;
    private final OwnPod pod;
    private final Expiry expiry;
    private final String process = Stamp.random() + "-";
    private final AtomicLong count = new AtomicLong();
    private final Map<String, OwnLease> own = new ConcurrentHashMap<>();
    private final ReentrantLock lock = new ReentrantLock();

    /** Own keys that a renewal found deleted, and when. No renewal counts until a read has shown that to the caller. */
    private final Map<String, Long> unseenLosses = new ConcurrentHashMap<>();

    /** The last term of each key that was reported as absent. Later trouble does not bring it back. */
    private final Map<String, Stamp.Term> gone = new ConcurrentHashMap<>();

    Leases(ObjectStore objects, OwnPod pod, Expiry expiry) {
        this.objects = objects;
        this.pod = pod;
        this.expiry = expiry;
    }

    /** A key must not join a lease during a renewal, which would leave it out. */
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

    Optional<OwnLease> living(String id) {
        return Optional.ofNullable(own.get(id)).filter(lease -> !lease.isOver());
    }

    /** The key as callers see it: absent if its lease is over. */
    Optional<DcsSnapshot.Entry> entry(ApiObject object, Place place) {
        return StoredKey.in(object, place).flatMap(key -> {
            Optional<String> lease = key.term().flatMap(term -> leaseOf(key, term, object.askedNanos()));
            return key.term().isEmpty() || lease.isPresent() || isSpared(key)
                    ? Optional.of(key.on(lease))
                    : Optional.empty();
        });
    }

    /**
     * If this process could not reach the server or write to its pod, the others probably could not either. Their keys in pods stay for one
     * more ttl then, without a lease, so that a primary does not drop its healthy standbys.
     */
    private boolean isSpared(StoredKey key) {
        Stamp.Term term = key.term().orElseThrow();
        if (!key.place().isInPod() || expiry.isDead(term) || !objects.hadTroubleWithin(term.ttl())) {
            gone.put(key.place().key(), term);
        }
        return !term.equals(gone.get(key.place().key()));
    }

    void wasRead(long beganNanos) {
        unseenLosses.values().removeIf(at -> beganNanos - at > 0);
    }

    private Optional<String> leaseOf(StoredKey key, Stamp.Term term, long askedNanos) {
        for (OwnLease lease : own.values()) {
            if (!lease.isOver() && lease.wasTouched(key)) {
                return Optional.of(lease.lease().id());
            }
        }
        String id = term.lease();
        if (id.startsWith(process)) {
            Optional<OwnLease> lease = living(id);
            if (lease.isEmpty() || lease.get().covers(key)) {
                return lease.map(mine -> term.lease());
            }
            id += "-not-renewed";
        }
        return expiry.isOver(key.place().key(), term, askedNanos) ? Optional.empty() : Optional.of(id);
    }

    /** In whole seconds, because Patroni reads the ttl as an integer. */
    Lease grant(Duration ttl, DcsDeadline deadline) throws DcsException {
        long began = System.nanoTime();
        pod.confirm(objects.get(pod.name(), deadline), Map.of());
        own.values().removeIf(OwnLease::isOver);
        Lease lease = new Lease(
                process + count.incrementAndGet(),
                Duration.ofSeconds(ttl.minusNanos(1).toSeconds() + 1),
                Duration.ZERO);
        own.put(lease.id(), new OwnLease(lease, pod.origin(), began));
        return lease;
    }

    boolean renew(Lease asked, DcsDeadline deadline) throws DcsException {
        long began = System.nanoTime();
        OwnLease lease = living(asked.id()).orElse(null);
        if (lease == null) {
            // In an outage this fails, as with every store: the caller hears of the loss when it can get a new lease.
            objects.get(pod.name(), deadline);
            return false;
        }
        lease.beginRenewal();
        boolean confirmed = false;
        for (OwnLease.Held held : lease.keys()) {
            if (confirmed && held.place().isInPod()) {
                writeAgainIfPossible(lease, held, deadline);
                continue;
            }
            ObjectStore.Outcome outcome = writeAgain(lease, held, deadline);
            confirmed |= outcome.after().isPresent();
            if (outcome.after().isEmpty() && held.sure() && !held.place().isInPod()) {
                if (StoredKey.in(outcome.before(), held.place()).isPresent()) {
                    // Another process has the key, so it has judged this lease to be over.
                    lease.end();
                    return false;
                }
                unseenLosses.put(held.place().key(), System.nanoTime());
            }
        }
        if (!unseenLosses.isEmpty()) {
            throw new DcsUnavailableException(String.join(", ", unseenLosses.keySet()) + " was deleted");
        }
        if (!confirmed) {
            pod.confirm(objects.get(pod.name(), deadline), Map.of());
        }
        lease.confirmRenewal(began);
        return true;
    }

    /** A broken admission webhook for pods must not cost the lock. */
    private void writeAgainIfPossible(OwnLease lease, OwnLease.Held held, DcsDeadline deadline) {
        try {
            writeAgain(lease, held, DcsDeadline.in(Duration.ofNanos(deadline.leftNanos() / 4)));
        } catch (DcsException e) {
            // The next read shows it off the lease, so the caller writes it again, with more time.
            lease.forget(held.place());
            LOG.warn("{} could not be renewed: {}", held.place().key(), e.getMessage());
        }
    }

    private ObjectStore.Outcome writeAgain(OwnLease lease, OwnLease.Held held, DcsDeadline deadline)
            throws DcsException {
        ObjectStore.Change renewal = edit -> {
            Optional<StoredKey> key = StoredKey.in(edit.before(), held.place())
                    .filter(now -> now.isOn(lease.lease()) || lease.wasTouched(now));
            if (key.isPresent()) {
                objects.set(
                        edit,
                        held.place(),
                        key.get().value(),
                        new Stamp(key.get().version().token(), Optional.of(lease.term())));
            }
            return key.isPresent();
        };
        ObjectStore.Outcome outcome;
        try {
            outcome = objects.update(held.place(), deadline, renewal);
        } catch (DcsIndeterminateException unknown) {
            if (deadline.leftNanos() < deadline.timeout().toNanos() / 4
                    || Thread.currentThread().isInterrupted()) {
                throw unknown;
            }
            // An earlier try may have arrived and caused a conflict. To renew twice does no harm.
            outcome = objects.update(held.place(), deadline, renewal);
        }
        if (outcome.after().isEmpty()) {
            lease.forget(held.place());
        }
        return outcome;
    }

    /** After this process has written or deleted the key. */
    void moved(Place place, Optional<OwnLease> to, byte[] value) {
        to.ifPresent(lease -> lease.holds(place, value));
        own.values().stream().filter(lease -> !to.equals(Optional.of(lease))).forEach(lease -> lease.forget(place));
    }

    boolean revoke(Lease asked, DcsDeadline deadline) throws DcsException {
        OwnLease lease = own.get(asked.id());
        if (lease != null) {
            lease.end();
            for (OwnLease.Held held : lease.keys()) {
                objects.deleteIf(held.place(), deadline, object -> StoredKey.in(object, held.place())
                        .filter(key -> key.isOn(asked))
                        .isPresent());
            }
        }
        return own.remove(asked.id()) != null;
    }
}
