package org.pgregent.dcs.kubernetes;

import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;

/**
 * Judges the leases of other processes, without comparing two clocks.
 *
 * <p>Example with ttl 20: n1 sends a renewal at second 0 and may count on it until 20. n2 first sees that renewal at 3. If a read that n2
 * sends at 23 or later still shows the same one, the lease has run out.
 */
final class Expiry {

    /** A term that is forgotten and seen again only lasts longer. */
    private static final int REMEMBERED = 1024;

    private record Sighting(String key, Stamp.Term term) {}

    private final Map<Sighting, Long> ends = new LinkedHashMap<>(16, 0.75f, true);
    private final Set<String> deadContainers = new LinkedHashSet<>();

    /** Returns when the term ends, on this process's clock. The first call starts it. */
    synchronized long end(String key, Stamp.Term term) {
        trim(ends.keySet());
        return ends.computeIfAbsent(
                new Sighting(key, term), first -> System.nanoTime() + term.ttl().toNanos());
    }

    /** True if the pod tells of a dead container that was not known yet. */
    synchronized boolean noteDeaths(ApiObject pod) {
        trim(deadContainers);
        return deadContainers.addAll(OwnPod.deadContainers(pod));
    }

    synchronized boolean isOver(String key, Stamp.Term term, long askedNanos) {
        return askedNanos - end(key, term) >= 0 || isDead(term);
    }

    synchronized boolean isDead(Stamp.Term term) {
        return deadContainers.contains(term.origin().container());
    }

    private static <T> void trim(Set<T> oldestFirst) {
        while (oldestFirst.size() > REMEMBERED) {
            oldestFirst.remove(oldestFirst.iterator().next());
        }
    }
}
