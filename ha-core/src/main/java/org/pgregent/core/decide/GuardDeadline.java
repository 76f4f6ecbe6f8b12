package org.pgregent.core.decide;

import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.LeaseView;
import org.pgregent.core.model.NodeName;

/**
 * What happens to the guard's deadline at the beginning of an HA cycle. Renewing the lease is not enough to extend the
 * deadline, because an operator may have deleted the leader key. The agent therefore reads the DCS first.
 */
public enum GuardDeadline {
    EXTEND,
    /**
     * The deadline is not extended, because the leader key may be gone. The HA cycle must finish early enough for the
     * agent to stop PostgreSQL before the guard kills it.
     */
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
        // A primary may have acquired the leader key again after the key was deleted. The agent then lets it write
        // until the lease's deadline, so the guard must get that deadline too.
        boolean keyIsOnOwnLease = cluster.reachable()
                && cluster.isLeader(me)
                && cluster.leader().orElseThrow().leaseId().equals(lease.id());
        return keyIsOnOwnLease ? EXTEND : KEEP;
    }
}
