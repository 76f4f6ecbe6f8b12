package org.pgregent.core.sim;

import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.function.Consumer;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.agent.PendingRequests;
import org.pgregent.core.agent.Ports;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.NodeRequest;
import org.pgregent.core.model.Tags;

/** A simulated machine with its clocks, PostgreSQL server, guard and agent. The agent may be restarted many times. */
final class SimNode {

    private final SimCluster cluster;
    private final int index;
    private final NodeName name;
    private final SimClock clock;
    private final SimGuard guard;
    private final PgServer postgres;
    private final SimGenerations generations;
    private Optional<SimProcess> process = Optional.empty();
    private Optional<SimAgent> agent = Optional.empty();
    private Optional<SimDcs> dcs = Optional.empty();
    private Optional<SimThread> loop = Optional.empty();
    private boolean wakeRequested;
    private long shutDownAt;
    private boolean mayRestart = true;
    private int agentStarts;

    /** The time until which the agent cannot create threads. See {@link Fault#NO_THREADS}. */
    long noThreadsUntil;

    /** Whether the agent is down or about to exit because of a fault or an operator. */
    private boolean disturbed;

    private long frozenUntil;
    private long upSince;
    private long cycleBegan = Long.MAX_VALUE;
    private long forbiddenAt = -1_000_000_000_000L;
    private String lastReason = "";
    private String lostElectionReason = "";
    private long lostElectionAt;

    /**
     * The DCS path (namespace and scope) in the agent's configuration file. A test may change it to simulate a typo.
     */
    String basePath = SimCluster.BASE;

    /** Whether the agent's configuration has the address of another DCS. */
    boolean usesSecondDcs;

    final SimRecoveries.Disk recoveries = new SimRecoveries.Disk();

    SimNode(SimCluster cluster, int index) {
        this.cluster = cluster;
        this.index = index;
        this.name = new NodeName("n" + (index + 1));
        this.clock = new SimClock(cluster.scheduler(), cluster.random().nextLong(1_000_000_000_000_000L));
        this.guard = new SimGuard(this);
        this.postgres = new PgServer(this);
        this.generations = new SimGenerations(this);
    }

    SimCluster cluster() {
        return cluster;
    }

    int index() {
        return index;
    }

    String name() {
        return name.value();
    }

    NodeName localName() {
        return name;
    }

    SimClock clock() {
        return clock;
    }

    SimGuard guard() {
        return guard;
    }

    SimGenerations generations() {
        return generations;
    }

    PgServer postgres() {
        return postgres;
    }

    Optional<SimProcess> process() {
        return process.filter(SimProcess::isAlive);
    }

    Optional<SimAgent> agent() {
        return agent;
    }

    Optional<SimDcs> dcs() {
        return dcs;
    }

    /** Records that {@code pre_promote} refused the promotion. */
    void promotionRefused() {
        forbiddenAt = cluster.scheduler().now();
    }

    Tags tags() {
        return cluster.setup().tags().get(index);
    }

    /**
     * Returns whether {@code pre_promote} or a tag keeps this node from becoming leader, even if it has the most WAL.
     */
    boolean isForbidden() {
        return tags().noFailover()
                || cluster.scheduler().now() - forbiddenAt
                        < cluster.setup().ttl().toNanos() + 10_000_000_000L;
    }

    /** Returns how often an agent was started on this machine. */
    int agentStarts() {
        return agentStarts;
    }

    /** Returns the time since the agent started or resumed from its last freeze, or zero if it is down or frozen. */
    long upNanos() {
        return isAgentResponsive()
                ? cluster.scheduler().now() - Math.max(upSince, process.get().frozenUntil())
                : 0;
    }

    /** Returns whether the running agent has made at least one decision. */
    boolean hasDecided() {
        return !lastReason.isEmpty();
    }

    /**
     * Returns whether the reason for the agent's last decision contains {@code text}.
     *
     * <p>An agent that loses a leader election keeps querying the other members, and meanwhile its reason only says
     * that it waits for their answers. In that case, and for up to 5 s, this method searches the reason why the agent
     * lost the election instead.
     */
    boolean reports(String text) {
        boolean queriesAgain =
                lastReason.contains("answers") && cluster.scheduler().now() - lostElectionAt < 5_000_000_000L;
        return (queriesAgain ? lostElectionReason : lastReason).contains(text);
    }

