package org.pgregent.core.sim;

import org.pgregent.core.decide.Action;

/**
 * Checks two availability rules from {@code docs/failures.md}: unless fencing or an operator requires it, a leader does
 * not stop a PostgreSQL that serves clients, and it releases the leader key only if another node can lead.
 */
final class Availability {

    /**
     * An agent that was not frozen decides on observations that are at most this old (15 s). The checks therefore apply
     * only to a state that has lasted longer.
     */
    private static final long VIEW_AGE = 15_000_000_000L;

    private Availability() {}

    static void check(SimNode node, Action action) {
        SimCluster cluster = node.cluster();
        PgServer pg = node.postgres();
        long now = cluster.scheduler().now();
        if (node.upNanos() < VIEW_AGE) {
            return;
        }
        // The agent may stop a server that recently failed to answer its queries, because such a server may be hung.
        // The same holds if the data directory was unreadable, because a real server cannot open new
        // sessions then.
        boolean serves = pg.acceptsWrites()
                && pg.state == PgServer.State.RUNNING
                && now - Math.max(pg.unresponsiveUntil, pg.unreadableUntil) > VIEW_AGE
                && now - pg.openedAt > VIEW_AGE;
        if (action instanceof Action.StopPostgres && serves) {
            cluster.violated(
                    Invariant.LEFT_RUNNING, node.name() + " stops a primary that serves clients: " + node.lastReason());
        }
        boolean couldRestart = !pg.isAlive()
                && pg.wal != null
                && !pg.standbySignal
                && !cluster.setup().isSynchronous();
        if (action instanceof Action.ReleaseLeadership
                && couldRestart
                && cluster.nodes().stream().noneMatch(other -> other != node && mayLead(other))) {
            cluster.violated(
                    Invariant.ONLY_FOR_A_SUCCESSOR,
                    node.name() + " releases the leader key, and no other node can lead: " + node.lastReason());
        }
    }

    /**
     * Returns whether the node could become the next leader: it has no nofailover tag and does not lag too far. A node
     * without data counts too, because an operator may have removed its data after the leader queried it.
     */
    private static boolean mayLead(SimNode node) {
        Branch.Point wal = node.postgres().wal;
        return !node.tags().noFailover()
                && (wal == null || DataLossCheck.optime(node.cluster()).orElse(0L) - wal.lsn() <= Setup.MAXIMUM_LAG);
    }
}
