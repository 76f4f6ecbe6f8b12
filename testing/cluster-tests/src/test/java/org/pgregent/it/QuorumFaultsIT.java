package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.launcher.demo.DemoNode;

/** Tests failures of the embedded ZooKeeper quorum, including the loss of all agents at once, on running clusters. */
@Tag("zookeeper")
@Tag("dcs")
@Execution(ExecutionMode.CONCURRENT)
@Timeout(900)
class QuorumFaultsIT {

    private static final Duration DCS_TIMEOUT = Duration.ofSeconds(60);

    private static final String SYSTEM_ID = "SELECT system_identifier FROM pg_control_system()";

    @Test
    void recoversFromTheLossOfOneTwoOrAllNodes() throws Exception {
        try (ClusterHarness harness = ClusterHarness.running("quorum-parts", 3)) {
            DemoNode leader = harness.leader();
            harness.execute(leader, "CREATE TABLE kept AS SELECT 42 AS x");
            harness.startWriters();
            harness.allowLostTail("an asynchronous primary is killed");
            harness.await(
                    "acknowledgements", () -> harness.writer(leader).acks().size() >= 100);

            toleratesTheLossOfOneQuorumMember(harness, leader);
            writesStopWithoutAMajorityAndResumeWhenItReturns(harness, harness.leader());
            recoversAfterAllNodesAreKilled(harness, harness.leader());
            allAgentsTerminatedAtOnceExitWithZero(harness);
        }
    }

    private static void toleratesTheLossOfOneQuorumMember(ClusterHarness harness, DemoNode leader) throws Exception {
        DemoNode other = harness.nodesExcept(leader).get(0);
        long killed = System.nanoTime();
        harness.killAgentAndPostgres(other);

        harness.awaitWritesOn(leader, killed + ClusterHarness.LEASE_EXPIRY_NANOS);
        assertThat(harness.leader()).isEqualTo(leader);
        assertThat(harness.isStandby(leader)).isFalse();
        harness.start(other);
        harness.awaitAllStreaming();
        assertThat(harness.leader()).isEqualTo(leader);
    }

    private static void writesStopWithoutAMajorityAndResumeWhenItReturns(ClusterHarness harness, DemoNode leader)
            throws Exception {
        harness.noteFault(leader);
        List<DemoNode> others = harness.nodesExcept(leader);
        for (DemoNode other : others) {
            harness.killAgentAndPostgres(other);
        }
        harness.await("the primary to become read-only", () -> harness.isInRecovery(leader)
                .equals(Optional.of(true)));
        int acknowledged = harness.writer(leader).acks().size();
        TimeUnit.SECONDS.sleep(3);
        assertThat(harness.writer(leader).acks())
                .as("no further write was acknowledged")
                .hasSize(acknowledged);

        long returned = System.nanoTime();
        harness.start(others.get(0));
        DemoNode next = awaitWritableNode(harness, returned);
        assertThat(harness.nodesExcept(others.get(1))).contains(next);
        harness.start(others.get(1));
        harness.awaitAllStreaming();
    }

    private static DemoNode awaitWritableNode(ClusterHarness harness, long since) throws Exception {
        DemoNode[] found = new DemoNode[1];
        harness.await("a node to accept writes", () -> harness.nodes().stream()
                .filter(node -> harness.writer(node).firstAfter(since).isPresent())
                .findFirst()
                .map(node -> found[0] = node)
                .isPresent());
        return found[0];
    }

    private static void recoversAfterAllNodesAreKilled(ClusterHarness harness, DemoNode leader) throws Exception {
        harness.awaitWritesOn(leader, System.nanoTime());
        for (DemoNode node : harness.nodes()) {
            harness.killAgent(node);
        }
        for (DemoNode node : harness.nodes()) {
            harness.killPostgres(node);
        }
        // Count the acknowledged rows only now that all processes are dead, because the primary may have acknowledged
        // more rows between the kills. If the same node leads after the restart, it must have all of these rows.
        int acknowledged = harness.writer(leader).acks().size();
        long restarted = System.nanoTime();
        harness.cluster().startAll();
        harness.awaitAllStreaming();

        DemoNode next = harness.leader();
        if (next.equals(leader)) {
            String rows = harness.awaitValue(next, "SELECT count(*) FROM acks WHERE node = '" + leader.name() + "'");
            assertThat(Integer.parseInt(rows)).isGreaterThanOrEqualTo(acknowledged);
        }
        harness.awaitWritesOn(next, restarted);
        if (!next.equals(leader)) {
            harness.assertNoSplitBrain(leader, next, restarted);
        }
    }

    private static void allAgentsTerminatedAtOnceExitWithZero(ClusterHarness harness) throws Exception {
        for (DemoNode node : harness.nodes()) {
            harness.signalAgent(node, "TERM");
        }
        for (DemoNode node : harness.nodes()) {
            Process agent = harness.cluster().agent(node).orElseThrow();
            assertThat(agent.waitFor(ClusterHarness.WAIT_TIMEOUT.toSeconds(), TimeUnit.SECONDS))
                    .as(node.name() + " exited")
                    .isTrue();
            assertThat(agent.exitValue()).as(node.name()).isZero();
            assertThat(harness.isPostgresAlive(node)).isFalse();
        }
        harness.cluster().startAll();
        harness.awaitAllStreaming();
        assertThat(harness.awaitValue(harness.leader(), "SELECT x FROM kept")).isEqualTo("42");
    }