    String lastReason() {
        return lastReason;
    }

    boolean isAgentResponsive() {
        return process().map(p -> !p.isFrozen()).orElse(false) && !isFrozen();
    }

    /** Returns whether the agent is running and its current HA cycle has taken less than 300 ms. */
    boolean isPrompt() {
        return isAgentResponsive()
                && hasDecided()
                && cycleBegan > cluster.scheduler().now() - 300_000_000L;
    }

    /** Returns whether the whole machine is frozen. */
    boolean isFrozen() {
        return frozenUntil - cluster.scheduler().now() > 0;
    }

    /** Returns whether the machine is frozen for so long that its connections break. */
    boolean isFrozenForLong() {
        return frozenUntil - cluster.scheduler().now() > 5_000_000_000L;
    }

    void freezeMachine(long until) {
        frozenUntil = until;
        cluster.liveness().disturbedUntil(until);
        process().ifPresent(p -> p.freezeUntil(until));
    }

    void whenThawed(Runnable action) {
        if (isFrozen()) {
            cluster.scheduler().at(frozenUntil + 1, () -> whenThawed(action));
        } else {
            action.run();
        }
    }

    void startAgent() {
        if (process().isPresent()) {
            return;
        }
        if (disturbed) {
            disturbed = false;
            cluster.liveness().disturbed();
        }
        agentStarts++;
        upSince = cluster.scheduler().now();
        mayRestart = true;
        SimProcess agentProcess = new SimProcess(cluster.scheduler(), name() + "." + agentStarts);
        process = Optional.of(agentProcess);
        cluster.trace().add(name(), "agent: started");
        loop = Optional.of(agentProcess.start("loop", () -> runAgent(agentProcess)));
    }

    private void runAgent(SimProcess agentProcess) {
        SimDcs connection = new SimDcs(this, agentProcess);
        dcs = Optional.of(connection);
        SplittableRandom random = cluster.random().split();
        Ports ports = cluster.mutated(
                this,
                new Ports(
                        usesSecondDcs ? Wrappers.below("/second", connection) : connection,
                        new SimPostgres(this, agentProcess),
                        new SimGuardClient(this, agentProcess),
                        new SimPeers(this, agentProcess),
                        new SimFailsafe(this, agentProcess),
                        clock.seenBy(agentProcess),
                        new SimTasks(this, agentProcess),
                        new SimScripts(this, agentProcess),
                        cluster.pooler().seenBy(this, () -> wakeAgent(agentProcess)),
                        generations.forNewAgent(() -> wakeAgent(agentProcess)),
                        cluster.majorityLoss().possible
                                ? Optional.of(new SimRecoveries(this, agentProcess))
                                : Optional.empty(),
                        random::nextLong,
                        () -> wakeAgent(agentProcess)));
        SimAgent running = cluster.agentFactory().make(local(), ports);
        agent = Optional.of(running);
        SimThread thread = cluster.scheduler().current();
        CycleRate rate = new CycleRate();
        while (running.exitReason().isEmpty()) {
            wakeRequested = false;
            cycleBegan = cluster.scheduler().now();
            Duration sleep = running.step();
            cycleBegan = Long.MAX_VALUE;
            recordReason(running.reason());
            rate.count(this, running.reason());
            running.voluntaryAction().ifPresent(action -> Availability.check(this, action));
            running.rule().ifPresent(cluster.rulesThatDecided()::add);
            cluster.decisions().add(name(), running.action());
            if (!wakeRequested && running.exitReason().isEmpty()) {
                thread.awaitUntil(cluster.scheduler().now() + Math.max(1_000_000L, sleep.toNanos()));
            }
            thread.sleep(50_000L);
        }
        cluster.trace().add(name(), "agent: exited, " + running.exitReason().orElseThrow());
        terminateAgent();
        restartLater(Duration.ofSeconds(5));
    }

    private void wakeAgent(SimProcess agentProcess) {
        if (agentProcess.isAlive() && process.equals(Optional.of(agentProcess))) {
            wakeRequested = true;
            loop.ifPresent(SimThread::wake);
        }
    }

