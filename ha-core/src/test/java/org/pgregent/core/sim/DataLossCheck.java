package org.pgregent.core.sim;

import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.pgregent.core.sim.Branch.Point;

/** Checks for data loss by comparing the WAL of every new primary with the last acknowledged commit. */
final class DataLossCheck {

    private static final Pattern OPTIME = Pattern.compile("\"optime\": ?(\\d+)");

    private final SimCluster cluster;
    private Optional<Point> last = Optional.empty();
    private SimNode lastPrimary;

    /** Whether standbys had received the last write, but an operator shut them all down before the election ended. */
    private boolean successorsStopped;

    private boolean releasedWithLag;

    /**
     * The former leader's last published LSN, copied from the /status key when the leader key was last acquired. A copy
     * is needed because a delayed write of the former leader may still change the /status key.
     */
    private Optional<Long> published = Optional.empty();

    DataLossCheck(SimCluster cluster) {
        this.cluster = cluster;
    }

    Optional<Point> lastAcknowledged() {
        return last;
    }

    /** Records that the leader has released its key for a successor that lacks some WAL, but not too much. */
    void releasedWithLag() {
        releasedWithLag = true;
    }

    void forget() {
        last = Optional.empty();
    }

    void acknowledged(SimNode primary, Point wal) {
        last = Optional.of(wal);
        releasedWithLag = false;
        lastPrimary = primary;
    }

    /**
     * Whether the former leader's lease expired instead of being released. That leader was down or unreachable for more
     * than a ttl, and its last writes may exist on no other node.
     */
    private boolean leaseExpired;

    /**
     * Called when a node acquires the leader key. Saves the former leader's LSN from the /status key, against which
     * data loss is measured. If the DCS has lost that key, the amount of lost data is not checked.
     */
    void leaderKeyTaken() {
        leaseExpired = cluster.dcs().leaderLeaseExpired();
        published = optime(cluster);
        List<SimNode> successors = cluster.nodes().stream()
                .filter(node -> node != lastPrimary && node.postgres().wal != null)
                .filter(node -> last.filter(write -> write.isPrefixOf(node.postgres().wal))
                        .isPresent())
                .toList();
        successorsStopped = !cluster.syncGuarantee().isActive()
                && !successors.isEmpty()
                && successors.stream().allMatch(SimNode::isDownOnRequest);
    }

    static Optional<Long> optime(SimCluster cluster) {
        return cluster.dcs()
                .text(SimCluster.BASE + "/status")
                .map(OPTIME::matcher)
                .filter(Matcher::find)
                .map(found -> Long.parseLong(found.group(1)));
    }

    /**
     * Checks the data loss before the new primary acknowledges its first write. After clean restarts and switchovers,
     * no acknowledged write may be lost. After a fault, the new primary may be up to {@code maximum_lag_on_failover}
     * behind the LSN in the /status key, and WAL written after that LSN may be lost too. An operator who requests a
     * failover to a specific node accepts any loss.
     */
    void becamePrimary(SimNode node) {
        Point wal = node.postgres().wal;
        if (last.isEmpty()
                || last.get().isPrefixOf(wal)
                || cluster.failoverRequests().failedOverTo(node)) {
            return;
        }
        Point acknowledged = last.get();
        long lost = acknowledged.lsn() - acknowledged.commonWith(wal);
        String message = "%s is primary at %s, and %d bytes up to the write acknowledged at %s are lost"
                .formatted(node.name(), wal, lost, acknowledged);
        // A switchover or clean restart must lose no write. Skip this check in hand-written scenarios (isQuiet), which
        // may crash machines. Also skip it if the new primary is tagged nostream: such a node lags because it reads WAL
        // from the archive, and it may win the election while the only node with all WAL is being restarted.
        // In asynchronous mode, the election does not wait for a successor that the operator has stopped as well.
        if (!leaseExpired
                && !successorsStopped
                && !releasedWithLag
                && cluster.setup().hasOnlyHarmlessFaults()
                && !cluster.setup().isQuiet()
                && !node.tags().noStream()) {
            cluster.violated(Invariant.CLEAN_HANDOVER, message);
        }
        published.ifPresent(optime -> {
            long unpublished = Math.max(0, acknowledged.lsn() - optime);
            if (lost > maximumLag() + unpublished) {
                cluster.violated(
                        Invariant.LOSS_IS_BOUNDED,
                        message + "; maximum_lag_on_failover is " + maximumLag() + ", and " + unpublished
                                + " bytes were written after the LSN in the /status key");
            }
        });
    }

    private long maximumLag() {
        return ((Number) cluster.setup().dynamicConfiguration().get("maximum_lag_on_failover")).longValue();
    }
}
