package org.pgregent.core.sim;

import java.util.List;

/**
 * Checks that commits do not keep waiting for an unresponsive synchronous standby while enough other standbys could
 * confirm them.
 */
final class CommitStalls {

    /**
     * The longest time for which commits may wait for an unresponsive standby: 3 s, within which the leader must
     * replace that standby, plus 2 s in which it may still be applying an earlier change of
     * {@code synchronous_standby_names}.
     */
    private static final long ALLOWED_NANOS = 5_000_000_000L;

    private final SimCluster cluster;
    private long acknowledged;
    private long awaited;
    private long since;

    CommitStalls(SimCluster cluster) {
        this.cluster = cluster;
    }

    void check(SimNode primary) {
        PgServer pg = primary.postgres();
        long now = cluster.scheduler().now();
        if (pg.sync.acknowledged() != acknowledged || awaited <= acknowledged || !pg.sync.hasWaitingCommit()) {
            acknowledged = pg.sync.acknowledged();
            awaited = pg.wal.lsn();
            since = now;
            return;
        }
        List<String> ready = cluster.nodes().stream()
                .filter(node -> pg.connected.getOrDefault(node.name(), 0L) >= awaited && isEligible(pg, node))
                .map(SimNode::name)
                .toList();
        if (ready.size()
                        < Math.max(
                                pg.sync.inFile.count(), cluster.syncGuarantee().nodeCount())
                || !canAct(primary)) {
            since = now;
        } else if (now - since > ALLOWED_NANOS) {
            cluster.violated(
                    Invariant.UNRESPONSIVE_STANDBY_REPLACED,
                    "commits on %s wait for '%s' although %s have their WAL; the leader reports: %s"
                            .formatted(primary.name(), pg.sync.inFile, ready, primary.lastReason()));
        }
    }

    /**
     * Restarts the measurement of how long commits have waited for a standby. Called while there is no primary or no
     * /sync key.
     */
    void reset() {
        awaited = 0;
    }

    /**
     * Returns whether the node may become a synchronous standby. The leader excludes a node for one ttl after a
     * replication connection of a non-member has used the node's name.
     */
    private boolean isEligible(PgServer primary, SimNode node) {
        long ttlAgo = cluster.scheduler().now() - cluster.setup().ttl().toNanos();
        return primary.sync.foreignTerminatedAt.getOrDefault(node.name(), Long.MIN_VALUE) < ttlAgo
                && !cluster.failsafe().isOutside(node)
                && node.tags().replicateFrom().isEmpty()
                && cluster.dcs()
                        .member(node.name())
                        .filter(member -> member.contains("\"running\"") && !member.contains("\"nosync\":true"))
                        .isPresent();
    }

    /**
     * Returns whether the leader is able to replace a standby: it reads and writes the DCS at normal speed, can write
     * its files, and is not stopping PostgreSQL.
     */
    private boolean canAct(SimNode primary) {
        return primary.isPrompt()
                && cluster.liveness().isDcsHealthy()
                && cluster.network()
                        .openBothWays(primary.index(), cluster.network().dcs())
                && cluster.dcs().holder().map(SimDcsServer.Holder::node).stream()
                        .anyMatch(primary.name()::equals)
                && !primary.postgres().isUnresponsive()
                && !primary.postgres().isUnreadable()
                && !primary.postgres().diskFull()
                && !primary.reports("restart")
                && !primary.reports("stopping");
    }
}
