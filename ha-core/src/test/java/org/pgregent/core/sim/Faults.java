package org.pgregent.core.sim;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.SplittableRandom;
import org.pgregent.core.model.SafeTimes;

/** Injects random faults, determined by the seed. It injects only faults that the design claims to tolerate. */
final class Faults {

    private static final long SECOND = 1_000_000_000L;
    private final SimCluster cluster;
    private final SplittableRandom random;
    private final List<Fault> kinds;
    private boolean active;
    private boolean suspended;
    private long lateUntil;
    private long lastNetworkChange;
    private final OperatorMistakes mistakes;
    private final CallFaults callFaults;

    Faults(SimCluster cluster, SplittableRandom random) {
        this.cluster = cluster;
        this.random = random;
        this.mistakes = new OperatorMistakes(cluster, random);
        this.callFaults = new CallFaults(cluster, this, random);
        this.kinds = new ArrayList<>(cluster.setup().faults());
    }

    void begin() {
        active = true;
        scheduleNext();
    }

    /** Stops injecting new faults. Faults that are in progress continue. */
    void suspend() {
        suspended = true;
    }

    void resume() {
        suspended = false;
    }

    void end() {
        active = false;
    }

    long lastNetworkChange() {
        return lastNetworkChange;
    }

    boolean wipedLately() {
        return mistakes.wipedSince(cluster.setup().ttl().toNanos());
    }

    OperatorMistakes mistakes() {
        return mistakes;
    }

    CallFaults callFaults() {
        return callFaults;
    }

    /**
     * Returns whether the DCS lost its data within the last ttl, or an operator deleted the leader key and no node has
     * acquired it since.
     */
    boolean leaderKeyLostRecently() {
        return wipedLately() || mistakes.keyIsFree();
    }

    boolean isOn() {
        return active && !suspended;
    }

    private void scheduleNext() {
        double gap =
                -Math.log(1 - random.nextDouble()) * cluster.setup().meanGap().toNanos();
        cluster.scheduler().after(SECOND / 10 + (long) gap, () -> {
            if (active) {
                if (!suspended && !kinds.isEmpty()) {
                    inject(kinds.get(random.nextInt(kinds.size())));
                    maybeRequestFailover();
                    maybeRequestNodeOperation();
                }
                scheduleNext();
            }
        });
    }

    /**
     * Sometimes schedules a restart or reinit request shortly after a fault, because operators send those during faults
     * too.
     */
    private void maybeRequestNodeOperation() {
        if (kinds.contains(Fault.RESTART_OR_REINIT) && random.nextInt(3) == 0) {
            cluster.scheduler().after(random.nextLong(5 * SECOND), () -> {
                if (isOn()) {
                    cluster.nodeRequests()
                            .submitRandom(
                                    cluster.primary().orElse(cluster.nodes().get(0)), random);
                }
            });
        }
    }

    /**
     * Sometimes makes an operator request a switchover or failover after a fault. This is more likely in maintenance
     * mode, which disables automatic failover.
     */
    private void maybeRequestFailover() {
        boolean paused = cluster.operator().isPauseSet();
        if (kinds.contains(Fault.FAILOVER_REQUEST) && random.nextInt(3) <= (paused ? 1 : 0)) {
            cluster.scheduler().after(random.nextLong(5 * SECOND), () -> {
                if (isOn()) {
                    cluster.failoverRequests().submitRandom(random);
                }
            });
        }
    }

    /** Returns a random fault duration in nanoseconds: often a few seconds, sometimes more than twice the ttl. */
    long duration() {
        long ttl = cluster.setup().ttl().toNanos();
        return switch (random.nextInt(4)) {
            case 0 -> random.nextLong(2 * SECOND);
            case 1 -> random.nextLong(10 * SECOND);
            default -> random.nextLong(2 * ttl + ttl / 2);
        };
    }

