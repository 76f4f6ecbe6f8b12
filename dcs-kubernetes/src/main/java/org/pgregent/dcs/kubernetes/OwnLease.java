package org.pgregent.dcs.kubernetes;

import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.pgregent.dcs.spi.Lease;

/** A lease of this process. The server does not know it: a renewal writes each of its keys again. */
final class OwnLease {

    /** @param sure false while it is unknown whether the write arrived */
    record Held(Place place, byte[] value, boolean sure) {}

    private final Lease lease;
    private final String container;
    private final Map<String, Held> keys = new TreeMap<>();
    private long tried;
    private long confirmed;
    private long sinceNanos;
    private boolean ended;

    OwnLease(Lease lease, String container, long sinceNanos) {
        this.lease = lease;
        this.container = container;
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
        return new Stamp.Term(lease.id(), lease.ttl(), tried, container);
    }

    synchronized void beginRenewal() {
        tried++;
    }

    synchronized void confirmRenewal(long beganNanos) {
        confirmed = tried;
        sinceNanos = beganNanos;
    }

    synchronized List<Held> keys() {
        return List.copyOf(keys.values());
    }

    synchronized void mayHold(Place place, byte[] value) {
        keys.putIfAbsent(place.key(), new Held(place, value, false));
    }

    synchronized void holds(Place place, byte[] value) {
        keys.put(place.key(), new Held(place, value, true));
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
                && (key.place().outlivesLease() || key.term().orElseThrow().renewal() >= confirmed);
        if (covered) {
            holds(key.place(), key.value());
        }
        return covered;
    }
}
