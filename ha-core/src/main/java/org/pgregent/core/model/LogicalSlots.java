package org.pgregent.core.model;

import java.util.List;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import org.pgregent.core.model.PostgresView.Logical;
import org.pgregent.core.model.PostgresView.Slot;

/**
 * The logical replication slots that are meant to survive a failover.
 *
 * @param copied the permanent slots that the agent copies to standbys and advances there
 * @param failover the primary's failover slots, which PostgreSQL 17 and later synchronize to standbys by themselves
 */
public record LogicalSlots(SortedMap<String, Logical> copied, SortedSet<String> failover) {

    public static LogicalSlots of(ClusterView cluster, Settings settings) {
        SortedMap<String, Logical> copied = new TreeMap<>();
        SortedSet<String> failover = new TreeSet<>();
        if (settings.useSlots() && settings.standbyCluster().isEmpty()) {
            cluster.status().ifPresent(status -> failover.addAll(status.value().failoverSlots()));
            copied.putAll(settings.permanentSlots().logical());
            copied.keySet().removeAll(failover);
        }
        return new LogicalSlots(copied, failover);
    }

    /**
     * Adds the failover slots of this server if it is the primary. A new one reaches /status only in the next HA cycle.
     */
    public LogicalSlots withThoseOf(PostgresView postgres) {
        SortedSet<String> all = new TreeSet<>(failover);
        postgres.slots().stream()
                .filter(slot -> postgres.isPrimary() && slot.isFailover() && !slot.temporary())
                .forEach(slot -> all.add(slot.name()));
        return new LogicalSlots(copied, all);
    }

    public SortedSet<String> names() {
        SortedSet<String> names = new TreeSet<>(failover);
        names.addAll(copied.keySet());
        return names;
    }

    /** Returns the slots that a consumer could not rely on if this member were promoted, as far as it reports. */
    public List<String> notReadyOn(MemberView member) {
        return names().stream()
                .filter(name -> !member.readySlots().contains(name))
                .toList();
    }

    /**
     * Whether this standby keeps logical slots. It needs none if it is never promoted. It cannot keep them if WAL
     * reaches it through an archive, because its hot_standby_feedback then never reaches the primary.
     */
    public static boolean areKeptBy(ClusterView cluster, NodeName name, Tags tags) {
        return !tags.noFailover()
                && !tags.noStream()
                && cluster.cascadeAbove(name, tags).stream()
                        .noneMatch(above -> above.tags().noStream());
    }

    /** Whether this node, or a standby that replicates through it, keeps a slot whose catalog rows must be retained. */
    boolean needFeedbackFrom(ClusterView cluster, NodeView node) {
        return !names().isEmpty()
                && (areKeptBy(cluster, node.name(), node.tags())
                        || cluster.members().stream()
                                .filter(below -> areKeptBy(cluster, below.name(), below.tags()))
                                .flatMap(below -> cluster.cascadeAbove(below.name(), below.tags()).stream())
                                .anyMatch(above -> above.name().equals(node.name())));
    }

    /**
     * Whether this node needs sync_replication_slots. A cascading standby cannot use that parameter. The parameter
     * stays on while the standby has a synchronized slot, because only PostgreSQL can drop such a slot.
     */
    boolean areSynchronizedTo(ClusterView cluster, NodeView node) {
        if (node.postgres().isReplica() && node.postgres().slots().stream().anyMatch(Slot::isSynced)) {
            return true;
        }
        return !failover.isEmpty()
                && areKeptBy(cluster, node.name(), node.tags())
                && cluster.cascadeAbove(node.name(), node.tags()).isEmpty();
    }
}