    private void inject(Fault fault) {
        SimNode node = cluster.nodes().get(random.nextInt(cluster.nodes().size()));
        SimNode primary = cluster.primary().orElse(node);
        // In maintenance mode faults of the primary matter most, so choose the primary more often.
        boolean primaryToo = random.nextInt(4) < (cluster.operator().isPauseSet() ? 3 : 2);
        SimNode victim = primaryToo ? primary : node;
        long until = cluster.scheduler().now() + duration();
        cluster.liveness().disturbedUntil(until);
        switch (fault) {
            case AGENT_CRASH -> promoting().ifPresentOrElse(this::crashBriefly, () -> crash(victim));
            case NO_THREADS ->
                traceAndRun(victim, "the agent cannot create threads", () -> victim.noThreadsUntil = until);
            case POSTGRES_CRASH -> crashPostgres(victim);
            case POSTGRES_UNRESPONSIVE -> failQueries(victim, until);
            case SUBTRANSACTIONS -> subtransactions(node);
            case LONG_RECOVERY -> {
                victim.postgres().recoveryNanos = 60 * SECOND + random.nextLong(300 * SECOND);
                crashPostgres(victim);
            }
            case POWER_FAILURE -> powerFailure();
            case MACHINE_STALL -> stall(victim);
            case NODE_CRASH -> {
                callFaults.maybeCrashBestStandbyToo(victim);
                crashMachine(victim, until);
            }
            case AGENT_FREEZE -> freeze(victim, until, "");
            case CUT_FROM_DCS -> cut(victim.index(), cluster.network().dcs(), victim.name(), "the DCS", until);
            case CUT_BETWEEN_NODES -> cutNodes(victim, until);
            case SLOW_NETWORK -> slowNetwork(until);
            case SLOW_DCS ->
                slowDcs(
                        cluster.setup().maxDcsRoundTrip().toNanos() * (4 + random.nextInt(7)) / 10,
                        cluster.scheduler().now() + (60 + random.nextInt(240)) * SECOND);
            case DCS_OUTAGE -> outage(until);
            case DCS_ELECTION -> election();
            case DELAYED_WRITES -> lateWrites(until);
            case SLOW_STOP ->
                traceAndRun(victim, "PostgreSQL shutdowns are slow", () -> victim.postgres().slowUntil = until);
            case SLOW_PROMOTE -> cluster.nodes().forEach(n -> n.postgres().slowPromoteUntil = until);
            case MAX_CONNECTIONS_RAISED ->
                cluster.nodes().stream().filter(n -> n != primary).forEach(n -> n.postgres()
                        .getsTooFewConnections(random));
            case CLOCK_JUMP -> jump(victim);
            case DISK_FULL -> traceAndRun(victim, "the disk is full", () -> victim.postgres().diskFullUntil = until);
            case GUARD_KILLED -> killGuard(victim);
            case PAUSE -> pause();
            case CLEAN_RESTART -> victim.shutDownAgent();
            case FAILOVER_REQUEST -> cluster.failoverRequests().submitRandom(random);
            case RESTART_OR_REINIT -> cluster.nodeRequests().submitRandom(victim, random);
            case DCS_WIPED -> mistakes.wipeDcs();
            case LOGICAL_SLOT -> cluster.operator().setLogicalSlot(random.nextInt(6) != 0);
            case SITE_MOVE -> cluster.otherSite().inject(until);
            case DISK_RESTORED, DCS_RESTORED, SECOND_DCS, SCOPE_CHANGED, DAMAGED_WAL, DISK_HANGS ->
                cluster.setbacks().inject(fault, victim);
            case FOREIGN_DATA_DIR -> mistakes.replaceDataDirectory(node);
            case DATA_DIR_UNREADABLE ->
                traceAndRun(
                        victim, "the data directory is unreadable", () -> victim.postgres().unreadableUntil = until);
            case TTL_CHANGED -> changeTtl(primary);
            case LEADER_KEY_DELETED -> deleteLeaderKey(primary);
            case MACHINE_FREEZE -> traceAndRun(victim, "the machine freezes", () -> victim.freezeMachine(until));
            case CRASH_BETWEEN_CALLS, FREEZE_BETWEEN_CALLS, SCRIPTS -> {
                /* Nothing to do here: CallFaults and SimScripts inject these faults during the agent's calls. */
            }
        }
    }

