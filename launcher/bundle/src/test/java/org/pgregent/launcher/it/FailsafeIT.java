package org.pgregent.launcher.it;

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
import org.pgregent.launcher.ctl.CtlInProcess;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;

/** Failsafe mode on real processes. {@link AsCapturedIT} compares its answers with Patroni's while the store is there. */
@Tag("long")
@Timeout(900)
class FailsafeIT {

    private static final LocalCluster.Timers TIMERS = new LocalCluster.Timers(20, 2, 5);
    private static final String GOES_ON =
            "continue to run as a leader because failsafe mode is enabled and all members are accessible";

    @TempDir
    Path folder;

    @Test
    void onEtcd() throws Exception {
        try (ExternalStore store = new EtcdClusterIT().open(folder);
                ClusterHarness harness = cluster("failsafe", 3, store).started()) {
            harness.startWriters();
            anOutageCostsNoWrite(harness, store);
            requestsAreChecked(harness);
            aMemberIsAway(harness, store);
            theLeadersAgentIsFrozen(harness, store);
        }
    }

    /** Its clients give up their sessions during the outage. */
    @Test
    void onZooKeeper() throws Exception {
        try (ExternalStore store = new ZooKeeperClusterIT().open(folder);
                ClusterHarness harness = cluster("failsafe-zookeeper", 2, store).started()) {
            harness.startWriters();
            anOutageCostsNoWrite(harness, store);
        }
    }

