package org.pgregent.it;

import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.it.SyncSteps.assertNoRowIsLost;
import static org.pgregent.it.SyncSteps.awaitVoters;
import static org.pgregent.it.SyncSteps.awaitWrites;

import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.pgregent.dcs.testkit.ServerProcess;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;

/**
 * Tests network faults on three nodes in strict synchronous mode. Each node runs in its own network namespace, with its
 * own DCS member and its own writing client.
 */
@Tag("synchronous")
@Tag("zookeeper")
@Tag("failsafe")
@Tag("guard")
@Execution(ExecutionMode.CONCURRENT)
@Timeout(900)
class NetworkBadDaysIT {

    /**
     * A query that commits without waiting for a synchronous standby. Tests use it to detect whether an isolated server
     * still accepts writes; an ordinary commit would just block in strict synchronous mode.
     */
    private static final String LOCAL_COMMIT =
            "SELECT set_config('synchronous_commit', 'local', false), txid_current()";

    enum Dcs {
        ETCD,
        EMBEDDED
    }

    private enum Loss {
        BOTH_DIRECTIONS,
        INCOMING,
        OUTGOING
    }

    @TempDir
    Path directory;

    private final List<ServerProcess> etcd = new ArrayList<>();
    private Namespaces network;

    @BeforeEach
    void makeNetwork() throws Exception {
        network = new Namespaces(3);
    }

    @AfterEach
    void removeNetwork() throws Exception {
        etcd.forEach(ServerProcess::close);
        network.close();
    }

    @ParameterizedTest
    @EnumSource
    void thePrimaryIsCutOffWithItsDcsMember(Dcs dcs) throws Exception {
        try (ClusterHarness harness = start("partition", dcs)) {
            for (Loss loss : Loss.values()) {
                awaitVoters(harness, "/sync", 1);
                DemoNode old = awaitWrites(harness);
                assertThat(harness.awaitValue(old, LOCAL_COMMIT)).isEqualTo("local");

                long cut = System.nanoTime();
                isolate(harness, old, loss);
                DemoNode next = awaitTheOnlyPrimary(harness, old);
                harness.awaitWritesOn(next, cut);
                long gap = harness.assertNoSplitBrain(old, next, cut);

                long healed = System.nanoTime();
                network.heal();
                long allStreaming = harness.awaitAllStreaming();
                assertNoRowIsLost(harness);
                System.out.printf(
                        "MEASURED %s, primary loses %s: no writes for %.1f s, all stream %.1f s after the repair%n",
                        dcs, loss, gap / 1e9, (allStreaming - healed) / 1e9);
            }
        }
    }

    /**
     * Drops all replication traffic for 30 s and checks that the primary and the standbys close the dead connections by
     * timeout. If they kept them, replication would resume only at the next TCP retransmission, about 20 s after the
     * network is restored.
     */
    @Test
    void replicationIsCutForHalfAMinute() throws Exception {
        try (ClusterHarness harness = start("replication-cut", Dcs.EMBEDDED)) {
            awaitVoters(harness, "/sync", 1);
            DemoNode primary = awaitWrites(harness);

            for (DemoNode standby : harness.nodesExcept(primary)) {
                network.drop(standby, primary, "tcp dport " + primary.postgresPort());
                network.drop(primary, standby, "tcp sport " + primary.postgresPort());
            }
            TimeUnit.SECONDS.sleep(30);
            String senders = harness.awaitValue(primary, "SELECT count(*) FROM pg_stat_replication");
            List<String> receivers = new ArrayList<>();
            for (DemoNode standby : harness.nodesExcept(primary)) {
                receivers.add(harness.awaitValue(
                        standby, "SELECT count(*) FROM pg_stat_wal_receiver WHERE status = 'streaming'"));
            }
            long healed = System.nanoTime();
            network.heal();

            harness.awaitWritesOn(primary, healed);
            System.out.printf(
                    "MEASURED first commit %.1f s after a cut of 30 s%n",
                    (harness.writer(primary).firstAfter(healed).orElseThrow().nanos() - healed) / 1e9);
            assertThat(senders).as("dead connections that still hold a slot").isEqualTo("0");
            assertThat(receivers).as("dead connections on the standbys").containsOnly("0");
            assertThat(assertNoRowIsLost(harness)).isEqualTo(primary);
        }
    }

    /**
     * Restarts a standby's agent during a DCS outage in failsafe mode; the primary must keep running. No REST
     * credentials are configured, so the restarted agent must accept the primary's {@code POST /failsafe} based on its
     * source address alone. The ttl is long, to allow for a slow agent start.
     */
    @Test
    void aStandbysAgentIsRestartedDuringADcsOutageInFailsafeMode() throws Exception {
        LocalCluster.Timers timers = new LocalCluster.Timers(45, 2, 5);
        try (ClusterHarness harness = start(
                ClusterHarness.create("failsafe-restart", network.hosts(), timers)
                        .withDynamic("failsafe_mode", true),
                Dcs.ETCD)) {
            DemoNode standby = awaitVoters(harness, "/sync", 1).get(0);
            DemoNode primary = awaitWrites(harness);
            String started = harness.awaitValue(primary, OperationsIT.START_TIME_QUERY);
            harness.await(
                    "all members in /failsafe",
                    () -> harness.getJson(standby, "/failsafe").size() == 3);
            harness.awaitWritesOn(primary, System.nanoTime() + TimeUnit.SECONDS.toNanos(timers.retryTimeout() + 3));

            etcd.forEach(ServerProcess::close);
            harness.awaitInLog(primary, "failsafe mode is enabled and all members are accessible");
            harness.killAgent(standby);
            harness.start(standby);

            harness.awaitWritesOn(primary, System.nanoTime() + TimeUnit.SECONDS.toNanos(timers.ttl()));
            assertThat(harness.awaitValue(primary, OperationsIT.START_TIME_QUERY))
                    .isEqualTo(started);
        }
    }