    private void traceAndRun(SimNode node, String what, Runnable fault) {
        cluster.trace().add(node.name(), "FAULT " + what);
        fault.run();
    }

    void crash(SimNode node) {
        if (node.process().isPresent() && node.guard().canFence()) {
            restartAfter(node, SECOND + duration());
        }
    }

    static void restartAfter(SimNode node, long nanos) {
        node.crashAgent();
        node.restartLater(Duration.ofNanos(nanos));
    }

    /**
     * Returns the node that is being promoted, if any. It is the preferred target of an agent crash, to test that the
     * restarted agent detects the pending promotion.
     */
    private Optional<SimNode> promoting() {
        return cluster.nodes().stream()
                .filter(n -> n.postgres().promoting && n.process().isPresent())
                .findFirst();
    }

    /**
     * Crashes the agent and restarts it before the guard process would kill PostgreSQL. In half of the cases the new
     * agent cannot reach the DCS, and so cannot learn from the leader key that its node was the leader.
     */
    private void crashBriefly(SimNode node) {
        crashBriefly(node, 0);
    }

    /**
     * Crashes the agent and restarts it within 3 s.
     *
     * @param dcsCutNanos the time in nanoseconds for which the new agent cannot reach the DCS, or zero for a random
     *     choice
     */
    void crashBriefly(SimNode node, long dcsCutNanos) {
        if (node.guard().canFence()) {
            long down = random.nextLong(3 * SECOND);
            restartAfter(node, down);
            if (dcsCutNanos > 0 || random.nextBoolean()) {
                long until = cluster.scheduler().now() + (dcsCutNanos > 0 ? dcsCutNanos : duration());
                cut(node.index(), cluster.network().dcs(), node.name(), "the DCS", until);
            }
        }
    }

    private void failQueries(SimNode node, long until) {
        PgServer pg = node.postgres();
        switch (random.nextInt(5)) {
            case 0, 1 ->
                traceAndRun(
                        node, "PostgreSQL does not respond to the agent's queries", () -> pg.unresponsiveUntil = until);
            case 2 -> traceAndRun(node, "checkpoints fail", () -> pg.checkpointsFailUntil = until);
            default -> {
                // Extend half of the authentication failures by 120 s, so that they outlast primary_start_timeout, as a
                // wrong password often does.
                pg.rejectsUntil = Math.max(pg.rejectsUntil, until + (random.nextBoolean() ? 120 * SECOND : 0));
                pg.admitsReplication = random.nextBoolean();
                cluster.liveness().disturbedUntil(pg.rejectsUntil);
                cluster.trace()
                        .add(
                                node.name(),
                                "FAULT the agent's authentication fails"
                                        + (pg.admitsReplication ? "" : ", also for replication connections"));
            }
        }
    }

    private void crashPostgres(SimNode node) {
        if (node.postgres().isAlive()) {
            traceAndRun(node, "PostgreSQL crashes", () -> node.postgres().kill("crashed"));
        }
    }

    private void subtransactions(SimNode other) {
        cluster.primary()
                .filter(primary -> !primary.postgres().sync.clientsHeld)
                .ifPresent(primary -> {
                    traceAndRun(primary, "a transaction has many subtransactions", () -> primary.postgres()
                            .overflowsFor(duration() + 10 * SECOND));
                    cluster.scheduler().after(SECOND + random.nextLong(5 * SECOND), () -> {
                        if (isOn() && random.nextBoolean()) {
                            powerFailure();
                        } else if (isOn()) {
                            cluster.liveness().disturbed();
                            crashPostgres(other);
                        }
                    });
                });
    }

    private void powerFailure() {
        long back = cluster.scheduler().now() + duration();
        Optional<SimNode> primary = cluster.primary();
        for (SimNode node : cluster.nodes()) {
            boolean late = primary.equals(Optional.of(node)) && random.nextBoolean();
            long until = back + random.nextLong((late ? 240 : 5) * SECOND);
            cluster.liveness().disturbedUntil(until);
            crashMachine(node, until);
        }
    }

