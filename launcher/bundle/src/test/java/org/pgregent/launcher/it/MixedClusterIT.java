package org.pgregent.launcher.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;

/**
 * Moves a cluster from Patroni to this agent as docs/coming-from-patroni.md describes: one node at a time, with the same
 * configuration file, data folder and store. In between, each kind of agent hands over to the other, and takes over when the
 * other dies.
 */
@Tag("long")
@Timeout(900)
class MixedClusterIT {

    /**
     * The shortest ttl that Patroni accepts, with the longest retry_timeout that fits: if the store does not answer for that
     * long, a Patroni leader steps down.
     */
    static final LocalCluster.Timers TIMERS = new LocalCluster.Timers(20, 1, 9);

    @TempDir
    Path folder;

    @Test
    void oneAgentAtATime() throws Exception {
        try (ExternalStore store = new EtcdClusterIT().open(folder);
                ClusterHarness harness =
                        ClusterHarness.create("mixed", 2, TIMERS).withStore(store.section(), store.settings())) {
            DemoNode one = harness.nodes().get(0);
            DemoNode two = harness.nodes().get(1);
            PatroniCtl ctl = new PatroniCtl(folder.resolve("ctl"), "demo", store);
            try (PatroniAgent first = PatroniAgent.start(harness, one)) {
                harness.await("a leader", () -> harness.client().leader().isPresent());
                isLeftAlone(harness, one);
                try (PatroniAgent second = PatroniAgent.start(harness, two)) {
                    harness.awaitWhole();
                    harness.startWriters();
                    isReplaced(harness, ctl, second);
                }
                eachKindHandsOverToTheOther(harness, ctl, one, two);
                ofEachKindOneDies(harness, first, two);
            }
            harness.start(one);
            harness.awaitWhole();
            assertThat(ctl.run("list", "-f", "tsv").lines()).hasSize(3);
        }
    }

    /**
     * The cluster has synchronous mode, a physical slot, and a logical slot, which this version does not support.
     * The primary must go on as before when its agent is replaced
     * and when the pause ends.
     */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aPrimaryGoesOnThoughItsClusterHasASynchronousMode(boolean allAtOnce) throws Exception {
        try (ExternalStore store = new EtcdClusterIT().open(folder);
                ClusterHarness harness = ClusterHarness.create("modes", 2, TIMERS)
                        .withDynamic("synchronous_mode", true)
                        .withDynamic(
                                "slots",
                                Map.of(
                                        "barman",
                                        Map.of("type", "physical"),
                                        "changes",
                                        Map.of("database", "postgres", "plugin", "pgoutput")))
                        .withStore(store.section(), store.settings())) {
            DemoNode one = harness.nodes().get(0);
            DemoNode two = harness.nodes().get(1);
            PatroniCtl ctl = new PatroniCtl(folder.resolve("ctl"), "demo", store);
            String names = "SHOW synchronous_standby_names";
            String slot = "SELECT slot_name FROM pg_replication_slots WHERE slot_name = 'barman'";
            String started;
            try (PatroniAgent first = PatroniAgent.start(harness, one)) {
                harness.await("a leader", () -> harness.client().leader().isPresent());
                try (PatroniAgent second = PatroniAgent.start(harness, two)) {
                    harness.awaitWhole();
                    harness.await("synchronous replication", () -> !harness.answer(one, names)
                            .isEmpty());
                    assertThat(harness.answer(one, slot)).isEqualTo("barman");
                    started = harness.answer(one, OperationsIT.STARTED);
                    ctl.run("pause", "--wait");
                    OperationsIT.await(harness, "pause", true);
                    second.stop();
                }
                if (!allAtOnce) {
                    harness.start(two);
                    ctl.run("resume", "--wait");
                    OperationsIT.await(harness, "pause", false);
                    harness.awaitWhole();
                    ctl.run("pause", "--wait");
                    OperationsIT.await(harness, "pause", true);
                }
                first.stop();
            }
            harness.start(one);
            if (allAtOnce) {
                harness.start(two);
            }
            for (DemoNode node : harness.nodes()) {
                harness.await(
                        "our agent",
                        () -> harness.client().status(node, "/regent/explain").equals(Optional.of(200)));
            }
            ctl.run("resume", "--wait");
            OperationsIT.await(harness, "pause", false);
            harness.awaitWhole();
            harness.awaitInLog(one, "ERROR: slots", "comes with a later version");
            // Longer than a lease. If the agent wrongly stopped PostgreSQL or dropped the slot,
            // it would have done so by now.
            TimeUnit.SECONDS.sleep(TIMERS.ttl() + 5);
            assertThat(harness.leader()).isEqualTo(one);
            assertThat(harness.answer(one, OperationsIT.STARTED)).isEqualTo(started);
            assertThat(harness.answer(one, names)).isNotEmpty();
            assertThat(harness.answer(one, slot)).isEqualTo("barman");
        }
    }

