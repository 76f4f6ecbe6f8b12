package org.pgregent.core.model;

import java.util.Collections;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * The machines that {@code regentctl maintenance start} has marked. The marks are part of the dynamic configuration, so
 * they survive a reboot, and of two concurrent requests only one can succeed.
 */
public record MaintenanceMarks(SortedMap<String, Machine> machines) {
    public static final String KEY = "regent_maintenance";

    public enum Machine {
        MEMBER,
        WITNESS
    }

    public static MaintenanceMarks in(DynamicConfig config) {
        SortedMap<String, Machine> machines = new TreeMap<>();
        config.section(KEY)
                .forEach((name, kind) -> machines.put(name, "witness".equals(kind) ? Machine.WITNESS : Machine.MEMBER));
        return new MaintenanceMarks(machines);
    }

    public static MaintenanceMarks in(ClusterView cluster) {
        return in(cluster.dynamicConfig());
    }

    public boolean has(String name) {
        return machines.containsKey(name);
    }

    public Tags appliedTo(NodeName name, Tags configured) {
        return has(name.value()) ? configured.withMaintenance() : configured;
    }

    /** Returns why no other node may be stopped now, if any is marked. */
    public Optional<String> obstacle() {
        return machines.keySet().stream()
                .findFirst()
                .map(name -> name + " is in maintenance: run 'regentctl maintenance end " + name + "' first");
    }

    /** Returns the patch that adds a mark. */
    public static Map<String, Object> marking(String name, Machine machine) {
        return Map.of(KEY, Map.of(name, machine.name().toLowerCase(Locale.ROOT)));
    }

    /** Returns the patch that removes a mark. */
    public Map<String, Object> unmarking(String name) {
        boolean isLast = Set.of(name).containsAll(machines.keySet());
        return Collections.singletonMap(KEY, isLast ? null : Collections.singletonMap(name, null));
    }
}
