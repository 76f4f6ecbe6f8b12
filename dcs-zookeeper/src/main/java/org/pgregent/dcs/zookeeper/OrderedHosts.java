package org.pgregent.dcs.zookeeper;

import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.OptionalLong;
import org.apache.zookeeper.client.HostProvider;
import org.pgregent.dcs.spi.HostPort;

/** Provides the servers round-robin in the given order, whereas ZooKeeper's default provider shuffles them. */
final class OrderedHosts implements HostProvider {

    private static final Duration CONNECT_MIN = Duration.ofSeconds(2);
    private static final int ATTEMPTS_PER_TTL = 6;
    private static final int FAST_ROUNDS = 3;

    /** The ZooKeeper client that uses the servers. All methods are called on its thread. */
    interface Client {
        void beforeConnect(HostPort server);

        boolean isClosed();
    }

    private final List<HostPort> hosts;
    private final Duration ttl;
    private final ServerFinder finder;
    private final Client client;
    private volatile OptionalLong acceptedAttemptNanos = OptionalLong.empty();

    // Only the ZooKeeper client's thread uses the remaining fields.
    private OptionalLong attemptNanos = OptionalLong.empty();
    private int next;
    private int triedSinceConnected;
    private int fastAttempts;

    OrderedHosts(List<HostPort> hosts, Duration ttl, ServerFinder finder, Client client) {
        this.hosts = List.copyOf(hosts);
        this.ttl = ttl;
        this.finder = finder;
        this.client = client;
    }

    /**
     * Returns an inflated server count to shorten the connect timeout, which ZooKeeper's client computes as ttl divided
     * by this count. With a count of three, connecting to a powered-off host would take a third of the ttl, and a
     * healthy primary could lose its lease. With a count of six, an attempt takes half of the default {@code
     * retry_timeout}, so there is time to try a second server. A single server gets longer attempts, but not the whole
     * ttl, because one that is starting can accept a connection and never answer it.
     */
    @Override
    public int size() {
        int attempts = (int) Math.min(ATTEMPTS_PER_TTL, ttl.dividedBy(CONNECT_MIN));
        return Math.max(hosts.size(), hosts.size() == 1 ? attempts / 2 : attempts);
    }

    /**
     * Returns the next server to connect to. Except on the first call, it waits for a server that is part of a quorum,
     * at most for the timeout of one connection attempt. After each round in which all attempts have failed, it sleeps
     * to avoid flooding the servers. It does not sleep in the first rounds after a lost connection, because the lease
     * is running out.
     */
    @Override
    public InetSocketAddress next(long spinDelayMs) {
        boolean roundFailed = triedSinceConnected > 0 && triedSinceConnected % hosts.size() == 0;
        triedSinceConnected++;
        List<HostPort> candidates = new ArrayList<>(hosts);
        Collections.rotate(candidates, -next);
        HostPort host = candidates.get(0);
        try {
            if (roundFailed && triedSinceConnected > fastAttempts) {
                Thread.sleep(spinDelayMs);
            }
            if (attemptNanos.isPresent() && hosts.size() > 1) {
                host = finder.find(candidates, ttl.dividedBy(size()), client::isClosed);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        next = (next + candidates.indexOf(host) + 1) % hosts.size();
        InetSocketAddress address = finder.resolve(host);
        client.beforeConnect(host);
        attemptNanos = OptionalLong.of(System.nanoTime());
        return address;
    }

    /** Returns the start time of the latest successful connection attempt. Any thread may call this. */
    OptionalLong acceptedAttemptNanos() {
        return acceptedAttemptNanos;
    }

    @Override
    public void onConnected() {
        acceptedAttemptNanos = attemptNanos;
        triedSinceConnected = 0;
        fastAttempts = hosts.size() == 1 ? 0 : FAST_ROUNDS * hosts.size();
    }

    /** Ignores the update: the server list of a connection never changes. */
    @Override
    public boolean updateServerList(Collection<InetSocketAddress> servers, InetSocketAddress current) {
        return false;
    }

    @Override
    public String toString() {
        return String.join(",", hosts.stream().map(HostPort::toString).toList());
    }
}
