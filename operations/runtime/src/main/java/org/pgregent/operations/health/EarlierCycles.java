package org.pgregent.operations.health;

import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.TaskKind;

/** Remembers the facts from earlier HA cycles that the health checks need. Thread-safe. */
final class EarlierCycles {

    private final Map<NodeName, MemberView> members = new TreeMap<>();
    private Optional<Long> incompleteSince = Optional.empty();
    private Optional<String> startFailure = Optional.empty();
    private Map<String, Long> previousLag = Map.of();
    private Map<String, Long> lag = Map.of();

    synchronized void onCycle(Cycle cycle) {
        previousLag = lag;
        lag = NodeChecks.lagging(cycle);
        ClusterView cluster = cycle.cluster();
        Set<String> absent = cluster.absentMembers();
        if (cluster.leader().isPresent()) {
            members.keySet().removeIf(name -> !absent.contains(name.slotName()));
        }
        cluster.members().forEach(member -> members.put(member.name(), member));
        boolean complete = cluster.reachable()
                && absent.isEmpty()
                && !cycle.settings().paused()
                && cluster.members().stream().allMatch(member -> isHealthy(member, cluster));
        // A member key expires one ttl after its node was lost, so an absent member was lost that much earlier.
        long since =
                cycle.atNanos() - (absent.isEmpty() ? 0 : cycle.settings().ttl().toNanos());
        incompleteSince = complete ? Optional.empty() : incompleteSince.or(() -> Optional.of(since));
        cycle.node().task().ifPresent(task -> {
            // A successful start does not clear the error. After a failed start, the agent starts again at once with
            // the previous configuration, and that success would hide the failure.
            boolean isStart = task.kind() == TaskKind.START_PRIMARY || task.kind() == TaskKind.START_REPLICA;
            boolean isFailedStart = isStart && task.failure().isPresent();
            if (task.kind().restarts() || isFailedStart) {
                startFailure = task.failure();
            }
        });
    }

    private static boolean isHealthy(MemberView member, ClusterView cluster) {
        if (member.fields().containsKey("pending_restart")) {
            return false;
        }
        return cluster.isLeader(member.name()) || member.tags().noStream() || Survey.streams(member);
    }

    /**
     * Returns the lag of the standbys that exceeded the limit in both of the last two cycles. One cycle is not enough,
     * because a switch to the next WAL file puts every standby megabytes behind for a moment.
     */
    synchronized Map<String, Long> lastingLag() {
        Map<String, Long> lasting = new TreeMap<>(lag);
        lasting.keySet().retainAll(previousLag.keySet());
        return lasting;
    }

    /** Returns the last known DCS entry of each member, including the members that are now absent. */
    synchronized Map<NodeName, MemberView> members() {
        return new TreeMap<>(members);
    }

    /** Returns for how long the DCS has shown a problem, if it does. */
    synchronized Optional<Duration> incompleteFor(long nowNanos) {
        return incompleteSince.map(since -> Duration.ofNanos(nowNanos - since));
    }

    /** Returns the error of the last start or restart of PostgreSQL that has failed. */
    synchronized Optional<String> startFailure() {
        return startFailure;
    }
}
