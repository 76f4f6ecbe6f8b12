package org.pgregent.jdbc;

import java.sql.SQLException;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Decides from the agents' reports and the results of SQL probes which servers may be used. Immutable.
 *
 * @param oldestTimeline a primary on an older timeline is used only if the agents agree that it is the leader
 */
record Servers(Topology topology, Map<String, Probe> probes, long oldestTimeline) {

    Servers(Topology topology, Map<String, Probe> probes) {
        this(topology, probes, 0);
    }

    enum Role {
        PRIMARY,
        STANDBY,
        DOWN
    }

    /**
     * The result of one probe of a server.
     *
     * @param timeline the timeline of a primary
     * @param lsn the write position of a primary, or the replay position of a standby
     * @param lag the lag of a standby in bytes; {@link Long#MAX_VALUE} if it is not yet known
     * @param serverStart when the postmaster started, in seconds since 1970
     * @param startNanos the value of {@link System#nanoTime} before the probe
     */
    record Probe(
            Role role,
            long timeline,
            long lsn,
            long lag,
            double serverStart,
            long startNanos,
            @Nullable SQLException failure) {}

    private boolean is(String address, Role role) {
        Probe probe = probes.get(address);
        return probe != null && probe.role() == role;
    }

    long timeline(String address) {
        Probe probe = probes.get(address);
        return probe == null ? 0 : probe.timeline();
    }

    /**
     * Returns the leader, if its server is a primary. Unless the agents agree on a leader, the primary with the highest
     * timeline is chosen.
     */
    Optional<String> primary() {
        Optional<String> leader = topology.agreedLeader();
        return probes.keySet().stream()
                .filter(address -> is(address, Role.PRIMARY))
                .filter(address -> leader.map(address::equals).orElse(timeline(address) >= oldestTimeline))
                .max(Comparator.comparingLong(this::timeline));
    }

    List<String> standbys(long maxLagBytes) {
        return probes.entrySet().stream()
                .filter(entry -> entry.getValue().role() == Role.STANDBY
                        && entry.getValue().lag() <= maxLagBytes)
                .map(Map.Entry::getKey)
                .filter(address -> !topology.view().unbalanced().contains(address))
                .sorted()
                .toList();
    }

    /**
     * Returns whether a former primary has been replaced or has lost the leader key. A failed probe alone is not
     * enough, because the server may only be overloaded. Timelines are compared because a server can have two names.
     */
    boolean isLostPrimary(String address) {
        return primary()
                .map(primary -> timeline(primary) != timeline(address))
                .orElseGet(() -> is(address, Role.STANDBY)
                        || (is(address, Role.DOWN)
                                && topology.live()
                                && !topology.leaders().contains(address)));
    }

    /** Returns whether the agents name another leader, whose server is not yet known to be the primary. */
    boolean isBeingReplaced(String address) {
        return primary().isEmpty()
                && topology.agreedLeader()
                        .filter(leader -> !leader.equals(address))
                        .isPresent();
    }

    boolean isLostStandby(String address) {
        return !probes.containsKey(address) || isDown(address);
    }

    /**
     * Returns whether the last probe found the server down. A server that rejects the connection, for example because
     * the password has changed, counts as running.
     */
    boolean isDown(String address) {
        Probe probe = probes.get(address);
        return probe != null
                && probe.role() == Role.DOWN
                && (probe.failure() == null || !Connector.isRejection(probe.failure()));
    }

    boolean awaitsLag(long maxLagBytes) {
        return maxLagBytes < Long.MAX_VALUE
                && probes.values().stream()
                        .anyMatch(probe -> probe.role() == Role.STANDBY && probe.lag() == Long.MAX_VALUE);
    }

    /** Returns the position that lag is measured against: that of the primary, or else the most advanced one. */
    long newestLsn() {
        Optional<String> primary = primary();
        return probes.entrySet().stream()
                .filter(entry -> primary.isEmpty() || primary.get().equals(entry.getKey()))
                .mapToLong(entry -> entry.getValue().lsn())
                .max()
                .orElse(0);
    }
}
