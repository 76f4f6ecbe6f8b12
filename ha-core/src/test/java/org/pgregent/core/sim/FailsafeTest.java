package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.pgregent.core.port.Failsafe;

/** Failsafe mode in situations that are made for it. The invariants are checked all the time. */
class FailsafeTest {

    private static final long SECOND = 1_000_000_000L;
    private static final long SEED = 1;
    private static final String MODE = "off,failsafe";
    private static final Setup USUAL = Setup.quiet(SEED, MODE, 30, 2, 5, 0);

    private SimCluster cluster;
    private SimNode leader;
    private List<SimNode> replicas;

    @ParameterizedTest
    @CsvSource({
        "4,1,1,1",
        "5,1,2,1",
        "8,2,2,1",
        "12,1,5,6",
        "20,14,3,0",
        "20,1,9,10",
        "30,10,10,0",
        "30,10,10,15",
        "90,30,30,0"
    })
    void anOutageCostsNoWrite(int ttl, int loopWait, int retryTimeout, int slack) {
        play(Setup.quiet(SEED, MODE, ttl, loopWait, retryTimeout, slack), Mutant.NONE, () -> {
            // From here on the end of any PostgreSQL breaks an invariant.
            cluster.ledger().settled();
            int outage = Math.max(40, 2 * ttl);
            for (int i = 0; i < 6; i++) {
                if (i % 3 == 0) {
                    cut(leader, cluster.network().store(), outage);
                } else {
                    cluster.store().beginOutage(in(outage), i % 3 == 1);
                }
                run(outage + loopWait + retryTimeout + 3.37);
                assertThat(cluster.primary()).contains(leader);
                assertThat(cluster.missing()).isEmpty();
            }
        });
    }

    /** Every other renewal is too late, so a failsafe round comes between any two HA cycles that reach the DCS. */
    @Test
    void aSlowDcsLeavesTimeToReplaceASynchronousStandby() {
        play(Setup.quiet(SEED, "on,no-strict,failsafe", 5, 1, 1, 1), Mutant.NONE, () -> {
            cluster.faults().slowStore(340_000_000, in(300));
            run(20);
            String before = cluster.store().text(SimCluster.BASE + "/sync").orElseThrow();
            SimNode voter = replicas.stream().filter(node -> before.contains(node.name())).findFirst().orElseThrow();

            voter.postgres().diskFullUntil = in(300);
            run(120);

            assertThat(cluster.primary()).contains(leader);
            assertThat(cluster.store().text(SimCluster.BASE + "/sync").orElseThrow()).doesNotContain(voter.name());
        });
    }

    @Test
    void thePrimaryStopsWithinTheLastAcceptanceWhenAMemberIsAway() {
        needs(FailsafeMutants.SILENCE, () -> {
            leadWithoutTheKey();
            replicas.get(0).crashMachine();
            run(26);
            Optional<SimNode> soon = cluster.primary();
            run(30);
            assertThat(soon).isEmpty();
        });
    }

    @Test
    void theMembersWaitForTheGuardOfAFrozenAgent() {
        needs(FailsafeMutants.UNBOUND, () -> {
            leadWithoutTheKey();
            leader.process().orElseThrow().freezeUntil(in(100));
            anotherLeadsAfter(38);
        });
    }

    @Test
    void anAcceptanceOutlivesTheAgent() {
        needs(FailsafeMutants.FORGETS, () -> {
            leadWithoutTheKey();
            leader.crashAgent();
            replicas.forEach(SimNode::crashAgent);
            // Otherwise a new agent waits for the node that its PostgreSQL followed, bound or not.
            replicas.forEach(replica -> replica.postgres().upstream = Optional.empty());
            run(1);
            replicas.forEach(SimNode::startAgent);
            anotherLeadsAfter(38);
        });
    }

    @Test
    void theShortestTtlCounts() {
        needs(FailsafeMutants.OWN_TTL, () -> {
            leadWithoutTheKey();
            cluster.operator().changeTtl(20);
            run(30);
            leader.crashAgent();
            anotherLeadsAfter(28);
        });
    }

