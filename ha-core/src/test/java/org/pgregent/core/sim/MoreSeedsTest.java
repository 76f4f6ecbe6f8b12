package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.pgregent.core.decide.Rule;
import org.pgregent.core.rules.RuleBook;

/** Continues {@link SimulationTest} up to seed 600. That many seeds are needed to reach every rule. */
@Tag("all")
@Tag("simulator")
class MoreSeedsTest {

    private static final int SEEDS = 600;
    private static final long SECOND = 1_000_000_000L;

    @Test
    void invariantsHoldAndEveryRuleDecides() {
        Set<String> decided = new TreeSet<>(rulesWhenTheGuardMissesARenewal());
        decided.addAll(SimulationTest.assertPasses(SimulationTest.SEEDS + 1, SEEDS - SimulationTest.SEEDS));
        decided.addAll(SimulationTest.rulesOfTheFirstSeeds());
        decided.addAll(SimulationTest.of(1).replacingData(true).run().rules());
        decided.addAll(SimulationTest.of(1).losingTheMajority(true).run().rules());
        decided.addAll(rulesWhenARunningPrimaryGoesBack());
        assertEveryRuleDecided(decided);
    }

    /** After a random restore, the agent starts PostgreSQL. Here it finds the restored primary running. */
    private static Set<String> rulesWhenARunningPrimaryGoesBack() {
        SimCluster cluster =
                new SimCluster(Setup.quiet(1, "off,no-failsafe", 30, 10, 10, 0), RealAgent::new, Mutant.NONE, false);
        try {
            cluster.begin();
            cluster.scheduler().runUntil(60 * SECOND);
            SimNode leader = cluster.primary().orElseThrow();
            PgServer primary = leader.postgres();
            Branch.Point earlier = primary.wal;
            primary.wal = new Branch.Point(earlier.branch(), earlier.lsn() + 4_000_000);
            cluster.scheduler().runUntil(120 * SECOND);

            leader.crashAgent();
            primary.wal = earlier;
            leader.startAgent();
            cluster.scheduler().runUntil(124 * SECOND);
            assertThat(primary.acceptsWrites()).isFalse();
            return cluster.rulesThatDecided();
        } finally {
            cluster.scheduler().close();
        }
    }

    @Test
    void aRunningPrimaryThatGoesBackIsStopped() {
        assertThat(rulesWhenARunningPrimaryGoesBack()).anyMatch(rule -> rule.contains("has lost WAL"));
    }

    /** The guard misses a deadline just before a DCS outage. Random faults produce this too rarely for 600 seeds. */
    private static Set<String> rulesWhenTheGuardMissesARenewal() {
        AtomicLong missedAt = new AtomicLong();
        Mutant misses = Mutant.ports(
                "misses-renewal",
                "",
                "",
                (node, ports) -> Wrappers.with(ports, new Wrappers.ForwardingGuard(ports.guard()) {
                    @Override
                    public boolean arm(long deadlineNanos, Duration killMargin, Duration timeout) {
                        long now = node.cluster().scheduler().now();
                        if (now > 60 * SECOND && missedAt.compareAndSet(0, now)) {
                            SimNetwork network = node.cluster().network();
                            network.cut(node.index(), network.dcs(), now + 30 * SECOND);
                        }
                        return now - missedAt.get() > SECOND && super.arm(deadlineNanos, killMargin, timeout);
                    }
                }));
        SimCluster cluster = new SimCluster(Setup.quiet(1, 30, 10, 10, 0), RealAgent::new, misses, false);
        try {
            cluster.begin();
            cluster.scheduler().runUntil(71 * SECOND);
            cluster.scheduler().runUntil(missedAt.get() + 22 * SECOND);
            assertThat(cluster.primary())
                    .as("the primary after the guard's former deadline")
                    .isPresent();
            return cluster.rulesThatDecided();
        } finally {
            cluster.scheduler().close();
        }
    }

    private static void assertEveryRuleDecided(Set<String> decided) {
        assertThat(RuleBook.RULES)
                .extracting(Rule::sentence)
                .as("every decision rule applied in one of %d seeds", SEEDS)
                .allMatch(decided::contains);
    }
}
