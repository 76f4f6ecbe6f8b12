package org.pgregent.dcs.zookeeper;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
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
    private static final int FAST_ROUNDS = 3;
    private static final int PROBE_MILLIS = 300;

    private final List<HostPort> hosts;
    private final Duration ttl;
    private final Consumer<HostPort> beforeConnect;
    private final Map<HostPort, InetSocketAddress> lastAddresses = new ConcurrentHashMap<>();
    private int next;
    private int triedSinceConnected;
    private int fastAttempts;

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
     *
     * <p>Right after a connection is lost, the lease is running out. The first rounds therefore do not sleep, and skip
     * servers that do not accept a connection at once, because an attempt on a lost machine would take seconds.
     */
    @Override
    public InetSocketAddress next(long spinDelayMs) {
        while (true) {
            HostPort host;
            boolean allTried;
            boolean fast;
            synchronized (this) {
                host = hosts.get(next);
                next = (next + 1) % hosts.size();
                allTried = triedSinceConnected > 0 && triedSinceConnected % hosts.size() == 0;
                triedSinceConnected++;
                fast = triedSinceConnected <= fastAttempts;
            }
            if (allTried && !fast && spinDelayMs > 0) {
                try {
                    TimeUnit.MILLISECONDS.sleep(spinDelayMs);
                } catch (InterruptedException e) {
                    Thread.currentThread().interrupt();
                }
            }
            InetSocketAddress address =
                    lastAddresses.merge(host, host.resolve(), (last, now) -> now.isUnresolved() ? last : now);
            if (!fast || acceptsAtOnce(address)) {
                beforeConnect.accept(host);
                return address;
            }
        }
    }

    private static boolean acceptsAtOnce(InetSocketAddress address) {
        try (Socket socket = new Socket(Proxy.NO_PROXY)) {
            socket.connect(address, PROBE_MILLIS);
            return true;
        } catch (IOException notNow) {
            return false;
        }
    }

    @Override
    public synchronized void onConnected() {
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
