package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.pgregent.ctl.CtlInProcess;
import org.pgregent.dcs.etcd.EtcdServer;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;

/**
 * Tests failsafe mode with real processes. {@link PatroniCompatibilityIT} compares the REST responses with Patroni's
 * while the DCS is available.
 */
@Tag("failsafe")
@Execution(ExecutionMode.CONCURRENT)
@Timeout(900)
class FailsafeIT {

    private static final LocalCluster.Timers TIMERS = new LocalCluster.Timers(20, 2, 5);
    private static final String CONTINUES_AS_LEADER =
            "continue to run as a leader because failsafe mode is enabled and all members are accessible";

    @TempDir
    Path directory;

    @Test
    void onEtcd() throws Exception {
        try (ExternalDcs dcs = new EtcdClusterIT().open(directory);
                ClusterHarness harness = cluster("failsafe", 3, dcs).started()) {
            harness.startWriters();
            harness.allowLostTail("an asynchronous primary is replaced");
            writesContinueDuringADcsOutage(harness, dcs);
            requestsAreChecked(harness);
            theLeaderDemotesIfAMemberIsUnreachable(harness, dcs);
            theLeadersAgentIsFrozen(harness, dcs);
        }
    }

    /**
     * Checks that failsafe mode keeps the primary writable during a ZooKeeper outage. Unlike with etcd, the agents' DCS
     * clients also abandon their sessions during the outage.
     */
    @Test
    void onZooKeeper() throws Exception {
        try (ExternalDcs dcs = new ZooKeeperClusterIT().open(directory);
                ClusterHarness harness = cluster("failsafe-zookeeper", 2, dcs).started()) {
            harness.startWriters();
            writesContinueDuringADcsOutage(harness, dcs);
        }
    }

    @Test
    void withPatroniAsLeaderAndAsReplica() throws Exception {
        try (ExternalDcs dcs = new EtcdClusterIT().open(directory);
                ClusterHarness harness = cluster("failsafe-mixed", 2, dcs)) {
            for (DemoNode node : harness.nodes()) {
                harness.edit(node, config -> {
                    ClusterHarness.section(config, "restapi")
                            .put("authentication", Map.of("username", "agent", "password", "secret"));
                    return config;
                });
            }
            DemoNode ours = harness.nodes().get(1);
            try (PatroniAgent patroni =
                    PatroniAgent.start(harness, harness.nodes().get(0))) {
                assertThat(harness.leader()).isEqualTo(patroni.node());
                harness.start(ours);
                harness.awaitAllStreaming();
                harness.startWriters();
                assertThat(post(ours, patroni.node().name())).startsWith("401 ");
                writesContinueDuringADcsOutage(harness, dcs);

                long since = System.nanoTime();
                CtlInProcess.run(
                        "-c", ours.configFile().toString(), "switchover", "--force", "--candidate", ours.name());
                harness.awaitWritesOn(ours, since);
                harness.assertNoSplitBrain(patroni.node(), ours, since);
                writesContinueDuringADcsOutage(harness, dcs);
            }
        }
    }

