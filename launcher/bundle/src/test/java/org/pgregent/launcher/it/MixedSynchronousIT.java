package org.pgregent.launcher.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.launcher.it.SyncSteps.assertNoRowIsLost;
import static org.pgregent.launcher.it.SyncSteps.awaitVoters;
import static org.pgregent.launcher.it.SyncSteps.inMode;

import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.pgregent.launcher.demo.DemoNode;

/** A cluster in a synchronous mode moves from Patroni to this agent and back, with writes running; once with failsafe mode. */
@Tag("long")
@Timeout(1100)
class MixedSynchronousIT {

    private final Map<DemoNode, PatroniAgent> patronis = new HashMap<>();

    @TempDir
    Path folder;

    @ParameterizedTest
    @CsvSource({"on, false", "strict, false", "quorum, false", "on, true"})
    void eachKindTakesOverFromTheOther(String mode, boolean failsafe) throws Exception {
        boolean quorum = mode.equals("quorum");
        try (ExternalStore store = new EtcdClusterIT().open(folder);
                ClusterHarness harness = inMode(
                                ClusterHarness.create(
                                        "mixed-" + mode + "-" + failsafe, quorum ? 3 : 2, MixedClusterIT.TIMERS),
                                mode)
                        .withDynamic("failsafe_mode", failsafe)
                        .withStore(store.section(), store.settings())) {
            try {
                thereAndBack(
                        harness, new PatroniCtl(folder.resolve("ctl"), "demo", store), quorum ? "/quorum" : "/sync");
            } finally {
                patronis.values().forEach(PatroniAgent::close);
            }
        }
    }

    private void thereAndBack(ClusterHarness harness, PatroniCtl ctl, String voters) throws Exception {
        for (DemoNode node : harness.nodes()) {
            patronis.put(node, PatroniAgent.start(harness, node));
            harness.leader();
        }
        harness.awaitWhole();
        harness.startWriters();
        DemoNode theirs = settle(harness, voters);
        for (DemoNode node : harness.nodesBut(theirs)) {
            replace(harness, ctl, node);
        }
        for (DemoNode next : List.of(harness.nodesBut(theirs).get(0), theirs)) {
            settle(harness, voters);
            ctl.switchOver(harness, next);
        }
        assertThat(settle(harness, voters)).isEqualTo(theirs);

        patronis.remove(theirs).kill();
        harness.killPostgres(theirs);
        DemoNode ours = harness.awaitLeaderOtherThan(theirs);
        harness.start(theirs);
        settle(harness, voters);
        for (DemoNode node : harness.nodesBut(ours)) {
            replace(harness, ctl, node);
        }
        // The leader's agent too, in both directions.
        for (int i = 0; i < 2; i++) {
            replace(harness, ctl, ours);
            assertThat(settle(harness, voters)).isEqualTo(ours);
        }

        harness.killAgentAndPostgres(ours);
        harness.killGuard(ours);
        harness.awaitLeaderOtherThan(ours);
        patronis.put(ours, PatroniAgent.start(harness, ours));
        settle(harness, voters);
    }

    private static DemoNode settle(ClusterHarness harness, String voters) throws Exception {
        harness.awaitWhole();
        awaitVoters(harness, voters, harness.nodes().size() - 1);
        return assertNoRowIsLost(harness);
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
