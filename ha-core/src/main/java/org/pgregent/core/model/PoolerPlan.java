package org.pgregent.core.model;

import java.util.List;
import java.util.Optional;

/**
 * The state that this node's poolers should have. They are paused while {@code drain} is present. After any other
 * change of the plan they are resumed, and directed to the leader if there is one.
 *
 * @param drain the version of the /regent_drain key
 * @param members a member that disappears may have left a shared pooler paused, so it counts as a change; empty
 *     while the DCS is not accessible, because such a change could go unnoticed then
 */
public record PoolerPlan(
        Optional<String> drain, Optional<Upstream> leader, boolean standbyCluster, List<NodeName> members) {

    public static PoolerPlan of(ClusterView cluster, Optional<String> drain) {
        return new PoolerPlan(
                drain,
                cluster.leaderMember().flatMap(MemberView::asUpstream),
                cluster.isStandbyCluster(),
                cluster.reachable()
                        ? cluster.members().stream().map(MemberView::name).toList()
                        : List.of());
    }
}
