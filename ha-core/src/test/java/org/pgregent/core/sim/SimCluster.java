package org.pgregent.core.sim;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.TreeSet;
import org.pgregent.core.agent.Ports;
import org.pgregent.core.model.NodeRequest;
import org.pgregent.core.sim.PgServer.State;

final class SimCluster {

    static final String BASE = "/service/sim";
    private static final long MILLI = 1_000_000L;

    private final Setup setup;
    private final Scheduler scheduler = new Scheduler();
    private final SplittableRandom random;
    private final Trace trace;
    private final SimNetwork network;
    private final SimDcsServer dcs;
    private final Replication replication = new Replication(this);
    private final FailsafeLedger failsafe = new FailsafeLedger(this);
    private final Ledger ledger;
    private final SyncGuarantee syncGuarantee;
    private final Faults faults;
    private final Operator operator;
    private final FailoverRequests failoverRequests;
    private final NodeRequests nodeRequests;
    private final Liveness liveness;
    private final OtherSite otherSite;
    private final Setbacks setbacks;
    private final MajorityLoss majorityLoss;
    private final FloorLedger floors = new FloorLedger(this);
    private final GenerationChanges generations = new GenerationChanges(this);
    private final SlotConsumer consumer;
    private final SimPooler pooler;
    private final SimAgent.Factory agentFactory;
    private final Mutant mutant;
    private final List<SimNode> nodes = new ArrayList<>();
    private final TreeMap<Long, Integer> timelineUses = new TreeMap<>();
    private final Trace decisions;
    private final TreeSet<String> rulesThatDecided = new TreeSet<>();
    private int branches;
    private int systems;

    SimCluster(Setup setup, SimAgent.Factory agentFactory, Mutant mutant, boolean keepTrace) {
        this.setup = setup;
        this.agentFactory = agentFactory;
        this.mutant = mutant;
        SplittableRandom root = new SplittableRandom(setup.seed());
        this.random = root.split();
        this.trace = new Trace(scheduler, keepTrace);
        this.decisions = new Trace(scheduler, false);
        this.network = new SimNetwork(scheduler, root.split(), setup.nodes());
        this.dcs = new SimDcsServer(scheduler, BASE, setup.slack());
        this.ledger = new Ledger(this);
        this.syncGuarantee = new SyncGuarantee(this);
        this.faults = new Faults(this, root.split());
        this.operator = new Operator(this);
        this.failoverRequests = new FailoverRequests(this);
        this.nodeRequests = new NodeRequests(this);
        this.liveness = new Liveness(this);
        this.otherSite = new OtherSite(this);
        this.setbacks = new Setbacks(this);
        this.majorityLoss = new MajorityLoss(this);
        this.consumer = new SlotConsumer(this);
        this.pooler = new SimPooler(this);
        for (int i = 0; i < setup.nodes(); i++) {
            nodes.add(new SimNode(this, i));
        }
        dcs.audit(ledger::writeApplied);
        List<Invariant> invariants = Invariant.all();
        scheduler.afterEach(() -> invariants.forEach(invariant -> invariant.check(this)));
    }

    /**
     * Fails the simulation at the next event. It does not throw here, because the agent's code might catch the
     * exception.
     */
    void violated(String invariant, String message) {
        if (!suspends(invariant)) {
            scheduler.fail(new Violation(invariant, message));
        }
    }

    boolean suspends(String invariant) {
        return setbacks.suspends(invariant) || majorityLoss.suspends(invariant);
    }

    MajorityLoss majorityLoss() {
        return majorityLoss;
    }

    Setup setup() {
        return setup;
    }

    Scheduler scheduler() {
        return scheduler;
    }

    SplittableRandom random() {
        return random;
    }

    Trace trace() {
        return trace;
    }

    SimNetwork network() {
        return network;
    }

    SimDcsServer dcs() {
        return dcs;
    }

    Replication replication() {
        return replication;
    }

    Ledger ledger() {
        return ledger;
    }

    FailsafeLedger failsafe() {
        return failsafe;
    }

    SyncGuarantee syncGuarantee() {
        return syncGuarantee;
    }

    Faults faults() {
        return faults;
    }

    Operator operator() {
        return operator;
    }

    FailoverRequests failoverRequests() {
        return failoverRequests;
    }

    NodeRequests nodeRequests() {
        return nodeRequests;
    }

    Liveness liveness() {
        return liveness;
    }

    OtherSite otherSite() {
        return otherSite;
    }

    Setbacks setbacks() {
        return setbacks;
    }

    FloorLedger floors() {
        return floors;
    }

    GenerationChanges generations() {
        return generations;
    }

    SlotConsumer consumer() {
        return consumer;
    }

    SimPooler pooler() {
        return pooler;
    }

    long highestTimeline() {
        return timelineUses.lastKey();
    }

    /** Returns whether the node, or a standby above it in a cascade, gets its WAL from the archive. */
    boolean readsArchive(SimNode node) {
        SimNode top = node;
        for (int step = 0; step < nodes.size() && top.postgres().upstream.isPresent(); step++) {
            top = node(top.postgres().upstream.get().host());
        }
        return top.postgres().standbySignal;
    }

    /** Returns the trace of the agents' decisions, each with its node and time. */
    Trace decisions() {
        return decisions;
    }

    /** Returns the descriptions of all decision rules that have chosen an action on any node during this run. */
    Set<String> rulesThatDecided() {
        return rulesThatDecided;
    }

