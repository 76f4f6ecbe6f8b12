package org.pgregent.dcs.kubernetes;

import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Decides when the leases of other processes expire, without comparing clocks. With ttl 20, if n2 first sees a renewal
 * by n1 at second 3, the lease has expired if a read sent at second 23 or later still shows that renewal.
 */
final class LeaseExpiryTracker {

    /** The most lease renewals to remember. Forgetting one is safe: that lease is merely seen to expire later. */
    private static final int MAX_ENTRIES = 1024;

    private record Sighting(String key, Stamp.Term term) {}

    private final Map<Sighting, Long> expiryNanos = new LinkedHashMap<>(16, 0.75f, true);
    /**
     * The containers that are known to be dead. Each entry includes the UID of the reporting pod, because a pod could
     * falsely list another pod's container as dead in its own status.
     */
    private final Set<List<String>> deadContainers = new LinkedHashSet<>();

    /** Returns the local time at which a lease expires: one ttl after this process first saw the given renewal. */
    synchronized long expiresAt(String key, Stamp.Term term) {
        trim(expiryNanos.keySet());
        return expiryNanos.computeIfAbsent(
                new Sighting(key, term), first -> System.nanoTime() + term.ttl().toNanos());
    }

    /** Records the dead containers in the pod's status. Returns true if any of them was not known yet. */
    synchronized boolean recordDeadContainers(ApiObject pod) {
        trim(deadContainers);
        return deadContainers.addAll(OwnPod.deadContainers(pod).stream()
                .map(container -> List.of(pod.uid(), container))
                .toList());
    }

    synchronized boolean isExpired(String key, Stamp.Term term, long requestedNanos) {
        return requestedNanos - expiresAt(key, term) >= 0 || isDead(term);
    }

    synchronized boolean isDead(Stamp.Term term) {
        return deadContainers.contains(
                List.of(term.origin().pod(), term.origin().container()));
    }

    private static <T> void trim(Set<T> oldestFirst) {
        while (oldestFirst.size() > MAX_ENTRIES) {
            oldestFirst.remove(oldestFirst.iterator().next());
        }
    }
}
