package org.pgregent.dcs.zookeeper;

import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.apache.zookeeper.client.HostProvider;
import org.pgregent.dcs.spi.HostPort;

/** Provides the servers round-robin in the given order, whereas ZooKeeper's default provider shuffles them. */
final class OrderedHosts implements HostProvider {

    private static final Duration CONNECT_MIN = Duration.ofSeconds(2);
    private static final int ATTEMPTS_PER_TTL = 6;

    private final List<HostPort> hosts;
    private final Duration ttl;
    private final Consumer<HostPort> beforeConnect;
    private final Map<HostPort, InetSocketAddress> lastAddresses = new ConcurrentHashMap<>();
    private int next;
    private int triedSinceConnected;

    /** {@code beforeConnect} runs before each connection attempt, on the ZooKeeper client's thread. */
    OrderedHosts(List<HostPort> hosts, Duration ttl, Consumer<HostPort> beforeConnect) {
        this.hosts = List.copyOf(hosts);
        this.ttl = ttl;
        this.beforeConnect = beforeConnect;
    }

    /**
     * Returns an inflated server count to shorten the connect timeout, which ZooKeeper's client computes as ttl divided by this count. With a count of three, connecting to a powered-off host would take a third of the ttl, and a healthy primary could lose its lease. With a count of six, an attempt takes half of the default {@code retry_timeout}, so there is time to try a second server. A single server gets longer attempts, but not the whole ttl, because one that is starting can accept a connection and never answer it.
     */
    @Override
    public int size() {
        int attempts = (int) Math.min(ATTEMPTS_PER_TTL, ttl.dividedBy(CONNECT_MIN));
        return Math.max(hosts.size(), hosts.size() == 1 ? attempts / 2 : attempts);
    }

    /**
     * Returns the next server, resolving its name each time because addresses can change. Whenever all servers have
     * been tried without success, it sleeps first, to avoid flooding an ensemble that is down.
     */
    @Override
    public InetSocketAddress next(long spinDelayMs) {
        HostPort host;
        boolean allTried;
        synchronized (this) {
            host = hosts.get(next);
            next = (next + 1) % hosts.size();
            allTried = triedSinceConnected > 0 && triedSinceConnected % hosts.size() == 0;
            triedSinceConnected++;
        }
        if (allTried && spinDelayMs > 0) {
            try {
                TimeUnit.MILLISECONDS.sleep(spinDelayMs);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }
        beforeConnect.accept(host);
        return lastAddresses.merge(host, host.resolve(), (last, now) -> now.isUnresolved() ? last : now);
    }

    @Override
    public synchronized void onConnected() {
        triedSinceConnected = 0;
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
