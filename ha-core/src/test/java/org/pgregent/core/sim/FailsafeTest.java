package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.pgregent.core.port.Failsafe;

/** Tests failsafe mode in hand-written scenarios. The simulator checks its invariants throughout. */
@Tag("simulator")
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
    void thePrimaryKeepsRunningDuringADcsOutage(int ttl, int loopWait, int retryTimeout, int slack) {
        runScenario(Setup.quiet(SEED, MODE, ttl, loopWait, retryTimeout, slack), Mutant.NONE, () -> {
            // Declare the cluster stable: from here on, the simulator fails the test if any postmaster exits.
            cluster.ledger().settled();
            int outage = Math.max(40, 2 * ttl);
            for (int i = 0; i < 6; i++) {
                if (i % 3 == 0) {
                    cut(leader, cluster.network().dcs(), outage);
                } else {
                    cluster.dcs().beginOutage(in(outage), i % 3 == 1);
                }
                run(outage + loopWait + retryTimeout + 3.37);
                assertThat(cluster.primary()).contains(leader);
                assertThat(cluster.healthProblem()).isEmpty();
            }
        });
    }

    /**
     * The DCS is so slow that every second lease renewal is too late, and the primary repeatedly falls back to sending
     * {@code POST /failsafe} to the members. It must still find time to replace a failed synchronous standby in the
     * /sync key.
     */
    @Test
    void aSlowDcsLeavesTimeToReplaceASynchronousStandby() {
        runScenario(Setup.quiet(SEED, "on,no-strict,failsafe", 5, 1, 1, 1), Mutant.NONE, () -> {
            cluster.faults().slowDcs(340_000_000, in(300));
            run(20);
            String before = cluster.dcs().text(SimCluster.BASE + "/sync").orElseThrow();
            SimNode synchronousStandby = replicas.stream()
                    .filter(node -> before.contains(node.name()))
                    .findFirst()
                    .orElseThrow();

            synchronousStandby.postgres().diskFullUntil = in(300);
            run(120);

            assertThat(cluster.primary()).contains(leader);
            assertThat(cluster.dcs().text(SimCluster.BASE + "/sync").orElseThrow())
                    .doesNotContain(synchronousStandby.name());
        });
    }

    @Test
    void thePrimaryStopsBeforeTheAcceptanceOfACrashedMemberExpires() {
        assertDetects(FailsafeMutants.SILENCE, () -> {
            leadWithoutTheKey();
            replicas.get(0).crashMachine();
            run(26);
            Optional<SimNode> soon = cluster.primary();
            run(30);
            assertThat(soon).isEmpty();
        });
    }

    /**
     * During a DCS outage, one member answers {@code POST /failsafe} late, and the primary's guard process dies before
     * the agent has evaluated that answer. The restarted guard must not kill the primary, because all members have
     * accepted it.
     */
    @Test
    void aRestartedGuardDoesNotStopAnAcceptedPrimary() {
        runScenario(Setup.quiet(SEED, MODE, 25, 2, 5, 10), Mutant.NONE, () -> {
            leadWithoutTheKey();
            for (int i = 0; i < 30; i++) {
                replicas.get(0).process().orElseThrow().freezeUntil(in(4));
                run(4.5);
                leader.guard().terminate();
                run(20 + i * 0.37);
                assertThat(cluster.primary()).contains(leader);
            }
        });
    }

    @Test
    void theMembersWaitForTheGuardOfAFrozenAgent() {
        assertDetects(FailsafeMutants.UNBOUND, () -> {
            leadWithoutTheKey();
            leader.process().orElseThrow().freezeUntil(in(100));
            anotherLeadsAfter(38);
        });
    }

    @Test
    void anAcceptanceSurvivesAnAgentRestart() {
        assertDetects(FailsafeMutants.FORGETS, () -> {
            leadWithoutTheKey();
            leader.crashAgent();
            replicas.forEach(SimNode::crashAgent);
            // Make the standbys forget their upstream. A restarted agent waits for its former upstream anyway, which
            // would hide whether it remembers its failsafe promise not to be promoted.
            replicas.forEach(replica -> replica.postgres().upstream = Optional.empty());
            run(1);
            replicas.forEach(SimNode::startAgent);
            anotherLeadsAfter(38);
        });
    }

    @Test
    void thePrimaryUsesTheShortestAcceptedTtl() {
        assertDetects(FailsafeMutants.OWN_TTL, () -> {
            leadWithoutTheKey();
            cluster.operator().changeTtl(20);
            run(30);
            leader.crashAgent();
            anotherLeadsAfter(28);
        });
    }

    @Test
    void aNodeNotInTheFailsafeKeyIsNotPromotedEvenIfFailsafeModeIsDisabled() {
        assertDetects(FailsafeMutants.OUTSIDER, () -> {
            replicas.forEach(SimNode::crashMachine);
            run(40);
            leadWithoutTheKey();
            // A primary that answers would prevent the election by itself.
            replicas.forEach(replica -> cut(leader, replica.index(), 1000));
            replicas.forEach(SimNode::startAgent);
            run(50);
            cluster.operator().failsafeMode(false);
            run(50);
            assertThat(cluster.primary()).contains(leader);
            cluster.network().heal();
            run(20);
            assertThat(cluster.dcs().text(SimCluster.BASE + "/failsafe")).isEmpty();
        });
    }

    @Test
    void aSynchronousStandbyStaysInTheFailsafeKey() {
        Setup strict = Setup.quiet(SEED, "on,strict,failsafe", 30, 2, 5, 0);
        runScenario(strict, Mutant.NONE, () -> {
            for (SimNode replica : replicas) {
                replica.crashMachine();
                run(40);
            }
            assertThat(replicas).filteredOn(cluster.failsafe()::isOutside).containsExactly(replicas.get(0));
        });
    }

    /**
     * The candidate is then the only member of the /sync key, so no node could be elected if it stayed outside the
     * /failsafe key. Seed 3001794 once found this.
     */
    @Test
    void anUnlistedCandidateThatFailsDuringItsPromotionCanBeElectedLater() {
        runScenario(Setup.quiet(SEED, "on,no-strict,failsafe", 30, 2, 5, 0), Mutant.NONE, () -> {
            SimNode candidate = replicas.get(0);
            replicas.forEach(SimNode::crashMachine);
            run(60);
            leader.crashMachine();
            candidate.startAgent();
            run(40);
            assertThat(cluster.failsafe().isOutside(candidate)).isTrue();

            cluster.operator().pause();
            run(10);
            cluster.failoverRequests().failOverTo(candidate);
            for (int step = 0; step < 50_000 && !candidate.reports("promoted self"); step++) {
                run(0.001);
            }
            assertThat(syncKey()).contains(candidate.name());
            candidate.crashMachine();
            run(40);
            cluster.failoverRequests().withdraw();
            cluster.operator().resumeCarefully(() -> {});
            candidate.startAgent();
            run(60);
            assertThat(cluster.primary()).contains(candidate);
        });
    }

    @Test
    void aSwitchoverAfterAnOutageDoesNotWaitForTheAcceptancesToExpire() {
        runScenario(USUAL, Mutant.NONE, () -> {
            leadWithoutTheKey();
            cluster.network().heal();
            run(6);
            cluster.dcs().operatorWrites(SimCluster.BASE + "/failover", "{\"leader\":\"" + leader.name() + "\"}");
            anotherLeadsAfter(10);
        });
    }

    /**
     * A member refuses failsafe requests as soon as it has decided to promote, although its PostgreSQL is still a
     * standby.
     */
    @Test
    void aMemberThatIsBeingPromotedRefusesFailsafeRequests() {
        runScenario(USUAL, Mutant.NONE, () -> {
            SimNode next = replicas.get(0);
            replicas.get(1).crashMachine();
            leader.crashMachine();
            for (int i = 0; i < 60_000 && !next.reports("promoted self"); i++) {
                run(0.001);
            }
            assertThat(next.lastReason()).contains("promoted self");
            assertThat(next.postgres().acceptsWrites()).isFalse();
            assertThat(next.agent().orElseThrow().accept(new Failsafe.Call(leader.localName(), "", "", Map.of())))
                    .isEmpty();
        });
    }

    /**
     * Regression test: a slow HA cycle must shorten the sleep after it. With a ttl of 4 s, a slow write of the member
     * key followed by a full sleep left no time to send {@code POST /failsafe} before the lease expired.
     */
    @Test
    void aSlowHaCycleShortensTheFollowingSleep() {
        assertThat(SimulationTest.of(2_000_461).mode(MODE).run().violation()).isEmpty();
    }

    /**
     * The DCS loses its data. The primary acquires the leader key with a new lease, whose first
     * renewal times out. The guard must still get the new deadline, or it would kill the healthy primary at the old
     * one.
     */
    @Test
    void theGuardGetsTheDeadlineOfANewLeaseAlthoughItsRenewalFails() {
        cutOffAfter(
                () -> {
                    cut(leader, cluster.network().dcs(), 6);
                    cluster.faults().mistakes().wipeDcs();
                },
                "acquired session lock as a leader");
    }

    /** The guard has the shorter deadline before the key has moved, so the HA cycles must end in time for it. */
    @Test
    void theDcsFailsWhileTheKeyMovesToAShorterLease() {
        cutOffAfter(() -> cluster.operator().changeTtl(20), "requesting a new lease");
    }

    /**
     * Cuts the primary off at each of the DCS requests that follow a decision. An invariant fails if the guard has to
     * stop it.
     */
    private void cutOffAfter(Runnable change, String decision) {
        IntStream.range(0, 16)
                .forEach(millis -> runScenario(Setup.quiet(SEED, MODE, 40, 4, 8, 0), Mutant.NONE, () -> {
                    replicas.get(0).crashMachine();
                    change.run();
                    long limit = in(60);
                    while (!leader.reports(decision)) {
                        assertThat(cluster.scheduler().now()).as(decision).isLessThan(limit);
                        run(0.001);
                    }
                    run(millis / 1000.0);
                    cut(leader, cluster.network().dcs(), 100);
                    run(60);
                }));
    }

    private String syncKey() {
        return cluster.dcs().text(SimCluster.BASE + "/sync").orElseThrow();
    }

    private void leadWithoutTheKey() {
        cut(leader, cluster.network().dcs(), 1000);
        run(45);
        assertThat(cluster.dcs().holder().map(SimDcsServer.Holder::node)).isEmpty();
        assertThat(cluster.primary()).contains(leader);
    }

    private void anotherLeadsAfter(int seconds) {
        run(seconds);
        assertThat(cluster.primary()).get().isIn(replicas);
    }

    /**
     * Runs the scenario twice. It must pass with the real agent, and it must violate the expected invariant with
     * {@code mutant}, an agent with a deliberate bug.
     */
    private void assertDetects(Mutant mutant, Runnable scenario) {
        runScenario(USUAL, Mutant.NONE, scenario);
        assertThatThrownBy(() -> runScenario(USUAL, mutant, scenario))
                .isInstanceOfSatisfying(Violation.class, broken -> assertThat(broken.invariant())
                        .isEqualTo(mutant.invariant()));
    }

    private void runScenario(Setup setup, Mutant mutant, Runnable scenario) {
        cluster = new SimCluster(setup, mutant.agents()::apply, mutant, true);
        try {
            cluster.begin();
            run(40 + 3.0 * setup.loopWait().toSeconds());
            assertThat(cluster.healthProblem()).isEmpty();
            leader = cluster.primary().orElseThrow();
            replicas = cluster.nodes().stream().filter(node -> node != leader).toList();
            scenario.run();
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
