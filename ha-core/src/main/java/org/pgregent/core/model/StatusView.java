package org.pgregent.core.model;

import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** The /status key, which the leader writes. {@code fields} keeps the original order and includes unknown fields. */
public record StatusView(Map<String, Object> fields) {

    /**
     * A pgregent-specific field for the timeline that a promotion reserves. Patroni drops it when it writes the /status
     * key, and records its own promotions in the /history key.
     */
    public static final String TIMELINE = "regent_timeline";

    public StatusView {
        fields = Collections.unmodifiableMap(new LinkedHashMap<>(fields));
    }

    /** The leader's last WAL position. */
    public Optional<Lsn> optime() {
        return fields.get("optime") instanceof Number n ? Optional.of(new Lsn(n.longValue())) : Optional.empty();
    }

    /** Returns the timeline that a pgregent node last reserved for a promotion, completed or not. */
    public Optional<Timeline> timeline() {
        return Timeline.of(fields.get(TIMELINE));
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

    public List<String> retainSlots() {
        List<String> names = new ArrayList<>();
        if (fields.get("retain_slots") instanceof List<?> list) {
            list.stream().filter(String.class::isInstance).forEach(name -> names.add(name.toString()));
        }
        return names;
    }
}
