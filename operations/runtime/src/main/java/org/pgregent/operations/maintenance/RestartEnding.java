package org.pgregent.operations.maintenance;

import org.pgregent.core.model.AgentRestart;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.NodeView;

/**
 * The next step in ending an {@link AgentRestart}. In a pause, nothing stops a primary that has lost its agent, so
 * ending the pause at the wrong moment could give two primaries.
 */
enum RestartEnding {
    /** An operator has paused or resumed the cluster, or has changed its leader. Any pause is then theirs to end. */
    LEAVE_PAUSE_ALONE,
    /** A primary may be running whose agent does not hold the leader key. */
    AWAIT_PRIMARY,
    RESUME_DIRECTOR,
    AWAIT_GUARD,
    RESUME_ALL;

    /**
     * @param node this node in its last HA cycle
     * @param pausedHere whether that cycle was paused
     */
    static RestartEnding next(AgentRestart restart, ClusterView cluster, NodeView node, boolean pausedHere) {
        boolean leads = cluster.isLeader(node.name());
        boolean anotherLeads = cluster.leader().isPresent() && !leads;
        if (!AgentRestart.ownsPause(cluster.dynamicConfig())
                || anotherLeads
                || !restart.director().equals(node.name().value())) {
            return LEAVE_PAUSE_ALONE;
        }
        if (!leads && mayHavePrimary(cluster, node)) {
            return AWAIT_PRIMARY;
        }
        if (!restart.resuming()) {
            return RESUME_DIRECTOR;
        }
        boolean isFenced = node.guard().isArmed() || !node.mayBeWritable();
        return isFenced && !pausedHere ? RESUME_ALL : AWAIT_GUARD;
    }

    private static boolean mayHavePrimary(ClusterView cluster, NodeView node) {
        return node.mayBeWritable()
                || cluster.members().stream()
                        .filter(member -> !member.name().equals(node.name()))
                        .anyMatch(member ->
                                member.reportsPrimary() || member.mayBecomePrimary() || member.followsOutside());
    }
}
