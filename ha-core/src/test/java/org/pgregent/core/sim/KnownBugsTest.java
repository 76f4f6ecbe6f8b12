package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.TestFactory;
import org.pgregent.core.agent.MutantAgents;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.RaceMemory;
import org.pgregent.core.decide.Rule;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.Evidence;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.rules.RuleBook;
import org.pgregent.core.sim.Branch.Point;

/**
 * Reproduces bugs that this agent or other high-availability tools have had. Each scenario runs twice: the real agent
 * must pass, and an agent without the relevant safeguard must show the bug. This keeps a safeguard that seems unused
 * from being removed by mistake.
 */
@Tag("simulator")
class KnownBugsTest {

    private static final long SECOND = 1_000_000_000L;

    /**
     * A past bug and the scenario that reproduces it.
     *
     * @param bug the description of the bug
     * @param safeguard the description of the safeguard that prevents the bug
     * @param setup the configuration of the simulated cluster
     * @param scenario runs the scenario and returns a description of the failure, if there is one
     * @param withoutSafeguard creates an agent that lacks the safeguard
     */
    private record KnownBug(
            String bug,
            String safeguard,
            Setup setup,
            Function<SimCluster, Optional<String>> scenario,
            SimAgent.Factory withoutSafeguard) {

        Optional<String> happensTo(SimAgent.Factory agents) {
            SimCluster cluster = new SimCluster(setup, agents, Mutant.NONE, true);
            try {
                cluster.begin();
                cluster.scheduler().runUntil(120 * SECOND);
                return scenario.apply(cluster);
            } catch (Violation broken) {
                return Optional.of(
                        broken + "\n" + String.join("\n", cluster.trace().lines()));
            } finally {
                cluster.scheduler().close();
            }
        }
    }

    private static final Setup USUAL = Setup.quiet(3, 30, 10, 10, 0);

    private static final List<KnownBug> ALL = List.of(
            new KnownBug(
                    "no leader is ever elected after a power failure during a failover",
                    "a node starts its stopped PostgreSQL even if there is no leader",
                    USUAL,
                    cluster -> powerCutDuringAFailover(cluster, 0),
                    without("there is no leader: start as a standby to take part in the election")),
            new KnownBug(
                    "a lagging standby is promoted after a power failure, and the leader's last writes are lost",
                    "a newly started agent waits for its former upstream to come back",
                    USUAL,
                    KnownBugsTest::leaderComesBackLast,
                    changing(
                            "the standby with the most WAL acquires the leader key",
                            s -> new Situation(
                                    s.cluster(),
                                    s.node(),
                                    s.settings(),
                                    s.now(),
                                    s.memory()
                                            .with(forgettingUpstream(s.memory().race()))))),
            new KnownBug(
                    "a standby that was started without an upstream never streams",
                    "a standby is configured to follow the leader as soon as there is one",
                    USUAL,
                    // If the former leader won the election, no standby would need another upstream.
                    cluster -> powerCutDuringAFailover(cluster, 90),
                    without(
                            "a standby follows the leader, or the member named in replicatefrom",
                            "a standby that does not stream compares its timeline with the leader's")),
            new KnownBug(
                    "there are two primaries, because the first one's agent died before it published its role",
                    "a node announces its promotion in its member key beforehand",
                    USUAL,
                    KnownBugsTest::promotedBeforePublishingTheRole,
                    always(KnownBugsTest::withoutThePromoted, "")),
            new KnownBug(
                    "a standby is promoted while its primary runs, because its configuration has the wrong scope",
                    "a standby that was never a member of this scope does not register its system identifier",
                    USUAL,
                    KnownBugsTest::standbyWithTheWrongScope,
                    always(
                            KnownBugsTest::withoutThePrimaryOutside,
                            "the initialize key is missing: a node that belonged to the cluster writes it again")),
            new KnownBug(
                    "after the DCS lost its data, an empty node bootstraps a new cluster that the others cannot join",
                    "a member with data replaces the empty node's claim of the /initialize key",
                    USUAL,
                    KnownBugsTest::emptyNodeFirst,
                    replacing(
                            "the initialize key is missing: a node that belonged to the cluster writes it again",
                            KnownBugsTest::registerAnyDataDirectory)),
            new KnownBug(
                    "a failover because the leader's machine was frozen for less than a second",
                    "the lease is renewed often enough to tolerate a delayed renewal, regardless of loop_wait",
                    Setup.quiet(7, 31, 12, 9, 17),
                    KnownBugsTest::shortStalls,
                    (local, ports) -> new RealAgent(local, ports) {
                        @Override
                        public Duration step() {
                            Duration sleep = super.step();
                            return sleep.compareTo(Duration.ofMillis(500)) < 0 ? sleep : Duration.ofSeconds(12);
                        }
                    }));

