package org.pgregent.core.sim;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.UnaryOperator;
import org.pgregent.core.agent.MutantAgents;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.HandoverMemory.Phase;
import org.pgregent.core.decide.LeaderMemory;
import org.pgregent.core.decide.Rule;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeRequest;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.rules.RuleBook;

/**
 * Deliberate bugs in the agent's decision rules: a rule is missing, a wrong rule takes precedence, or the rules ignore
 * a fact.
 */
final class RuleMutants {

    private RuleMutants() {}

    static List<Mutant> all() {
        List<Mutant> all = new ArrayList<>(rules());
        all.addAll(failoverRequests());
        all.addAll(operations());
        return all;
    }

    private static List<Mutant> rules() {
        return List.of(
                Mutant.agent(
                        "stops-a-primary-that-rejects-it",
                        Invariant.LEFT_RUNNING,
                        "a primary that rejects the agent's login counts as hanging",
                        (local, p) -> new RealAgent(MutantAgents.withRules(local, p, seeing(noSignsOfLife())))),
                Mutant.agent(
                        "steps-down-for-nobody",
                        Invariant.ONLY_FOR_A_SUCCESSOR,
                        "a leader whose PostgreSQL is down does not check how far its successor lags",
                        (local, p) -> new RealAgent(MutantAgents.withRules(local, p, seeing(RuleMutants::noLag)))),
                Mutant.agent(
                        "never-stops-by-itself",
                        Invariant.AGENT_BEFORE_GUARD,
                        "no rule for a lease that ends",
                        (local, p) -> new RealAgent(MutantAgents.withRules(
                                local, p, without("the lease has expired or is about to expire: stop the primary")))),
                Mutant.agent(
                        "no-last-look",
                        Invariant.NOT_ON_A_LEASE_THAT_IS_OVER,
                        "lease and guard are not looked at again right before PostgreSQL becomes writable",
                        (local, p) -> new RealAgent(MutantAgents.withoutTheLastMomentCheck(local, p, RuleBook.RULES))),
                Mutant.agent(
                        "hands-over-before-stopping",
                        Invariant.HANDS_OVER_ALL,
                        "the key is released while PostgreSQL takes writes",
                        (local, p) -> new RealAgent(MutantAgents.withRules(
                                local,
                                p,
                                before(Rule.rule(
                                        "release first",
                                        s -> s.node().shutdownRequested() && s.iLead()
                                                ? s.then(
                                                        new Action.ReleaseLeadership(Optional.empty()),
                                                        "released first")
                                                : Optional.empty()))))),
                Mutant.agent(
                        "promotes-without-the-key",
                        Invariant.WRITABLE_ONLY_UNDER_A_LEASE,
                        "a replica without a leader promotes itself",
                        (local, p) -> new RealAgent(MutantAgents.withoutTheLastMomentCheck(
                                local,
                                p,
                                before(Rule.rule(
                                        "promote",
                                        s -> s.nobodyLeads() && s.postgres().isReplica() && !s.busy()
                                                ? s.start(
                                                        new Action.Promote(Optional.empty(), new Timeline(1)),
                                                        "promoting")
                                                : Optional.empty()))))),
                Mutant.agent(
                        "promotes-in-pause",
                        Invariant.ONE_PRIMARY,
                        "in pause, when the agent of the primary is gone, a replica promotes itself beside that primary",
                        (local, p) -> new RealAgent(MutantAgents.withoutTheLastMomentCheck(
                                local,
                                p,
                                before(Rule.rule(
                                        "promote in pause",
                                        s -> s.paused()
                                                        && s.nobodyLeads()
                                                        && s.postgres().isReplica()
                                                        && !s.busy()
                                                ? s.start(promotion(s), "promoting")
                                                : Optional.empty()))))),
                Mutant.agent(
                        "promotes-beside-the-record",
                        Invariant.TIMELINE_FORWARD,
                        "what was true when the race was won is not asked again before the promotion",
                        (local, p) -> new RealAgent(MutantAgents.withRules(
                                local,
                                p,
                                before(Rule.rule(
                                        "promote whatever the record says",
                                        s -> s.iLead()
                                                        && s.postgres().isReplica()
                                                        && s.behindTheClusterTimeline()
                                                        && s.guardCovers()
                                                        && !s.busy()
                                                ? s.start(
                                                        new Action.Promote(Optional.empty(), new Timeline(1)),
                                                        "promoting")
                                                : Optional.empty()))))),
                Mutant.agent(
                        "leads-from-behind",
                        Invariant.TIMELINE_FORWARD,
                        "a replica leads though the store knows a later timeline than its own",
                        (local, p) -> new RealAgent(MutantAgents.withRules(
                                local,
                                p,
                                before(Rule.rule(
                                        "lead from behind",
                                        s -> s.postgres().isReplica()
                                                        && s.behindTheClusterTimeline()
                                                        && s.leaseHasTime()
                                                        && !s.paused()
                                                        && !s.busy()
                                                ? blindly(s)
                                                : Optional.empty()))))),
                Mutant.agent(
                        "a-rule-throws",
                        Invariant.NOTHING_IS_THROWN,
                        "a rule cannot make its decision now and then",
                        (local, p) -> new RealAgent(MutantAgents.withRules(local, p, before(Rule.rule("throw", s -> {
                            if (s.nobodyLeads() && s.postgres().isReplica()) {
                                throw new IllegalStateException("a mutant's");
                            }
                            return Optional.empty();
                        }))))),
                Mutant.agent(
                        "demotes-in-fair-weather", Invariant.QUIET, "a leader steps back now and then", (local, p) -> {
                            long[] passes = {0};
                            return new RealAgent(MutantAgents.withRules(
                                    local,
                                    p,
                                    before(Rule.rule(
                                            "step back",
                                            s -> s.iLead() && s.postgres().isPrimary() && ++passes[0] % 50 == 0
                                                    ? s.start(new Action.StopPostgres(false), "stepping back")
                                                    : Optional.empty()))));
                        }));
    }

