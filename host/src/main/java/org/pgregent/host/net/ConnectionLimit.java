package org.pgregent.host.net;

import java.net.InetAddress;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * Limits the number of open connections without refusing a new one. At the limit, it closes the oldest connection of
 * the source that has the most, so a flood displaces only its own connections. Thread-safe.
 *
 * @param <C> the type of a connection
 */
public final class ConnectionLimit<C> {

    /** This many connections from a member's address are closed only after those of all other sources. */
    private static final int RESERVED = 8;

    private record Origin(InetAddress address, Source source) {}

    private final int max;
    private final Supplier<Set<InetAddress>> members;
    private final Consumer<C> close;
    private final Map<C, Origin> open = new LinkedHashMap<>();

    /**
     * Creates a limit.
     *
     * @param max the highest number of connections
     * @param members returns the addresses of the cluster's members; must not block
     * @param close closes a connection; must not block
     */
    public ConnectionLimit(int max, Supplier<Set<InetAddress>> members, Consumer<C> close) {
        this.max = max;
        this.members = members;
        this.close = close;
    }

    /** Counts the connection, or makes it the newest if it is already counted. May close another one. */
    public void add(C connection, InetAddress from) {
        Optional<C> displaced;
        synchronized (this) {
            open.remove(connection);
            open.put(connection, new Origin(from, Source.of(from)));
            displaced = open.size() > max ? displace(connection) : Optional.empty();
        }
        displaced.ifPresent(close);
    }

    /**
     * Adds the connection, but may refuse it, unlike {@link #add}. At the limit, it is accepted only if another source
     * has at least two more connections than the new connection's source. Use this for clients that reconnect at once,
     * which would otherwise displace each other endlessly.
     *
     * @return false if the connection is refused
     */
    public boolean offer(C connection, InetAddress from) {
        synchronized (this) {
            Set<InetAddress> known = members.get();
            Map<Object, Integer> counts = counts(known);
            Origin origin = new Origin(from, Source.of(from));
            int own = weight(origin, counts, known);
            if (open.size() >= max
                    && open.values().stream().allMatch(other -> weight(other, counts, known) < own + 2)) {
                return false;
            }
        }
        add(connection, from);
        return true;
    }

    /** Stops counting the connection. */
    public synchronized void remove(C connection) {
        open.remove(connection);
    }

    private Optional<C> displace(C newest) {
        Set<InetAddress> known = members.get();
        Map<Object, Integer> counts = counts(known);
        Optional<C> displaced = Optional.empty();
        int highest = Integer.MIN_VALUE;
        for (Map.Entry<C, Origin> entry : open.entrySet()) {
            int count = weight(entry.getValue(), counts, known);
            if (count > highest && !entry.getKey().equals(newest)) {
                highest = count;
                displaced = Optional.of(entry.getKey());
            }
        }
        displaced.ifPresent(open::remove);
        return displaced;
    }

    private Map<Object, Integer> counts(Set<InetAddress> known) {
        Map<Object, Integer> counts = new HashMap<>();
        open.values().forEach(origin -> counts.merge(group(origin, known), 1, Integer::sum));
        return counts;
    }

    private static int weight(Origin origin, Map<Object, Integer> counts, Set<InetAddress> known) {
        return counts.getOrDefault(group(origin, known), 0) - (known.contains(origin.address) ? RESERVED : 0);
    }

    /**
     * Returns the key under which a connection is counted. A cluster member is counted by its exact address, because it
     * may share its IPv6 network with an attacker.
     */
    private static Object group(Origin origin, Set<InetAddress> members) {
        return members.contains(origin.address) ? origin.address : origin.source;
    }
}
