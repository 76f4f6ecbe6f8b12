package org.pgregent.core.sim;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.UnaryOperator;
import org.pgregent.core.agent.MutantAgents;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.LeaderMemory;
import org.pgregent.core.decide.Rule;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.Evidence;
import org.pgregent.core.model.Floors;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeRequest;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.StatusView;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.rules.RuleBook;
import org.pgregent.core.stop.Phase;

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
        all.addAll(setbacks());
        return all;
    }

    /** Each of these removes one of the three checks of ADR 21, or a part of one. */
    private static List<Mutant> setbacks() {
        return List.of(
                Mutant.agent(
                        "sync-floor-ignored",
                        Invariant.NOT_BELOW_THE_FLOOR,
                        "the promotion check does not know the floor",
                        (local, p) -> new RealAgent(MutantAgents.withRules(local, p, seeing(RuleMutants::noFloor)))),
                Mutant.world(
                        "sync-damaged-wal-counts",
                        Invariant.NOT_BELOW_THE_FLOOR,
                        "a standby reports WAL that it cannot replay",
                        cluster -> cluster.nodes().forEach(node -> node.postgres().reportsDamagedWal = true)),
                Mutant.agent(
                        "absent-members-forgotten",
                        Invariant.ONE_PRIMARY,
                        "an election queries only the nodes that have a member key",
                        (local, p) -> new RealAgent(MutantAgents.withRules(local, p, seeing(RuleMutants::noEvidence)))),
                new Mutant(
                        "sync-discards-unchecked",
                        Invariant.LAST_COPY_KEPT,
                        "after an election that ignores the floor, a node is rewound without a look at its commits",
                        (node, p) -> Wrappers.changing(p, "hasCommitsBeyond", (real, args, call) -> false),
                        cluster -> cluster.floors().checksPromotions = false,
                        (local, p) -> new RealAgent(MutantAgents.withRules(local, p, seeing(RuleMutants::noFloor)))),
                Mutant.agent(
                        "hanging-disk-tolerated",
                        Invariant.HANGING_DISK_FAILS_OVER,
                        "a primary that answers queries counts as healthy",
                        (local, p) -> new RealAgent(MutantAgents.withRules(
                                local,
                                p,
                                without("the primary's disk hangs: stop it, so that another member takes over")))));
    }

    /** Hides the floors of the /status key from a node that is not a running primary. */
    static Situation noFloor(Situation s) {
        ClusterView c = s.cluster();
        return s.postgres().isPrimary()
                ? s
                : showing(
                        s,
                        c.status()
                                .map(key -> new Versioned<>(
                                        key.value().with(Floors.NONE, c.systemId(), Optional.empty()), key.version())),
                        c.evidence());
    }

    private static Situation noEvidence(Situation s) {
        return showing(s, s.cluster().status(), Evidence.NONE);
    }

    private static List<Mutant> rules() {
        return List.of(
                Mutant.agent(
                        "stops-primary-on-auth-failure",
                        Invariant.LEFT_RUNNING,
                        "a primary that rejects the agent's credentials counts as hung",
                        (local, p) -> new RealAgent(MutantAgents.withRules(local, p, seeing(noSignsOfLife())))),
                Mutant.agent(
                        "steps-down-without-successor",
                        Invariant.ONLY_FOR_A_SUCCESSOR,
                        "a leader whose PostgreSQL is down does not check how far its successor lags",
                        (local, p) -> new RealAgent(MutantAgents.withRules(local, p, seeing(RuleMutants::noLag)))),
                Mutant.agent(
                        "configuration-applied-forever",
                        Invariant.NO_BUSY_LOOP,
                        "a standby never notices that it has applied the configuration",
                        (local, p) -> new RealAgent(MutantAgents.withRules(
                                local,
                                p,
                                before(Rule.rule(
                                        "apply again",
                                        s -> s.postgres().isStreaming() && s.anotherLeads() && !s.busy()
                                                ? s.start(new Action.ApplyConfiguration(), "applying it again")
                                                : Optional.empty()))))),
                Mutant.agent(
                        "lease-expiry-ignored",
                        Invariant.AGENT_BEFORE_GUARD,
                        "the agent does not stop the primary when the lease is about to expire",
                        (local, p) -> new RealAgent(MutantAgents.withRules(
                                local, p, without("the lease has expired or is about to expire: stop the primary")))),
                Mutant.agent(
                        "no-final-lease-check",
                        Invariant.NOT_WRITABLE_ON_EXPIRING_LEASE,
                        "the lease and the guard are not checked again just before PostgreSQL becomes writable",
                        (local, p) -> new RealAgent(MutantAgents.withoutTheLastMomentCheck(local, p, RuleBook.RULES))),
                Mutant.agent(
                        "releases-key-before-stopping",
                        Invariant.LOSSLESS_SWITCHOVER,
                        "the leader key is released while PostgreSQL accepts writes",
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
                        "a standby is promoted without acquiring the leader key",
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
                        "promotes-the-standby-leader",
                        Invariant.STANDBY_CLUSTER_READ_ONLY,
                        "the leader of a standby cluster is promoted like any other leader",
                        (local, p) -> new RealAgent(MutantAgents.withoutTheLastMomentCheck(
                                local,
                                p,
                                before(Rule.rule(
                                        "promote the standby leader",
                                        s -> s.inStandbyCluster()
                                                        && s.isInLeadersRole()
                                                        && s.postgres().isStreaming()
                                                        && !s.busy()
                                                ? s.start(promotion(s), "promoting")
                                                : Optional.empty()))))),
                Mutant.world(
                        "slot-created-on-the-standby",
                        Invariant.NO_CHANGE_SKIPPED,
                        "a standby's logical slot begins at its own WAL position, not at the consumer's",
                        cluster -> cluster.nodes().forEach(node -> node.postgres().slotBeginsAtOwnPosition = true)),
                Mutant.agent(
                        "promotes-in-pause",
                        Invariant.ONE_PRIMARY,
                        "in maintenance mode, a standby is promoted although only the primary's agent is down",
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
                        "promotes-without-timeline-check",
                        Invariant.TIMELINE_FORWARD,
                        "the election winner does not check the timeline in the DCS again before its promotion",
                        (local, p) -> new RealAgent(MutantAgents.withRules(
                                local,
                                p,
                                before(Rule.rule(
                                        "promote regardless of the timeline in the DCS",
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
                        "leads-on-an-old-timeline",
                        Invariant.TIMELINE_FORWARD,
                        "a standby becomes leader although the DCS has recorded a later timeline",
                        (local, p) -> new RealAgent(MutantAgents.withRules(
                                local,
                                p,
                                before(Rule.rule(
                                        "lead on an old timeline",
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
                        "a decision rule sometimes throws an exception",
                        (local, p) -> new RealAgent(MutantAgents.withRules(local, p, before(Rule.rule("throw", s -> {
                            if (s.nobodyLeads() && s.postgres().isReplica()) {
                                throw new IllegalStateException("thrown by a mutant");
                            }
                            return Optional.empty();
                        }))))),
                Mutant.agent(
                        "demotes-without-reason",
                        Invariant.QUIET,
                        "a healthy leader sometimes stops its primary",
                        (local, p) -> {
                            long[] cycles = {0};
                            return new RealAgent(MutantAgents.withRules(
                                    local,
                                    p,
                                    before(Rule.rule(
                                            "step down",
                                            s -> s.iLead() && s.postgres().isPrimary() && ++cycles[0] % 50 == 0
                                                    ? s.start(new Action.StopPostgres(false), "stepping down")
                                                    : Optional.empty()))));
                        }));
    }

    private static List<Mutant> failoverRequests() {
        return List.of(
                Mutant.agent(
                        "switchover-skips-wal-wait",
                        Invariant.LOSSLESS_SWITCHOVER,
                        "the leader key is released before the successor has the shutdown checkpoint",
                        (local, p) -> new RealAgent(MutantAgents.withRules(
                                local,
                                p,
                                before(Rule.rule(
                                        "release unconfirmed",
                                        s -> s.isInPhase(Phase.STOP)
                                                        && s.iLead()
                                                        && !s.node().shutdownRequested()
                                                        && s.postgres().isStopped()
                                                ? handOver(s)
                                                : Optional.empty()))))),
                Mutant.agent(
                        "releases-key-while-stopping",
                        Invariant.LOSSLESS_SWITCHOVER,
                        "the leader key is released as soon as the shutdown of PostgreSQL is requested",
                        (local, p) -> new RealAgent(MutantAgents.withRules(
                                local,
                                p,
                                before(Rule.rule(
                                        "release while stopping",
                                        s -> s.isInPhase(Phase.STOP)
                                                        && s.iLead()
                                                        && !s.node().shutdownRequested()
                                                ? handOver(s)
                                                : Optional.empty()))))),
                Mutant.agent(
                        "shutdown-skips-wal-wait",
                        Invariant.LOSSLESS_SWITCHOVER,
                        "an agent that shuts down releases the leader key before a standby has all WAL",
                        (local, p) -> new RealAgent(MutantAgents.withRules(
                                local,
                                p,
                                before(Rule.rule(
                                        "release on shutdown",
                                        s -> s.node().shutdownRequested()
                                                        && s.iLead()
                                                        && !s.paused()
                                                        && s.postgres().isStopped()
                                                        && !s.busy()
                                                ? s.then(
                                                        new Action.ReleaseLeadership(Optional.empty()),
                                                        "releasing the leader key on shutdown")
                                                : Optional.empty()))))),
                Mutant.agent(
                        "ignores-the-candidate",
                        Invariant.REQUESTED_CANDIDATE_LEADS,
                        "a normal election decides although an operator requested a candidate",
                        (local, p) -> new RealAgent(MutantAgents.withRules(
                                local,
                                p,
                                without("a switchover or failover was requested:"
                                        + " its candidate acquires the leader key")))),
                new Mutant(
                        "unchecked-failover-in-pause",
                        Invariant.ONE_PRIMARY,
                        "in maintenance mode, a failover request is executed although the old primary may still run",
                        Mutant.NONE.ports(),
                        RuleMutants::requestFailoverWhilePrimaryRuns,
                        (local, p) -> new RealAgent(MutantAgents.withRules(
                                local,
                                p,
                                before(Rule.rule(
                                        "execute the request unchecked",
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
                        "no-election-after-failure",
                        Invariant.LEADER_IN_TIME,
                        "no standby acquires the leader key after the primary has failed",
                        (local, p) -> new RealAgent(MutantAgents.withRules(
                                local, p, without("the standby with the most WAL acquires the leader key")))),
                Mutant.agent(
                        "no-election-after-switchover",
                        Invariant.SWITCHOVER_COMPLETES,
                        "no standby acquires the leader key after the leader has released it",
                        (local, p) -> new RealAgent(MutantAgents.withRules(
                                local, p, without("the standby with the most WAL acquires the leader key")))),
                Mutant.agent(
                        "bootstraps-a-second-cluster",
                        Invariant.ONE_CLUSTER,
                        "an empty node runs initdb and starts a primary although the DCS already has a cluster",
                        (local, p) -> new RealAgent(MutantAgents.withoutTheLastMomentCheck(
                                local,
                                p,
                                before(Rule.rule("bootstrap another cluster", RuleMutants::anotherCluster))))),
                Mutant.agent(
                        "restart-skips-lease-check",
                        Invariant.NOT_WRITABLE_ON_EXPIRING_LEASE,
                        "during a restart, the agent does not check whether PostgreSQL may still be a primary",
                        (local, p) -> new RealAgent(MutantAgents.restartingWithoutTheLastMomentCheck(
                                local,
                                p,
                                before(Rule.rule(
                                        "wait for the restart",
                                        s -> s.node().isRunning(TaskKind.RESTART_PRIMARY)
                                                ? s.waitBecause("restarting")
                                                : Optional.empty()))))),
                Mutant.agent(
                        "reinitializes-the-leader",
                        Invariant.DATA_KEPT,
                        "a reinit request is executed on any node, even the leader",
                        (local, p) -> new RealAgent(MutantAgents.withRules(
                                local, p, before(Rule.rule("reinitialize unchecked", RuleMutants::reinitialize))))));
    }

    private static Optional<Decision> anotherCluster(Situation s) {
        if (s.busy() || s.cluster().leader().isEmpty() || !s.postgres().isStopped()) {
            return Optional.empty();
        }
        if (s.postgres().dataDir() == PostgresView.DataDir.EMPTY) {
            return s.start(new Action.InitDb(), "bootstrapping another cluster");
        }
        return s.systemIdMismatch()
                ? s.start(new Action.StartPrimary(), "starting the other cluster")
                : Optional.empty();
    }

    private static Optional<Decision> reinitialize(Situation s) {
        Optional<Upstream> otherMember = s.cluster().members().stream()
                .filter(m -> !m.name().equals(s.me()))
                .findFirst()
                .flatMap(MemberView::asUpstream);
        return s.node().requests().stream()
                .filter(placed -> placed.request() instanceof NodeRequest.Reinitialize)
                .findFirst()
                .flatMap(placed -> otherMember.flatMap(source ->
                        s.start(new Action.Reinitialize(source, false, placed.id()), "reinitializing as requested")));
    }

    /** Acquires the leader key and promotes without querying the other members. */
    private static Optional<Decision> blindly(Situation s) {
        if (s.nobodyLeads()) {
            return s.then(new Action.AcquireLeadership(), "taking over without checks");
        }
        return s.iLead() && s.guardCovers()
                ? s.start(new Action.Promote(Optional.empty(), new Timeline(1)), "taking over without checks")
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
                new Action.ReleaseAtPosition(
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
            LeaderMemory falsified = new LeaderMemory(
                    real.lease(),
                    real.everLed(),
                    real.lastRenewal(),
                    real.justRenewed(),
                    Optional.ofNullable(since.get()),
                    real.highestStandbyLsn(),
                    real.stuckAt(),
                    real.letsLeaseExpire(),
                    real.slotsSeen());
            return new Situation(
                    s.cluster(), s.node(), s.settings(), s.now(), s.memory().with(falsified));
        };
    }

    /** Hides the /status key from a leader whose PostgreSQL is down, so that no member appears to lag. */
    private static Situation noLag(Situation s) {
        if (!s.iLead() || s.postgres().role().isPresent()) {
            return s;
        }
        return showing(s, Optional.empty(), s.cluster().evidence());
    }

    private static Situation showing(Situation s, Optional<Versioned<StatusView>> status, Evidence evidence) {
        ClusterView c = s.cluster();
        ClusterView falsified = new ClusterView(
                c.reachable(),
                c.readNanos(),
                c.error(),
                c.initialize(),
                c.config(),
                c.leader(),
                c.members(),
                status,
                c.failover(),
                c.sync(),
                c.failsafe(),
                c.history(),
                c.drain(),
                c.generationKey(),
                evidence,
                c.outdated());
        return new Situation(falsified, s.node(), s.settings(), s.now(), s.memory());
    }

    private static List<Rule> without(String description) {
        List<Rule> rules = new ArrayList<>(RuleBook.RULES);
        if (!rules.removeIf(rule -> rule.sentence().equals(description))) {
            throw new IllegalStateException("there is no decision rule '" + description + "'");
        }
        return rules;
    }

    static List<Rule> before(Rule first) {
        List<Rule> rules = new ArrayList<>(RuleBook.RULES);
        rules.add(0, first);
        return rules;
    }
}
