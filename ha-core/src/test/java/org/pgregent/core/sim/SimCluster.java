package org.pgregent.core.sim;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.TreeSet;
import org.pgregent.core.agent.Ports;
import org.pgregent.core.model.NodeOrder;
import org.pgregent.core.sim.PgServer.State;

final class SimCluster {

    static final String BASE = "/service/sim";
    private static final long MILLI = 1_000_000L;

    private final Setup setup;
    private final Scheduler scheduler = new Scheduler();
    private final SplittableRandom chance;
    private final Trace trace;
    private final SimNetwork network;
    private final SimStore store;
    private final Replication replication = new Replication(this);
    private final FailsafeLedger failsafe = new FailsafeLedger(this);
    private final Ledger ledger;
    private final SyncPromise promise;
    private final Faults faults;
    private final Operator operator;
    private final Orders orders;
    private final Operations operations;
    private final Liveness liveness;
    private final SimAgent.Maker maker;
    private final Mutant mutant;
    private final List<SimNode> nodes = new ArrayList<>();
    private final TreeMap<Long, Integer> beginnings = new TreeMap<>();
    private final Trace decisions;
    private final TreeSet<String> rulesThatDecided = new TreeSet<>();
    private int branches;
    private int systems;

    SimCluster(Setup setup, SimAgent.Maker maker, Mutant mutant, boolean keepTrace) {
        this.setup = setup;
        this.maker = maker;
        this.mutant = mutant;
        SplittableRandom root = new SplittableRandom(setup.seed());
        this.chance = root.split();
        this.trace = new Trace(scheduler, keepTrace);
        this.decisions = new Trace(scheduler, false);
        this.network = new SimNetwork(scheduler, root.split(), setup.nodes());
        this.store = new SimStore(scheduler, BASE, setup.slack());
        this.ledger = new Ledger(this);
        this.promise = new SyncPromise(this);
        this.faults = new Faults(this, root.split());
        this.operator = new Operator(this);
        this.orders = new Orders(this);
        this.operations = new Operations(this);
        this.liveness = new Liveness(this);
        for (int i = 0; i < setup.nodes(); i++) {
            nodes.add(new SimNode(this, i));
        }
        store.audit(ledger::landed);
        List<Invariant> invariants = Invariant.all();
        scheduler.afterEach(() -> invariants.forEach(invariant -> invariant.check(this)));
    }

    /** Ends the simulation at the next event. Not by an exception here, because the agent's code might catch it. */
    void violated(String invariant, String what) {
        scheduler.fail(new Violation(invariant, what));
    }

    Setup setup() {
        return setup;
    }

    Scheduler scheduler() {
        return scheduler;
    }

    SplittableRandom chance() {
        return chance;
    }

    Trace trace() {
        return trace;
    }

    SimNetwork network() {
        return network;
    }

