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
     * Returns an inflated server count, because ZooKeeper's client uses ttl divided by this count as its connect
     * timeout. With the true count of three, one powered-off host could use up a third of the ttl and cost a healthy
     * primary its lease. Reporting six gives each attempt a sixth of the ttl, by default half of {@code retry_timeout},
     * which leaves the other half for the next server.
     */
    @Override
    public int size() {
        int attempts = (int) Math.min(ATTEMPTS_PER_TTL, ttl.dividedBy(CONNECT_MIN));
        return hosts.size() == 1 ? 1 : Math.max(hosts.size(), attempts);
    }

    /**
     * Returns the next server, resolving its name each time because addresses can change. Whenever all servers have
     * been tried without success, it sleeps first, to avoid flooding an ensemble that is down.
     */
    @Override
    public InetSocketAddress next(long spinDelayMs) {
        HostPort host;
        boolean roundOver;
        synchronized (this) {
            host = hosts.get(next);
            next = (next + 1) % hosts.size();
            roundOver = triedSinceConnected > 0 && triedSinceConnected % hosts.size() == 0;
            triedSinceConnected++;
        }
        if (roundOver && spinDelayMs > 0) {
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
