package org.pgregent.jdbc;

import java.util.List;

/**
 * A change in a cluster.
 *
 * <pre>{@code
 * cluster.subscribe(event -> {
 *     if (event instanceof ClusterEvent.LeaderChanged changed) {
 *         System.out.println("The leader is " + changed.leader().address());
 *     }
 * });
 * }</pre>
 */
public sealed interface ClusterEvent {

    /**
     * The leader has begun to drain its clients for a switchover, a clean stop or a restart. No {@link LeaderChanged}
     * follows if the leader stays the same. Patroni does not announce switchovers.
     *
     * <pre>{@code
     * if (event instanceof ClusterEvent.SwitchoverBegins) batchJob.finishCurrentChunk();
     * }</pre>
     */
    record SwitchoverBegins() implements ClusterEvent {}

    /**
     * Another member holds the leader key. Use {@link Cluster#awaitPrimary} to wait for its promotion.
     *
     * <pre>{@code
     * if (event instanceof ClusterEvent.LeaderChanged changed) cache.invalidate(changed.leader().name());
     * }</pre>
     *
     * @param leader the new leader
     */
    record LeaderChanged(Member leader) implements ClusterEvent {}

    /**
     * A member has joined or left, or its address, role or state has changed.
     *
     * <pre>{@code
     * if (event instanceof ClusterEvent.MembersChanged changed) gauge.set(changed.members().size());
     * }</pre>
     *
     * @param members all current members
     */
    record MembersChanged(List<Member> members) implements ClusterEvent {}
}
