package org.pgregent.core.decide;

import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.LeaseView;
import org.pgregent.core.model.NodeName;

/**
 * What happens to the guard's deadline at the beginning of an HA cycle. A lease outlives a leader key that an operator
 * has deleted, so a renewal alone does not let PostgreSQL write for longer: the DCS is read first.
 */
public enum GuardDeadline {
    EXTEND,
    /** The key may be gone, so the cycle must end in time to stop PostgreSQL before the guard does. */
    LIMIT_THE_CYCLE,
    KEEP;

    /**
     * Decides after the read. If the read has failed, {@code cluster} names the last known leader.
     *
     * @param led whether the leader key was attached to this lease in the previous cycle
     * @param renewed whether this cycle has renewed the lease while the guard was armed
     */
    public static GuardDeadline after(ClusterView cluster, NodeName me, LeaseView lease, boolean led, boolean renewed) {
        if (led) {
            if (!renewed) {
                return KEEP;
            }
            return cluster.isLeader(me) ? EXTEND : LIMIT_THE_CYCLE;
        }
        // After a primary has taken its deleted key again, the agent goes by the lease, and so must the guard.
        boolean keyIsOnOwnLease = cluster.reachable()
                && cluster.isLeader(me)
                && cluster.leader().orElseThrow().leaseId().equals(lease.id());
        return keyIsOnOwnLease ? EXTEND : KEEP;
    }
}
