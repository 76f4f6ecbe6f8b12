package org.pgregent.dcs.kubernetes;

import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.pgregent.dcs.spi.Lease;

/** A lease of this process. The server does not know it: a renewal writes each of its keys again. */
final class OwnLease {

    /** @param sure false while it is unknown whether the write arrived */
    record Held(Place place, byte[] value, boolean sure) {}

    private final Lease lease;
    private final Stamp.Origin origin;
    private final Map<String, Held> keys = new TreeMap<>();
    private long tried;
    private long confirmed;
    private long sinceNanos;
    private boolean ended;

    OwnLease(Lease lease, Stamp.Origin origin, long sinceNanos) {
        this.lease = lease;
        this.origin = origin;
        this.sinceNanos = sinceNanos;
    }

    Lease lease() {
        return lease;
    }

    synchronized boolean isOver() {
        return ended || System.nanoTime() - sinceNanos >= lease.ttl().toNanos();
    }

    synchronized void end() {
        ended = true;
    }

    synchronized Stamp.Term term() {
        return new Stamp.Term(lease.id(), lease.ttl(), tried, origin);
    }

    synchronized void beginRenewal() {
        tried++;
    }

    synchronized void confirmRenewal(long beganNanos) {
        confirmed = tried;
        sinceNanos = beganNanos;
    }

    /** Those in pods come last. */
    synchronized List<Held> keys() {
        return keys.values().stream()
                .sorted(Comparator.comparing(held -> held.place().isInPod()))
                .toList();
    }

    synchronized void mayHold(Place place, byte[] value) {
        keys.putIfAbsent(place.key(), new Held(place, value, false));
    }

    synchronized void holds(Place place, byte[] value) {
        keys.put(place.key(), new Held(place, value, true));
    }

    /** Whether an operator or kubectl has touched the annotations of a key on this lease, and left its value. */
    synchronized boolean wasTouched(StoredKey key) {
        Held held = keys.get(key.place().key());
        return !key.stamped() && held != null && held.sure() && Arrays.equals(held.value(), key.value());
    }

    synchronized void forget(Place place) {
        keys.remove(place.key());
    }

    /**
     * Whether a key that names this lease is protected by it. Example: n1's write arrives late, after a renewal that did not find the
     * key. n1 does not renew that key, so n2 will take it after one ttl.
     */
    synchronized boolean covers(StoredKey key) {
        boolean covered = keys.containsKey(key.place().key())
                && (key.place().isInPod() || key.term().orElseThrow().renewal() >= confirmed);
        if (covered) {
            holds(key.place(), key.value());
        }
        return covered;
    }
}
