package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.it.Restores.awaitFloor;
import static org.pgregent.it.Restores.awaitPrimary;
import static org.pgregent.it.Restores.commit;
import static org.pgregent.it.Restores.ctl;

import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.pgregent.dcs.etcd.EtcdServer;
import org.pgregent.launcher.demo.DemoNode;

/** The DCS returns to a snapshot, or some agents use another one. */
@Tag("dcs")
@Tag("failover")
@Execution(ExecutionMode.CONCURRENT)
@Timeout(900)
class WrongDcsIT {

    private static final String PREFIX = "/service/demo/";

    @Test
    void aRestoredLeaderKeyPromotesNoStandby() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = SyncSteps.inMode(
                                ClusterHarness.create("restored-dcs", 3, ClusterHarness.SHORT_TTL), "on")
                        .withDcs("etcd3", etcd.section())
                        .started()) {
            DemoNode next = SyncSteps.awaitVoters(harness, "/sync", 1).get(0);
            DemoNode former = harness.leader();
            awaitFloor(harness, former, former);
            String status =
                    etcd.ctl(0, "get", "--print-value-only", PREFIX + "status").strip();
            String sync =
                    etcd.ctl(0, "get", "--print-value-only", PREFIX + "sync").strip();
            Matcher lease =
                    Pattern.compile("\"lease\":(\\d+)").matcher(etcd.ctl(0, "get", "-w", "json", PREFIX + "leader"));
            assertThat(lease.find()).isTrue();
            ctl(former, "", "switchover --force --candidate " + next.name());
            awaitPrimary(harness, next);
            harness.awaitAllStreaming();
            SyncSteps.holdBackWal(harness, next, former);
            commit(harness, next, "night");
            awaitFloor(harness, next, former);

            for (DemoNode node : harness.nodes()) {
                harness.freezeAgent(node);
            }
            etcd.ctl(0, "put", PREFIX + "status", status);
            etcd.ctl(0, "put", PREFIX + "sync", sync);
            etcd.ctl(0, "del", PREFIX + "history");
            etcd.ctl(
                    0,
                    "put",
                    "--lease=" + Long.toHexString(Long.parseLong(lease.group(1))),
                    PREFIX + "leader",
                    former.name());
            for (DemoNode node : harness.nodes()) {
                harness.thawAgent(node);
            }

            harness.awaitInLog(former, "The DCS has returned to an earlier state", "this agent has not acquired it");
            harness.awaitAllStreaming();
            for (DemoNode node : harness.nodes()) {
                harness.awaitValue(node, "SELECT 1 FROM night WHERE n = 199");
            }
        }
    }

    @Test
    void aPrimaryInAnotherDcsStaysTheOnlyOne() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                EtcdServer other = EtcdServer.start();
                ClusterHarness harness = ClusterHarness.create("second-dcs", 2, ClusterHarness.SHORT_TTL)
                        .withDcs("etcd3", etcd.section())
                        .started()) {
            harness.startWriters();
            DemoNode primary = harness.leader();
            DemoNode standby = harness.nodesExcept(primary).get(0);
            harness.killAgent(primary);
            moveTo(harness, primary, other);
            harness.awaitInLog(standby, "Primary (" + primary.name() + ") is still alive");

            // The standby's agent knows the primary even after a restart, and without a replication connection.
            harness.terminate(standby);
            harness.execute(primary, "ALTER ROLE replicator NOLOGIN");
            int seen = harness.logOf(standby).length();
            harness.start(standby);
            harness.await(
                    "the standby to ask again",
                    () -> harness.logOf(standby).substring(seen).contains("is still alive"));
            harness.awaitWritesOn(primary, System.nanoTime() + ClusterHarness.LEASE_EXPIRY_NANOS);
            assertThat(harness.isStandby(standby)).isTrue();

            harness.execute(primary, "ALTER ROLE replicator LOGIN");
            harness.killAgent(standby);
            moveTo(harness, standby, other);
            harness.awaitAllStreaming();
        }
    }

    private static void moveTo(ClusterHarness harness, DemoNode node, EtcdServer etcd) throws Exception {
        harness.edit(node, config -> {
            config.put("etcd3", etcd.section());
            return config;
        });
        harness.start(node);
    }

    @Test
    void anAgentDoesNotSwitchToAServerOfAnotherEtcd() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                EtcdServer other = EtcdServer.start(EtcdServer.Setup.of(1).withFlags("--initial-cluster-token=other"));
                ClusterHarness harness = ClusterHarness.create("two-etcds", 1, ClusterHarness.LONG_TTL)
                        .withDcs(
                                "etcd3",
                                Map.of(
                                        "hosts",
                                        List.of(
                                                etcd.hosts().get(0),
                                                other.hosts().get(0))))) {
            other.kill(0);
            DemoNode primary = harness.started().leader();
            other.start(0);
            other.awaitServing();
            etcd.kill(0);
            harness.awaitInLog(primary, "Not using the etcd server");
            etcd.start(0);
            commit(harness, primary, "night");
            awaitFloor(harness, primary, primary);
            assertThat(other.ctl(0, "get", "--prefix", PREFIX)).isBlank();
        }
    }
}