    @Test
    void withPatroniAsLeaderAndAsReplica() throws Exception {
        try (ExternalStore store = new EtcdClusterIT().open(folder);
                ClusterHarness harness = cluster("failsafe-mixed", 2, store)) {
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
                harness.awaitWhole();
                harness.startWriters();
                assertThat(post(ours, patroni.node().name())).startsWith("401 ");
                anOutageCostsNoWrite(harness, store);

                long since = System.nanoTime();
                CtlInProcess.run(
                        "-c", ours.configFile().toString(), "switchover", "--force", "--candidate", ours.name());
                harness.awaitWritesOn(ours, since);
                harness.assertOneAfterTheOther(patroni.node(), ours, since);
                anOutageCostsNoWrite(harness, store);
            }
        }
    }

    private static ClusterHarness cluster(String name, int size, ExternalStore store) throws Exception {
        return ClusterHarness.create(name, size, TIMERS)
                .withDynamic("failsafe_mode", true)
                .withStore(store.section(), store.settings());
    }

    /** Returns the leader once all nodes know the whole key, which has the form that was captured from Patroni. */
    private static DemoNode awaitTheKey(ClusterHarness harness) throws Exception {
        harness.awaitWhole();
        Map<String, String> all = harness.nodes().stream()
                .collect(Collectors.toMap(DemoNode::name, node -> "http://127.0.0.1:" + node.restPort() + "/patroni"));
        for (DemoNode node : harness.nodes()) {
            harness.await("all members in /failsafe", () -> harness.client()
                    .document(node, "/failsafe")
                    .filter(all::equals)
                    .isPresent());
        }
        DemoNode leader = harness.leader();
        // A new primary writes the key once more before it relies on it.
        harness.awaitWritesOn(leader, System.nanoTime() + TimeUnit.SECONDS.toNanos(4));
        return leader;
    }

    private static boolean isActive(ClusterHarness harness, DemoNode node) throws InterruptedException {
        return harness.client()
                .document(node, "/patroni")
                .filter(status -> Boolean.TRUE.equals(status.get("failsafe_mode_is_active")))
                .isPresent();
    }

    private static void freeze(ClusterHarness harness, ExternalStore store, DemoNode leader) throws Exception {
        store.freeze();
        long since = System.nanoTime();
        long active = harness.await("failsafe mode on the primary", () -> isActive(harness, leader));
        System.out.printf("MEASURED failsafe: active on %s after %.1f s%n", leader.name(), (active - since) / 1e9);
    }

    private static void anOutageCostsNoWrite(ClusterHarness harness, ExternalStore store) throws Exception {
        DemoNode leader = awaitTheKey(harness);
        String started = harness.answer(leader, OperationsIT.STARTED);
        long since = System.nanoTime();
        freeze(harness, store, leader);
        harness.awaitWritesOn(leader, since + TimeUnit.SECONDS.toNanos(40));
        harness.awaitInLog(leader, GOES_ON);
        harness.await(
                "200 from /primary",
                () -> harness.client().status(leader, "/primary").equals(Optional.of(200)));
        for (DemoNode node : harness.nodes()) {
            assertThat(SwitchoverIT.request(node, "GET", "/metrics", ""))
                    .containsPattern("patroni_failsafe_mode_is_active\\{.*} 1");
        }
        store.thaw();
        harness.await("the end of failsafe mode", () -> !isActive(harness, leader));
        assertThat(awaitTheKey(harness)).isEqualTo(leader);
        assertThat(harness.answer(leader, OperationsIT.STARTED)).isEqualTo(started);
        for (DemoNode other : harness.nodesBut(leader)) {
            assertThat(harness.writer(other).firstAfter(since)).isEmpty();
        }
        DirectWriter writer = harness.writer(leader);
        List<DirectWriter.Ack> acks =
                writer.acks().stream().filter(ack -> ack.sent() - since > 0).toList();
        long sent = acks.get(acks.size() - 1).number() - acks.get(0).number() + 1;
        System.out.printf(
                "MEASURED failsafe: %d of %d writes acknowledged on %s%n", acks.size(), sent, store.provider());
    }

    private static String post(DemoNode node, String name) throws Exception {
        return SwitchoverIT.request(node, "POST", "/failsafe", "{\"name\": \"" + name + "\"}");
    }

    private static void requestsAreChecked(ClusterHarness harness) throws Exception {
        DemoNode leader = harness.leader();
        DemoNode replica = harness.nodesBut(leader).get(0);
        assertThat(post(leader, replica.name())).isEqualTo("500 Running as a leader");
        assertThat(post(replica, "stranger")).startsWith("403 ");
        assertThat(post(replica, "")).startsWith("400 ");
        assertThat(post(replica, leader.name())).isEqualTo("200 Accepted");
        harness.killAgent(replica);
        harness.start(replica);
        harness.await("the acceptance after a restart", () -> isActive(harness, replica));
    }

    private static void aMemberIsAway(ClusterHarness harness, ExternalStore store) throws Exception {
        DemoNode leader = awaitTheKey(harness);
        DemoNode replica = harness.nodesBut(leader).get(0);
        freeze(harness, store, leader);
        harness.killAgent(replica);
        long since = System.nanoTime();
        long demoted = harness.await(
                "a read-only former primary", () -> harness.isInRecovery(leader).orElse(false));
        System.out.printf("MEASURED failsafe: read-only %.1f s after a member was killed%n", (demoted - since) / 1e9);
        harness.awaitInLog(leader, "demoted self because DCS is not accessible and I was a leader");
        store.thaw();
        harness.start(replica);
    }

    /** The lease ends long before the last acceptance does. The guard must stop PostgreSQL before a member is free. */
    private static void theLeadersAgentIsFrozen(ClusterHarness harness, ExternalStore store) throws Exception {
        DemoNode leader = awaitTheKey(harness);
        long since = System.nanoTime();
        freeze(harness, store, leader);
        harness.awaitWritesOn(leader, since + TimeUnit.SECONDS.toNanos(TIMERS.ttl() + 5));
        harness.freezeAgent(leader);
        store.thaw();
        DemoNode next = harness.awaitLeaderOtherThan(leader);
        harness.awaitWritesOn(next, since);
        harness.assertOneAfterTheOther(leader, next, since);
        harness.thawAgent(leader);
        harness.awaitWhole();
    }
}