    /** No other test has a cascading standby in failsafe mode. The slot would retain all WAL of the outage. */
    @Test
    void thePrimaryAdvancesTheSlotOfACascadingStandby() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = ClusterHarness.create("failsafe-cascade", 3, TIMERS)
                        .withDynamic("failsafe_mode", true)
                        .withDcs("etcd3", etcd.section())) {
            harness.edit(harness.nodes().get(1), config -> {
                config.put("tags", Map.of("nofailover", true));
                return config;
            });
            harness.edit(harness.nodes().get(2), config -> {
                config.put("tags", Map.of("nofailover", true, "replicatefrom", "n2"));
                return config;
            });
            harness.started().startWriters();
            DemoNode primary = awaitFailsafeKey(harness);
            String slot = "SELECT 1 FROM pg_replication_slots WHERE slot_name = 'n3' AND NOT active";
            harness.awaitValue(primary, slot);

            etcd.freeze(0);
            harness.awaitInLog(primary, CONTINUES_AS_LEADER);
            harness.awaitWritesOn(primary, System.nanoTime());
            String position = harness.awaitValue(primary, "SELECT pg_current_wal_lsn()");

            harness.awaitValue(primary, slot + " AND restart_lsn >= '" + position + "'");
            assertThat(isActive(harness, primary)).isTrue();
        }
    }

    private static ClusterHarness cluster(String name, int size, ExternalDcs dcs) throws Exception {
        return ClusterHarness.create(name, size, TIMERS)
                .withDynamic("failsafe_mode", true)
                .withDcs(dcs.section(), dcs.settings());
    }

    /**
     * Waits until {@code GET /failsafe} on every node lists all members in Patroni's format, and returns the leader.
     */
    private static DemoNode awaitFailsafeKey(ClusterHarness harness) throws Exception {
        harness.awaitAllStreaming();
        Map<String, String> all = harness.nodes().stream()
                .collect(Collectors.toMap(DemoNode::name, node -> "http://127.0.0.1:" + node.restPort() + "/patroni"));
        for (DemoNode node : harness.nodes()) {
            harness.await("all members in /failsafe", () -> harness.client()
                    .document(node, "/failsafe")
                    .filter(all::equals)
                    .isPresent());
        }
        DemoNode leader = harness.leader();
        // Wait a little longer, because a new primary rewrites the /failsafe key once before it relies on it.
        harness.awaitWritesOn(leader, System.nanoTime() + TimeUnit.SECONDS.toNanos(4));
        return leader;
    }

    private static boolean isActive(ClusterHarness harness, DemoNode node) throws InterruptedException {
        return harness.client()
                .document(node, "/patroni")
                .filter(status -> Boolean.TRUE.equals(status.get("failsafe_mode_is_active")))
                .isPresent();
    }

    private static void freeze(ClusterHarness harness, ExternalDcs dcs, DemoNode leader) throws Exception {
        dcs.freeze();
        long since = System.nanoTime();
        long active = harness.await("failsafe mode on the primary", () -> isActive(harness, leader));
        System.out.printf("MEASURED failsafe: active on %s after %.1f s%n", leader.name(), (active - since) / 1e9);
    }

    private static void writesContinueDuringADcsOutage(ClusterHarness harness, ExternalDcs dcs) throws Exception {
        DemoNode leader = awaitFailsafeKey(harness);
        String started = harness.awaitValue(leader, OperationsIT.START_TIME_QUERY);
        long since = System.nanoTime();
        freeze(harness, dcs, leader);
        harness.awaitWritesOn(leader, since + TimeUnit.SECONDS.toNanos(40));
        harness.awaitInLog(leader, CONTINUES_AS_LEADER);
        harness.await(
                "200 from /primary", () -> harness.status(leader, "/primary").equals(Optional.of(200)));
        for (DemoNode node : harness.nodes()) {
            assertThat(SwitchoverIT.request(node, "GET", "/metrics", ""))
                    .containsPattern("patroni_failsafe_mode_is_active\\{.*} 1");
        }
        dcs.thaw();
        harness.await("the end of failsafe mode", () -> !isActive(harness, leader));
        assertThat(awaitFailsafeKey(harness)).isEqualTo(leader);
        assertThat(harness.awaitValue(leader, OperationsIT.START_TIME_QUERY)).isEqualTo(started);
        for (DemoNode other : harness.nodesExcept(leader)) {
            assertThat(harness.writer(other).firstAfter(since)).isEmpty();
        }
        DirectWriter writer = harness.writer(leader);
        List<DirectWriter.Ack> acks =
                writer.acks().stream().filter(ack -> ack.sent() - since > 0).toList();
        long sent = acks.get(acks.size() - 1).number() - acks.get(0).number() + 1;
        System.out.printf("MEASURED failsafe: %d of %d writes acknowledged on %s%n", acks.size(), sent, dcs.provider());
    }

    private static String post(DemoNode node, String name) throws Exception {
        return SwitchoverIT.request(node, "POST", "/failsafe", "{\"name\": \"" + name + "\"}");
    }

    private static void requestsAreChecked(ClusterHarness harness) throws Exception {
        DemoNode leader = harness.leader();
        DemoNode replica = harness.nodesExcept(leader).get(0);
        assertThat(post(leader, replica.name())).isEqualTo("500 Running as a leader");
        assertThat(post(replica, "stranger")).startsWith("403 ");
        assertThat(post(replica, "")).startsWith("400 ");
        assertThat(post(replica, leader.name())).isEqualTo("200 Accepted");
        harness.killAgent(replica);
        harness.start(replica);
        harness.await("failsafe mode to be still active after the agent restart", () -> isActive(harness, replica));
    }

    private static void theLeaderDemotesIfAMemberIsUnreachable(ClusterHarness harness, ExternalDcs dcs)
            throws Exception {
        DemoNode leader = awaitFailsafeKey(harness);
        DemoNode replica = harness.nodesExcept(leader).get(0);
        harness.noteFault(leader);
        freeze(harness, dcs, leader);
        harness.killAgent(replica);
        long since = System.nanoTime();
        long demoted = harness.await(
                "a read-only former primary", () -> harness.isInRecovery(leader).orElse(false));
        System.out.printf("MEASURED failsafe: read-only %.1f s after a member was killed%n", (demoted - since) / 1e9);
        harness.awaitInLog(leader, "demoted self because DCS is not accessible and I was a leader");
        Headline.awaitDown(harness, leader, "cannot reach the DCS");
        dcs.thaw();
        harness.start(replica);
    }

    /**
     * Freezes the leader's agent during a DCS outage in which only failsafe mode keeps the primary running, and then
     * restores the DCS. Each standby that accepted the leader's {@code POST /failsafe} refrains from promotion for a
     * limited time. The guard process must kill the old primary before that time ends.
     */
    private static void theLeadersAgentIsFrozen(ClusterHarness harness, ExternalDcs dcs) throws Exception {
        DemoNode leader = awaitFailsafeKey(harness);
        long since = System.nanoTime();
        freeze(harness, dcs, leader);
        harness.awaitWritesOn(leader, since + TimeUnit.SECONDS.toNanos(TIMERS.ttl() + 5));
        harness.freezeAgent(leader);
        dcs.thaw();
        DemoNode next = harness.awaitLeaderOtherThan(leader);
        harness.awaitWritesOn(next, since);
        harness.assertNoSplitBrain(leader, next, since);
        harness.thawAgent(leader);
        harness.awaitAllStreaming();
    }
}
