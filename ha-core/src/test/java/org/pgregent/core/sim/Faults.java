package org.pgregent.core.sim;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.SplittableRandom;
import org.pgregent.core.model.SafeTimes;

/** Draws faults from the seed. It injects only those that the design claims to survive. */
final class Faults {

    private static final long SECOND = 1_000_000_000L;
    private final SimCluster cluster;
    private final SplittableRandom chance;
    private final List<Fault> kinds;
    private boolean active;
    private boolean suspended;
    private long lateUntil;
    private long lastNetworkChange;
    private final Mistakes mistakes;
    private final Strikes strikes;

    Faults(SimCluster cluster, SplittableRandom chance) {
        this.cluster = cluster;
        this.chance = chance;
        this.mistakes = new Mistakes(cluster, chance);
        this.strikes = new Strikes(cluster, this, chance);
        this.kinds = new ArrayList<>(cluster.setup().faults());
    }

    void begin() {
        active = true;
        plan();
    }

    /** Injects no new faults. Those that are under way go on. */
    void suspend() {
        suspended = true;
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

    Mistakes mistakes() {
        return mistakes;
    }

    Strikes strikes() {
        return strikes;
    }

    /** The leader key was lost with the store's data, or an operator deleted it, and no node has taken it since. */
    boolean leaderForgottenLately() {
        return wipedLately() || mistakes.keyIsFree();
    }

    boolean isOn() {
        return active && !suspended;
    }

    private void plan() {
        double gap =
                -Math.log(1 - chance.nextDouble()) * cluster.setup().meanGap().toNanos();
        cluster.scheduler().after(SECOND / 10 + (long) gap, () -> {
            if (active) {
                if (!suspended && !kinds.isEmpty()) {
                    happen(kinds.get(chance.nextInt(kinds.size())));
                    reaction();
                    restarts();
                }
                plan();
            }
        });
    }

    /** Operators restart nodes at any time, during a fault too. */
    private void restarts() {
        if (kinds.contains(Fault.OPERATIONS) && chance.nextInt(3) == 0) {
            cluster.scheduler().after(chance.nextLong(5 * SECOND), () -> {
                if (isOn()) {
                    cluster.operations()
                            .give(cluster.primary().orElse(cluster.nodes().get(0)), chance);
                }
            });
        }
    }

    /** Operators react to a fault by ordering another leader, more often in pause, when there is no automatic failover. */
    private void reaction() {
        boolean paused = cluster.operator().saysPaused();
        if (kinds.contains(Fault.HAND_OVER) && chance.nextInt(3) <= (paused ? 1 : 0)) {
            cluster.scheduler().after(chance.nextLong(5 * SECOND), () -> {
                if (isOn()) {
                    cluster.orders().give(chance);
                }
            });
        }
    }

    /** How long a fault lasts: mostly seconds, sometimes more than two leases. */
    long duration() {
        long ttl = cluster.setup().ttl().toNanos();
        return switch (chance.nextInt(4)) {
            case 0 -> chance.nextLong(2 * SECOND);
            case 1 -> chance.nextLong(10 * SECOND);
            default -> chance.nextLong(2 * ttl + ttl / 2);
        };
    }

    private void happen(Fault fault) {
        SimNode node = cluster.nodes().get(chance.nextInt(cluster.nodes().size()));
        SimNode primary = cluster.primary().orElse(node);
        // In pause most depends on the leader, so it is hit more often.
        boolean primaryToo = chance.nextInt(4) < (cluster.operator().saysPaused() ? 3 : 2);
        SimNode victim = primaryToo ? primary : node;
        long until = cluster.scheduler().now() + duration();
        cluster.liveness().disturbedUntil(until);
        switch (fault) {
            case AGENT_CRASH -> promoting().ifPresentOrElse(this::crashBriefly, () -> crash(victim));
            case NO_THREADS -> say(victim, "the agent can start no thread", () -> victim.noThreadsUntil = until);
            case POSTGRES_CRASH -> crashPostgres(victim);
            case POSTGRES_SILENT -> failQueries(victim, until);
            case SUBTRANSACTIONS -> subtransactions(node);
            case LONG_RECOVERY -> {
                victim.postgres().recoveryNanos = 60 * SECOND + chance.nextLong(300 * SECOND);
                crashPostgres(victim);
            }
            case POWER_FAILURE -> powerFailure();
            case MACHINE_STALL -> stall(victim);
            case NODE_CRASH -> {
                strikes.withThePrimary(victim);
                crashMachine(victim, until);
            }
            case AGENT_FREEZE -> freeze(victim, until, "");
            case CUT_FROM_STORE -> cut(victim.index(), cluster.network().store(), victim.name(), "the store", until);
            case CUT_BETWEEN_NODES -> cutNodes(victim, until);
            case SLOW_NETWORK -> slowNetwork(until);
            case SLOW_STORE ->
                slowStore(
                        cluster.setup().slowestStore().toNanos() * (4 + chance.nextInt(7)) / 10,
                        cluster.scheduler().now() + (60 + chance.nextInt(240)) * SECOND);
            case STORE_OUTAGE -> outage(until);
            case STORE_ELECTION -> election();
            case LATE_WRITES -> lateWrites(until);
            case SLOW_STOP -> say(victim, "stops of PostgreSQL are slow", () -> victim.postgres().slowUntil = until);
            case SLOW_PROMOTE -> cluster.nodes().forEach(n -> n.postgres().slowPromoteUntil = until);
            case MORE_CONNECTIONS ->
                cluster.nodes().stream().filter(n -> n != primary).forEach(n -> n.postgres()
                        .getsTooFewConnections(chance));
            case CLOCK_JUMP -> jump(victim);
            case DISK_FULL -> say(victim, "the disk is full", () -> victim.postgres().diskFullUntil = until);
            case GUARD_KILLED -> killGuard(victim);
            case PAUSE -> pause();
            case CLEAN_RESTART -> victim.shutDownAgent();
            case HAND_OVER -> cluster.orders().give(chance);
            case OPERATIONS -> cluster.operations().give(victim, chance);
            case STORE_WIPED -> mistakes.wipeTheStore();
            case LATER_MODE -> {
                mistakes.askForLaterMode(until);
                // A leader from before the change goes on as primary. Its restarted agent does not remember that it
                // led.
                crashBriefly(primary);
            }
            case FOREIGN_FOLDER -> mistakes.changeFolder(node);
            case FOLDER_UNREADABLE ->
                say(victim, "the data folder cannot be read", () -> victim.postgres().unreadableUntil = until);
            case TTL_CHANGED -> changeTtl(primary);
            case LEADER_KEY_DELETED -> deleteLeaderKey(primary);
            case MACHINE_FREEZE -> say(victim, "the machine stands still", () -> victim.freezeMachine(until));
            case CRASH_BETWEEN_CALLS, FREEZE_BETWEEN_CALLS, SCRIPTS -> {
                /* Strikes injects these during port calls */
            }
        }
    }

    private void say(SimNode node, String what, Runnable deed) {
        cluster.trace().add(node.name(), "FAULT " + what);
        deed.run();
    }

    void crash(SimNode node) {
        if (node.process().isPresent() && node.guard().isSound()) {
            restartAfter(node, SECOND + duration());
        }
    }

    static void restartAfter(SimNode node, long nanos) {
        node.crashAgent();
        node.restartLater(Duration.ofNanos(nanos));
    }

    /** The node that is being promoted. If its agent dies now, the next agent must find out about the promotion. */
    private Optional<SimNode> promoting() {
        return cluster.nodes().stream()
                .filter(n -> n.postgres().promoting && n.process().isPresent())
                .findFirst();
    }

    /**
     * Restarts the agent before the guard's deadline. In half of the cases the new agent cannot reach the store, so it does not
     * learn there that its node was the leader.
     */
    private void crashBriefly(SimNode node) {
        crashBriefly(node, 0);
    }

    /** @param away how long the new agent cannot reach the store; zero: left to chance */
    void crashBriefly(SimNode node, long away) {
        if (node.guard().isSound()) {
            long down = chance.nextLong(3 * SECOND);
            restartAfter(node, down);
            if (away > 0 || chance.nextBoolean()) {
                long until = cluster.scheduler().now() + (away > 0 ? away : duration());
                cut(node.index(), cluster.network().store(), node.name(), "the store", until);
            }
        }
    }

    private void failQueries(SimNode node, long until) {
        PgServer pg = node.postgres();
        switch (chance.nextInt(5)) {
            case 0, 1 -> say(node, "PostgreSQL does not answer the agent", () -> pg.silentUntil = until);
            case 2 -> say(node, "checkpoints fail", () -> pg.checkpointsFailUntil = until);
            default -> {
                // A wrong password often lasts for longer than primary_start_timeout.
                pg.rejectsUntil = Math.max(pg.rejectsUntil, until + (chance.nextBoolean() ? 120 * SECOND : 0));
                pg.admitsReplication = chance.nextBoolean();
                cluster.liveness().disturbedUntil(pg.rejectsUntil);
                cluster.trace()
                        .add(
                                node.name(),
                                "FAULT PostgreSQL rejects the agent"
                                        + (pg.admitsReplication ? "" : " and its replication connections"));
            }
        }
    }

    private void crashPostgres(SimNode node) {
        if (node.postgres().isAlive()) {
            say(node, "PostgreSQL crashes", () -> node.postgres().kill("crashed"));
        }
    }

    private void subtransactions(SimNode other) {
        cluster.primary()
                .filter(primary -> !primary.postgres().sync.clientsHeld)
                .ifPresent(primary -> {
                    say(primary, "a transaction has many subtransactions", () -> primary.postgres()
                            .overflowsFor(duration() + 10 * SECOND));
                    cluster.scheduler().after(SECOND + chance.nextLong(5 * SECOND), () -> {
                        if (isOn() && chance.nextBoolean()) {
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
            boolean late = primary.equals(Optional.of(node)) && chance.nextBoolean();
            long until = back + chance.nextLong((late ? 240 : 5) * SECOND);
            cluster.liveness().disturbedUntil(until);
            crashMachine(node, until);
        }
    }

    void crashMachine(SimNode node, long until) {
        node.crashMachine();
        cluster.scheduler().at(until + SECOND, node::startAgent);
    }

    void freeze(SimNode node, long until, String where) {
        node.process().filter(p -> node.guard().isSound()).ifPresent(p -> {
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
     * Freezes the machine for at most half of the kill margin, so that the guard can still end PostgreSQL by the deadline. If
     * PostgreSQL ignores the guard's first signal, the guard needs that time itself, so no freeze is added then.
     */
    void stall(SimNode node) {
        Duration lease = cluster.setup().ttl().minus(cluster.setup().slack());
        long most = SafeTimes.of(lease).killMargin().toNanos() / 2;
        if (!node.isFrozen() && node.postgres().slowUntil < cluster.scheduler().now()) {
            long stall = 1 + chance.nextLong(most);
            say(
                    node,
                    "the machine stands still for " + stall / 1_000_000 + " ms",
                    () -> node.freezeMachine(cluster.scheduler().now() + stall));
        }
    }

    private void cut(int one, int other, String from, String to, long until) {
        int ways = chance.nextInt(4);
        cluster.trace()
                .add(
                        from,
                        "FAULT cut off from " + to + (ways == 0 ? ", outwards" : ways == 1 ? ", inwards" : "") + " for "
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
        boolean all = chance.nextBoolean();
        for (SimNode other : cluster.nodes()) {
            if (other != victim && (all || chance.nextBoolean())) {
                cut(victim.index(), other.index(), victim.name(), other.name(), until);
            }
        }
        if (all && chance.nextBoolean()) {
            cut(victim.index(), cluster.network().store(), victim.name(), "the store", until);
        }
    }

    private void slowNetwork(long until) {
        cluster.trace().add("net", "FAULT slow");
        cluster.network().slow(until);
        // A third of the messages take up to three seconds, so a request to the DCS takes one second on average.
        cluster.liveness().storeIsSlow(SECOND, until);
        networkChanges(until + 3 * SECOND);
    }

    void slowStore(long roundTrip, long until) {
        cluster.trace().add("store", "FAULT answers after " + roundTrip / 1_000_000 + " ms");
        cluster.network().slowStore(roundTrip, until);
        cluster.liveness().storeIsSlow(roundTrip, until);
    }

    private void outage(long until) {
        cluster.trace()
                .add(
                        "store",
                        "FAULT nobody reaches it for "
                                + (until - cluster.scheduler().now()) / 1_000_000 + " ms");
        cluster.store().beginOutage(until, chance.nextBoolean());
        if (kinds.contains(Fault.GUARD_KILLED) && chance.nextBoolean()) {
            cluster.scheduler().after(2 * SECOND, () -> cluster.primary()
                    .filter(p -> isOn())
                    .ifPresent(this::killGuard));
        }
        networkChanges(until);
    }

    private void election() {
        cluster.trace().add("store", "FAULT elects a new leader");
        cluster.store().beginElection(cluster.scheduler().now() + SECOND / 2 + chance.nextLong(8 * SECOND));
    }

    /**
     * In half of the cases the primary's agent dies soon after. The next agent knows the new ttl, but its former lease has the
     * old one.
     */
    private void changeTtl(SimNode primary) {
        // A store cannot keep a lease that is hardly longer than its slack.
        long shortest = Math.max(
                cluster.setup().shortestTtl().toSeconds(),
                2 * cluster.setup().slack().toSeconds());
        if (cluster.ledger().hadLeader()
                && cluster.operator().changeTtl((int) shortest + chance.nextInt(30))
                && chance.nextBoolean()) {
            cluster.scheduler().after(chance.nextLong(20 * SECOND), () -> {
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
        if (chance.nextInt(4) != 0) {
            crash(leader);
        }
        cluster.scheduler().after(chance.nextLong(cluster.setup().ttl().toNanos() / 2), () -> {
            if (isOn()) {
                mistakes.deleteLeaderKey();
            }
        });
    }

    private void lateWrites(long until) {
        cluster.trace().add("net", "FAULT some writes arrive late");
        lateUntil = until;
        cluster.liveness().troubledUntil(until);
    }

    private void jump(SimNode node) {
        long by = chance.nextLong(7200 * SECOND) - 3600 * SECOND;
        say(node, "the wall clock jumps by " + by / SECOND + " s", () -> node.clock()
                .setWall(by));
    }

    /**
     * Kills the guard only while no other fault needs it: the design does not survive two such faults at once. An agent that has
     * just started and waits for the store has not taken over the guard yet, so that counts as a fault too.
     */
    private void killGuard(SimNode node) {
        boolean agentWell = node.agentAnswers() && node.hasDecided();
        if (agentWell && node.guard().isAlive() && node.postgres().slowUntil == 0 && !node.postgres().stubborn) {
            say(node, "the guard is killed", node.guard()::end);
        }
    }

    void pause() {
        if (!cluster.operator().saysPaused() && cluster.ledger().hadLeader()) {
            if (cluster.operator().pause()) {
                cluster.scheduler().after(20 * SECOND + chance.nextLong(100 * SECOND), this::resume);
            }
        }
    }

    private void resume() {
        cluster.operator().resumeCarefully(() -> suspended = false);
    }

    /** By how much a write is delayed in the network, sometimes until long after its sender gave up. */
    long lateness() {
        if (!isOn() || lateUntil < cluster.scheduler().now() || chance.nextInt(8) != 0) {
            return 0;
        }
        long late = chance.nextLong(cluster.setup().ttl().toNanos() * 2);
        // A delayed renewal prolongs the lease, even if the leader is gone by then.
        cluster.liveness().disturbedUntil(cluster.scheduler().now() + late);
        return late;
    }

    /** Ends all faults and starts the agents that are down. */
    void healWorld() {
        cluster.trace().add("all", "the network, the store and the machines are healed");
        cluster.network().heal();
        cluster.store().heal();
        lateUntil = 0;
        lastNetworkChange = cluster.scheduler().now();
        // The agents that are down are started one after the other.
        cluster.liveness()
                .disturbedUntil(lastNetworkChange + (1 + cluster.nodes().size()) * SECOND);
        cluster.nodes().forEach(SimNode::heal);
        cluster.nodes().forEach(n -> n.dcs().ifPresent(SimDcs::reconnected));
    }
}
