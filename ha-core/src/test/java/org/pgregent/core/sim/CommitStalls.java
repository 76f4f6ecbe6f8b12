package org.pgregent.core.sim;

import java.util.List;

/** Checks that commits do not go on waiting for a silent standby while enough other standbys could confirm them. */
final class CommitStalls {

    /** The 3 s that are promised, and the 2 s for which the leader may be busy with an earlier change of the names. */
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
        if (pg.sync.acknowledged() != acknowledged || awaited <= acknowledged) {
            acknowledged = pg.sync.acknowledged();
            awaited = pg.wal.lsn();
            since = now;
            return;
        }
        List<String> ready = cluster.nodes().stream()
                .filter(node -> pg.connected.getOrDefault(node.name(), 0L) >= awaited && isEligible(pg, node))
                .map(SimNode::name)
                .toList();
        if (ready.size() < Math.max(pg.sync.inFile.count(), cluster.promise().nodeCount()) || !canAct(primary)) {
            since = now;
        } else if (now - since > ALLOWED_NANOS) {
            cluster.violated(
                    Invariant.SILENT_IS_REPLACED,
                    "commits on %s wait for '%s' although %s have them; the leader says: %s"
                            .formatted(primary.name(), pg.sync.inFile, ready, primary.said()));
        }
    }

    /** There is no primary, so a new wait begins with the next one. */
    void reset() {
        awaited = 0;
    }

    /** The leader distrusts a name for one ttl after a foreign connection has used it. */
    private boolean isEligible(PgServer primary, SimNode node) {
        long ttlAgo = cluster.scheduler().now() - cluster.setup().ttl().toNanos();
        return primary.sync.foreignEndedAt.getOrDefault(node.name(), Long.MIN_VALUE) < ttlAgo
                && !cluster.failsafe().isOutside(node)
                && node.tags().replicateFrom().isEmpty()
                && cluster.store()
                        .member(node.name())
                        .filter(member -> member.contains("\"running\"") && !member.contains("\"nosync\":true"))
                        .isPresent();
    }

    /** The leader can read and write the DCS at the usual speed, can write its files, and is not stopping PostgreSQL. */
    private boolean canAct(SimNode primary) {
        return primary.isPrompt()
                && cluster.liveness().isCalm()
                && cluster.network()
                        .openBothWays(primary.index(), cluster.network().store())
                && cluster.store().holder().map(SimStore.Holder::node).stream().anyMatch(primary.name()::equals)
                && !primary.postgres().isSilent()
                && !primary.postgres().isUnreadable()
                && !primary.postgres().diskFull()
                && !primary.says("restart")
                && !primary.says("stopping");
    }
}
