package org.pgregent.launcher.it;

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
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.launcher.demo.DemoNode;

/** Makes the embedded quorum fail, and all agents at once, one after the other on running clusters. */
@Tag("long")
@Timeout(900)
class QuorumFaultsIT {

    private static final Duration PATIENCE = Duration.ofSeconds(60);

    private static final String SYSTEM_ID = "SELECT system_identifier FROM pg_control_system()";

    @Test
    void partsOfTheQuorumAndWholeClustersComeBackWithEverything() throws Exception {
        try (ClusterHarness harness = ClusterHarness.running("quorum-parts", 3)) {
            DemoNode leader = harness.leader();
            harness.execute(leader, "CREATE TABLE kept AS SELECT 42 AS x");
            harness.startWriters();
            harness.await(
                    "acknowledgements", () -> harness.writer(leader).acks().size() >= 100);

            onePartOfTheQuorumMayBeLost(harness, leader);
            withTwoPartsLostThePrimaryTakesNoWritesAndGoesOnByItselfWhenOneReturns(harness, harness.leader());
            allKilledAtOnceComeBackWithEverything(harness, harness.leader());
            allToldToEndAtOnceEndWithZero(harness);
        }
    }

    private static void onePartOfTheQuorumMayBeLost(ClusterHarness harness, DemoNode leader) throws Exception {
        DemoNode other = harness.nodesBut(leader).get(0);
        long killed = System.nanoTime();
        harness.killAgentAndPostgres(other);

        harness.awaitWritesOn(leader, killed + ClusterHarness.PAST_ANY_LEASE_NANOS);
        assertThat(harness.leader()).isEqualTo(leader);
        assertThat(harness.isStandby(leader)).isFalse();
        harness.start(other);
        harness.awaitWhole();
        assertThat(harness.leader()).isEqualTo(leader);
    }

    private static void withTwoPartsLostThePrimaryTakesNoWritesAndGoesOnByItselfWhenOneReturns(
            ClusterHarness harness, DemoNode leader) throws Exception {
        List<DemoNode> others = harness.nodesBut(leader);
        for (DemoNode other : others) {
            harness.killAgentAndPostgres(other);
        }
        harness.await(
                "the primary is read-only", () -> harness.isInRecovery(leader).equals(Optional.of(true)));
        int acknowledged = harness.writer(leader).acks().size();
        TimeUnit.SECONDS.sleep(3);
        assertThat(harness.writer(leader).acks()).as("no write got through").hasSize(acknowledged);

        long returned = System.nanoTime();
        harness.start(others.get(0));
        DemoNode next = leaderThatWrites(harness, returned);
        assertThat(harness.nodesBut(others.get(1))).contains(next);
        harness.start(others.get(1));
        harness.awaitWhole();
    }

    private static DemoNode leaderThatWrites(ClusterHarness harness, long since) throws Exception {
        DemoNode[] found = new DemoNode[1];
        harness.await("somebody takes writes", () -> harness.nodes().stream()
                .filter(node -> harness.writer(node).firstAfter(since).isPresent())
                .findFirst()
                .map(node -> found[0] = node)
                .isPresent());
        return found[0];
    }

    private static void allKilledAtOnceComeBackWithEverything(ClusterHarness harness, DemoNode leader)
            throws Exception {
        harness.awaitWritesOn(leader, System.nanoTime());
        for (DemoNode node : harness.nodes()) {
            harness.killAgent(node);
        }
        for (DemoNode node : harness.nodes()) {
            harness.killPostgres(node);
        }
        // The processes are not killed at the same instant.
        // Only rows that were acknowledged before all were dead must survive.
        int acknowledged = harness.writer(leader).acks().size();
        long restarted = System.nanoTime();
        harness.cluster().startAll();
        harness.awaitWhole();

        DemoNode next = harness.leader();
        if (next.equals(leader)) {
            String rows = harness.answer(next, "SELECT count(*) FROM acks WHERE node = '" + leader.name() + "'");
            assertThat(Integer.parseInt(rows)).isGreaterThanOrEqualTo(acknowledged);
        }
        harness.awaitWritesOn(next, restarted);
        if (!next.equals(leader)) {
            harness.assertOneAfterTheOther(leader, next, restarted);
        }
    }

    private static void allToldToEndAtOnceEndWithZero(ClusterHarness harness) throws Exception {
        for (DemoNode node : harness.nodes()) {
            harness.cluster().signalAgent(node, "TERM");
        }
        for (DemoNode node : harness.nodes()) {
            Process agent = harness.cluster().agent(node).orElseThrow();
            assertThat(agent.waitFor(ClusterHarness.PATIENCE.toSeconds(), TimeUnit.SECONDS))
                    .as(node.name() + " ended")
                    .isTrue();
            assertThat(agent.exitValue()).as(node.name()).isZero();
            assertThat(harness.cluster().isPostgresAlive(node)).isFalse();
        }
        harness.cluster().startAll();
        harness.awaitWhole();
        assertThat(harness.answer(harness.leader(), "SELECT x FROM kept")).isEqualTo("42");
    }