    void crashMachine(SimNode node, long until) {
        node.crashMachine();
        cluster.scheduler().at(until + SECOND, node::startAgent);
    }

    void freeze(SimNode node, long until, String where) {
        node.process().filter(p -> node.guard().canFence()).ifPresent(p -> {
            p.freezeUntil(until);
            cluster.liveness().disturbedUntil(until);
            cluster.trace()
                    .add(
                            node.name(),
                            "FAULT agent freezes for "
                                    + (until - cluster.scheduler().now()) / 1_000_000 + " ms" + where);
        });
    }

    /**
     * Freezes the whole machine briefly, so that the guard process can still kill PostgreSQL before the lease expires.
     * The limit is half of the time between the guard's first signal (SIGQUIT) and the lease expiry. Does nothing while
     * PostgreSQL is set to ignore SIGQUIT, because the guard then has no time to spare.
     */
    void stall(SimNode node) {
        Duration lease = cluster.setup().ttl().minus(cluster.setup().slack());
        long maxNanos = SafeTimes.of(lease).killMargin().toNanos() / 2;
        if (!node.isFrozen() && node.postgres().slowUntil < cluster.scheduler().now()) {
            long stall = 1 + random.nextLong(maxNanos);
            traceAndRun(
                    node,
                    "the machine freezes for " + stall / 1_000_000 + " ms",
                    () -> node.freezeMachine(cluster.scheduler().now() + stall));
        }
    }

    private void cut(int one, int other, String from, String to, long until) {
        int ways = random.nextInt(4);
        cluster.trace()
                .add(
                        from,
                        "FAULT cut off from " + to
                                + (ways == 0 ? " (outbound only)" : ways == 1 ? " (inbound only)" : "") + " for "
                                + (until - cluster.scheduler().now()) / 1_000_000 + " ms");
        if (ways != 1) {
            cluster.network().cut(one, other, until);
        }
        if (ways != 0) {
            cluster.network().cut(other, one, until);
        }
        networkChanges(until);
    }

    private void networkChanges(long until) {
        lastNetworkChange = Math.max(lastNetworkChange, until);
        cluster.liveness().disturbedUntil(until);
        cluster.scheduler()
                .at(until + 1, () -> cluster.nodes().forEach(n -> n.dcs().ifPresent(SimDcs::reconnected)));
    }

    void cutNodes(SimNode victim, long until) {
        boolean all = random.nextBoolean();
        for (SimNode other : cluster.nodes()) {
            if (other != victim && (all || random.nextBoolean())) {
                cut(victim.index(), other.index(), victim.name(), other.name(), until);
            }
        }
        if (all && random.nextBoolean()) {
            cut(victim.index(), cluster.network().dcs(), victim.name(), "the DCS", until);
        }
    }

    private void slowNetwork(long until) {
        cluster.trace().add("net", "FAULT high latency");
        cluster.network().slow(until);
        // A third of the messages take up to 3 s, so a DCS request takes 1 s on average.
        cluster.liveness().dcsIsSlow(SECOND, until);
        networkChanges(until + 3 * SECOND);
    }

    void slowDcs(long roundTrip, long until) {
        cluster.trace().add("dcs", "FAULT round trips take " + roundTrip / 1_000_000 + " ms");
        cluster.network().slowDcs(roundTrip, until);
        cluster.liveness().dcsIsSlow(roundTrip, until);
    }

    private void outage(long until) {
        cluster.trace()
                .add("dcs", "FAULT outage for " + (until - cluster.scheduler().now()) / 1_000_000 + " ms");
        cluster.dcs().beginOutage(until, random.nextBoolean());
        if (kinds.contains(Fault.GUARD_KILLED) && random.nextBoolean()) {
            cluster.scheduler().after(2 * SECOND, () -> cluster.primary()
                    .filter(p -> isOn())
                    .ifPresent(this::killGuard));
        }
        networkChanges(until);
    }