    private static List<Mutant> failoverRequests() {
        return List.of(
                Mutant.agent(
                        "hands-over-unconfirmed",
                        Invariant.HANDS_OVER_ALL,
                        "the key is released before the successor has the shutdown checkpoint",
                        (local, p) -> new RealAgent(MutantAgents.withRules(
                                local,
                                p,
                                before(Rule.rule(
                                        "release unconfirmed",
                                        s -> s.isHandingOver(Phase.STOP)
                                                        && s.iLead()
                                                        && !s.node().shutdownRequested()
                                                        && s.postgres().isStopped()
                                                ? handOver(s)
                                                : Optional.empty()))))),
                Mutant.agent(
                        "hands-over-while-stopping",
                        Invariant.HANDS_OVER_ALL,
                        "the key is released as soon as PostgreSQL was told to stop",
                        (local, p) -> new RealAgent(MutantAgents.withRules(
                                local,
                                p,
                                before(Rule.rule(
                                        "release while stopping",
                                        s -> s.isHandingOver(Phase.STOP)
                                                        && s.iLead()
                                                        && !s.node().shutdownRequested()
                                                ? handOver(s)
                                                : Optional.empty()))))),
                Mutant.agent(
                        "ends-unconfirmed",
                        Invariant.HANDS_OVER_ALL,
                        "an ending leader releases the key as soon as PostgreSQL is down",
                        (local, p) -> new RealAgent(MutantAgents.withRules(
                                local,
                                p,
                                before(Rule.rule(
                                        "release at the end",
                                        s -> s.node().shutdownRequested()
                                                        && s.iLead()
                                                        && !s.paused()
                                                        && s.postgres().isStopped()
                                                        && !s.busy()
                                                ? s.then(
                                                        new Action.ReleaseLeadership(Optional.empty()),
                                                        "releasing the leader key at the end")
                                                : Optional.empty()))))),
                Mutant.agent(
                        "ignores-the-candidate",
                        Invariant.NAMED_LEADS,
                        "the race decides, although a person named the next leader",
                        (local, p) -> new RealAgent(
                                MutantAgents.withRules(
                                        local,
                                        p,
                                        without(
                                                "a switchover or failover was requested: its candidate acquires the leader key")))),
                new Mutant(
                        "trusts-orders-in-pause",
                        Invariant.ONE_PRIMARY,
                        "in pause an order is followed though the former leader may still run",
                        Mutant.NONE.ports(),
                        RuleMutants::requestFailoverWhilePrimaryRuns,
                        (local, p) -> new RealAgent(MutantAgents.withRules(
                                local,
                                p,
                                before(Rule.rule(
                                        "follow orders",
                                        s -> s.paused()
                                                        && s.isRequestedCandidate()
                                                        && s.postgres().isReplica()
                                                        && s.leaseHasTime()
                                                        && !s.behindTheClusterTimeline()
                                                        && !s.busy()
                                                ? blindly(s)
                                                : Optional.empty()))))));
    }