    @TestFactory
    Stream<DynamicTest> theAgentDoesNotHaveTheBug() {
        return ALL.stream()
                .map(known -> DynamicTest.dynamicTest(known.bug(), () -> assertThat(known.happensTo(RealAgent::new))
                        .isEmpty()));
    }

    @TestFactory
    Stream<DynamicTest> theBugOccursWithoutItsSafeguard() {
        return ALL.stream()
                .map(known -> DynamicTest.dynamicTest(
                        "unless " + known.safeguard(), () -> assertThat(known.happensTo(known.withoutSafeguard()))
                                .isPresent()));
    }

    private static RaceMemory forgettingUpstream(RaceMemory race) {
        return new RaceMemory(
                race.noRaceUntil(),
                race.acquiredForRequest(),
                race.received(),
                Optional.empty(),
                race.elected(),
                race.asked());
    }

    /** The leader's machine dies, another node is being promoted, and then all machines lose power. */
    private static Optional<String> powerCutDuringAFailover(SimCluster cluster, long leaderBootSeconds) {
        SimNode leader = cluster.primary().orElseThrow();
        leader.crashMachine();
        long end = cluster.scheduler().now() + 120 * SECOND;
        while (cluster.nodes().stream().noneMatch(n -> n.postgres().promoting)
                && cluster.scheduler().now() < end) {
            cluster.scheduler().runUntil(cluster.scheduler().now() + SECOND / 10);
        }
        cluster.nodes().forEach(SimNode::crashMachine);
        cluster.scheduler().runUntil(cluster.scheduler().now() + 60 * SECOND);
        cluster.nodes().forEach(node -> cluster.scheduler()
                .after(node == leader ? leaderBootSeconds * SECOND : 0, node::startAgent));
        cluster.scheduler().runUntil(cluster.scheduler().now() + 180 * SECOND);
        return cluster.healthProblem();
    }

    /** The standbys lag when all machines lose power, and the leader's machine is the last to boot. */
    private static Optional<String> leaderComesBackLast(SimCluster cluster) {
        SimNode leader = cluster.primary().orElseThrow();
        long now = cluster.scheduler().now();
        for (SimNode node : cluster.nodes()) {
            if (node != leader) {
                cluster.network().cut(leader.index(), node.index(), now + 10 * SECOND);
                cluster.network().cut(node.index(), leader.index(), now + 10 * SECOND);
            }
        }
        cluster.scheduler().runUntil(now + 10 * SECOND);
        Point last = cluster.ledger().lastAcknowledged().orElseThrow();
        cluster.nodes().forEach(SimNode::crashMachine);
        cluster.scheduler().runUntil(now + 80 * SECOND);
        cluster.nodes().stream().filter(node -> node != leader).forEach(SimNode::startAgent);
        cluster.scheduler().runUntil(now + 90 * SECOND);
        leader.startAgent();
        cluster.scheduler().runUntil(now + 180 * SECOND);
        Point wal = cluster.primary().orElseThrow().postgres().wal;
        return last.isPrefixOf(wal)
                ? Optional.empty()
                : Optional.of("the write acknowledged at " + last + " is not in " + wal);
    }