    private void election() {
        cluster.trace().add("dcs", "FAULT the DCS servers elect a new leader");
        cluster.dcs().beginElection(cluster.scheduler().now() + SECOND / 2 + random.nextLong(8 * SECOND));
    }

    /**
     * Changes {@code ttl}, and in half of the cases crashes the primary's agent soon afterwards. This tests a restarted
     * agent that reads the new ttl while its previous lease still has the old ttl.
     */
    private void changeTtl(SimNode primary) {
        long shortest = cluster.setup().shortestChangedTtl().toSeconds();
        if (cluster.ledger().hadLeader()
                && cluster.operator().changeTtl((int) shortest + random.nextInt(30))
                && random.nextBoolean()) {
            cluster.scheduler().after(random.nextLong(20 * SECOND), () -> {
                if (isOn() && primary.process().isPresent()) {
                    crashBriefly(primary);
                }
            });
        }
    }

    private void deleteLeaderKey(SimNode leader) {
        if (!cluster.ledger().hadLeader()) {
            return;
        }
        if (random.nextInt(4) != 0) {
            crash(leader);
        }
        cluster.scheduler().after(random.nextLong(cluster.setup().ttl().toNanos() / 2), () -> {
            if (isOn()) {
                mistakes.deleteLeaderKey();
            }
        });
    }

    private void lateWrites(long until) {
        cluster.trace().add("net", "FAULT some DCS writes are delayed");
        lateUntil = until;
        cluster.liveness().suspendUntil(until);
    }

    private void jump(SimNode node) {
        long by = random.nextLong(7200 * SECOND) - 3600 * SECOND;
        traceAndRun(node, "the wall clock jumps by " + by / SECOND + " s", () -> node.clock()
                .setWall(by));
    }

    /**
     * Kills the guard process, but only if the agent is working and PostgreSQL would stop promptly. The design
     * tolerates a failure of the guard or of the agent, not of both at once. A newly started agent counts as working
     * only after its first decision, because it may not have connected to the guard before that.
     */
    private void killGuard(SimNode node) {
        boolean agentWorks = node.isAgentResponsive() && node.hasDecided();
        if (agentWorks
                && node.guard().isAlive()
                && node.postgres().slowUntil == 0
                && !node.postgres().servesWhileStopping) {
            traceAndRun(node, "the guard is killed", node.guard()::terminate);
        }
    }

    void pause() {
        if (!cluster.operator().isPauseSet()
                && cluster.ledger().hadLeader()
                && !cluster.otherSite().isMoving()
                && !cluster.setbacks().isUnderWay()) {
            if (cluster.operator().pause()) {
                cluster.scheduler().after(20 * SECOND + random.nextLong(100 * SECOND), () -> cluster.operator()
                        .resumeCarefully(this::resume));
            }
        }
    }

    /**
     * Returns a random network delay for a DCS write, in nanoseconds. The write may arrive long after its sender timed
     * out.
     */
    long writeDelay() {
        if (!isOn() || lateUntil < cluster.scheduler().now() || random.nextInt(8) != 0) {
            return 0;
        }
        long late = random.nextLong(cluster.setup().ttl().toNanos() * 2);
        // The delayed write may be a renewal that extends the lease of a crashed leader. So count the time allowed for
        // a failover from the write's arrival.
        cluster.liveness().disturbedUntil(cluster.scheduler().now() + late);
        return late;
    }

    /** Clears all faults and starts the agents that are down. */
    void healAll() {
        cluster.trace().add("all", "all faults of the network, the DCS and the machines are cleared");
        cluster.network().heal();
        cluster.dcs().heal();
        lateUntil = 0;
        lastNetworkChange = cluster.scheduler().now();
        // The agents that are down are started one second apart, so count the time allowed for an election from the
        // last start.
        cluster.liveness()
                .disturbedUntil(lastNetworkChange + (1 + cluster.nodes().size()) * SECOND);
        cluster.nodes().forEach(SimNode::heal);
        cluster.nodes().forEach(n -> n.dcs().ifPresent(SimDcs::reconnected));
    }
}
