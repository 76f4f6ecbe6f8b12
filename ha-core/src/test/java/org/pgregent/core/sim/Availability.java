package org.pgregent.core.sim;

import org.pgregent.core.decide.Action;

/** Checks what a leader does of its own accord against the first two rules for availability in {@code docs/safety.md}. */
final class Availability {

    /** A decision may rest on a view of this age, or on an older one if the agent was frozen. */
    private static final long VIEW_AGE = 15_000_000_000L;

    private Availability() {}

    static void check(SimNode node, Action action) {
        SimCluster cluster = node.cluster();
        PgServer pg = node.postgres();
        long now = cluster.scheduler().now();
        if (node.upNanos() < VIEW_AGE) {
            return;
        }
        // The agent cannot tell a server that leaves its queries unanswered from one that hangs. A real server runs as
        // the
        // agent's user, so it cannot open new sessions if the agent cannot read the data directory.
        boolean serves = pg.acceptsWrites()
                && pg.state == PgServer.State.RUNNING
                && now - Math.max(pg.silentUntil, pg.unreadableUntil) > VIEW_AGE
                && now - pg.openedAt > VIEW_AGE;
        if (action instanceof Action.StopPostgres && serves) {
            cluster.violated(
                    Invariant.LEFT_RUNNING, node.name() + " stops a primary that serves clients: " + node.said());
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
                    node.name() + " releases the leader key, and no other node can lead: " + node.said());
        }
    }

    /** A node whose data an operator has just removed may have been a successor when it answered. */
    private static boolean mayLead(SimNode node) {
        Branch.Point wal = node.postgres().wal;
        return !node.tags().noFailover()
                && (wal == null || Losses.optime(node.cluster()).orElse(0L) - wal.lsn() <= Setup.MAXIMUM_LAG);
    }
}