    /**
     * n3 is frozen while the leader crashes and n2 is promoted. n2's agent crashes during the promotion and an operator
     * deletes the leader key. Then n3 resumes without ever having seen n2 as the leader.
     */
    private static Optional<String> promotedBeforePublishingTheRole(SimCluster cluster) {
        SimNode leader = cluster.primary().orElseThrow();
        SimNode frozen =
                cluster.nodes().stream().filter(n -> n != leader).findFirst().orElseThrow();
        leader.crashMachine();
        frozen.process().orElseThrow().freezeUntil(cluster.scheduler().now() + 300 * SECOND);
        Optional<SimNode> next = Optional.empty();
        while (next.isEmpty()) {
            cluster.scheduler().runUntil(cluster.scheduler().now() + SECOND / 1000);
            next = cluster.nodes().stream().filter(n -> n.postgres().promoting).findFirst();
        }
        next.get().crashAgent();
        cluster.faults().mistakes().deleteLeaderKey();
        frozen.process().orElseThrow().thaw();
        cluster.scheduler().runUntil(cluster.scheduler().now() + 180 * SECOND);
        return cluster.primary().isPresent() ? Optional.empty() : Optional.of("there is no primary");
    }

    /** A standby's agent is restarted with a wrong {@code scope}, for which the DCS has no keys. */
    private static Optional<String> standbyWithTheWrongScope(SimCluster cluster) {
        SimNode standby = cluster.nodes().stream()
                .filter(n -> n.postgres().isReplica())
                .findFirst()
                .orElseThrow();
        standby.crashAgent();
        standby.basePath = "/service/other";
        standby.startAgent();
        cluster.scheduler().runUntil(cluster.scheduler().now() + 180 * SECOND);
        return standby.postgres().isReplica()
                ? Optional.empty()
                : Optional.of(standby.name() + " is no longer a standby");
    }

    private static Optional<String> emptyNodeFirst(SimCluster cluster) {
        Optional<String> id = cluster.primary().orElseThrow().postgres().systemId;
        SimNode replaced = cluster.nodes().stream()
                .filter(n -> n.postgres().isReplica())
                .findFirst()
                .orElseThrow();
        cluster.nodes().forEach(SimNode::crashMachine);
        cluster.dcs().wipe();
        replaced.postgres().emptied();
        replaced.postgres().recordedCluster = Optional.empty();
        replaced.startAgent();
        cluster.scheduler().runUntil(cluster.scheduler().now() + SECOND / 4);
        cluster.nodes().stream().filter(n -> n != replaced).forEach(SimNode::startAgent);
        cluster.scheduler().runUntil(cluster.scheduler().now() + 240 * SECOND);
        Optional<String> now = cluster.primary().flatMap(n -> n.postgres().systemId);
        return now.equals(id)
                ? Optional.empty()
                : Optional.of("the primary's system identifier was " + id + ", now " + now);
    }

    /**
     * A deliberately faulty rule: writes the system identifier of any local data directory to the /initialize key,
     * without checking that the node has been a member of the cluster.
     */
    private static Optional<Decision> registerAnyDataDirectory(Situation s) {
        boolean waits = !s.postgres().isPrimary()
                && s.now()
                                .since(s.memory()
                                        .dcs()
                                        .leaderlessSince()
                                        .orElse(s.now().monotonicNanos()))
                                .compareTo(s.settings().ttl())
                        <= 0;
        return s.hasData() && s.nobodyLeads() && s.cluster().initialize().isEmpty() && !waits
                ? s.postgres().systemId().flatMap(id -> s.then(new Action.ClaimInitialize(id.value()), "registering"))
                : Optional.empty();
    }

    private static Situation withoutThePromoted(Situation s) {
        return with(s, m -> m.mayBecomePrimary() && !m.name().equals(s.me()) ? asReplica(m) : m);
    }

