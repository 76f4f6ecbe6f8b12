package org.pgregent.core.model;

import java.util.List;
import java.util.Optional;

/**
 * The state that this node's poolers should have. They are paused while {@code drain} is present. After any other
 * change of the plan they are resumed, and directed to the leader if there is one. A drain has ended as soon as its
 * successor accepts writes, which a pooler notices sooner than the deletion of the key.
 *
 * @param drain the version of the /regent_drain key
 * @param hasSuccessor whether the drain's leader has been replaced by one that admits clients once it is promoted
 * @param members a member that disappears may have left a shared pooler paused, so it counts as a change; empty
 *     while the DCS is not accessible, because such a change could go unnoticed then
 */
public record PoolerPlan(
        Optional<String> drain,
        boolean hasSuccessor,
        Optional<Upstream> leader,
        boolean standbyCluster,
        List<NodeName> members) {

    public static PoolerPlan of(ClusterView cluster, Settings settings, Optional<String> drain) {
        Optional<Upstream> leader = cluster.leaderMember().flatMap(MemberView::asUpstream);
        boolean replaced = cluster.drain()
                .flatMap(key -> leader.filter(
                        next -> !next.name().value().equals(key.value().leader())))
                .isPresent();
        return new PoolerPlan(
                drain,
                // In strict mode, a test login would succeed while the new primary still rejects clients.
                drain.isPresent() && replaced && !settings.sync().strict(),
                leader,
                cluster.isStandbyCluster(),
                cluster.reachable()
                        ? cluster.members().stream().map(MemberView::name).toList()
                        : List.of());
    }

    /** Returns the drain for which the poolers must pause, rather than wait for the successor. */
    public Optional<String> pausesFor() {
        return drain.filter(version -> !hasSuccessor);
    }
}
