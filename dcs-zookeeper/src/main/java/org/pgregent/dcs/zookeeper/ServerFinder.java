package org.pgregent.dcs.zookeeper;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.pgregent.dcs.spi.HostPort;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Finds the server to which a client should reconnect. ZooKeeper's client tries one server at a time, and a frozen or
 * unreachable one costs it a whole connect timeout. This class asks the servers concurrently, so that nothing waits for
 * a silent one. Thread-safe.
 */
final class ServerFinder {

    private static final Logger LOG = LoggerFactory.getLogger(ServerFinder.class);

    /** The delay between starting to probe one server and the next, so that the first healthy one in the list wins. */
    private static final Duration HEAD_START = Duration.ofMillis(100);

    /**
     * The pause between two probes of a server. Each probe can cost a TLS handshake, so more frequent probes would take
     * CPU time from ZooKeeper's leader election.
     */
    private static final Duration PROBE_INTERVAL = Duration.ofMillis(250);

    private static final Duration POLL_INTERVAL = Duration.ofMillis(10);

    private final Optional<ZooKeeperTls> tls;
    private final Map<HostPort, BooleanSupplier> embedded;
    private final Map<HostPort, InetSocketAddress> addresses = new ConcurrentHashMap<>();

    /**
     * @param embedded maps the address of the server in this JVM, if there is one, to a check of whether it accepts
     *     clients. That server is not probed over the network
     */
    ServerFinder(Optional<ZooKeeperTls> tls, Map<HostPort, BooleanSupplier> embedded) {
        this.tls = tls;
        this.embedded = Map.copyOf(embedded);
    }

    /** Resolves the name again, because addresses can change. If DNS fails, the previous address is returned. */
    InetSocketAddress resolve(HostPort server) {
        return addresses.merge(server, server.resolve(), (last, now) -> now.isUnresolved() ? last : now);
    }

    /**
     * Blocks until one of the servers is part of a quorum, and returns it. If the time limit passes or the search is
     * canceled, it returns the first server that has answered or failed without a timeout. If there is none, it returns
     * the first server in the list.
     */
    HostPort find(List<HostPort> servers, Duration limit, BooleanSupplier canceled) throws InterruptedException {
        Search search = new Search(limit);
        long startNanos = System.nanoTime();
        int asked = 0;
        try {
            while (!canceled.getAsBoolean() && System.nanoTime() - startNanos < limit.toNanos()) {
                if (asked < servers.size() && System.nanoTime() - startNanos >= asked * HEAD_START.toNanos()) {
                    search.ask(servers.get(asked++));
                }
                for (HostPort server : servers.subList(0, asked)) {
                    if (search.isServing(server)) {
                        return server;
                    }
                }
                Thread.sleep(POLL_INTERVAL.toMillis());
            }
            return servers.stream()
                    .filter(search.responsive::contains)
                    .findFirst()
                    .orElse(servers.get(0));
        } finally {
            search.finished.countDown();
        }
    }

    /** The probes of one call of {@link #find}, and their results. */
    private final class Search {
        private final int timeoutMs;
        private final Set<HostPort> serving = ConcurrentHashMap.newKeySet();
        private final Set<HostPort> responsive = ConcurrentHashMap.newKeySet();
        private final CountDownLatch finished = new CountDownLatch(1);

        Search(Duration limit) {
            this.timeoutMs = Math.toIntExact(limit.toMillis());
        }

        void ask(HostPort server) {
            if (embedded.containsKey(server)) {
                responsive.add(server);
                return;
            }
            Thread thread = new Thread(() -> probeUntilFinished(server), "zookeeper-search");
            thread.setDaemon(true);
            thread.start();
        }

        boolean isServing(HostPort server) {
            BooleanSupplier own = embedded.get(server);
            return own == null ? serving.contains(server) : own.getAsBoolean();
        }

        private void probeUntilFinished(HostPort server) {
            InetSocketAddress address = resolve(server);
            try {
                do {
                    probe(server, address);
                } while (!finished.await(PROBE_INTERVAL.toMillis(), TimeUnit.MILLISECONDS));
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }

        private void probe(HostPort server, InetSocketAddress address) {
            try {
                if (ServerStatus.isServing(server, address, tls, timeoutMs)) {
                    serving.add(server);
                }
                responsive.add(server);
            } catch (SocketTimeoutException e) {
                LOG.debug("ZooKeeper server {} did not answer within {} ms", server, timeoutMs);
            } catch (IOException e) {
                // A server that fails at once counts as responsive, because trying to connect to it wastes no time.
                responsive.add(server);
                LOG.debug("Could not query ZooKeeper server {}: {}", server, e.toString());
            }
        }
    }
}