    private static Situation withoutThePrimaryOutside(Situation s) {
        return with(s, m -> {
            Map<String, Object> fields = new LinkedHashMap<>(m.fields());
            fields.remove(MemberView.OUTSIDE);
            return new MemberView(m.name(), fields, m.leaseId(), m.version());
        });
    }

    private static Situation with(Situation s, UnaryOperator<MemberView> change) {
        ClusterView c = s.cluster();
        ClusterView seen = new ClusterView(
                c.reachable(),
                c.readNanos(),
                c.error(),
                c.initialize(),
                c.config(),
                c.leader(),
                c.members().stream().map(change).toList(),
                c.status(),
                c.failover(),
                c.sync(),
                c.failsafe(),
                c.history(),
                c.drain(),
                c.generationKey(),
                Evidence.NONE,
                false);
        return new Situation(seen, s.node(), s.settings(), s.now(), s.memory());
    }

    private static MemberView asReplica(MemberView member) {
        Map<String, Object> fields = new LinkedHashMap<>(member.fields());
        fields.put("role", "replica");
        return new MemberView(member.name(), fields, member.leaseId(), member.version());
    }

    /**
     * Freezes the leader's machine repeatedly for 870 ms, and reports a failure if its primary is stopped. The freezes
     * are 24.5 s apart and loop_wait is 12 s, so each hits the HA cycle 0.5 s later than the previous one, and one of
     * them delays a lease renewal.
     */
    private static Optional<String> shortStalls(SimCluster cluster) {
        SimNode leader = cluster.primary().orElseThrow();
        for (int round = 0; round < 27; round++) {
            cluster.scheduler().runUntil(130 * SECOND + round * (24 * SECOND + SECOND / 2));
            leader.freezeMachine(cluster.scheduler().now() + 870_000_000L);
            cluster.scheduler().runUntil(cluster.scheduler().now() + 3 * SECOND);
            if (!leader.postgres().acceptsWrites()) {
                return Optional.of("round " + round + ": the primary was stopped");
            }
        }
        return Optional.empty();
    }

    private static SimAgent.Factory without(String... descriptions) {
        return (local, ports) -> new RealAgent(MutantAgents.withRules(
                local,
                ports,
                RuleBook.RULES.stream()
                        .filter(rule -> !List.of(descriptions).contains(rule.sentence()))
                        .toList()));
    }

    private static SimAgent.Factory replacing(String description, Function<Situation, Optional<Decision>> other) {
        return (local, ports) -> new RealAgent(MutantAgents.withRules(
                local,
                ports,
                RuleBook.RULES.stream()
                        .map(rule -> rule.sentence().equals(description) ? Rule.rule(description, other) : rule)
                        .toList()));
    }

    /**
     * Returns a factory of deliberately faulty agents, whose decision rules all receive their input as falsified by
     * {@code falsify}. The rule named {@code registering} is replaced with {@link #registerAnyDataDirectory}.
     */
    private static SimAgent.Factory always(Function<Situation, Situation> falsify, String registering) {
        return (local, ports) -> new RealAgent(MutantAgents.withRules(
                local,
                ports,
                RuleBook.RULES.stream()
                        .map(rule -> rule.sentence().equals(registering)
                                ? Rule.rule(registering, KnownBugsTest::registerAnyDataDirectory)
                                : seeing(rule, falsify))
                        .toList()));
    }

    /**
     * Returns a factory of deliberately faulty agents, in which the decision rule named {@code description} receives
     * its input as falsified by {@code falsify}.
     */
    private static SimAgent.Factory changing(String description, Function<Situation, Situation> falsify) {
        return (local, ports) -> new RealAgent(MutantAgents.withRules(
                local,
                ports,
                RuleBook.RULES.stream()
                        .map(rule -> rule.sentence().equals(description) ? seeing(rule, falsify) : rule)
                        .toList()));
    }

    private static Rule seeing(Rule rule, Function<Situation, Situation> falsify) {
        Function<Situation, Optional<Decision>> applies = s -> rule.applies().apply(falsify.apply(s));
        return new Rule(rule.sentence(), rule.inPause(), applies);
    }
}
