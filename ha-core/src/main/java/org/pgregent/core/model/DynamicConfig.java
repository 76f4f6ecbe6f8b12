package org.pgregent.core.model;

import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** The dynamic configuration from the /config key: the complete JSON object, with its key order preserved. */
public record DynamicConfig(Map<String, Object> document) {

    public DynamicConfig {
        document = Collections.unmodifiableMap(new LinkedHashMap<>(document));
    }

    public Map<String, Object> section(String key) {
        return document.get(key) instanceof Map<?, ?> map ? strings(map) : Map.of();
    }

    public DynamicConfig withLocal(Map<String, Object> postgresql) {
        if (postgresql.isEmpty()) {
            return this;
        }
        Map<String, Object> section = new LinkedHashMap<>(section("postgresql"));
        section.putAll(postgresql);
        Map<String, Object> copy = new LinkedHashMap<>(document);
        copy.put("postgresql", section);
        return new DynamicConfig(copy);
    }

    /** Replaces the keys for which a configuration can be rejected. The others, such as pause, must keep working. */
    public DynamicConfig withCheckedKeysOf(DynamicConfig previous) {
        Map<String, Object> copy = new LinkedHashMap<>(document);
        for (String key : List.of("ttl", "loop_wait", "retry_timeout", "postgresql")) {
            copy.compute(key, (same, rejected) -> previous.document.get(key));
        }
        return new DynamicConfig(copy);
    }

    private static Map<String, Object> strings(Map<?, ?> map) {
        Map<String, Object> copy = new LinkedHashMap<>();
        map.forEach((k, v) -> copy.put(k.toString(), v));
        return copy;
    }
}