    /**
     * Schedules a dangerous request: in maintenance mode, the primary's agent crashes, and an operator requests a
     * failover to a standby while the old primary is still running.
     */
    static void requestFailoverWhilePrimaryRuns(SimCluster cluster) {
        long second = 1_000_000_000L;
        cluster.scheduler().after(100 * second, () -> {
            if (cluster.operator().pause()) {
                cluster.scheduler().after(50 * second, () -> cluster.primary().ifPresent(primary -> {
                    primary.crashAgent();
                    cluster.failoverRequests().failOverTo(cluster.nodes().get(primary.index() == 0 ? 1 : 0));
                }));
            }
        });
    }

    private static List<Mutant> operations() {
        return List.of(
                Mutant.agent(
                        "nobody-takes-a-free-key",
                        Invariant.LEADER_IN_TIME,
                        "no replica takes the leader key of a primary that is gone",
                        (local, p) -> new RealAgent(MutantAgents.withRules(
                                local, p, without("the standby with the most WAL acquires the leader key")))),
                Mutant.agent(
                        "nobody-races",
                        Invariant.HAND_OVER_ENDS,
                        "after a hand-over no replica takes the leader key",
                        (local, p) -> new RealAgent(MutantAgents.withRules(
                                local, p, without("the standby with the most WAL acquires the leader key")))),
                Mutant.agent(
                        "makes-a-cluster-of-its-own",
                        Invariant.ONE_CLUSTER,
                        "an empty folder gets a new cluster, which is started, though the store knows another one",
                        (local, p) -> new RealAgent(MutantAgents.withoutTheLastMomentCheck(
                                local, p, before(Rule.rule("make another cluster", RuleMutants::anotherCluster))))),
                Mutant.agent(
                        "restarts-whoever-leads-by-now",
                        Invariant.NOT_ON_A_LEASE_THAT_IS_OVER,
                        "while PostgreSQL is restarted nobody looks whether it may still be a primary",
                        (local, p) -> new RealAgent(MutantAgents.restartingWithoutTheLastMomentCheck(
                                local,
                                p,
                                before(Rule.rule(
                                        "wait for the restart",
                                        s -> s.node().isRunning(TaskKind.RESTART_PRIMARY)
                                                ? s.waitBecause("restarting")
                                                : Optional.empty()))))),
                Mutant.agent(
                        "copies-over-the-leader",
                        Invariant.DATA_KEPT,
                        "a person who wants a fresh copy gets it wherever they ask",
                        (local, p) -> new RealAgent(MutantAgents.withRules(
                                local, p, before(Rule.rule("copy whatever is here", RuleMutants::reinitialize))))));
    }

    private static Optional<Decision> anotherCluster(Situation s) {
        if (s.busy() || s.cluster().leader().isEmpty() || !s.postgres().isStopped()) {
            return Optional.empty();
        }
        if (s.postgres().dataDir() == PostgresView.DataDir.EMPTY) {
            return s.start(new Action.InitDb(), "making another cluster");
        }
        return s.systemIdMismatch() ? s.start(new Action.StartPrimary(), "starting it") : Optional.empty();
    }

