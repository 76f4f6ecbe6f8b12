package org.pgregent.core.decide;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.ClusterView.LeaderView;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.SystemId;
import org.pgregent.core.model.Versioned;

/**
 * What this agent has seen of the store.
 *
 * @param seenNanos when the store last answered
 * @param away it does not answer now
 * @param backNanos since when it answers again after it was away for so long that all leases ended
 * @param system the system identifier that the initialize key last had
 * @param initialize the version of that key; empty if the store had no identifier at the last look
 * @param leaderlessSince since when there is no leader key, without a pass in between in which the store did not answer
 * @param lastLeader which node had the leader key when it was last seen
 * @param ledWithoutStatus a node has led since the store has no status key, so no lease from before the loss of its data is left
 * @param idleClaim an empty initialize key, while no member says that it makes a cluster
 * @param seenWithData another member that had data while there was no initialize key
 */
public record StoreMemory(
        long seenNanos,
        boolean away,
        Optional<Long> backNanos,
        Optional<SystemId> system,
        Optional<String> initialize,
        Optional<Long> leaderlessSince,
        Optional<NodeName> lastLeader,
        boolean ledWithoutStatus,
        Optional<IdleClaim> idleClaim,
        Optional<NodeName> seenWithData)
        implements Memory.Part {

    /** An empty initialize key. */
    public record IdleClaim(String version, long sinceNanos) {}

    static StoreMemory startingAt(long nanos) {
        return new StoreMemory(
                nanos,
                false,
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                false,
                Optional.empty(),
                Optional.empty());
    }

    StoreMemory updated(Situation s) {
        ClusterView cluster = s.cluster();
        if (!cluster.reachable()) {
            // The leader key may come and go unseen while the store is away: answers of members from before must not
            // count after.
            return new StoreMemory(
                    seenNanos,
                    true,
                    backNanos,
                    system,
                    initialize,
                    Optional.empty(),
                    lastLeader,
                    ledWithoutStatus,
                    idleClaim,
                    seenWithData);
        }
        long now = s.now().monotonicNanos();
        Optional<String> registered = cluster.initialize()
                .filter(key -> cluster.systemId().isPresent())
                .map(Versioned::version);
        // Example: the store loses its data twice, and n1 hangs between. It does not see that n2 led meanwhile, and n2
        // may still write. But the initialize key is another one now.
        boolean lostData = initialize.isPresent() && !initialize.equals(registered);
        Optional<Long> since = lostData ? Optional.empty() : leaderlessSince;
        return new StoreMemory(
                now,
                false,
                leasesEnded(s) ? Optional.of(now) : backNanos,
                cluster.systemId().or(() -> system),
                registered,
                cluster.leader().isEmpty() ? since.or(() -> Optional.of(now)) : Optional.empty(),
                cluster.leader().map(LeaderView::name).or(() -> lastLeader),
                cluster.status().isEmpty()
                        && !cluster.isBlank()
                        && (ledWithoutStatus && !lostData || cluster.leader().isPresent()),
                idleClaim(s),
                seenWithData(s));
    }

    /** A member's data outlives its key. So the member is forgotten only when it says that it has no data any more. */
    private Optional<NodeName> seenWithData(Situation s) {
        List<MemberView> members = s.cluster().members();
        return members.stream()
                .filter(m -> s.cluster().initialize().isEmpty() && !m.name().equals(s.me()) && m.hasData())
                .map(MemberView::name)
                .findFirst()
                .or(() -> seenWithData.filter(
                        name -> members.stream().noneMatch(m -> m.name().equals(name) && !m.hasData())));
    }

    /**
     * Leases may have ended once the store was away for half a ttl, for some clients give theirs up before the store does. And it may
     * have gone right after it was last seen, but not more than a loop_wait before a lease was renewed.
     */
    private boolean leasesEnded(Situation s) {
        Duration unseen = s.now().since(seenNanos);
        Duration enough = s.settings().ttl().dividedBy(2).minus(s.settings().loopWait());
        return away && unseen.compareTo(enough) >= 0;
    }

    /** An empty initialize key is idle while no member says that it makes a cluster: the node that wrote it may have died. */
    private Optional<IdleClaim> idleClaim(Situation s) {
        Optional<String> claim =
                s.cluster().initialize().filter(i -> i.value().isEmpty()).map(i -> i.version());
        // A Patroni that sets up its new primary says that it is one, long before it writes the identifier.
        boolean worked =
                s.cluster().members().stream().anyMatch(m -> m.isInitializing() || m.saysPrimary() && !m.saysDown());
        if (claim.isEmpty() || worked || claim.equals(s.node().claim())) {
            return Optional.empty();
        }
        return idleClaim
                .filter(known -> known.version().equals(claim.get()))
                .or(() -> Optional.of(new IdleClaim(claim.get(), s.now().monotonicNanos())));
    }

    /** The time without a leader begins anew. */
    public StoreMemory withLeaderlessSince(long nanos) {
        return new StoreMemory(
                seenNanos,
                away,
                backNanos,
                system,
                initialize,
                Optional.of(nanos),
                lastLeader,
                ledWithoutStatus,
                idleClaim,
                seenWithData);
    }
}
