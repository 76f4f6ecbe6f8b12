package org.pgregent.core.sim;

import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SplittableRandom;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.sim.Branch.Point;
import org.pgregent.core.sim.PgServer.State;

/**
 * Moves the primary to another site and back; see {@link Fault#SITE_MOVE}. The other site is a single server without an
 * agent. While it is the primary, it fails over with data loss and becomes unreachable at random.
 */
final class OtherSite {

    private static final long SECOND = 1_000_000_000L;

    /** How long the standby cluster may take to catch up once all faults are cleared. */
    private static final long CATCH_UP = 180 * SECOND;

    private enum Phase {
        IDLE,
        /** The operator has added standby_cluster and waits for a standby leader. */
        DEMOTING,
        /** The other site accepts writes. */
        AWAY,
        /** The other site has stopped, and the operator waits until all nodes have its WAL. */
        RETURNING
    }

    private final SimCluster cluster;
    private final SplittableRandom random;
    private Optional<SimNode> server = Optional.empty();
    private Phase phase = Phase.IDLE;
    private long phaseEnds;
    private long unreachableUntil;

    OtherSite(SimCluster cluster) {
        this.cluster = cluster;
        this.random = new SplittableRandom(cluster.setup().seed() * 97 + 41);
    }

    Optional<SimNode> server() {
        return server;
    }

    boolean isMoving() {
        return phase != Phase.IDLE;
    }

    boolean isReachable() {
        return unreachableUntil <= cluster.scheduler().now();
    }

    /** Whether the other site has the cluster's current data, so that no node has the last copy. */
    boolean isPrimary() {
        return phase == Phase.AWAY || phase == Phase.RETURNING;
    }

    /** Begins a move, or else injects a fault at the other site. */
    void inject(long until) {
        if (phase == Phase.AWAY && random.nextBoolean()) {
            cluster.trace().add("other site", "FAULT unreachable");
            unreachableUntil = until;
        } else if (phase == Phase.AWAY) {
            promote(withLoss(server.orElseThrow().postgres().wal));
        } else if (phase == Phase.IDLE
                && cluster.primary().isPresent()
                && !cluster.operator().isPaused()
                && !cluster.setbacks().isUnderWay()) {
            server = server.or(
                    () -> Optional.of(new SimNode(cluster, cluster.nodes().size())));
            server.get().postgres().state = State.STOPPED;
            if (cluster.operator()
                    .set("standby_cluster", Map.of("host", server.get().name()))) {
                enter(Phase.DEMOTING, 600 * SECOND);
            }
        }
    }

    private void enter(Phase next, long limit) {
        phase = next;
        phaseEnds = cluster.scheduler().now() + limit;
    }

    private Point withLoss(Point end) {
        return end.backTo(Math.max(
                end.branch().start() + 1,
                end.lsn() - random.nextInt(30) * cluster.setup().commitBytes()));
    }

    private void promote(Point from) {
        PgServer pg = server.orElseThrow().postgres();
        pg.dataDir = PostgresView.DataDir.PRESENT;
        pg.systemId = cluster.ledger().clusterId();
        pg.timelineSeen = cluster.highestTimeline() + 1;
        pg.wal = new Point(
                cluster.newBranch(pg.timelineSeen, from.branch(), from.lsn()), from.lsn() + PgServer.RECORD_BYTES);
        pg.checkpointed();
        pg.control = "in production";
        pg.state = State.RUNNING;
        cluster.trace().add("other site", "promoted at " + pg.wal);
    }

    private Optional<SimNode> standbyLeader() {
        return cluster.dcs()
                .holder()
                .map(holder -> cluster.node(holder.node()))
                .filter(leader -> leader.postgres().isReplica()
                        && cluster.dcs()
                                .member(leader.name())
                                .filter(key -> key.contains("standby_leader"))
                                .isPresent());
    }

    void turn() {
        if (phase == Phase.IDLE) {
            return;
        }
        long now = cluster.scheduler().now();
        cluster.liveness().suspendUntil(now + SECOND);
        cluster.failoverRequests().expectNoPrimary();
        if (isPrimary()) {
            cluster.nodes().stream()
                    .filter(node -> node.postgres().acceptsWrites())
                    .forEach(node -> cluster.violated(
                            Invariant.STANDBY_CLUSTER_READ_ONLY, node.name() + " accepts writes in a standby cluster"));
        }
        if (phase == Phase.DEMOTING
                && cluster.nodes().stream().noneMatch(node -> node.postgres().isPrimaryOrBecoming())) {
            standbyLeader().ifPresent(leader -> moveAway(leader.postgres().wal));
        } else if (phase == Phase.AWAY) {
            PgServer pg = server.orElseThrow().postgres();
            pg.wal = new Point(pg.wal.branch(), pg.wal.lsn() + cluster.setup().commitBytes());
        } else if (phase == Phase.RETURNING
                && problem().isEmpty()
                && cluster.operator().set("standby_cluster", null)) {
            cluster.ledger().acknowledgedElsewhere(server.orElseThrow());
            server.orElseThrow().postgres().state = State.STOPPED;
            phase = Phase.IDLE;
            cluster.faults().resume();
        }
        if (phase == Phase.AWAY && now > phaseEnds) {
            cluster.faults().suspend();
            cluster.faults().healAll();
            cluster.operator().emptyForeignDataDirectories();
            unreachableUntil = 0;
            enter(Phase.RETURNING, CATCH_UP);
        } else if (phase == Phase.DEMOTING
                && now > phaseEnds
                && cluster.faults().isOn()) {
            cluster.faults().suspend();
            cluster.faults().healAll();
            enter(Phase.DEMOTING, CATCH_UP);
        } else if (isMoving() && now > phaseEnds) {
            cluster.violated(
                    Invariant.CONVERGES, "in a standby cluster, " + problem().orElse("a primary remains"));
        }
    }

    /** Promotes the other site: with all WAL as in a planned move, or with less, so that the nodes have diverged. */
    private void moveAway(Point end) {
        Optional<Point> last = cluster.ledger().lastAcknowledged();
        if (cluster.setup().faults().equals(Set.of(Fault.SITE_MOVE))
                && !last.orElseThrow().isPrefixOf(end)) {
            cluster.violated(Invariant.CLEAN_HANDOVER, "the standby leader at " + end + " lacks the commit at " + last);
        }
        cluster.ledger().lossAccepted();
        promote(random.nextInt(3) == 0 ? withLoss(end) : end);
        enter(Phase.AWAY, random.nextLong(200 * SECOND));
    }

    /**
     * Returns why the operator does not promote the cluster yet. A node that reads an archive need only not diverge.
     */
    private Optional<String> problem() {
        if (standbyLeader().isEmpty()) {
            return Optional.of("there is no standby leader");
        }
        Point end = server.orElseThrow().postgres().wal;
        return cluster.nodes().stream()
                .filter(node -> isPrimary() && !node.reports("both began timeline"))
                .filter(node -> !node.isAgentResponsive()
                        || !node.postgres().isReplica()
                        || !node.postgres().wal.isPrefixOf(end)
                        || (!cluster.readsArchive(node)
                                && !(node.postgres().streaming && end.isPrefixOf(node.postgres().wal))))
                .findFirst()
                .map(node -> node.name() + " is at " + node.postgres().wal + ", the source at " + end + ": "
                        + node.lastReason());
    }
}