    @Test
    void losingTheDcsDataCausesNoSplitBrain() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("store-forgets", 3, ClusterHarness.SHORT_TTL)
                .withUnauthenticatedDcs()
                .started()) {
            aRestartedAgentStopsAPrimaryWithoutGuardAndQuorum(harness, harness.leader());
            afterDcsDataLossTheClusterIsRegisteredAgainWithoutBootstrap(harness, harness.leader());
            harness.startWriters();
            harness.allowLostTail("an asynchronous primary is killed");
            deletingTheLeaderKeyCausesNoSplitBrain(harness, harness.leader());
            deletingAllKeysCausesNoSplitBrain(harness, harness.leader());
        }
    }

    /**
     * Restarts the leader's agent while the DCS is unavailable and the guard (the process that kills PostgreSQL when
     * the lease expires) is dead. The new agent cannot tell when the lease expires, so it must stop the running
     * primary.
     */
    private static void aRestartedAgentStopsAPrimaryWithoutGuardAndQuorum(ClusterHarness harness, DemoNode leader)
            throws Exception {
        long postmaster = harness.postmasterPid(leader).orElseThrow();
        for (DemoNode other : harness.nodesExcept(leader)) {
            harness.freezeAgent(other);
        }
        harness.killAgent(leader);
        harness.killGuard(leader);

        harness.start(leader);

        harness.await("the unsupervised primary to be stopped", () -> ClusterHarness.isDead(postmaster));
        harness.awaitInLog(leader, "neither an agent nor an armed guard supervises it");
        for (DemoNode other : harness.nodesExcept(leader)) {
            harness.thawAgent(other);
        }
        harness.awaitAllStreaming();
    }

    private static void afterDcsDataLossTheClusterIsRegisteredAgainWithoutBootstrap(
            ClusterHarness harness, DemoNode leader) throws Exception {
        harness.execute(leader, "CREATE TABLE kept AS SELECT 42 AS x");
        String systemId = harness.awaitValue(leader, SYSTEM_ID);
        for (DemoNode node : harness.nodes()) {
            // Wait for the row to reach every node, because any of them may become the leader.
            assertThat(harness.awaitValue(node, "SELECT x FROM kept")).isEqualTo("42");
        }

        for (DemoNode node : harness.nodes()) {
            harness.killAgent(node);
        }
        for (DemoNode node : harness.nodes()) {
            wipe(node.directory().resolve("quorum"));
        }
        harness.cluster().startAll();
        harness.awaitAllStreaming();

        for (DemoNode node : harness.nodes()) {
            assertThat(harness.awaitValue(node, SYSTEM_ID)).isEqualTo(systemId);
            assertThat(harness.awaitValue(node, "SELECT x FROM kept")).isEqualTo("42");
        }
    }

    private static void wipe(Path directory) throws Exception {
        List<Path> all;
        try (Stream<Path> walk = Files.walk(directory)) {
            all = new ArrayList<>(walk.filter(p -> !p.equals(directory)).toList());
        }
        java.util.Collections.reverse(all);
        for (Path path : all) {
            Files.delete(path);
        }
    }

    /**
     * An operator deletes only the leader key. The standbys must wait, because the old leader's member key still shows
     * that its PostgreSQL may accept writes.
     */
    private static void deletingTheLeaderKeyCausesNoSplitBrain(ClusterHarness harness, DemoNode old) throws Exception {
        harness.awaitWritesOn(old, System.nanoTime());
        try (Dcs dcs = harness.connectToDcs()) {
            dcs.readAll("/service/demo", DCS_TIMEOUT);
            long killed = System.nanoTime();
            harness.killAgent(old);
            dcs.delete("/service/demo/leader", Expect.anything(), DCS_TIMEOUT);

            DemoNode next = harness.awaitLeaderOtherThan(old);
            assertThat(harness.isPostgresAlive(old)).isFalse();
            harness.awaitWritesOn(next, killed);
            harness.assertNoSplitBrain(old, next, killed);
        }
        harness.start(old);
        harness.awaitAllStreaming();
    }

    /**
     * Simulates data loss in the DCS: kills the leader's agent and deletes all keys except /initialize. The old primary
     * may accept writes until its deleted lease would have expired, so no standby may be promoted before then.
     */
    private static void deletingAllKeysCausesNoSplitBrain(ClusterHarness harness, DemoNode old) throws Exception {
        harness.awaitWritesOn(old, System.nanoTime());
        try (Dcs dcs = harness.connectToDcs()) {
            // Establish the test's DCS connection with a first read before killing the agent, because the agent's
            // embedded ZooKeeper server dies with it.
            dcs.readAll("/service/demo", DCS_TIMEOUT);

            long killed = System.nanoTime();
            harness.killAgent(old);
            List<String> keys = new ArrayList<>(
                    dcs.readAll("/service/demo", DCS_TIMEOUT).entries().keySet());
            keys.removeIf(key -> key.endsWith("/initialize"));
            // Delete the leader key last. If it vanished while the other keys still existed, the agents would assume
            // that an operator had deleted it, not that the DCS had lost its data.
            keys.sort(Comparator.comparing(key -> key.endsWith("/leader")));
            for (String key : keys) {
                dcs.delete(key, Expect.anything(), DCS_TIMEOUT);
            }

            DemoNode next = harness.awaitLeaderOtherThan(old);
            assertThat(harness.isPostgresAlive(old)).isFalse();
            harness.awaitWritesOn(next, killed);
            harness.assertNoSplitBrain(old, next, killed);
        }
    }
}
