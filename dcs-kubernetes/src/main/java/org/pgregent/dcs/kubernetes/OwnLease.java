package org.pgregent.dcs.kubernetes;

import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.pgregent.dcs.spi.Lease;

/**
 * A lease held by this process. The API server does not know about it, so it is emulated: a renewal rewrites each key
 * that is attached to the lease.
 */
final class OwnLease {

    /** A key attached to this lease; {@code sure} is false while the outcome of its write is unknown. */
    record Held(KeyMapping mapping, byte[] value, boolean sure) {}

    private final Lease lease;
    private final Stamp.Origin origin;
    private final Map<String, Held> keys = new TreeMap<>();
    private long attemptedRenewal;
    private long confirmedRenewal;
    private long sinceNanos;
    private boolean terminated;

    OwnLease(Lease lease, Stamp.Origin origin, long sinceNanos) {
        this.lease = lease;
        this.origin = origin;
        this.sinceNanos = sinceNanos;
    }

    Lease lease() {
        return lease;
    }

    synchronized boolean isExpired() {
        return terminated || System.nanoTime() - sinceNanos >= lease.ttl().toNanos();
    }

    synchronized void terminate() {
        terminated = true;
    }

    synchronized Stamp.Term term() {
        return new Stamp.Term(lease.id(), lease.ttl(), attemptedRenewal, origin);
    }

    synchronized void beginRenewal() {
        attemptedRenewal++;
    }

    synchronized void confirmRenewal(long beganNanos) {
        confirmedRenewal = attemptedRenewal;
        sinceNanos = beganNanos;
    }

    /** Returns the keys attached to this lease. Keys stored in pods come last. */
    synchronized List<Held> keys() {
        return keys.values().stream()
                .sorted(Comparator.comparing(held -> held.mapping().isInPod()))
                .toList();
    }

    synchronized void mayHold(KeyMapping mapping, byte[] value) {
        keys.putIfAbsent(mapping.key(), new Held(mapping, value, false));
    }

    synchronized void holds(KeyMapping mapping, byte[] value) {
        keys.put(mapping.key(), new Held(mapping, value, true));
    }

    /**
     * Returns whether another program, such as kubectl, edited the annotations of one of this lease's keys without
     * changing the key's value. Such a key still counts as attached to this lease.
     */
    synchronized boolean wasEditedExternally(StoredKey key) {
        Held held = keys.get(key.mapping().key());
        return !key.stamped() && held != null && held.sure() && Arrays.equals(held.value(), key.value());
    }

    synchronized void forget(KeyMapping mapping) {
        keys.remove(mapping.key());
    }

    /**
     * Returns whether renewing this lease also renews the given key, which is stored with this lease's ID. The result
     * is false if a delayed write stored the key after a renewal had found it missing. Such a key is never renewed and
     * another node can take it after one ttl, so this node must not rely on it.
     */
    synchronized boolean covers(StoredKey key) {
        boolean covered = keys.containsKey(key.mapping().key())
                && (key.mapping().isInPod() || key.term().orElseThrow().renewal() >= confirmedRenewal);
        if (covered) {
            holds(key.mapping(), key.value());
        }
        return covered;
    }
}
