package org.pgregent.dcs.zookeeper;

import static org.pgregent.dcs.testkit.Latency.measure;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Semaphore;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.Version;
import org.pgregent.dcs.spi.Watch;
import org.pgregent.dcs.spi.WriteResult;
import org.pgregent.dcs.zookeeper.embedded.EmbeddedServerSupervisor;
import org.pgregent.dcs.zookeeper.embedded.EmbeddedSettings;
import org.pgregent.dcs.zookeeper.embedded.Ensemble;

/**
 * Benchmarks external and embedded ZooKeeper servers, and measures the memory use of an embedded server. Run it
 * manually.
 */
final class ZooKeeperBenchmark {

    private static final Duration CALL = Duration.ofSeconds(5);
    private static final Duration TTL = Duration.ofSeconds(30);

    private static final int COUNT = 500;

    private ZooKeeperBenchmark() {}

    public static void main(String[] args) throws Exception {
        for (int size : new int[] {1, 3}) {
            try (ZooKeeperServer servers = ZooKeeperServer.of(size).started();
                    Dcs dcs = connectExternal(servers)) {
                measureLatencies("external, " + size, dcs, dcs.grant(TTL, Ensemble.WAIT_TIMEOUT));
            }
        }
        try (Ensemble ensemble = new Ensemble(3, Optional.of(Ensemble.SECRET)).withTls()) {
            ensemble.startAll();
            ensemble.awaitAllServing();
            try (Dcs dcs = ensemble.connect("figures", TTL)) {
                measureLatencies("embedded with TLS, 3", dcs, dcs.grant(TTL, Ensemble.WAIT_TIMEOUT));
            }
        }
        try (Ensemble ensemble = new Ensemble(3, Optional.of(Ensemble.SECRET))) {
            ensemble.startAll();
            ensemble.awaitAllServing();
            try (Dcs dcs = ensemble.connect("figures", TTL)) {
                Lease lease = dcs.grant(TTL, Ensemble.WAIT_TIMEOUT);
                measureLatencies("embedded, 3", dcs, lease);
                measureServerFailures(ensemble, dcs, lease);
                measureLeaseExpiry(ensemble, dcs);
            }
            measureMemory(ensemble);
        }
        System.exit(0);
    }

    private static Dcs connectExternal(ZooKeeperServer servers) throws DcsException, IOException {
        return new ZooKeeperProvider()
                .connect(new DcsConfig(
                        "zookeeper",
                        Map.of("hosts", servers.hosts(), "tick_time", 500),
                        "figures",
                        Files.createDirectories(servers.workDirectory().resolve("figures")),
                        TTL));
    }

    /**
     * Measures the latency of each DCS operation twice. The first iteration only warms up the JVM, so read the figures
     * of the second.
     */
    private static void measureLatencies(String where, Dcs dcs, Lease lease) throws Exception {
        for (int i = 0; i < 20; i++) {
            dcs.put("/service/main/members/n" + i, new byte[300], Expect.anything(), Optional.of(lease), CALL);
        }
        String status = "/service/main/status";
        dcs.put(status, new byte[100], Expect.anything(), Optional.empty(), CALL);
        Semaphore hints = new Semaphore(0);
        for (int round = 1; round <= 2; round++) {
            String title = where + ", round " + round + ", ";
            measure(title + "read of 20 keys", COUNT, () -> dcs.readAll("/service/main", CALL));
            Version[] seen = {
                dcs.readAll("/service/main", CALL).get(status).orElseThrow().version()
            };
            measure(title + "compare-and-set", COUNT, () -> {
                WriteResult result = dcs.put(status, new byte[100], Expect.at(seen[0]), Optional.empty(), CALL);
                seen[0] = ((WriteResult.Written) result).version();
            });
            measure(
                    title + "put of a held key",
                    COUNT,
                    () -> dcs.put(
                            "/service/main/members/n1", new byte[300], Expect.heldBy(lease), Optional.of(lease), CALL));
            measure(title + "renew", COUNT, () -> dcs.renew(lease, CALL));
            Watch watch = dcs.watch(Set.of("/service/main/leader"), hints::release);
            measure(title + "put to hint", COUNT, () -> {
                hints.drainPermits();
                dcs.put("/service/main/leader", new byte[2], Expect.anything(), Optional.empty(), CALL);
                hints.acquireUninterruptibly();
            });
            watch.close();
        }
    }

    /** Measures the time from a lease's last renewal until another client is notified that the lease has expired. */
    private static void measureLeaseExpiry(Ensemble ensemble, Dcs other) throws Exception {
        Duration ttl = Duration.ofSeconds(4);
        for (int round = 0; round < 3; round++) {
            Semaphore hints = new Semaphore(0);
            try (Dcs holder = ensemble.connect("holder" + round, ttl);
                    Watch watch = other.watch(Set.of("/service/main/leader"), hints::release)) {
                Lease lease = holder.grant(ttl, Ensemble.WAIT_TIMEOUT);
                holder.put("/service/main/leader", new byte[2], Expect.anything(), Optional.of(lease), CALL);
                holder.renew(lease, CALL);
                long renewed = System.nanoTime();
                do {
                    hints.acquire();
                } while (other.readAll("/service/main", CALL)
                        .get("/service/main/leader")
                        .isPresent());
                System.out.printf(
                        "lease of %d ms, safe for %d ms: expiry observed %d ms after its last renewal (%s)%n",
                        lease.ttl().toMillis(),
                        lease.safeTtl().toMillis(),
                        (System.nanoTime() - renewed) / 1_000_000,
                        watch.getClass().getSimpleName());
            }
        }
    }

    private static void measureServerFailures(Ensemble ensemble, Dcs dcs, Lease lease) throws Exception {
        for (int lost = 1; lost <= 3; lost++) {
            ensemble.kill(lost);
            long start = System.nanoTime();
            Ensemble.await("a renewal", () -> dcs.renew(lease, Duration.ofSeconds(1)));
            System.out.printf(
                    "server %d killed: renewed again after %d ms%n", lost, (System.nanoTime() - start) / 1_000_000);
            ensemble.start(lost);
            ensemble.awaitServing(lost);
        }
    }

    private static void measureMemory(Ensemble ensemble) throws Exception {
        ensemble.kill(3);
        Map<Integer, String> servers = new HashMap<>();
        for (int id = 1; id <= 3; id++) {
            servers.put(id, ensemble.servers().get(id - 1));
        }
        long before = residentKb();
        EmbeddedServerSupervisor watch = EmbeddedServerSupervisor.start(EmbeddedSettings.parse(
                        "zookeeper",
                        Map.of(
                                "embedded",
                                Map.of(
                                        "id",
                                        3,
                                        "data_dir",
                                        ensemble.workDirectory()
                                                .resolve("peer3")
                                                .toString(),
                                        "secret",
                                        Ensemble.SECRET,
                                        "servers",
                                        servers)))
                .orElseThrow());
        ensemble.awaitServing(3);
        Thread.sleep(5000);
        System.out.printf(
                "RSS of this process: %d MB before, %d MB with a server in it%n", before / 1024, residentKb() / 1024);
        watch.close();
    }

    private static long residentKb() throws IOException {
        return Files.readAllLines(Path.of("/proc/self/status")).stream()
                .filter(line -> line.startsWith("VmRSS"))
                .map(line -> Long.parseLong(line.replaceAll("\\D", "")))
                .findFirst()
                .orElseThrow();
    }
}