    @Test
    void theLossOfTheStoresDataCausesNoSecondPrimary() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("store-forgets", 3, ClusterHarness.STEADY)
                .withOpenStore()
                .started()) {
            anAgentThatComesBackBesideAPrimaryWithoutGuardAndQuorumStopsIt(harness, harness.leader());
            whenTheStoreHasLostAllDataTheClusterIsRegisteredAgainAndNotMadeAnew(harness, harness.leader());
            harness.startWriters();
            aLockFreedByHandLetsNobodyLeadBesideThePrimary(harness, harness.leader());
            aStoreThatForgotItsLeaderLetsNobodyLeadBesideThePrimary(harness, harness.leader());
        }
    }

    /** The guard is dead and the store does not answer, so the restarted agent cannot find out how long its primary may write. */
    private static void anAgentThatComesBackBesideAPrimaryWithoutGuardAndQuorumStopsIt(
            ClusterHarness harness, DemoNode leader) throws Exception {
        long postmaster = harness.cluster().postmasterPid(leader).orElseThrow();
        for (DemoNode other : harness.nodesBut(leader)) {
            harness.freezeAgent(other);
        }
        harness.killAgent(leader);
        harness.killGuard(leader);

        harness.start(leader);

        harness.await("the primary of the former agent is stopped", () -> ClusterHarness.isDead(postmaster));
        harness.awaitInLog(leader, "no guard has a deadline for it");
        for (DemoNode other : harness.nodesBut(leader)) {
            harness.thawAgent(other);
        }
        harness.awaitWhole();
    }

    private static void whenTheStoreHasLostAllDataTheClusterIsRegisteredAgainAndNotMadeAnew(
            ClusterHarness harness, DemoNode leader) throws Exception {
        harness.execute(leader, "CREATE TABLE kept AS SELECT 42 AS x");
        String systemId = harness.answer(leader, SYSTEM_ID);
        for (DemoNode node : harness.nodes()) {
            // Every node that leads later must have this row.
            assertThat(harness.answer(node, "SELECT x FROM kept")).isEqualTo("42");
        }

        for (DemoNode node : harness.nodes()) {
            harness.killAgent(node);
        }
        for (DemoNode node : harness.nodes()) {
            wipe(node.folder().resolve("quorum"));
        }
        harness.cluster().startAll();
        harness.awaitWhole();

        for (DemoNode node : harness.nodes()) {
            assertThat(harness.answer(node, SYSTEM_ID)).isEqualTo(systemId);
            assertThat(harness.answer(node, "SELECT x FROM kept")).isEqualTo("42");
        }
    }

    private static void wipe(Path folder) throws Exception {
        List<Path> all;
        try (Stream<Path> walk = Files.walk(folder)) {
            all = new ArrayList<>(walk.filter(p -> !p.equals(folder)).toList());
        }
        java.util.Collections.reverse(all);
        for (Path path : all) {
            Files.delete(path);
        }
    }

    /** An operator deletes only the leader key. The old leader's member key still says that its PostgreSQL may write. */
    private static void aLockFreedByHandLetsNobodyLeadBesideThePrimary(ClusterHarness harness, DemoNode old)
            throws Exception {
        harness.awaitWritesOn(old, System.nanoTime());
        try (Dcs store = harness.store()) {
            store.readAll("/service/demo", PATIENCE);
            long killed = System.nanoTime();
            harness.killAgent(old);
            store.delete("/service/demo/leader", Expect.anything(), PATIENCE);

            DemoNode next = harness.awaitLeaderOtherThan(old);
            assertThat(harness.cluster().isPostgresAlive(old)).isFalse();
            harness.awaitWritesOn(next, killed);
            harness.assertOneAfterTheOther(old, next, killed);
        }
        harness.start(old);
        harness.awaitWhole();
    }

    /**
     * The store has lost all keys, and the cluster is registered again. The old primary may write until its former lease would
     * have ended, so the others must wait for that.
     */
    private static void aStoreThatForgotItsLeaderLetsNobodyLeadBesideThePrimary(ClusterHarness harness, DemoNode old)
            throws Exception {
        harness.awaitWritesOn(old, System.nanoTime());
        try (Dcs store = harness.store()) {
            // Connects before the agent is killed, because that agent's server of the quorum dies with it.
            store.readAll("/service/demo", PATIENCE);

            long killed = System.nanoTime();
            harness.killAgent(old);
            List<String> keys = new ArrayList<>(
                    store.readAll("/service/demo", PATIENCE).entries().keySet());
            keys.removeIf(key -> key.endsWith("/initialize"));
            // Deletes the leader key last.
            // If other keys were still there, this would be the case where an operator deletes only the leader key.
            keys.sort(Comparator.comparing(key -> key.endsWith("/leader")));
            for (String key : keys) {
                store.delete(key, Expect.anything(), PATIENCE);
            }

            DemoNode next = harness.awaitLeaderOtherThan(old);
            assertThat(harness.cluster().isPostgresAlive(old)).isFalse();
            harness.awaitWritesOn(next, killed);
            harness.assertOneAfterTheOther(old, next, killed);
        }
    }
}
