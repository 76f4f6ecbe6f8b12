package org.pgregent.launcher.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.dcs.etcd.EtcdServer;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;

/** The DCS is slow or away, or its settings change. */
class DcsBadDaysIT {

    private static final LocalCluster.Timers DEFAULTS = new LocalCluster.Timers(30, 10, 10);

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void ttlIsRaisedAndLowered(boolean onEtcd) throws Exception {
        // The first two leases would outlast every wait of this test.
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = ClusterHarness.create("ttl-" + onEtcd, 3, new LocalCluster.Timers(240, 1, 6))
                        .withDynamic("failsafe_mode", true)) {
            (onEtcd ? harness.withStore("etcd3", etcd.section()) : harness).started();
            DemoNode primary = harness.leader();
            String started = harness.answer(primary, OperationsIT.STARTED);
            harness.startWriters();

            for (int ttl : new int[] {300, 20}) {
                SyncSteps.patch(harness, "{\"ttl\": " + ttl + "}");
                String replaced = "ttl is " + ttl + " s now";
                harness.await("the leader key to move", () -> harness.logOf(primary)
                        .matches("(?s).*" + replaced + ".*moving the key.*the leader with the lock.*"));
            }
            harness.awaitWritesOn(primary, System.nanoTime() + TimeUnit.SECONDS.toNanos(25));
            assertThat(harness.answer(primary, OperationsIT.STARTED)).isEqualTo(started);
            assertThat(harness.logOf(primary))
                    .as("a round would keep the standbys from leading for 300 s")
                    .doesNotContain("failsafe mode: asking");

            harness.freezeAgent(primary);
            DemoNode next = harness.awaitLeaderOtherThan(primary);
            harness.awaitWritesOn(next, System.nanoTime());
            harness.assertOneAfterTheOther(primary, next);
        }
    }

    private static ClusterHarness withDefaultTimers(String name, int size, EtcdServer etcd) throws Exception {
        return ClusterHarness.create(name, size, DEFAULTS)
                .withStore("etcd3", etcd.section())
                .started();
    }

    @Test
    void ttlIsRaisedBecauseEtcdIsSlow() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = withDefaultTimers("slow-etcd-ttl", 1, etcd)) {
            DemoNode primary = harness.leader();
            String started = harness.answer(primary, OperationsIT.STARTED);
            harness.startWriters();

            etcd.clientProxy(0).delay(Duration.ofMillis(1100));
            SyncSteps.patch(harness, "{\"ttl\": 90, \"retry_timeout\": 30}");
            harness.awaitWritesOn(primary, System.nanoTime() + TimeUnit.SECONDS.toNanos(2L * DEFAULTS.ttl()));
            etcd.clientProxy(0).delay(Duration.ZERO);
            harness.awaitInLog(primary, "ttl is 90 s now", "moving the key");
            assertThat(harness.answer(primary, OperationsIT.STARTED)).isEqualTo(started);
        }
    }

    @Test
    void etcdAnswersAfter2200Milliseconds() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = withDefaultTimers("slow-etcd", 3, etcd)) {
            DemoNode primary = harness.leader();
            String started = harness.answer(primary, OperationsIT.STARTED);
            harness.startWriters();

            etcd.clientProxy(0).delay(Duration.ofMillis(1100));
            harness.awaitWritesOn(primary, System.nanoTime() + TimeUnit.SECONDS.toNanos(2L * DEFAULTS.ttl()));
            assertThat(harness.answer(primary, OperationsIT.STARTED)).isEqualTo(started);

            long lost = System.nanoTime();
            harness.killAgentAndPostgres(primary);
            long replaced = harness.await("writes on another node", () -> harness.nodesBut(primary).stream()
                    .anyMatch(node -> harness.writer(node).firstAfter(lost).isPresent()));
            System.out.printf("MEASURED failover with a slow etcd: %.1f s%n", (replaced - lost) / 1e9);
        }
    }

    @Test
    void dnsIsAwayWhileEtcdRestarts(@TempDir Path directory) throws Exception {
        Path names = Files.writeString(directory.resolve("hosts"), "127.0.0.1 localhost dcs.test\n");
        Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxr-xr-x"));
        // The agent's JVM resolves names from this file alone, and without a cache.
        DemoNode.Host host = new DemoNode.Host(
                "127.0.0.1",
                List.of("env", "JAVA_TOOL_OPTIONS=-Dsun.net.inetaddr.ttl=0 -Djdk.net.hosts.file=" + names));
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = ClusterHarness.create("no-dns", List.of(host), DEFAULTS)
                        // With use_proxies the agent does not learn the IP address from etcd's list of members.
                        .withStore(
                                "etcd3",
                                Map.of(
                                        "hosts",
                                        "dcs.test:" + etcd.clientProxy(0).port(),
                                        "use_proxies",
                                        true))
                        .started()) {
            DemoNode primary = harness.leader();
            String started = harness.answer(primary, OperationsIT.STARTED);
            harness.startWriters();

            Files.writeString(names, "127.0.0.1 localhost\n");
            etcd.kill(0);
            etcd.start(0);

            harness.awaitWritesOn(primary, System.nanoTime() + TimeUnit.SECONDS.toNanos(DEFAULTS.ttl()));
            assertThat(harness.answer(primary, OperationsIT.STARTED)).isEqualTo(started);
        }
    }
}