    @Test
    void aNodeOutsideTheKeyDoesNotLeadEvenIfTheModeIsSwitchedOff() {
        needs(FailsafeMutants.OUTSIDER, () -> {
            replicas.forEach(SimNode::crashMachine);
            run(40);
            leadWithoutTheKey();
            replicas.forEach(SimNode::startAgent);
            run(50);
            cluster.operator().failsafeMode(false);
            run(50);
            assertThat(cluster.primary()).contains(leader);
            cluster.network().heal();
            run(20);
            assertThat(cluster.store().text(SimCluster.BASE + "/failsafe")).isEmpty();
        });
    }

    @Test
    void aMemberOfSyncStaysInTheKey() {
        Setup strict = Setup.quiet(SEED, "on,strict,failsafe", 30, 2, 5, 0);
        play(strict, Mutant.NONE, () -> {
            for (SimNode replica : replicas) {
                replica.crashMachine();
                run(40);
            }
            assertThat(replicas).filteredOn(cluster.failsafe()::isOutside).containsExactly(replicas.get(0));
        });
    }

    @Test
    void aSwitchoverAfterAnOutageDoesNotWaitForTheAcceptancesToEnd() {
        play(USUAL, Mutant.NONE, () -> {
            leadWithoutTheKey();
            cluster.network().heal();
            run(6);
            cluster.store().operatorWrites(SimCluster.BASE + "/failover", "{\"leader\":\"" + leader.name() + "\"}");
            anotherLeadsAfter(10);
        });
    }

    /** Once the promotion is decided, the member refuses, although its PostgreSQL is still a replica. */
    @Test
    void aMemberThatIsBeingPromotedRefuses() {
        play(USUAL, Mutant.NONE, () -> {
            SimNode next = replicas.get(0);
            replicas.get(1).crashMachine();
            leader.crashMachine();
            for (int i = 0; i < 60_000 && !next.says("promoted self"); i++) {
                run(0.001);
            }
            assertThat(next.said()).contains("promoted self");
            assertThat(next.postgres().acceptsWrites()).isFalse();
            assertThat(next.agent().orElseThrow().accept(new Failsafe.Call(leader.localName(), "", "", Map.of())))
                    .isEmpty();
        });
    }

    /** With a ttl of 4 s, a slow write of the member key and a full sleep after it left no time for a round. */
    @Test
    void aSlowPassShortensTheSleepAfterIt() {
        assertThat(SimulationTest.of(2_000_461).mode(MODE).run().violation()).isEmpty();
    }

    private void leadWithoutTheKey() {
        cut(leader, cluster.network().store(), 1000);
        run(45);
        assertThat(cluster.store().holder().map(SimStore.Holder::node)).isEmpty();
        assertThat(cluster.primary()).contains(leader);
    }

    private void anotherLeadsAfter(int seconds) {
        run(seconds);
        assertThat(cluster.primary()).get().isIn(replicas);
    }

    /** The story ends well, and breaks the mutant's invariant with the mutant. */
    private void needs(Mutant mutant, Runnable story) {
        play(USUAL, Mutant.NONE, story);
        assertThatThrownBy(() -> play(USUAL, mutant, story))
                .isInstanceOfSatisfying(Violation.class, broken -> assertThat(broken.invariant())
                        .isEqualTo(mutant.invariant()));
    }

    private void play(Setup setup, Mutant mutant, Runnable story) {
        cluster = new SimCluster(setup, mutant.agents()::apply, mutant, true);
        try {
            cluster.begin();
            run(40 + 3.0 * setup.loopWait().toSeconds());
            assertThat(cluster.missing()).isEmpty();
            leader = cluster.primary().orElseThrow();
            replicas = cluster.nodes().stream().filter(node -> node != leader).toList();
            story.run();
        } finally {
            cluster.scheduler().close();
        }
    }

    private void cut(SimNode node, int other, int seconds) {
        cluster.network().cut(node.index(), other, in(seconds));
        cluster.network().cut(other, node.index(), in(seconds));
    }

    private long in(double seconds) {
        return cluster.scheduler().now() + (long) (seconds * SECOND);
    }

    private void run(double seconds) {
        cluster.scheduler().runUntil(in(seconds));
    }
}
