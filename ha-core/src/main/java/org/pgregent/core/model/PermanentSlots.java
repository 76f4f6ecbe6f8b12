package org.pgregent.core.model;

import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;
import org.pgregent.core.model.PostgresView.Logical;

/**
 * The permanent replication slots, as defined by {@code slots} in the dynamic configuration.
 *
 * @param physical the slots that every node eligible as leader creates, and that standbys advance to the leader's LSN
 * @param logical the slots that the primary creates, and that are copied to standbys
 * @param untouched the names of slots with an invalid definition, which are never created, advanced or dropped
 */
public record PermanentSlots(
        SortedSet<String> physical,
        SortedMap<String, Logical> logical,
        SortedSet<String> untouched,
        List<String> warnings) {

    private static final Pattern NAME = Pattern.compile("[a-z0-9_]{1,63}");

    /** The accepted names of the configuration key, oldest first. If several are set, the first one is used. */
    private static final List<String> KEYS = List.of("permanent_replication_slots", "permanent_slots", "slots");

    public PermanentSlots {
        physical = Collections.unmodifiableSortedSet(new TreeSet<>(physical));
        untouched = Collections.unmodifiableSortedSet(new TreeSet<>(untouched));
        logical = Collections.unmodifiableSortedMap(new TreeMap<>(logical));
        warnings = List.copyOf(warnings);
    }

    /** Returns the slots for this kind of cluster. A standby cluster has no logical slots. */
    static PermanentSlots of(DynamicConfig config) {
        String clusterType = StandbyCluster.of(config).isPresent() ? "standby" : "primary";
        for (String key : KEYS) {
            Object value = config.document().get(key);
            if (value != null && !value.equals(Map.of())) {
                return new Reader(key, clusterType).read(value, config.section(key));
            }
        }
        return new Reader("slots", clusterType).done();
    }

    private static final class Reader {
        private final String key;
        private final String clusterType;
        private final SortedSet<String> physical = new TreeSet<>();
        private final SortedSet<String> untouched = new TreeSet<>();
        private final SortedMap<String, Logical> logical = new TreeMap<>();
        private final List<String> warnings = new ArrayList<>();

        Reader(String key, String clusterType) {
            this.clusterType = clusterType;
            this.key = key;
        }

        PermanentSlots read(Object value, Map<String, Object> entries) {
            if (!(value instanceof Map)) {
                Collection<?> names = value instanceof Collection<?> list ? list : Set.of(value);
                names.forEach(name -> untouched.add(String.valueOf(name)));
                warnings.add(
                        "%s is '%s', not a mapping; no permanent slot is created. Write %s: {NAME: {type: physical}}."
                                .formatted(key, value, key));
            }
            entries.forEach(this::entry);
            return done();
        }

        PermanentSlots done() {
            return new PermanentSlots(physical, logical, untouched, warnings);
        }

        private void entry(String name, Object value) {
            if (!NAME.matcher(name).matches()) {
                warnings.add(("Invalid permanent replication slot name '%s' in %s; it is not created."
                                + " Use 1 to 63 of the characters a-z, 0-9 and _.")
                        .formatted(name, key));
                return;
            }
            boolean noOptions = value == null || value.toString().equals("0");
            Map<?, ?> given = value instanceof Map<?, ?> map ? map : Map.of();
            String type = text(given, "type", inferType(given));
            String cluster = text(given, "cluster_type", clusterType);
            if ((!noOptions && !(value instanceof Map))
                    || (!type.equals("physical") && !(type.equals("logical") && type.equals(inferType(given))))
                    || !Set.of("primary", "standby").contains(cluster)) {
                untouched.add(name);
                warnings.add(("Bad value for slot '%s' in %s: %s; it is not created. Write %s: {type: physical},"
                                + " or {type: logical, database: NAME, plugin: NAME}.")
                        .formatted(name, key, value, name));
            } else if (type.equals("physical") && cluster.equals(clusterType)) {
                physical.add(name);
            } else if (type.equals("logical") && clusterType.equals("primary")) {
                boolean failover =
                        Conversions.bool(text(given, "failover", "off")).orElse(false);
                logical.put(
                        name,
                        new Logical(
                                String.valueOf(given.get("database")),
                                String.valueOf(given.get("plugin")),
                                failover,
                                false));
            }
        }

        /** Infers a slot's type. Returns "", which is invalid, if only one of database and plugin is set. */
        private static String inferType(Map<?, ?> given) {
            boolean database = given.get("database") != null;
            boolean plugin = given.get("plugin") != null;
            return database && plugin ? "logical" : database || plugin ? "" : "physical";
        }

        private static String text(Map<?, ?> given, String property, String otherwise) {
            Object value = given.get(property);
            return value == null ? otherwise : value.toString().toLowerCase(Locale.ROOT);
        }
    }
}
