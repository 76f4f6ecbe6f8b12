package org.pgregent.dcs.consul;

import static org.pgregent.dcs.testkit.Latency.measure;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.Version;
import org.pgregent.dcs.spi.Watch;
import org.pgregent.dcs.spi.WriteResult;

/** Benchmarks Consul clusters of one and three servers. Run it manually. */
final class ConsulBenchmark {

    private static final Duration CALL = Duration.ofSeconds(5);
    private static final Duration TTL = Duration.ofSeconds(30);
    private static final String BASE = "/service/main";

    private ConsulBenchmark() {}

    public static void main(String[] args) throws Exception {
        for (int count : new int[] {1, 3}) {
            Path directory = Files.createTempDirectory("consul-figures");
            try (ConsulServer consul = ConsulServer.start(directory, ConsulServer.Options.plain(count))) {
                System.out.println(count + " server(s), queried through a follower if there is one");
                int leader = consul.leader();
                measureLatencies(consul, (leader + 1) % count);
                measureLeaseExpiry(consul, (leader + 1) % count);
                if (count > 1) {
                    measureLeaderFailure(consul);
                }
            }
        }
        System.exit(0);
    }

    private static void measureLatencies(ConsulServer consul, int server) throws Exception {
        try (Dcs dcs = consul.connect(server, "figures", TTL)) {
            Lease lease = dcs.grant(TTL, CALL);
            for (int i = 0; i < 20; i++) {
                dcs.put(BASE + "/members/n" + i, new byte[300], Expect.anything(), Optional.of(lease), CALL);
            }
            // Measure everything twice. The first iteration only warms up the JVM, so read the figures of the second.
            for (int round = 0; round < 2; round++) {
                Version[] version = {
                    written(dcs.put(BASE + "/config", new byte[300], Expect.anything(), Optional.empty(), CALL))
                };
                measure("read of 20 keys", 500, () -> dcs.readAll(BASE, CALL));
                measure(
                        "compare and set",
                        500,
                        () -> version[0] = written(dcs.put(
                                BASE + "/config", new byte[300], Expect.at(version[0]), Optional.empty(), CALL)));
                measure("renew", 500, () -> dcs.renew(lease, CALL));
                measureWatchLatency(dcs);
            }
            dcs.revoke(lease, CALL);
        }
    }

    private static void measureWatchLatency(Dcs dcs) throws Exception {
        Semaphore hinted = new Semaphore(0);
        try (Watch watch = dcs.watch(Set.of(BASE + "/leader"), hinted::release)) {
            hinted.acquire();
            TimeUnit.MILLISECONDS.sleep(100);
            hinted.drainPermits();
            measure("put to hint", 200, () -> {
                dcs.put(BASE + "/leader", new byte[2], Expect.anything(), Optional.empty(), CALL);
                hinted.acquire();
            });
            dcs.delete(BASE + "/leader", Expect.anything(), CALL);
            Objects.requireNonNull(watch);
        }
    }

    private static Version written(WriteResult result) {
        return ((WriteResult.Written) result).version();
    }

    /**
     * Lets a lease expire and prints two times: from its last renewal until a second client is notified of the expiry,
     * and the duration of the renewal call that then tells the lease's owner that the lease is gone.
     */
    private static void measureLeaseExpiry(ConsulServer consul, int server) throws Exception {
        Duration ttl = Duration.ofSeconds(8);
        try (Dcs holder = consul.connect(server, "holder", ttl);
                Dcs other = consul.connect(server, "other", ttl)) {
            Lease lease = holder.grant(ttl, CALL);
            holder.put(BASE + "/leader", new byte[2], Expect.absent(), Optional.of(lease), CALL);
            Semaphore hinted = new Semaphore(0);
            try (Watch watch = other.watch(Set.of(BASE + "/leader"), hinted::release)) {
                hinted.acquire();
                TimeUnit.MILLISECONDS.sleep(100);
                hinted.drainPermits();
                long start = System.nanoTime();
                holder.renew(lease, CALL);
                hinted.acquire();
                System.out.printf(
                        "ttl 8 s, safe for %d ms: other clients are notified after %d ms",
                        lease.safeTtl().toMillis(), since(start));
                start = System.nanoTime();
                boolean renewed = holder.renew(lease, CALL);
                System.out.printf(
                        "; the holder's next renewal reports the expiry (%s) within %d ms%n", !renewed, since(start));
                Objects.requireNonNull(watch);
            }
        }
    }

    private static void measureLeaderFailure(ConsulServer consul) throws Exception {
        int leader = consul.leader();
        try (Dcs dcs = consul.connect((leader + 1) % consul.count(), "figures", TTL)) {
            Lease lease = dcs.grant(TTL, CALL);
            consul.kill(leader);
            long start = System.nanoTime();
            until(() -> dcs.renew(lease, Duration.ofSeconds(1)));
            System.out.printf("Consul leader killed: renewed again after %d ms%n", since(start));
        }
    }

    private static void until(Callable<Boolean> done) throws Exception {
        while (true) {
            try {
                if (done.call()) {
                    return;
                }
            } catch (DcsException notYet) {
                TimeUnit.MILLISECONDS.sleep(10);
            }
        }
    }

    private static long since(long start) {
        return (System.nanoTime() - start) / 1_000_000;
    }
}