    private void recordReason(String reason) {
        if (reason.contains("not the healthiest")) {
            lostElectionReason = reason;
            lostElectionAt = cluster.scheduler().now();
        }
        if (!reason.equals(lastReason)) {
            lastReason = reason;
            cluster.generations().decided(reason);
            cluster.trace().add(name(), "HA cycle: " + reason);
        }
    }

    /** Restarts the agent as systemd would, unless an operator stopped it or the machine is down. */
    void restartLater(Duration delay) {
        cluster.scheduler().after(delay.toNanos(), () -> {
            if (mayRestart) {
                whenThawed(this::startAgent);
            }
        });
    }

    /** Terminates the agent's process, even in the middle of an action. PostgreSQL and the guard keep running. */
    void terminateAgent() {
        dcs.ifPresent(SimDcs::drop);
        dcs = Optional.empty();
        agent = Optional.empty();
        postgres.exitListener = () -> {};
        lastReason = "";
        process.ifPresent(SimProcess::terminate);
    }

    private void disturb() {
        disturbed = true;
        cluster.liveness().disturbed();
    }

    void crashAgent() {
        disturb();
        cluster.trace().add(name(), "FAULT agent crashes");
        if (guard.diesWithTheAgent) {
            guard.terminate();
        }
        terminateAgent();
    }

    /** Simulates a power failure of this machine. */
    void crashMachine() {
        disturb();
        cluster.trace().add(name(), "FAULT machine crashes");
        mayRestart = false;
        terminateAgent();
        guard.terminate();
        postgres.kill("the machine crashed");
        clock.reboot(cluster.random().nextLong(1_000_000_000_000_000L));
    }

    /** Whether PostgreSQL has not accepted connections since an operator shut the agent down. */
    boolean isDownOnRequest() {
        return !postgres.isReplica() && shutDownAt > postgres.openedAt;
    }

    void shutDownAgent() {
        agent.ifPresent(a -> {
            cluster.trace().add(name(), "FAULT an operator shuts the agent down");
            disturb();
            shutDownAt = cluster.scheduler().now();
            a.requestShutdown();
            loop.ifPresent(SimThread::wake);
            wakeRequested = true;
        });
    }

    /**
     * Submits an operator's request. If the agent is down or frozen, the request is lost, as if the REST API port were
     * closed.
     */
    void submit(NodeRequest request, Consumer<PendingRequests.Answer> onAnswer) {
        agent.filter(a -> isAgentResponsive()).ifPresent(a -> a.submit(request, onAnswer));
    }

    /** Returns whether the agent's last decision was to release the leader key for a successor. */
    boolean handsOver() {
        return agent.map(SimAgent::handsOver).orElse(false);
    }

    /** Returns whether the agent has been shutting down since that time, while another member could become leader. */
    boolean shutsDownWithSuccessor(long since) {
        return shutDownAt <= since
                && agent.map(SimAgent::shutsDownWithSuccessor).orElse(false);
    }

    void heal() {
        frozenUntil = cluster.scheduler().now();
        process().ifPresent(SimProcess::thaw);
        postgres.diskFullUntil = 0;
        postgres.slowUntil = 0;
        postgres.slowPromoteUntil = 0;
        postgres.unresponsiveUntil = 0;
        postgres.rejectsUntil = 0;
        postgres.checkpointsFailUntil = 0;
        postgres.unreadableUntil = 0;
        postgres.recoveryNanos = 0;
        mayRestart = true;
        if (process().isEmpty()) {
            restartLater(Duration.ofSeconds(1 + index));
        }
    }

    void postmasterExited(Runnable hint) {
        hint.run();
        cluster.ledger().postmasterExited(this);
    }

    private LocalNode local() {
        Map<String, Object> dynamic = cluster.setup().dynamicConfiguration();
        return new LocalNode(
                "sim",
                name,
                basePath,
                "postgres://" + name + ":5432/postgres",
                Optional.empty(),
                "http://" + name + ":8008/patroni",
                tags(),
                Optional.of(dynamic),
                agentStarts > 1 ? Optional.of(dynamic) : Optional.empty(),
                cluster.setup().shortestTtl(),
                Map.of());
    }
}
