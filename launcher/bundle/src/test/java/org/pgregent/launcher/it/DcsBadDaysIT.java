package org.pgregent.launcher.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.pgregent.dcs.etcd.EtcdServer;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;

/** The DCS is slow or away, or its settings change. */
class DcsBadDaysIT {

    private static final LocalCluster.Timers DEFAULTS = new LocalCluster.Timers(30, 10, 10);

    @Test
    void etcdAnswersAfter2200Milliseconds() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = ClusterHarness.create("slow-etcd", 3, DEFAULTS)
                        .withStore("etcd3", etcd.section())
                        .started()) {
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
}
