package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.launcher.demo.DemoNode;

/**
 * Upgrades a running cluster from an earlier pgregent version and downgrades it again, one agent at a time, under write
 * load. Each version must be able to use the other's guard process and state directory.
 */
@Tag("release")
@Tag("dcs")
@Timeout(1200)
class UpgradeIT {

    private static final String OLD_VERSION_COMMIT = "593c5d7";

    @TempDir
    Path directory;

    @Test
    void upgradesAndDowngradesOneAgentAtATime() throws Exception {
        String former = EarlierBuild.jar(OLD_VERSION_COMMIT, directory).toString();
        String present = BuildArtifacts.jar().toString();
        try (ClusterHarness harness =
                ClusterHarness.create("upgrade", 3, ClusterHarness.SHORT_TTL).withUnauthenticatedDcs()) {
            harness.cluster().runFrom(former);
            harness.started();
            harness.startWriters();
            harness.awaitWritesOn(harness.leader(), System.nanoTime());

            replaceAgentsInPause(harness, present);
            replaceAgentsWithCleanShutdown(harness, former);
            replaceAgentsWithCleanShutdown(harness, present);
            replaceKilledAgent(harness, former);
            replaceKilledAgent(harness, present);
        }
    }

    private static void replaceAgentsInPause(ClusterHarness harness, String version) throws Exception {
        Map<DemoNode, String> started = postmasterStartTimes(harness);
        harness.configure(config -> {
            config.put("pause", true);
            return config;
        });
        OperationsIT.awaitStatusField(harness, "pause", true);
        harness.cluster().runFrom(version);
        for (DemoNode node : harness.nodes()) {
            assertThat(harness.terminate(node)).isZero();
            harness.start(node);
            harness.awaitAllStreaming();
        }
        harness.configure(config -> {
            config.remove("pause");
            return config;
        });
        OperationsIT.awaitStatusField(harness, "pause", false);
        harness.awaitAllStreaming();
        assertThat(postmasterStartTimes(harness))
                .as("when each PostgreSQL was started")
                .isEqualTo(started);
    }

    /**
     * Restarts each agent from the given jar, the leader's last. Each agent is shut down cleanly, which also stops its
     * PostgreSQL, so restarting the leader's agent causes a failover.
     */
    private static void replaceAgentsWithCleanShutdown(ClusterHarness harness, String version) throws Exception {
        harness.cluster().runFrom(version);
        DemoNode leader = harness.leader();
        for (DemoNode node : harness.nodesExcept(leader)) {
            assertThat(harness.terminate(node)).isZero();
            harness.start(node);
            harness.awaitAllStreaming();
        }
        long terminated = System.nanoTime();
        assertThat(harness.terminate(leader)).isZero();
        DemoNode next = harness.awaitLeaderOtherThan(leader);
        harness.awaitWritesOn(next, terminated);
        harness.assertNoSplitBrain(leader, next, terminated);
        harness.start(leader);
        harness.awaitAllStreaming();
        assertThat(SwitchoverIT.missingRows(harness, harness.leader())).isEmpty();
    }

    /**
     * Kills the leader's agent and starts the given jar instead. The guard process that the killed agent started keeps
     * running, and will kill PostgreSQL at the end of the lease unless the new agent extends its deadline.
     */
    private static void replaceKilledAgent(ClusterHarness harness, String version) throws Exception {
        DemoNode leader = harness.leader();
        harness.cluster().runFrom(version);
        harness.killAgent(leader);
        long killed = System.nanoTime();
        harness.start(leader);
        harness.awaitAllStreaming();
        DemoNode now = harness.leader();
        harness.awaitWritesOn(now, killed);
        if (!now.equals(leader)) {
            harness.assertNoSplitBrain(leader, now, killed);
        }
    }

    private static Map<DemoNode, String> postmasterStartTimes(ClusterHarness harness) throws Exception {
        Map<DemoNode, String> starts = new TreeMap<>((a, b) -> a.name().compareTo(b.name()));
        for (DemoNode node : harness.nodes()) {
            starts.put(node, harness.awaitValue(node, OperationsIT.START_TIME_QUERY));
        }
        return starts;
    }
}
