package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.it.SyncSteps.assertNoRowIsLost;
import static org.pgregent.it.SyncSteps.awaitVoters;
import static org.pgregent.it.SyncSteps.inMode;

import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.pgregent.launcher.demo.DemoNode;

/**
 * Migrates a cluster from Patroni to pgregent and back under write load, with switchovers and failovers in both
 * directions.
 */
final class MigrationRoundTrip {

    private final Map<DemoNode, PatroniAgent> patronis = new HashMap<>();
    private final String mode;

    /**
     * Whether a failover has occurred with synchronous mode off. Such a failover may lose acknowledged rows, so the
     * test no longer checks for lost rows once this is true.
     */
    private boolean mayHaveLostRows;

    /**
     * Creates the migration scenario for one synchronous mode.
     *
     * @param mode the synchronous mode: off, on, strict or quorum
     */
    MigrationRoundTrip(String mode) {
        this.mode = mode;
    }

    void run(ExternalDcs dcs, boolean failsafe, Path directory) throws Exception {
        // Keep the cluster name short, because it becomes part of PostgreSQL's Unix socket path.
        String name = "mixed-" + dcs.section().charAt(0) + "-" + mode + "-" + failsafe;
        try (ClusterHarness harness = inMode(
                        ClusterHarness.create(name, mode.equals("quorum") ? 3 : 2, MixedClusterIT.TIMERS), mode)
                .withDynamic("failsafe_mode", failsafe)
                .withDcs(dcs.section(), dcs.settings())) {
            try {
                move(harness, new PatroniCtl(directory.resolve("ctl"), "demo", dcs));
            } finally {
                patronis.values().forEach(PatroniAgent::close);
            }
        }
    }

    private void move(ClusterHarness harness, PatroniCtl ctl) throws Exception {
        for (DemoNode node : harness.nodes()) {
            patronis.put(node, PatroniAgent.start(harness, node));
            harness.leader();
        }
        harness.awaitAllStreaming();
        harness.startWriters();
        if (mode.equals("off")) {
            harness.allowLostTail("an asynchronous primary is killed");
        }
        DemoNode theirs = settle(harness);
        for (DemoNode node : harness.nodesExcept(theirs)) {
            replace(harness, ctl, node);
        }
        for (DemoNode next : List.of(harness.nodesExcept(theirs).get(0), theirs)) {
            settle(harness);
            ctl.switchOver(harness, next);
        }
        assertThat(settle(harness)).isEqualTo(theirs);

        mayHaveLostRows = mode.equals("off");
        patronis.remove(theirs).kill();
        harness.killPostgres(theirs);
        DemoNode ours = harness.awaitLeaderOtherThan(theirs);
        harness.start(theirs);
        settle(harness);
        for (DemoNode node : harness.nodesExcept(ours)) {
            replace(harness, ctl, node);
        }
        // Replace the leader's agent too: first with Patroni, then with pgregent again.
        for (int i = 0; i < 2; i++) {
            replace(harness, ctl, ours);
            assertThat(settle(harness)).isEqualTo(ours);
        }

        harness.killAgentAndPostgres(ours);
        harness.killGuard(ours);
        harness.awaitLeaderOtherThan(ours);
        patronis.put(ours, PatroniAgent.start(harness, ours));
        settle(harness);
    }

    private DemoNode settle(ClusterHarness harness) throws Exception {
        harness.awaitAllStreaming();
        awaitVoters(
                harness,
                Map.of("quorum", "/quorum", "off", "/async").getOrDefault(mode, "/sync"),
                harness.nodes().size() - 1);
        return mayHaveLostRows ? SyncSteps.awaitWrites(harness) : assertNoRowIsLost(harness);
    }

    /** Replaces Patroni with pgregent on the node, or the reverse, following docs/coming-from-patroni.md. */
    private void replace(ClusterHarness harness, PatroniCtl ctl, DemoNode node) throws Exception {
        String started = harness.awaitValue(node, OperationsIT.START_TIME_QUERY);
        ctl.run("pause", "--wait");
        OperationsIT.awaitStatusField(harness, "pause", true);
        if (patronis.containsKey(node)) {
            patronis.remove(node).stop();
            harness.start(node);
        } else {
            assertThat(harness.terminate(node)).isZero();
            patronis.put(node, PatroniAgent.start(harness, node));
        }
        OperationsIT.awaitStatusField(harness, "pause", true);
        harness.awaitAllStreaming();
        ctl.run("resume", "--wait");
        OperationsIT.awaitStatusField(harness, "pause", false);
        assertThat(harness.awaitValue(node, OperationsIT.START_TIME_QUERY)).isEqualTo(started);
    }
}
