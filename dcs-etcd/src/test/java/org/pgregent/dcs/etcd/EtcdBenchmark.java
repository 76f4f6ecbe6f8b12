package org.pgregent.dcs.etcd;

import static org.pgregent.dcs.testkit.Latency.measure;

import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.Version;
import org.pgregent.dcs.spi.Watch;
import org.pgregent.dcs.spi.WriteResult;

/** Benchmarks etcd clusters of one and three servers on the loopback interface. Run it manually. */
final class EtcdBenchmark {

    private static final Duration CALL = Duration.ofSeconds(20);
    private static final Duration TTL = Duration.ofSeconds(30);
    private static final int COUNT = 500;

    private EtcdBenchmark() {}

    public static void main(String[] args) throws Exception {
        for (int members : new int[] {1, 3}) {
            System.out.println(members + " server(s)");
            try (EtcdServer cluster = EtcdServer.start(EtcdServer.Setup.of(members));
                    Dcs dcs = EtcdTestSupport.connect(cluster.section())) {
                measureLatencies(dcs);
                measureLeaseExpiry(cluster);
                if (members == 3) {
                    measureLeaderFailure(cluster);
                    demonstrateFrozenLeaderBug(cluster);
                }
            }
        }
        System.exit(0);
    }

    private static void measureLatencies(Dcs dcs) throws Exception {
        Lease lease = dcs.grant(TTL, CALL);
        for (int i = 0; i < 20; i++) {
            dcs.put("/service/main/members/n" + i, new byte[300], Expect.anything(), Optional.of(lease), CALL);
        }
        for (int round = 0; round < 2; round++) {
            System.out.println(round == 0 ? "cold:" : "warm:");
            measure("  read of 20 keys", COUNT, () -> dcs.readAll("/service/main", CALL));
            Version[] version = {
                written(dcs.put("/service/main/config", new byte[100], Expect.anything(), Optional.empty(), CALL))
            };
            measure(
                    "  compare-and-set",
                    COUNT,
                    () -> version[0] = written(dcs.put(
                            "/service/main/config", new byte[100], Expect.at(version[0]), Optional.empty(), CALL)));
            measure(
                    "  put of a held key",
                    COUNT,
                    () -> written(dcs.put(
                            "/service/main/members/n1",
                            new byte[300],
                            Expect.heldBy(lease),
                            Optional.of(lease),
                            CALL)));
            measure("  renew", COUNT, () -> dcs.renew(lease, CALL));
            measureWatchLatency(dcs);
        }
    }

    private static void measureWatchLatency(Dcs dcs) throws Exception {
        Semaphore hinted = new Semaphore(0);
        try (Watch watch = dcs.watch(Set.of("/service/main/leader"), hinted::release)) {
            hinted.tryAcquire(10, TimeUnit.SECONDS);
            measure("  put to hint", COUNT, () -> {
                hinted.drainPermits();
                dcs.put("/service/main/leader", new byte[2], Expect.anything(), Optional.empty(), CALL);
                if (!hinted.tryAcquire(10, TimeUnit.SECONDS)) {
                    throw new IllegalStateException("no hint from " + watch);
                }
            });
        }
    }

    private static Version written(WriteResult result) {
        return ((WriteResult.Written) result).version();
    }

    /**
     * Measures the time from a lease's last renewal until another client's watch reports that the lease has expired.
     */
    private static void measureLeaseExpiry(EtcdServer cluster) throws Exception {
        try (Dcs holder = EtcdTestSupport.connect(cluster.section());
                Dcs other = EtcdTestSupport.connect(cluster.section())) {
            for (int round = 0; round < 3; round++) {
                Semaphore hinted = new Semaphore(0);
                Lease lease = holder.grant(Duration.ofSeconds(2), CALL);
                holder.put("/service/main/leader", new byte[2], Expect.anything(), Optional.of(lease), CALL);
                try (Watch watch = other.watch(Set.of("/service/main/leader"), hinted::release)) {
                    hinted.tryAcquire(10, TimeUnit.SECONDS);
                    long before = System.nanoTime();
                    boolean alive = holder.renew(lease, CALL);
                    hinted.drainPermits();
                    hinted.acquire();
                    long gone = System.nanoTime();
                    System.out.printf(
                            "  lease of %d ms (alive: %s): expiry notified %d ms after its renewal; renew returns %s%n",
                            lease.ttl().toMillis(),
                            alive,
                            TimeUnit.NANOSECONDS.toMillis(gone - before),
                            holder.renew(lease, CALL));
                    if (watch == null) {
                        throw new IllegalStateException();
                    }
                }
            }
        }
    }

    private static void measureLeaderFailure(EtcdServer cluster) throws Exception {
        for (int round = 0; round < 3; round++) {
            try (Dcs dcs = EtcdTestSupport.connect(cluster.section())) {
                Lease lease = dcs.grant(TTL, CALL);
                int leader = cluster.awaitLeader();
                cluster.kill(leader);
                System.out.printf("  etcd leader killed: renewed again after %d ms%n", renewedAfter(dcs, lease));
                cluster.start(leader);
                cluster.awaitServing();
            }
        }
    }

    private static long renewedAfter(Dcs dcs, Lease lease) throws Exception {
        long start = System.nanoTime();
        EtcdTestSupport.eventually("a renewal", () -> dcs.renew(lease, Duration.ofSeconds(1)));
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - start);
    }

    /**
     * Demonstrates a bug in etcd before 3.4.31 and 3.5.13: when a frozen etcd leader resumes after it has been
     * replaced, it revokes a lease even though the client kept renewing it with the new leader.
     */
    private static void demonstrateFrozenLeaderBug(EtcdServer cluster) throws Exception {
        for (int round = 0; round < 3; round++) {
            int leader = cluster.awaitLeader();
            try (Dcs dcs = EtcdTestSupport.connect(
                    Map.of("host", cluster.hosts().get((leader + 1) % 3), "use_proxies", true))) {
                Lease lease = dcs.grant(Duration.ofSeconds(3), CALL);
                cluster.freeze(leader);
                long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(8);
                while (System.nanoTime() < deadline) {
                    tryRenew(dcs, lease);
                }
                cluster.thaw(leader);
                deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(2);
                boolean alive = true;
                while (alive && System.nanoTime() < deadline) {
                    alive = tryRenew(dcs, lease);
                }
                System.out.printf(
                        "  etcd leader frozen for 8 s, lease of 3 s renewed all the time: %s after it resumed%n",
                        alive ? "alive" : "REVOKED");
            }
        }
    }

    private static boolean tryRenew(Dcs dcs, Lease lease) throws Exception {
        TimeUnit.MILLISECONDS.sleep(100);
        try {
            return dcs.renew(lease, Duration.ofMillis(500));
        } catch (DcsException unknown) {
            return true;
        }
    }
}
