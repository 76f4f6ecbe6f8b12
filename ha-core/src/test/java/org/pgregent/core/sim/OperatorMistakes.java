package org.pgregent.core.sim;

import java.util.HashMap;
import java.util.Map;
import java.util.SplittableRandom;
import org.pgregent.core.model.PostgresView.DataDir;

/** Simulates operator mistakes: harmful changes to the DCS, the configuration or a data directory. */
final class OperatorMistakes {

    private static final long SECOND = 1_000_000_000L;

    private final SimCluster cluster;
    private final SplittableRandom random;
    private long wipedAt = Long.MIN_VALUE / 2;
    private int leaderCountAtKeyDeletion = -1;
    private final Map<String, Long> leaderKeyLostAt = new HashMap<>();
    private boolean replacedDataDirectory;

    OperatorMistakes(SimCluster cluster, SplittableRandom random) {
        this.cluster = cluster;
        this.random = random;
    }

    boolean wipedSince(long nanos) {
        return cluster.scheduler().now() - wipedAt < nanos;
    }

    /** Returns whether an operator deleted the leader key and no node has acquired it since. */
    boolean keyIsFree() {
        return cluster.ledger().leaderCount() == leaderCountAtKeyDeletion;
    }

    /**
     * Returns whether an operator deleted this node's leader key less than a ttl ago. Its PostgreSQL may accept writes
     * until the agent notices, at most until the guard's deadline. Another node may hold the key by then, but must not
     * be primary.
     */
    boolean lostLeaderKeyRecently(SimNode node) {
        return leaderKeyLostAt.containsKey(node.name())
                && cluster.scheduler().now() - leaderKeyLostAt.get(node.name())
                        < cluster.operator().longestTtl().toNanos();
    }

    /**
     * Returns whether this node may still rely on one renewal that it made before it could read that its leader key is
     * gone. The other nodes then wait for its member key, which is attached to the same lease.
     */
    boolean mayHaveRenewedUnaware(SimNode node) {
        return leaderKeyLostAt.containsKey(node.name())
                && cluster.scheduler().now() - leaderKeyLostAt.get(node.name())
                        < 2 * cluster.operator().longestTtl().toNanos()
                && cluster.dcs().member(node.name()).isPresent();
    }

    void recordLeaderKeyLoss() {
        cluster.liveness().disturbed();
        cluster.dcs()
                .holder()
                .ifPresent(holder ->
                        leaderKeyLostAt.put(holder.node(), cluster.scheduler().now()));
    }

    /**
     * Deletes all data in the DCS. Does nothing in maintenance mode, because the pause flag would be lost too and no
     * invariant covers that case.
     */
    void wipeDcs() {
        // Wipe the DCS only if some node has the cluster's data and no node has another cluster's data. Otherwise the
        // other cluster's system identifier could be written to the /initialize key while the real members are down,
        // and they would refuse to join (docs/failures.md).
        boolean dataIsThere =
                cluster.nodes().stream().map(SimNode::postgres).anyMatch(pg -> pg.dataDir == DataDir.PRESENT);
        dataIsThere &= cluster.nodes().stream()
                .map(SimNode::postgres)
                .allMatch(pg -> pg.systemId.isEmpty()
                        || pg.systemId.equals(cluster.ledger().clusterId()));
        // Do not wipe the DCS while an empty node has never seen the cluster, because that node cannot distinguish a
        // wiped DCS from a new one.
        dataIsThere &= cluster.nodes().stream()
                .map(SimNode::postgres)
                .allMatch(pg -> pg.recordedCluster.isPresent() || pg.dataDir != DataDir.EMPTY);
        // A cluster that has never accepted a write has nothing to lose, so a second bootstrap would be no violation.
        if (cluster.ledger().acknowledgedCount() > 0
                && dataIsThere
                && !cluster.operator().isPaused()
                && !cluster.setbacks().isUnderWay()
                && !cluster.otherSite().isMoving()) {
            cluster.trace().add("dcs", "FAULT all data is lost");
            recordLeaderKeyLoss();
            cluster.failsafe().beforeDcsWipe();
            cluster.dcs().wipe();
            cluster.ledger().dcsWiped();
            wipedAt = cluster.scheduler().now();
        }
    }

    /**
     * Deletes the leader key, as an operator might by mistake. In maintenance mode the key is deleted only during a
     * promotion, because the guard process would not stop a primary that is already running.
     */
    void deleteLeaderKey() {
        boolean guarded = cluster.dcs()
                .holder()
                .filter(leader -> !cluster.operator().isPaused()
                        || cluster.node(leader.node()).postgres().promoting)
                .isPresent();
        if (guarded) {
            cluster.trace().add("dcs", "FAULT an operator deletes the leader key");
            recordLeaderKeyLoss();
            leaderCountAtKeyDeletion = cluster.ledger().leaderCount();
            cluster.dcs().operatorDeletesLeaderKey();
        }
    }

    /** Ends the leader's lease early, as Consul does when the Consul agent on the leader's machine leaves. */
    void revokeLeadersLease() {
        cluster.trace().add("dcs", "FAULT the leader's lease is revoked");
        recordLeaderKeyLoss();
        cluster.dcs().operatorRevokes(cluster.dcs().holder().orElseThrow().leaseId());
    }

    /**
     * Reinstalls a standby's machine, leaving a freshly initialized cluster in the data directory as Debian's package
     * does.
     */
    void replaceDataDirectory(SimNode node) {
        // Replace the data only if another standby is streaming. Otherwise the primary would be left with the only copy
        // of the data.
        boolean spare = cluster.nodes().stream().anyMatch(n -> n != node && n.postgres().streaming);
        if (!replacedDataDirectory
                && node.postgres().streaming
                && spare
                && cluster.primary().isPresent()
                && !cluster.operator().isPaused()) {
            replacedDataDirectory = true;
            node.crashMachine();
            cluster.trace()
                    .add("operator", "runs initdb for an unrelated cluster in the data directory of " + node.name());
            node.postgres().initialized(cluster.newSystemId());
            cluster.scheduler().after(random.nextLong(10 * SECOND), node::startAgent);
        }
    }
}