    SimStore store() {
        return store;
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

    SyncPromise promise() {
        return promise;
    }

    Faults faults() {
        return faults;
    }

    Operator operator() {
        return operator;
    }

    Orders orders() {
        return orders;
    }

    Operations operations() {
        return operations;
    }

    Liveness liveness() {
        return liveness;
    }

    /** Which node decided what, and when. */
    Trace decisions() {
        return decisions;
    }

    /** The sentences of all rules that have made a decision on any node. */
    Set<String> rulesThatDecided() {
        return rulesThatDecided;
    }

    SimAgent.Maker maker() {
        return maker;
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
        throw new IllegalArgumentException("no node is called '" + name + "'");
    }

    Branch newBranch(long timeline, Branch parent, long start) {
        if (parent == null || parent.timeline() != timeline) {
            beginnings.merge(timeline, 1, Integer::sum);
        }
        return new Branch(++branches, timeline, parent, start);
    }

    String newSystemId() {
        return Long.toString(7_300_000_000_000_000_000L + ++systems);
    }

    /** Agents start within two seconds of each other, and clients try to write from the beginning to the end. */
    void begin() {
        for (SimNode node : nodes) {
            scheduler.after(chance.nextLong(2000 * MILLI), node::startAgent);
        }
        if (setup.isSynchronous()) {
            promise.meddle();
        }
        tick();
    }

    private void tick() {
        replication.turn();
        ledger.clientsWrite();
        promise.check();
        ledger.remember();
        orders.check();
        liveness.check();
        scheduler.after(60 * MILLI + chance.nextLong(80 * MILLI), this::tick);
    }

    /** The node that accepts writes, if there is exactly one. */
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

    /** There is one primary, it holds the leader key, and all other nodes stream from it, directly or in a cascade. */
    boolean hasConverged() {
        return missing().isEmpty();
    }

    /**
     * Whether this node is stopped for good because its timeline's number was given to another promotion, too.
     *
     * <p>That includes a former primary whose number was taken twice, if the present primary descends from its timeline and not
     * from the one in the {@code history} key: judged by that key, its data look like the other timeline's. Such a node counts
     * only as long as it gives this reason itself.
     */
    private boolean isTwin(SimNode node, SimNode primary) {
        PgServer pg = node.postgres();
        boolean formerPrimary = pg.state == State.STOPPED && !pg.standbySignal;
        return pg.wal != null
                && (pg.wal.branch().isTwinOf(primary.postgres().wal.branch())
                        || formerPrimary
                                && node.says("both began timeline")
                                && beginnings.getOrDefault(pg.wal.branch().timeline(), 0) > 1);
    }

    /** How many nodes wait for an operator because their timeline's number was given twice. */
    int twins() {
        return primary()
                .map(p ->
                        (int) nodes.stream().filter(n -> n != p && isTwin(n, p)).count())
                .orElse(0);
    }

    /** If all standbys are twins, synchronous mode has none to use. The operator reinitialises those whose log asks for it, and any node that keeps its data because of its own checkpoint. */
    void reinitializeTwins() {
        nodes.stream()
                .filter(node -> node.says("perhaps only by the checkpoint of its crash recovery"))
                .forEach(node -> operations().place(node, new NodeOrder.Reinitialize(false, true)));
        primary()
                .filter(primary ->
                        twins() == nodes.size() - 1 && promise.missing(primary).isPresent())
                .ifPresent(primary -> nodes.stream()
                        .filter(node -> node != primary && node.says("both began timeline"))
                        .forEach(node -> operations().place(node, new NodeOrder.Reinitialize(false, true))));
    }

    /** What the cluster lacks to be healthy; empty if nothing. */
    Optional<String> missing() {
        Optional<SimNode> primary = primary();
        if (primary.isEmpty()) {
            return Optional.of("no node is the one primary; the leader key is held by "
                    + store.holder().map(SimStore.Holder::node).orElse("nobody"));
        }
        if (!store.holder().map(SimStore.Holder::node).equals(primary.map(SimNode::name))) {
            return Optional.of("the primary " + primary.get().name() + " does not hold the leader key");
        }
        for (SimNode node : nodes) {
            if (!node.agentAnswers()) {
                return Optional.of("the agent of " + node.name() + " is not there");
            }
            PgServer pg = node.postgres();
            boolean readsArchive = node.tags().noStream()
                    && pg.isReplica()
                    && pg.wal.isPrefixOf(primary.get().postgres().wal);
            if (node != primary.get()
                    && !(pg.isReplica() && pg.streaming)
                    && !readsArchive
                    && !isTwin(node, primary.get())) {
                return Optional.of(node.name() + " does not stream: " + pg.folder + " " + pg.state
                        + (pg.state == State.RUNNING
                                ? " " + pg.role.map(Object::toString).orElse("")
                                : "")
                        + " '" + pg.control + "' at " + pg.wal + " from "
                        + pg.upstream.map(u -> u.host()).orElse("nobody"));
            }
        }
        return promise.missing(primary.get());
    }
}