    /** The election connections are idle between two elections, so a stateful firewall forgets them. */
    @Test
    void theLeaderOfTheEmbeddedQuorumIsLostAfterAFirewallHasForgottenTheIdleConnections() throws Exception {
        try (ClusterHarness harness = start("firewall", Dcs.EMBEDDED)) {
            awaitVoters(harness, "/sync", 1);
            List<DemoNode> quorumLeaders = new ArrayList<>();
            for (DemoNode node : harness.nodes()) {
                network.forgetConnections(node, node.quorum().election());
                try (Socket socket =
                        new Socket(node.host().address(), node.quorum().client())) {
                    socket.getOutputStream().write("srvr".getBytes(StandardCharsets.US_ASCII));
                    if (new String(socket.getInputStream().readAllBytes(), StandardCharsets.US_ASCII)
                            .contains("Mode: leader")) {
                        quorumLeaders.add(node);
                    }
                }
            }
            assertThat(quorumLeaders).hasSize(1);

            harness.killAgentAndPostgres(quorumLeaders.get(0));

            // A primary may still write on its lease, so only a commit after that time shows that there is a quorum.
            long expired = System.nanoTime() + TimeUnit.SECONDS.toNanos(ClusterHarness.SHORT_TTL.ttl());
            harness.await("a commit", () -> harness.nodes().stream()
                    .anyMatch(node -> harness.writer(node).firstAfter(expired).isPresent()));
        }
    }

    @Test
    void thePrimaryCannotReachItsSynchronousStandby() throws Exception {
        try (ClusterHarness harness = start("standby-cut", Dcs.ETCD)) {
            DemoNode standby = awaitVoters(harness, "/sync", 1).get(0);
            DemoNode primary = awaitWrites(harness);

            // Cut only the replication connection. The etcd servers still reach each other, so the standby's member key
            // does not expire, and the primary must detect the loss by itself.
            network.drop(standby, primary, "tcp dport " + primary.postgresPort());
            network.drop(primary, standby, "tcp sport " + primary.postgresPort());
            long cut = System.nanoTime();

            assertThat(awaitWrites(harness)).isEqualTo(primary);
            long longest = harness.writer(primary).acks().stream()
                    .filter(ack -> ack.nanos() - cut > 0)
                    .mapToLong(ack -> ack.nanos() - ack.sent())
                    .max()
                    .orElseThrow();
            System.out.printf("MEASURED synchronous standby cut off: a commit waited %.1f s%n", longest / 1e9);
            assertThat(harness.awaitValue(primary, SyncSteps.SHOW_STANDBY_NAMES))
                    .doesNotContain(standby.name());
            network.heal();
            harness.awaitAllStreaming();
            assertNoRowIsLost(harness);
        }
    }

    private void isolate(ClusterHarness harness, DemoNode node, Loss loss) throws Exception {
        for (DemoNode other : harness.nodesExcept(node)) {
            if (loss != Loss.OUTGOING) {
                network.drop(other, node);
            }
            if (loss != Loss.INCOMING) {
                network.drop(node, other);
            }
        }
    }

    /** Waits until another node has left recovery, and checks that the old primary commits nothing at that moment. */
    private static DemoNode awaitTheOnlyPrimary(ClusterHarness harness, DemoNode old) throws Exception {
        List<DemoNode> promoted = new ArrayList<>();
        harness.await(
                "a promotion",
                () -> promoted.addAll(harness.nodesExcept(old).stream()
                        .filter(node -> harness.isInRecovery(node).equals(Optional.of(false)))
                        .toList()));
        assertThat(harness.query(old, LOCAL_COMMIT))
                .as("a commit on the old primary")
                .isEmpty();
        assertThat(promoted).hasSize(1);
        return promoted.get(0);
    }

    private ClusterHarness start(String name, Dcs dcs) throws Exception {
        return start(ClusterHarness.create(name + "-" + dcs, network.hosts(), ClusterHarness.SHORT_TTL), dcs);
    }

    private ClusterHarness start(ClusterHarness harness, Dcs dcs) throws Exception {
        SyncSteps.inMode(harness, "strict");
        for (DemoNode node : harness.nodes()) {
            harness.edit(node, config -> {
                ClusterHarness.section(config, "postgresql")
                        .put(
                                "pg_hba",
                                List.of(
                                        "host all all samenet scram-sha-256",
                                        "host replication all samenet scram-sha-256"));
                return config;
            });
        }
        if (dcs == Dcs.ETCD) {
            startEtcd(harness.nodes());
            harness.withDcs(
                    "etcd3",
                    Map.of(
                            "hosts",
                            harness.nodes().stream().map(node -> node.at(2379)).toList()));
        }
        harness.started().startWriters();
        return harness;
    }

    private void startEtcd(List<DemoNode> nodes) throws Exception {
        String members = nodes.stream()
                .map(node -> node.name() + "=http://" + node.at(2380))
                .collect(joining(","));
        for (DemoNode node : nodes) {
            List<String> command = new ArrayList<>(node.host().prefix());
            command.addAll(List.of(
                    "etcd",
                    "--name=" + node.name(),
                    "--listen-client-urls=http://" + node.at(2379),
                    "--advertise-client-urls=http://" + node.at(2379),
                    "--listen-peer-urls=http://" + node.at(2380),
                    "--initial-advertise-peer-urls=http://" + node.at(2380),
                    "--initial-cluster=" + members));
            etcd.add(ServerProcess.start(node.name(), directory, command));
        }
    }
}
