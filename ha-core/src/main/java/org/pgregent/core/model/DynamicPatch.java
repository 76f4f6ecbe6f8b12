package org.pgregent.core.model;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

public final class DynamicPatch {

    private DynamicPatch() {}

    /**
     * Returns a patched copy. Mappings are merged, null removes a key, and other values are replaced. A mere change of
     * notation, such as {@code "1"} for {@code 1}, is ignored, so that {@code equals} detects a patch without effect.
     * As in Patroni, a mapping that has none to merge with is stored as it is, with its nulls: {@code slots: {a: null}}
     * then declares a physical slot.
     */
    public static DynamicConfig applied(DynamicConfig config, Map<String, ? extends @Nullable Object> change) {
        return new DynamicConfig(merged(config.document(), change));
    }

    private static Map<String, Object> merged(Map<?, ?> document, Map<?, ?> change) {
        Map<String, Object> result = new LinkedHashMap<>();
        document.forEach((key, value) -> result.put(String.valueOf(key), value));
        change.forEach((key, value) -> {
            String name = String.valueOf(key);
            Object old = result.get(name);
            if (value == null) {
                result.remove(name);
            } else if (value instanceof Map<?, ?> below && old instanceof Map<?, ?> present) {
                result.put(name, merged(present, below));
            } else if (!isSame(old, value)) {
                result.put(name, value);
            }
        });
        return result;
    }

    private static boolean isSame(@Nullable Object old, Object value) {
        boolean hasSameText =
                old != null && isPlain(old) && isPlain(value) && old.toString().equals(value.toString());
        return Objects.equals(old, value) || hasSameText;
    }

    /** Whether the value may be compared as a string. Booleans, lists and maps may not: true is not "true". */
    private static boolean isPlain(Object value) {
        return !(value instanceof Boolean || value instanceof List || value instanceof Map);
    }
}
