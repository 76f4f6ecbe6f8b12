package org.pgregent.core.sim;

import java.util.List;
import org.pgregent.core.model.PostgresView.DataDir;

/**
 * Checks that the cluster has a primary soon enough after the last fault: normally within ttl + 10 s. That period
 * restarts when a fault begins and when it ends. For example, if the network is cut at 100 s and restored at 130 s,
 * then with a ttl of 30 s there must be a primary by 170 s.
 */
final class Liveness {

    /**
     * The reasons for which a running node may refuse to become leader until an operator intervenes.
     * {@code docs/failures.md} lists the same reasons.
     */
    static final List<String> REASONS = List.of(
            "is behind last known cluster timeline",
            "exceeds maximum replication lag",
            "not allowed to promote",
            "may lack acknowledged commits",
            "both began timeline",
            "is not in the /failsafe key",
            "belongs to a different cluster");

    private static final long SECOND = 1_000_000_000L;

    /** How long a planned restart or switchover may leave the cluster without a primary. */
    private static final long PLANNED = 15 * SECOND;

    /**
     * The number of DCS round trips allowed for an election and a promotion: up to ten HA cycles, each with a lease
     * renewal (two round trips), a read and a write.
     */
    private static final int ROUND_TRIPS = 40;

    private final SimCluster cluster;
    private long disturbedAt;
    private long faultAt;
    private long suspendedUntil;
    private long primaryAt;
    private long dcsRoundTrip;
    private long dcsSlowUntil;

    Liveness(SimCluster cluster) {
        this.cluster = cluster;
    }

    /**
     * Restarts the period within which the cluster must have a primary. Called when a fault begins or ends, or an
     * operator acts.
     */
    void disturbed() {
        disturbedAt = cluster.scheduler().now();
        faultAt = disturbedAt;
    }

    /**
     * Restarts the period within which the cluster must have a primary, both now and at the given time, when the fault
     * ends.
     */
    void disturbedUntil(long nanos) {
        disturbed();
        cluster.scheduler().at(nanos, this::disturbed);
    }

    /** Suspends the liveness check until the given time, for example because a promotion is slow. */
    void suspendUntil(long nanos) {
        disturbed();
        suspendedUntil = Math.max(suspendedUntil, nanos);
    }

    /** Returns whether the DCS is available and no write to it is delayed. */
    boolean isDcsHealthy() {
        return !cluster.dcs().isOut()
                && !cluster.dcs().isElecting()
                && cluster.network().dcsDelay() == 0
                && suspendedUntil <= cluster.scheduler().now();
    }

    /**
     * Records that the DCS is slow. The liveness check stays active, but allows extra time for each DCS request of an
     * election.
     */
    void dcsIsSlow(long roundTrip, long until) {
        dcsRoundTrip = Math.max(roundTrip, slowRoundTrip());
        dcsSlowUntil = Math.max(dcsSlowUntil, until);
    }

    long dcsRoundTrip() {
        return dcsRoundTrip;
    }

    private long slowRoundTrip() {
        return dcsSlowUntil > Math.max(disturbedAt, primaryAt) ? dcsRoundTrip : 0;
    }

    void check() {
        long now = cluster.scheduler().now();
        List<SimNode> living =
                cluster.nodes().stream().filter(this::canTakePart).toList();
        boolean excused = !cluster.ledger().hadLeader()
                || cluster.operator().isPaused()
                || cluster.dcs().isOut()
                || cluster.dcs().isElecting()
                || isHalfCutOff()
                || leaderMayRecover(living)
                || suspendedUntil > now;
        if (excused) {
            disturbed();
        }
        if (cluster.primary().isPresent()) {
            primaryAt = now;
        } else if (awaitsStartingMember()) {
            disturbedAt = now;
        }
        if (now - primaryAt <= PLANNED + ROUND_TRIPS * slowRoundTrip() || now - disturbedAt <= allowed()) {
            return;
        }
        if (cluster.syncGuarantee().canElect(living)) {
            cluster.violated(
                    Invariant.SYNC_ELECTS,
                    "there is no primary: "
                            + living.stream()
                                    .map(node -> node.name() + ": " + node.lastReason())
                                    .toList());
        }
        // If a node reports that it lacks a quorum, skip the nodes that defer to a better candidate. They would lack
        // the quorum too.
        boolean tooFewVotes = living.stream().anyMatch(node -> node.reports("Quorum requirement"));
        living.stream()
                .filter(node -> !(tooFewVotes && (node.reports("is ahead of my") || node.reports("equally tolerable"))))
                .filter(node -> REASONS.stream().noneMatch(node::reports))
                .filter(node -> !followsTheOnlyCandidate(node, living))
                // Skip an agent that was restarted a moment ago, because it has not reported yet why it does not become
                // leader.
                .filter(node -> node.hasDecided() || node.upNanos() > SECOND)
                // Skip a standby that accepts no connections until it gets a running-transactions snapshot, because
                // that needs WAL from a primary. Do not skip a crashed former primary, which can write that WAL itself.
                .filter(node -> !node.postgres().awaitsSnapshot() || node.postgres().startedAloneAfterCrash)
                // Skip a node whose data directory is unreadable, because its PostgreSQL cannot become primary.
                .filter(node -> !node.postgres().isUnreadable())
                // Skip a node without data, because it cannot become leader and waits for a leader to clone from.
                .filter(node -> node.postgres().dataDir == DataDir.PRESENT
                        || !cluster.ledger().hadLeader())
                .findFirst()
                .ifPresent(node -> cluster.violated(
                        Invariant.LEADER_IN_TIME,
                        ("there is no primary %d s after the last fault and"
                                        + " %d s after the last primary stopped; %s reports: %s")
                                .formatted(
                                        (now - disturbedAt) / SECOND,
                                        (now - primaryAt) / SECOND,
                                        node.name(),
                                        node.lastReason())));
    }