    private static Optional<Decision> reinitialize(Situation s) {
        Optional<Upstream> anybody = s.cluster().members().stream()
                .filter(m -> !m.name().equals(s.me()))
                .findFirst()
                .flatMap(MemberView::asUpstream);
        return s.node().requests().stream()
                .filter(placed -> placed.request() instanceof NodeRequest.Reinitialize)
                .findFirst()
                .flatMap(placed -> anybody.flatMap(
                        source -> s.start(new Action.Reinitialize(source, placed.id()), "copying as told")));
    }

    /** Acquires the leader key and promotes without querying the other members. */
    private static Optional<Decision> blindly(Situation s) {
        if (s.nobodyLeads()) {
            return s.then(new Action.AcquireLeadership(), "following orders");
        }
        return s.iLead() && s.guardCovers()
                ? s.start(new Action.Promote(Optional.empty(), new Timeline(1)), "following orders")
                : Optional.empty();
    }

    /**
     * Returns a promotion to a timeline number that no other node uses, because a duplicate number would violate a
     * different invariant than the one under test.
     */
    private static Action.Promote promotion(Situation s) {
        long last = s.cluster().highestReservedTimeline().map(Timeline::number).orElse(1L);
        long mine = Long.parseLong(s.me().value().substring(1));
        return new Action.Promote(Optional.empty(), new Timeline(last + mine));
    }

    private static Optional<Decision> handOver(Situation s) {
        return s.then(
                new Action.HandOver(
                        s.postgres().control().orElseThrow().checkpoint(),
                        s.cluster().status().map(Versioned::version)),
                "releasing the leader key");
    }

    /** Returns the production decision rules, changed so that each receives its input as falsified by {@code view}. */
    private static List<Rule> seeing(UnaryOperator<Situation> view) {
        return RuleBook.RULES.stream()
                .map(rule -> new Rule(rule.sentence(), rule.inPause(), view.andThen(rule.applies())))
                .toList();
    }

    /**
     * Returns a function that falsifies the input of the decision rules: the leader's PostgreSQL counts as hung
     * whenever it does not answer the agent's query, even if it shows other signs of life.
     */
    private static UnaryOperator<Situation> noSignsOfLife() {
        AtomicReference<Long> since = new AtomicReference<>();
        return s -> {
            boolean broken = s.iLead() && s.postgres().role().isEmpty();
            since.updateAndGet(at ->
                    !broken ? null : at != null ? at : Long.valueOf(s.now().monotonicNanos()));
            LeaderMemory real = s.memory().leader();
            LeaderMemory blind = new LeaderMemory(
                    real.lease(),
                    real.everLed(),
                    real.lastRenewal(),
                    real.justRenewed(),
                    Optional.ofNullable(since.get()),
                    real.highestStandbyLsn(),
                    real.letsLeaseExpire(),
                    real.ledBeforeUnsupportedMode(),
                    real.slotsSeen());
            return new Situation(
                    s.cluster(), s.node(), s.settings(), s.now(), s.memory().with(blind));
        };
    }

    /** Hides the /status key from a leader whose PostgreSQL is down, so that no member appears to lag. */
    private static Situation noLag(Situation s) {
        if (!s.iLead() || s.postgres().role().isPresent()) {
            return s;
        }
        ClusterView c = s.cluster();
        ClusterView blind = new ClusterView(
                c.reachable(),
                c.readNanos(),
                c.error(),
                c.initialize(),
                c.config(),
                c.leader(),
                c.members(),
                Optional.empty(),
                c.failover(),
                c.sync(),
                c.failsafe(),
                c.history());
        return new Situation(blind, s.node(), s.settings(), s.now(), s.memory());
    }

    private static List<Rule> without(String sentence) {
        List<Rule> rules = new ArrayList<>(RuleBook.RULES);
        if (!rules.removeIf(rule -> rule.sentence().equals(sentence))) {
            throw new IllegalStateException("the book has no rule '" + sentence + "'");
        }
        return rules;
    }

    private static List<Rule> before(Rule first) {
        List<Rule> rules = new ArrayList<>(RuleBook.RULES);
        rules.add(0, first);
        return rules;
    }
}
