package org.pgregent.core.model;

import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;

/** The /status key, which the leader writes. {@code fields} keeps the original order and includes unknown fields. */
public final class StatusView {

    /**
     * A pgregent-specific field for the timeline that a promotion reserves. Patroni drops it when it writes the /status
     * key, and records its own promotions in the /history key.
     */
    public static final String TIMELINE = "regent_timeline";

    /**
     * A pgregent-specific field that a standby leader writes. It holds the last timeline in the /history key, so that
     * it lapses when a primary updates that key, even if that primary runs Patroni and leaves the field in place.
     */
    public static final String STANDBY_LEADER = "regent_standby_leader";

    /** A pgregent-specific field for the names of the primary's failover slots. */
    public static final String FAILOVER_SLOTS = "regent_failover_slots";

    /** A pgregent-specific field for the catalog_xmin of the primary's physical slots, by slot name. */
    public static final String CATALOG_XMIN = "regent_catalog_xmin";

    /**
     * A pgregent-specific field for the {@link Floors}. It contains a copy of optime, and is ignored if that copy
     * differs from the key's optime. This detects stale floors on Kubernetes, where Patroni updates optime but leaves
     * this field in place.
     */
    public static final String FLOORS = "regent_floors";

    /** The pgregent-specific fields that each leader replaces or removes when it publishes its state. */
    public static final Set<String> LEADER_FIELDS = Set.of(STANDBY_LEADER, FAILOVER_SLOTS, CATALOG_XMIN, FLOORS);

    private final Map<String, Object> fields;

    /** Parsed once, because the rules read them dozens of times in each HA cycle. */
    private final Optional<SystemFloors> floors;

    private record SystemFloors(String system, Floors floors) {}

    public StatusView(Map<String, Object> fields) {
        this.fields = Collections.unmodifiableMap(new LinkedHashMap<>(fields));
        this.floors = parseFloors(this.fields);
    }

    private static Optional<SystemFloors> parseFloors(Map<String, Object> fields) {
        String optime = optimeOf(fields).orElse(Lsn.ZERO).toString();
        if (fields.get(FLOORS) instanceof Map<?, ?> field && optime.equals(field.get("optime"))) {
            String system = field.get("system") instanceof String text ? text : "";
            return Optional.of(new SystemFloors(system, Floors.of(field)));
        }
        return Optional.empty();
    }

    public Map<String, Object> fields() {
        return fields;
    }

    /** The leader's last WAL position. */
    public Optional<Lsn> optime() {
        return optimeOf(fields);
    }

    private static Optional<Lsn> optimeOf(Map<String, Object> fields) {
        return fields.get("optime") instanceof Number n ? Optional.of(new Lsn(n.longValue())) : Optional.empty();
    }

    /** Returns the timeline that a pgregent node last reserved for a promotion, completed or not. */
    public Optional<Timeline> timeline() {
        return Timeline.of(fields.get(TIMELINE));
    }

    /** Returns the value of {@link #FLOORS} for a key with this optime. */
    public static Map<String, Object> floorsField(Floors floors, Optional<SystemId> system, Optional<Lsn> optime) {
        Map<String, Object> field = new TreeMap<>(floors.fields());
        field.put("system", system.map(SystemId::value).orElse(""));
        field.put("optime", optime.orElse(Lsn.ZERO).toString());
        return field;
    }

    /** Returns the floors, if the last writer of this key has maintained them for this system. */
    Optional<Floors> floors(Optional<SystemId> system) {
        return floors.filter(found -> system.isEmpty() || system.get().value().equals(found.system()))
                .map(SystemFloors::floors);
    }

    /** Returns a copy with these floors, and with this optime if one is given. */
    public StatusView with(Floors floors, Optional<SystemId> system, Optional<Lsn> newOptime) {
        Map<String, Object> next = new LinkedHashMap<>(fields);
        newOptime.ifPresent(lsn -> next.put("optime", lsn.bytes()));
        next.put(FLOORS, floorsField(floors, system, newOptime.or(this::optime)));
        return new StatusView(next);
    }

    public Map<String, Lsn> slots() {
        Map<String, Lsn> slots = new LinkedHashMap<>();
        if (fields.get("slots") instanceof Map<?, ?> map) {
            map.forEach((name, lsn) -> {
                if (lsn instanceof Number n) {
                    slots.put(name.toString(), new Lsn(n.longValue()));
                }
            });
        }
        return slots;
    }

    public Map<String, Object> leaderFields() {
        Map<String, Object> own = new TreeMap<>(fields);
        own.keySet().retainAll(LEADER_FIELDS);
        return own;
    }

    public List<String> retainSlots() {
        return names("retain_slots");
    }

    public List<String> failoverSlots() {
        return names(FAILOVER_SLOTS);
    }

    public Optional<Long> catalogXmin(String slot) {
        return fields.get(CATALOG_XMIN) instanceof Map<?, ?> map
                ? Optional.ofNullable(map.get(slot)).flatMap(xid -> Conversions.integer(xid, ""))
                : Optional.empty();
    }

    private List<String> names(String field) {
        List<String> names = new ArrayList<>();
        if (fields.get(field) instanceof List<?> list) {
            list.stream().filter(String.class::isInstance).forEach(name -> names.add(name.toString()));
        }
        return names;
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof StatusView status && fields.equals(status.fields);
    }

    @Override
    public int hashCode() {
        return fields.hashCode();
    }

    @Override
    public String toString() {
        return "StatusView" + fields;
    }
}
