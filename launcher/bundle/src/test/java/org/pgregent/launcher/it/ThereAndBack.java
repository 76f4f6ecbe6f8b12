package org.pgregent.launcher.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.launcher.it.SyncSteps.assertNoRowIsLost;
import static org.pgregent.launcher.it.SyncSteps.awaitVoters;
import static org.pgregent.launcher.it.SyncSteps.inMode;

import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.pgregent.launcher.demo.DemoNode;

/** A cluster moves from Patroni to this agent and back, with writes running, and with switchovers and failovers in both directions. */
final class ThereAndBack {

    private final Map<DemoNode, PatroniAgent> patronis = new HashMap<>();
    private final String mode;

    /** A failover without synchronous mode may lose the last rows. */
    private boolean mayHaveLostRows;

    /** @param mode off, on, strict or quorum */
    ThereAndBack(String mode) {
        this.mode = mode;
    }

    void run(ExternalStore store, boolean failsafe, Path folder) throws Exception {
        // Short, because it is part of the path of PostgreSQL's socket.
        String name = "mixed-" + store.section().charAt(0) + "-" + mode + "-" + failsafe;
        try (ClusterHarness harness = inMode(
                        ClusterHarness.create(name, mode.equals("quorum") ? 3 : 2, MixedClusterIT.TIMERS), mode)
                .withDynamic("failsafe_mode", failsafe)
                .withStore(store.section(), store.settings())) {
            try {
                move(harness, new PatroniCtl(folder.resolve("ctl"), "demo", store));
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
        harness.awaitWhole();
        harness.startWriters();
        DemoNode theirs = settle(harness);
        for (DemoNode node : harness.nodesBut(theirs)) {
            replace(harness, ctl, node);
        }
        for (DemoNode next : List.of(harness.nodesBut(theirs).get(0), theirs)) {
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
        for (DemoNode node : harness.nodesBut(ours)) {
            replace(harness, ctl, node);
        }
        // The leader's agent too, in both directions.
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
        harness.awaitWhole();
        awaitVoters(
                harness,
                Map.of("quorum", "/quorum", "off", "/async").getOrDefault(mode, "/sync"),
                harness.nodes().size() - 1);
        return mayHaveLostRows ? SyncSteps.awaitWrites(harness) : assertNoRowIsLost(harness);
    }

    /** By an agent of the other kind, as docs/coming-from-patroni.md says. */
    private void replace(ClusterHarness harness, PatroniCtl ctl, DemoNode node) throws Exception {
        String started = harness.answer(node, OperationsIT.STARTED);
        ctl.run("pause", "--wait");
        OperationsIT.await(harness, "pause", true);
        if (patronis.containsKey(node)) {
            patronis.remove(node).stop();
            harness.start(node);
        } else {
            assertThat(harness.terminate(node)).isZero();
            patronis.put(node, PatroniAgent.start(harness, node));
        }
        OperationsIT.await(harness, "pause", true);
        harness.awaitWhole();
        ctl.run("resume", "--wait");
        OperationsIT.await(harness, "pause", false);
        assertThat(harness.answer(node, OperationsIT.STARTED)).isEqualTo(started);
    }
}
