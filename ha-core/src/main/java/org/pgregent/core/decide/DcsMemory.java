package org.pgregent.core.decide;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.ClusterView.LeaderView;
import org.pgregent.core.model.Floors.Floor;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.SystemId;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Versioned;

/**
 * The observations of the DCS that are kept between HA cycles.
 *
 * @param seenNanos when the DCS last responded
 * @param backNanos when the DCS came back after an outage long enough for all leases to have expired
 * @param system the last system identifier seen in the /initialize key
 * @param initialize the version of the /initialize key; empty if it held no system identifier at the last read
 * @param ledWithoutStatus whether a node has become leader since the DCS lost the /status key; if so, all leases from
 *     before that data loss have expired
 * @param seenWithData another member that had data while the /initialize key was missing
 * @param highestTimeline the highest timeline number that has been seen in use or reserved. The DCS forgets it if it
 *     loses its data while that timeline's node is down
 */
public record DcsMemory(
        long seenNanos,
        boolean unreachable,
        Optional<Long> backNanos,
        Optional<SystemId> system,
        Optional<String> initialize,
        Optional<Long> leaderlessSince,
        Optional<NodeName> lastLeader,
        boolean ledWithoutStatus,
        Optional<IdleClaim> idleClaim,
        Optional<NodeName> seenWithData,
        long highestTimeline)
        implements Memory.Part {

    /** An empty /initialize key for which no member is bootstrapping, and when it was first seen in that state. */
    public record IdleClaim(String version, long sinceNanos) {}

    static DcsMemory startingAt(long nanos) {
        return new DcsMemory(
                nanos,
                false,
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty(),
                false,
                Optional.empty(),
                Optional.empty(),
                1);
    }

    DcsMemory updated(Situation s) {
        ClusterView cluster = s.cluster();
        if (!cluster.reachable()) {
            // Reset leaderlessSince, because another node may be leader unnoticed during the DCS outage.
            return new DcsMemory(
                    seenNanos,
                    true,
                    backNanos,
                    system,
                    initialize,
                    Optional.empty(),
                    lastLeader,
                    ledWithoutStatus,
                    idleClaim,
                    seenWithData,
                    highestTimeline);
        }
        long now = s.now().monotonicNanos();
        Optional<String> registered = cluster.initialize()
                .filter(key -> cluster.systemId().isPresent())
                .map(Versioned::version);
        // A changed /initialize key means that the DCS lost its data, so restart the leaderless timer. Example:
        // the DCS is wiped twice while n1 hangs. n1 never sees that n2 led in between, yet n2 may still accept writes.
        // The return of the key counts too, because stopped members with more WAL start PostgreSQL only then.
        boolean lostData = !initialize.equals(registered);
        Optional<Long> since = lostData ? Optional.empty() : leaderlessSince;
        return new DcsMemory(
                now,
                false,
                leasesExpired(s) ? Optional.of(now) : backNanos,
                cluster.systemId().or(() -> system),
                registered,
                cluster.leader().isEmpty() ? since.or(() -> Optional.of(now)) : Optional.empty(),
                cluster.leader().map(LeaderView::name).or(() -> lastLeader),
                cluster.status().isEmpty()
                        && !cluster.isBlank()
                        && ((ledWithoutStatus && !lostData) || cluster.leader().isPresent()),
                idleClaim(s),
                seenWithData(s),
                highestTimeline(s));
    }

    private long highestTimeline(Situation s) {
        boolean isAnotherCluster = s.cluster().systemId().isPresent()
                && system.isPresent()
                && !s.cluster().systemId().equals(system);
        return Stream.concat(
                        Stream.of(
                                s.cluster().highestReservedTimeline(),
                                s.cluster().evidence().floors().last().map(Floor::timeline)),
                        s.cluster().members().stream().map(MemberView::timeline))
                .flatMap(Optional::stream)
                .mapToLong(Timeline::number)
                .reduce(isAnotherCluster ? 1 : highestTimeline, Math::max);
    }

    /** Returns another member that had a database while /initialize was missing, even if its key has since expired. */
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
     * Whether the DCS outage was long enough for leases to expire. Half the ttl suffices, because some clients abandon
     * a lease before the DCS does. One loop_wait is subtracted, because the last renewal may be that much older than
     * the last read.
     */
    private boolean leasesExpired(Situation s) {
        Duration outage = s.now().since(seenNanos);
        Duration threshold = s.settings().ttl().dividedBy(2).minus(s.settings().loopWait());
        return unreachable && outage.compareTo(threshold) >= 0;
    }

    /** Tracks an empty /initialize key while no member is bootstrapping. The key's creator may have died. */
    private Optional<IdleClaim> idleClaim(Situation s) {
        Optional<String> claim =
                s.cluster().initialize().filter(i -> i.value().isEmpty()).map(i -> i.version());
        // A running primary counts as bootstrapping too: Patroni publishes that role before it fills /initialize.
        // The first node of a standby cluster is bootstrapped by cloning the source.
        boolean bootstrapping = s.cluster().members().stream()
                .anyMatch(m -> m.isInitializing()
                        || (s.inStandbyCluster() && m.state().equals("creating replica"))
                        || (m.reportsPrimary() && !m.reportsDown()));
        if (claim.isEmpty() || bootstrapping || claim.equals(s.node().claim())) {
            return Optional.empty();
        }
        return idleClaim
                .filter(known -> known.version().equals(claim.get()))
                .or(() -> Optional.of(new IdleClaim(claim.get(), s.now().monotonicNanos())));
    }
}