    /** An operator starts this agent while Patroni still runs for the same node, with the same file and data folder. */
    private static void isLeftAlone(ClusterHarness harness, DemoNode node) throws Exception {
        String started = harness.answer(node, OperationsIT.STARTED);
        harness.start(node);
        Process ours = harness.cluster().agent(node).orElseThrow();
        harness.await("our agent's end", () -> !ours.isAlive());
        assertThat(ours.exitValue()).as(harness.logsOf(node)).isEqualTo(1);
        assertThat(harness.answer(node, OperationsIT.STARTED)).isEqualTo(started);
        assertThat(harness.isStandby(node)).isFalse();
    }

    private static void isReplaced(ClusterHarness harness, PatroniCtl ctl, PatroniAgent patroni) throws Exception {
        DemoNode node = patroni.node();
        String started = harness.answer(node, OperationsIT.STARTED);
        ctl.run("pause", "--wait");
        // Patroni waits for one loop only.
        OperationsIT.await(harness, "pause", true);
        patroni.stop();
        harness.start(node);
        harness.await(
                "our agent",
                () -> harness.client().status(node, "/regent/explain").equals(Optional.of(200)));
        ctl.run("resume", "--wait");
        harness.awaitWhole();
        assertThat(harness.answer(node, OperationsIT.STARTED))
                .as("PostgreSQL on " + node.name() + " went on")
                .isEqualTo(started);
    }

    private static void eachKindHandsOverToTheOther(
            ClusterHarness harness, PatroniCtl ctl, DemoNode patroni, DemoNode ours) throws Exception {
        for (DemoNode next : new DemoNode[] {ours, patroni}) {
            DemoNode old = harness.leader();
            long since = System.nanoTime();
            ctl.switchOver(harness, next);
            harness.awaitWritesOn(next, since);
            System.out.printf(
                    "MEASURED mixed: no writes for %.2f s from %s to %s%n",
                    harness.assertOneAfterTheOther(old, next, since) / 1e9, old.name(), next.name());
            harness.awaitWhole();
        }
    }

    private static void ofEachKindOneDies(ClusterHarness harness, PatroniAgent patroni, DemoNode ours)
            throws Exception {
        DemoNode theirs = patroni.node();
        long since = System.nanoTime();
        patroni.kill();
        harness.killPostgres(theirs);
        harness.awaitWritesOn(ours, since);
        harness.assertOneAfterTheOther(theirs, ours, since);

        try (PatroniAgent again = PatroniAgent.start(harness, theirs)) {
            harness.awaitWhole();
            long then = System.nanoTime();
            harness.killAgentAndPostgres(ours);
            harness.awaitWritesOn(theirs, then);
            harness.assertOneAfterTheOther(ours, theirs, then);
            harness.start(ours);
            harness.awaitWhole();
            again.stop();
        }
        harness.awaitLeaderOtherThan(theirs);
    }
}