    /**
     * Returns whether the lack of a primary is acceptable because the leader's PostgreSQL is still starting. That holds
     * during {@code primary_start_timeout}, which a restarted agent counts from its own start. If no standby could take
     * over, it also holds for as long as crash recovery runs or the disk is full.
     */
    private boolean leaderMayRecover(List<SimNode> living) {
        SimNode leader = cluster.dcs()
                .holder()
                .map(holder -> cluster.node(holder.node()))
                .orElse(null);
        if (leader == null) {
            return false;
        }
        PgServer pg = leader.postgres();
        long waited = Math.min(cluster.scheduler().now() - pg.startedAt, leader.upNanos());
        if (waited < Setup.PRIMARY_START_TIMEOUT * SECOND && (pg.recoveryNanos > 0 || pg.awaitsSnapshot())) {
            return true;
        }
        return (pg.recoveryNanos > 0 || (pg.diskFull() && pg.wal != null))
                && (living.stream().noneMatch(node -> couldReplace(node, pg))
                        || (cluster.syncGuarantee().isActive()
                                && !cluster.syncGuarantee().canElect(living)));
    }

    /**
     * Returns whether the election may still wait for a member that is starting, because the DCS has lost its data.
     * Each agent waits for up to ttl plus {@code primary_start_timeout} after it has found that there is no leader.
     */
    private boolean awaitsStartingMember() {
        long limit = cluster.operator().longestTtl().toNanos() + Setup.PRIMARY_START_TIMEOUT * SECOND;
        if (cluster.dcs().holder().isPresent()
                || cluster.dcs().text(SimCluster.BASE + "/status").isPresent()
                || cluster.scheduler().now() - Math.max(faultAt, primaryAt) > limit) {
            return false;
        }
        return cluster.nodes().stream()
                .flatMap(node -> cluster.dcs().member(node.name()).stream())
                .anyMatch(key -> key.contains("\"starting\"")
                        || key.contains("\"crashed\"")
                        || (key.contains("\"stopped\"") && !key.contains("uninitialized")));
    }

    /**
     * Returns whether, in synchronous mode, the node follows a leader that is itself impaired by a fault. Such a node
     * need not report why it does not become leader, because the caller has established that the healthy nodes cannot
     * elect another leader.
     */
    private boolean followsTheOnlyCandidate(SimNode node, List<SimNode> living) {
        // After the DCS has lost /config, the agents keep their last settings until a primary writes it again.
        return cluster.syncGuarantee().isActive()
                && (cluster.operator().wantsSynchronousMode()
                        || cluster.dcs().text(SimCluster.BASE + "/config").isEmpty())
                && cluster.nodes().stream()
                        .anyMatch(leader -> (!living.contains(leader)
                                        || leader.postgres().isUnreadable())
                                && (node.reports("following a leader (" + leader.name() + ")")
                                        // The leader has just released its key, and has not yet updated its member key.
                                        || node.reports(leader.name() + " was about to be promoted")));
    }

    private static boolean couldReplace(SimNode node, PgServer leader) {
        PgServer standby = node.postgres();
        return standby.isReplica()
                && !node.tags().noFailover()
                && standby.wal.branch().timeline() == leader.wal.branch().timeline()
                && leader.wal.lsn() - standby.wal.lsn() <= Setup.MAXIMUM_LAG;
    }

    /**
     * Returns whether the leader's renewals reach the DCS but the responses are lost. The leader then stops PostgreSQL
     * while the DCS keeps its lease, so no node can be primary and the liveness check is suspended. Real TCP would
     * close such a connection within seconds.
     */
    private boolean isHalfCutOff() {
        int dcs = cluster.network().dcs();
        return cluster.dcs()
                .holder()
                .map(holder -> cluster.node(holder.node()).index())
                .filter(leader -> cluster.network().open(leader, dcs)
                        && !cluster.network().open(dcs, leader))
                .isPresent();
    }

    private long allowed() {
        long ttl = cluster.operator().longestTtl().toNanos();
        // Allow one more ttl while the /failover key exists, because during the first ttl only a node with all of the
        // former leader's WAL may become leader.
        boolean failoverRequested =
                cluster.dcs().text(SimCluster.BASE + "/failover").isPresent();
        return (cluster.faults().mistakes().wipedSince(2 * ttl + 60 * SECOND) ? 2 * ttl : ttl)
                + (failoverRequested ? ttl : 0)
                + ROUND_TRIPS * slowRoundTrip()
                + cluster.setup().raceBackoff().toNanos()
                + 10 * SECOND;
    }

    /**
     * Returns whether the node can take part in an election. A node that is still replaying its WAL cannot, but the
     * other nodes must elect a leader regardless.
     */
    private boolean canTakePart(SimNode node) {
        return cluster.generations().isCurrent(node)
                && node.isAgentResponsive()
                && cluster.network()
                        .openBothWays(node.index(), cluster.network().dcs())
                && !node.postgres().diskFull()
                && !node.postgres().sync.isReplaying()
                && node.postgres().recoveryNanos == 0
                && !node.postgres().isUnresponsive();
    }
}