    SimAgent.Factory agentFactory() {
        return agentFactory;
    }

    Ports mutated(SimNode node, Ports ports) {
        return mutant.ports().apply(node, ports);
    }

    List<SimNode> nodes() {
        return nodes;
    }

    SimNode node(String name) {
        for (SimNode node : nodes) {
            if (node.name().equals(name)) {
                return node;
            }
        }
        return otherSite
                .server()
                .filter(server -> server.name().equals(name))
                .orElseThrow(() -> new IllegalArgumentException("there is no node named '" + name + "'"));
    }

    Branch newBranch(long timeline, Branch parent, long start) {
        if (parent == null || parent.timeline() != timeline) {
            timelineUses.merge(timeline, 1, Integer::sum);
        }
        return new Branch(++branches, timeline, parent, start);
    }

    String newSystemId() {
        return Long.toString(7_300_000_000_000_000_000L + ++systems);
    }

    /** Starts the agents within two seconds of each other, and the clients, which try to write throughout the run. */
    void begin() {
        for (SimNode node : nodes) {
            scheduler.after(random.nextLong(2000 * MILLI), node::startAgent);
        }
        if (setup.isSynchronous()) {
            syncGuarantee.scheduleOperatorChanges();
        }
        tick();
    }

    private void tick() {
        replication.turn();
        ledger.clientsWrite();
        consumer.turn();
        otherSite.turn();
        setbacks.turn();
        syncGuarantee.check();
        ledger.recordNodeStates();
        failoverRequests.check();
        liveness.check();
        pooler.check();
        scheduler.after(60 * MILLI + random.nextLong(80 * MILLI), this::tick);
    }

    /** Returns the node that accepts writes, if there is exactly one. */
    Optional<SimNode> primary() {
        Optional<SimNode> found = Optional.empty();
        for (SimNode node : nodes) {
            if (node.postgres().acceptsWrites()) {
                if (found.isPresent()) {
                    return Optional.empty();
                }
                found = Optional.of(node);
            }
        }
        return found;
    }

    /**
     * Returns whether there is one primary, it holds the leader key, and all other nodes stream from it, directly or in
     * a cascade.
     */
    boolean hasConverged() {
        return healthProblem().isEmpty();
    }

    /**
     * Returns whether this node cannot rejoin the cluster because another promotion used the same timeline number.
     *
     * <p>The result is also true for a stopped former primary whose agent reports a duplicate timeline. The agent goes
     * by the /history key, so it may refuse to rejoin although the WAL has not in fact diverged.
     */
    private boolean hasDuplicateTimeline(SimNode node, SimNode primary) {
        PgServer pg = node.postgres();
        boolean formerPrimary = pg.state == State.STOPPED && !pg.standbySignal;
        return pg.wal != null
                && (pg.wal
                                .branch()
                                .hasConflictingTimelineWith(
                                        primary.postgres().wal.branch())
                        || (formerPrimary
                                && node.reports("both began timeline")
                                && timelineUses.getOrDefault(pg.wal.branch().timeline(), 0) > 1));
    }

    /** Returns the number of nodes that wait for an operator because their timeline number was used twice. */
    int duplicateTimelineNodes() {
        return primary()
                .map(p -> (int) nodes.stream()
                        .filter(n -> n != p && hasDuplicateTimeline(n, p))
                        .count())
                .orElse(0);
    }

    /**
     * Reinitializes the standbys that report a duplicate timeline number, as an operator would. Does so only if
     * synchronous mode has no other standby to use.
     */
    void reinitializeDuplicateTimelines() {
        primary()
                .filter(primary -> syncGuarantee.healthProblem(primary).isPresent())
                .ifPresent(primary -> nodes.stream()
                        .filter(node -> node != primary && node.reports("both began timeline"))
                        .forEach(node -> nodeRequests().submit(node, new NodeRequest.Reinitialize(false, true))));
    }

    /** Returns the reason why the cluster is not healthy, or empty if it is healthy. */
    Optional<String> healthProblem() {
        Optional<SimNode> primary = primary();
        if (primary.isEmpty()) {
            return Optional.of("there is not exactly one primary; the leader key is held by "
                    + dcs.holder().map(SimDcsServer.Holder::node).orElse("nobody"));
        }
        if (!dcs.holder().map(SimDcsServer.Holder::node).equals(primary.map(SimNode::name))) {
            return Optional.of("the primary " + primary.get().name() + " does not hold the leader key");
        }
        for (SimNode node : nodes) {
            if (!node.isAgentResponsive()) {
                return Optional.of("the agent of " + node.name() + " is down or frozen");
            }
            PgServer pg = node.postgres();
            boolean readsArchive = node.tags().noStream()
                    && pg.isReplica()
                    && pg.wal.isPrefixOf(primary.get().postgres().wal);
            if (node != primary.get()
                    && !(pg.isReplica() && pg.streaming)
                    && !readsArchive
                    && !hasDuplicateTimeline(node, primary.get())) {
                return Optional.of(node.name() + " does not stream: " + pg.dataDir + " " + pg.state
                        + (pg.state == State.RUNNING
                                ? " " + pg.role.map(Object::toString).orElse("")
                                : "")
                        + " '" + pg.control + "' at " + pg.wal + " from "
                        + pg.upstream.map(u -> u.host()).orElse("nobody"));
            }
        }
        return syncGuarantee
                .healthProblem(primary.get())
                .or(consumer::healthProblem)
                .or(pooler::healthProblem)
                .or(generations::healthProblem);
    }
}
