package org.pgregent.core.sim;

import java.util.List;
import org.pgregent.core.model.PostgresView.DataDir;

/**
 * Checks that a cluster has a primary in time after the last fault. The time starts again with each fault and with its end.
 * Example: the network is cut at 100 s and whole again at 130 s, so with a ttl of 30 s there must be a primary by 170 s.
 */
final class Liveness {

    /** The reasons for which a living node may refuse to lead until an operator acts. {@code docs/safety.md} lists the same. */
    static final List<String> REASONS = List.of(
            "is behind last known cluster timeline",
            "exceeds maximum replication lag",
            "not allowed to promote",
            "may lack acknowledged commits",
            "both began timeline",
            "is not in the failsafe key",
            "belongs to a different cluster",
            "cannot be honoured by this version");

    private static final long SECOND = 1_000_000_000L;

    /** How long a planned restart or switchover may leave the cluster without a primary. */
    private static final long PLANNED = 15 * SECOND;

    /** An election and a promotion take up to ten HA cycles, each with a renewal, a read and a write. */
    private static final int ROUND_TRIPS = 40;

    private final SimCluster cluster;
    private long disturbedAt;
    private long troubledUntil;
    private long primaryAt;
    private long storeRoundTrip;
    private long storeSlowUntil;

    Liveness(SimCluster cluster) {
        this.cluster = cluster;
    }

    /** A fault begins or ends now, or an operator acts. */
    void disturbed() {
        disturbedAt = cluster.scheduler().now();
    }

    /** A fault begins now and ends at the given time. */
    void disturbedUntil(long nanos) {
        disturbed();
        cluster.scheduler().at(nanos, this::disturbed);
    }

    /** Until then everything may take long, for example because a promotion is slow. */
    void troubledUntil(long nanos) {
        disturbed();
        troubledUntil = Math.max(troubledUntil, nanos);
    }

    /** The DCS works, and no write to it is delayed. */
    boolean isCalm() {
        return !cluster.store().isOut()
                && !cluster.store().isElecting()
                && cluster.network().storeDelay() == 0
                && troubledUntil <= cluster.scheduler().now();
    }

    /** A slow DCS is no excuse, but each request of an election takes its time. */
    void storeIsSlow(long roundTrip, long until) {
        storeRoundTrip = Math.max(roundTrip, slowRoundTrip());
        storeSlowUntil = Math.max(storeSlowUntil, until);
    }

    long storeRoundTrip() {
        return storeRoundTrip;
    }

    private long slowRoundTrip() {
        return storeSlowUntil > Math.max(disturbedAt, primaryAt) ? storeRoundTrip : 0;
    }

    void check() {
        long now = cluster.scheduler().now();
        List<SimNode> living = cluster.nodes().stream().filter(this::isLiving).toList();
        boolean excused = !cluster.ledger().hadLeader()
                || cluster.operator().isPaused()
                || cluster.store().isOut()
                || cluster.store().isElecting()
                || isHalfCutOff()
                || leaderMayRecover(living)
                || troubledUntil > now;
        if (excused) {
            disturbed();
        }
        if (cluster.primary().isPresent()) {
            primaryAt = now;
        }
        if (now - primaryAt <= PLANNED + ROUND_TRIPS * slowRoundTrip() || now - disturbedAt <= allowed()) {
            return;
        }
        if (cluster.promise().canElect(living) && living.stream().noneMatch(node -> node.says("cannot be honoured"))) {
            cluster.violated(
                    Invariant.SYNC_ELECTS,
                    "there is no primary: "
                            + living.stream()
                                    .map(node -> node.name() + ": " + node.said())
                                    .toList());
        }
        // Voters stand back for one that lacks votes, as they would themselves.
        boolean tooFewVotes = living.stream().anyMatch(node -> node.says("Quorum requirement"));
        living.stream()
                .filter(node -> !(tooFewVotes && (node.says("is ahead of my") || node.says("equally tolerable"))))
                .filter(node -> REASONS.stream().noneMatch(node::says))
                // An agent that exits for a reason and is restarted has given none yet in its first moments.
                .filter(node -> node.hasDecided() || node.upNanos() > SECOND)
                // Only a primary can send the WAL that such a standby needs; a former primary can write it itself.
                .filter(node -> !node.postgres().awaitsSnapshot() || node.postgres().startedAloneAfterCrash)
                // A node without data cannot lead; it waits for a leader to copy from.
                .filter(node -> node.postgres().folder == DataDir.PRESENT
                        || !cluster.ledger().hadLeader())
                .findFirst()
                .ifPresent(node -> cluster.violated(
                        Invariant.LEADER_IN_TIME,
                        "%d s after the last fault, and %d s after the last primary, there is none, and %s only says: %s"
                                .formatted(
                                        (now - disturbedAt) / SECOND,
                                        (now - primaryAt) / SECOND,
                                        node.name(),
                                        node.said())));
    }

    /**
     * The start of the leader's PostgreSQL may take primary_start_timeout, which a restarted agent counts from its own start. Crash
     * recovery may take any time if no standby could take over.
     */
    private boolean leaderMayRecover(List<SimNode> living) {
        SimNode leader = cluster.store().holder().map(holder -> cluster.node(holder.node())).orElse(null);
        if (leader == null) {
            return false;
        }
        PgServer pg = leader.postgres();
        long waited = Math.min(cluster.scheduler().now() - pg.startedAt, leader.upNanos());
        if (waited < Setup.PRIMARY_START_TIMEOUT * SECOND) {
            return pg.recoveryNanos > 0 || pg.awaitsSnapshot();
        }
        return pg.recoveryNanos > 0
                && (living.stream().noneMatch(node -> couldReplace(node, pg))
                        || cluster.promise().isActive() && !cluster.promise().canElect(living));
    }

    private static boolean couldReplace(SimNode node, PgServer leader) {
        PgServer standby = node.postgres();
        return standby.isReplica()
                && !node.tags().noFailover()
                && standby.wal.branch().timeline() == leader.wal.branch().timeline()
                && leader.wal.lsn() - standby.wal.lsn() <= Setup.MAXIMUM_LAG;
    }

    /**
     * The leader's renewals reach the store, but the answers are lost: the store keeps the lease, and the leader believes that it
     * has ended. TCP closes such a connection within seconds; the simulated network does not.
     */
    private boolean isHalfCutOff() {
        int store = cluster.network().store();
        return cluster.store()
                .holder()
                .map(holder -> cluster.node(holder.node()).index())
                .filter(leader -> cluster.network().open(leader, store)
                        && !cluster.network().open(store, leader))
                .isPresent();
    }

    private long allowed() {
        long ttl = cluster.operator().longestTtl().toNanos();
        // While an order stands, only a node that has all of the former leader's WAL may lead within the first ttl.
        boolean ordered = cluster.store().text(SimCluster.BASE + "/failover").isPresent();
        return (cluster.faults().mistakes().wipedSince(2 * ttl + 60 * SECOND) ? 2 * ttl : ttl)
                + (ordered ? ttl : 0)
                + ROUND_TRIPS * slowRoundTrip()
                + cluster.setup().raceBackoff().toNanos()
                + 10 * SECOND;
    }

    /** A node that still replays its WAL cannot lead or vote yet. That does not excuse the others. */
    private boolean isLiving(SimNode node) {
        return node.agentAnswers()
                && cluster.network()
                        .openBothWays(node.index(), cluster.network().store())
                && !node.postgres().diskFull()
                && !node.postgres().sync.isReplaying()
                && node.postgres().recoveryNanos == 0
                && !node.postgres().isSilent();
    }
}
