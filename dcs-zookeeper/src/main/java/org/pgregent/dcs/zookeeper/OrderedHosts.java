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

/** The servers in the order they are to be tried, round and round. ZooKeeper's own provider shuffles them. */
final class OrderedHosts implements HostProvider {

    private static final Duration CONNECT_MIN = Duration.ofSeconds(2);
    private static final int ATTEMPTS_PER_TTL = 6;

    private final List<HostPort> hosts;
    private final Duration ttl;
    private final Consumer<HostPort> beforeConnect;
    private final Map<HostPort, InetSocketAddress> lastAddresses = new ConcurrentHashMap<>();
    private int next;
    private int triedSinceConnected;

    /** @param beforeConnect called with each server that is about to be tried, on ZooKeeper's thread for that */
    OrderedHosts(List<HostPort> hosts, Duration ttl, Consumer<HostPort> beforeConnect) {
        this.hosts = List.copyOf(hosts);
        this.ttl = ttl;
        this.beforeConnect = beforeConnect;
    }

    /**
     * ZooKeeper uses this only to divide the ttl into the time limit of one connection attempt. With the true number, one machine without
     * power could take a third of the ttl, and a healthy primary would run out of time although other servers answer. A fixed limit would
     * shut out a slow server for good. So an attempt gets a sixth of the ttl, as an answer does ({@link ZooKeeperSettings#answerLimit}).
     * With the default timers that is half of {@code retry_timeout}, which leaves the other half for the next server.
     */
    @Override
    public int size() {
        int attempts = (int) Math.min(ATTEMPTS_PER_TTL, ttl.dividedBy(CONNECT_MIN));
        return hosts.size() == 1 ? 1 : Math.max(hosts.size(), attempts);
    }

    /** Looks the name up anew each time, since addresses change. After a whole round it waits, or a dead ensemble would be stormed. */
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
        // While DNS is away, the last known address is used.
        return lastAddresses.merge(host, host.resolve(), (last, now) -> now.isUnresolved() ? last : now);
    }

    @Override
    public synchronized void onConnected() {
        triedSinceConnected = 0;
    }

    /** The list is fixed for the life of a connection. */
    @Override
    public boolean updateServerList(Collection<InetSocketAddress> servers, InetSocketAddress current) {
        return false;
    }

    /** As ZooKeeper writes a list of servers. */
    @Override
    public String toString() {
        return String.join(",", hosts.stream().map(HostPort::toString).toList());
    }
}
