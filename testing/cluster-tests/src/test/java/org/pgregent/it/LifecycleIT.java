package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.launcher.demo.DemoNode;

/**
 * Tests the most important faults with real processes. One cluster with an embedded quorum goes through a switchover, a
 * PostgreSQL crash, a frozen agent, the loss of the primary's machine, a reload and a clean shutdown. A client on every
 * node writes whenever PostgreSQL accepts writes, and HAProxy finds the primary through the health checks.
 *
 * <p>The test does not assert which node is the leader after a fault, because a machine stall longer than ttl can
 * change the leader. It asserts that two nodes never accept writes at once, and that no row is lost where that is
 * guaranteed.
 */
@Tag("gate")
@Tag("current")
@Timeout(900)
class LifecycleIT {

    @Test
    void aClusterSurvivesTheCommonFaults() throws Exception {
        try (ClusterHarness harness = ClusterHarness.running("life", 3);
                Haproxy proxy = Haproxy.inFrontOf(harness)) {
            harness.startWriters();
            harness.allowLostTail("an asynchronous primary is killed");
            harness.awaitWritesOn(harness.leader(), System.nanoTime());

            switchover(harness);
            postgresKilled(harness);
            agentFrozen(harness);
            machineLost(harness, proxy);
            reloaded(harness);
            cleanShutdown(harness);
        }
    }

    private static void switchover(ClusterHarness harness) throws Exception {
        DemoNode old = harness.leader();
        DemoNode next = harness.nodesExcept(old).get(0);
        long requested = System.nanoTime();
        String body = "{\"leader\": \"%s\", \"candidate\": \"%s\"}".formatted(old.name(), next.name());

        assertThat(SwitchoverIT.requestHandover(harness, old, "/switchover", body))
                .isEqualTo("200 Successfully switched over to \"%s\"".formatted(next.name()));

        harness.awaitWritesOn(next, requested);
        harness.assertNoSplitBrain(old, next, requested);
        harness.awaitAllStreaming();
        assertThat(SwitchoverIT.missingRows(harness, next)).isEmpty();
        assertThat(harness.logOf(old)).doesNotContain("running pg_rewind");
    }

    private static void postgresKilled(ClusterHarness harness) throws Exception {
        DemoNode leader = harness.leader();
        long killed = System.nanoTime();
        harness.killPostgres(leader);

        harness.awaitAllStreaming();
        DemoNode now = harness.leader();
        harness.awaitWritesOn(now, killed);
        if (now.equals(leader)) {
            assertThat(SwitchoverIT.missingRows(harness, now)).isEmpty();
        } else {
            harness.assertNoSplitBrain(leader, now, killed);
        }
    }

    private static void agentFrozen(ClusterHarness harness) throws Exception {
        DemoNode old = harness.leader();
        long frozen = System.nanoTime();
        harness.freezeAgent(old);

        DemoNode next = harness.awaitLeaderOtherThan(old);
        assertThat(harness.isPostgresAlive(old))
                .as("PostgreSQL of the frozen agent, once another node leads")
                .isFalse();
        harness.awaitWritesOn(next, frozen);
        harness.thawAgent(old);
        harness.awaitAllStreaming();
        harness.assertNoSplitBrain(old, next, frozen);
    }

    /**
     * Kills the primary after it has acknowledged rows that no standby received, so that it needs pg_rewind to rejoin.
     */
    private static void machineLost(ClusterHarness harness, Haproxy proxy) throws Exception {
        DemoNode old = harness.leader();
        long killed = System.nanoTime();
        RejoinIT.divergeAndKill(harness, old);

        DemoNode next = harness.awaitLeaderOtherThan(old);
        harness.awaitWritesOn(next, killed);
        harness.assertNoSplitBrain(old, next, killed);
        assertThat(harness.awaitValue(next, "SELECT count(*) FROM only_there")).isEqualTo("0");
        harness.execute(next, "INSERT INTO only_there VALUES (-1)");

        harness.start(old);
        harness.awaitAllStreaming();
        DemoNode leader = harness.leader();
        proxy.awaitRoutes(leader, harness.nodesExcept(leader));
        harness.awaitInLog(old, "running pg_rewind from");
        harness.await("the same rows on " + old.name(), () -> harness.query(
                        old, "SELECT string_agg(x::text, ',') FROM only_there")
                .equals(Optional.of("-1")));
    }

    private static void reloaded(ClusterHarness harness) throws Exception {
        for (DemoNode node : harness.nodes()) {
            harness.edit(node, config -> {
                ClusterHarness.section(ClusterHarness.section(config, "postgresql"), "parameters")
                        .put("work_mem", "7MB");
                return config;
            });
            harness.signalAgent(node, "HUP");
        }
        for (DemoNode node : harness.nodes()) {
            harness.await("work_mem of " + node.name(), () -> harness.query(node, "SHOW work_mem")
                    .equals(Optional.of("7MB")));
        }
    }

    /**
     * Stops the leader's agent with SIGTERM and checks that the failover loses no row. The agent must let the standbys
     * receive all WAL and only then delete the leader key, without waiting for the lease to expire.
     */
    private static void cleanShutdown(ClusterHarness harness) throws Exception {
        DemoNode old = harness.leader();
        Set<String> lostBefore = SwitchoverIT.missingRows(harness, old);
        long terminated = System.nanoTime();
        assertThat(harness.terminate(old)).isZero();

        assertThat(harness.isPostgresAlive(old)).isFalse();
        DemoNode next = harness.awaitLeaderOtherThan(old);
        harness.awaitWritesOn(next, terminated);
        harness.assertNoSplitBrain(old, next, terminated);
        assertThat(lostBefore)
                .as("rows already lost by the earlier faults")
                .containsAll(SwitchoverIT.missingRows(harness, next));
    }
}
