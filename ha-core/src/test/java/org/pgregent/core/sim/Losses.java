package org.pgregent.core.sim;

import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.pgregent.core.sim.Branch.Point;

/** Compares the WAL of every new primary with the last write that a client was told is committed. */
final class Losses {

    private static final Pattern OPTIME = Pattern.compile("\"optime\": ?(\\d+)");

    private final SimCluster cluster;
    private Optional<Point> last = Optional.empty();

    /** The position in {@code status} when the leader key was last taken. A late write of the old leader may still change it. */
    private Optional<Long> published = Optional.empty();

    Losses(SimCluster cluster) {
        this.cluster = cluster;
    }

    Optional<Point> lastAcknowledged() {
        return last;
    }

    void forget() {
        last = Optional.empty();
    }

    void acknowledged(Point wal) {
        last = Optional.of(wal);
    }

    /** The former leader did not release its key. It was away for longer than a lease, and what it wrote last may be nowhere else. */
    private boolean ranOut;

    /** Empty after the store has lost its data: then the replicas can only be compared with each other. */
    void leaderKeyTaken() {
        ranOut = cluster.store().leaderRanOut();
        published = optime(cluster);
    }

    static Optional<Long> optime(SimCluster cluster) {
        return cluster.store()
                .text(SimCluster.BASE + "/status")
                .map(OPTIME::matcher)
                .filter(Matcher::find)
                .map(found -> Long.parseLong(found.group(1)));
    }

    /**
     * Called before the new primary acknowledges its first write. If the cluster saw only clean restarts and switchovers, no
     * acknowledged write may be lost. After a fault, the new primary may be up to {@code maximum_lag_on_failover} behind the
     * position in {@code status}, and what the old primary wrote after that position may be lost, too. An operator who orders a
     * failover to a named node accepts what that node lacks.
     */
    void becamePrimary(SimNode node) {
        Point wal = node.postgres().wal;
        if (last.isEmpty() || last.get().isPrefixOf(wal) || cluster.orders().failedOverTo(node)) {
            return;
        }
        Point acknowledged = last.get();
        long lost = acknowledged.lsn() - acknowledged.commonWith(wal);
        String what = "%s is primary at %s, and %d bytes up to the write acknowledged at %s are gone"
                .formatted(node.name(), wal, lost, acknowledged);
        // Clusters without drawn faults are skipped, because their tests may crash machines. Members tagged {@code
        // nostream} are skipped, because they read from the archive and lag: such a member may win while the only one
        // with all WAL is being restarted.
        if (!ranOut
                && cluster.setup().isOrderly()
                && !cluster.setup().isQuiet()
                && !node.tags().noStream()) {
            cluster.violated(Invariant.CLEAN_HANDOVER, what);
        }
        published.ifPresent(optime -> {
            long unpublished = Math.max(0, acknowledged.lsn() - optime);
            if (lost > maximumLag() + unpublished) {
                cluster.violated(
                        Invariant.LOSS_IS_BOUNDED,
                        what + "; maximum_lag_on_failover is " + maximumLag() + ", and " + unpublished
                                + " were written after the position in status");
            }
        });
    }

    private long maximumLag() {
        return ((Number) cluster.setup().dynamicConfiguration().get("maximum_lag_on_failover")).longValue();
    }
}
