package org.pgregent.core.sim;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.sim.Branch.Point;

/**
 * Records the floors that the primaries publish, as points of the real WAL, and checks that the commits below them
 * survive.
 */
final class FloorLedger {

    private static final Pattern FLOOR = Pattern.compile("\"(\\d+)\":\\{\"(a?)synchronous\":\"([^\"]+)\"");

    private record Published(Point point, boolean synchronous, long at) {}

    private final SimCluster cluster;
    private final List<Published> floors = new ArrayList<>();

    /** Turned off to see what becomes of the commits after a wrong election. */
    boolean checksPromotions = true;

    FloorLedger(SimCluster cluster) {
        this.cluster = cluster;
    }

    void published(SimNode writer, String status) {
        Point wal = writer.postgres().wal;
        for (Matcher floor = FLOOR.matcher(status);
                floor.find() && writer.postgres().acceptsWrites(); ) {
            long lsn = Lsn.parse(floor.group(3)).bytes();
            if (lsn > wal.branch().start()
                    && lsn <= wal.lsn()
                    && Long.parseLong(floor.group(1)) == wal.branch().timeline()) {
                floors.add(new Published(
                        wal.backTo(lsn),
                        floor.group(2).isEmpty(),
                        cluster.scheduler().now()));
            }
        }
    }

    /** An operator has accepted a loss, or the DCS has lost all floors. */
    void forget() {
        floors.clear();
    }

    /** The DCS has lost these floors, and not every agent has read them. */
    void forgetSince(long nanos) {
        floors.removeIf(floor -> floor.at() >= nanos);
    }

    /** Returns the last floor, if it is one of synchronous mode. */
    Optional<Point> synchronousFloor() {
        return floors.stream()
                .reduce((earlier, later) -> later)
                .filter(Published::synchronous)
                .map(Published::point);
    }

    void promotionRequested(SimNode node) {
        if (cluster.failoverRequests().wasForcedLately(node)) {
            forget();
        } else if (!cluster.operator().wantsSynchronousMode()
                || (!cluster.syncGuarantee().isActive() && !cluster.setbacks().isUnderWay())) {
            floors.removeIf(Published::synchronous);
        }
    }

    void becamePrimary(SimNode node) {
        Point wal = node.postgres().wal;
        synchronousFloor()
                .filter(floor -> checksPromotions
                        && !floor.isPrefixOf(wal)
                        && cluster.operator().wantsSynchronousMode())
                .ifPresent(floor -> cluster.violated(
                        Invariant.NOT_BELOW_THE_FLOOR,
                        node.name() + " is primary at " + wal + ", below the floor " + floor));
    }

    /** Called before an agent rewinds or removes a data directory without a request. */
    void discards(SimNode node) {
        Point wal = node.postgres().wal;
        for (Published floor : floors) {
            long own = floor.point().commonWith(wal);
            if (cluster.nodes().stream()
                    .filter(other -> other != node && other.postgres().wal != null)
                    .allMatch(other -> floor.point().commonWith(other.postgres().wal) < own)) {
                cluster.violated(
                        Invariant.LAST_COPY_KEPT,
                        node.name() + " at " + wal + " discards the last copy of WAL below the floor " + floor.point());
                return;
            }
        }
    }
}
