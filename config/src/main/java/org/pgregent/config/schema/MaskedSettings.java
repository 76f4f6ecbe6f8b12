package org.pgregent.config.schema;

import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Lists a configuration for readers who must learn no secret, such as those of a bug report. Unlike {@link Secrets}, it
 * also hides every text that merely could contain one: commands, and settings that it does not know.
 */
public final class MaskedSettings {
    private static final Pattern MAY_BE_SECRET =
            Pattern.compile("(?i).*(comm?and|conninfo|callbacks|post_|pre_promote|before_stop"
                    + "|headers|pgbackrest|basebackup|query|url|proxy$).*");

    /** The parameters of extensions and applications have a dot in their names. */
    private static final Pattern CUSTOM_PARAMETER = Pattern.compile(".*parameters\\.[^.]*\\..*");

    private static final Pattern NUMBER_OR_SWITCH = Pattern.compile("\\d{0,5}|true|false|on|off");

    private MaskedSettings() {}

    /** Returns a line "path: value" for each setting. */
    public static List<String> lines(Map<String, Object> document) {
        return leaves(document).entrySet().stream()
                .map(leaf -> leaf.getKey() + ": " + shown(leaf.getKey(), leaf.getValue()))
                .toList();
    }

    /** Returns a line for each changed setting, and for each item that a list has gained or lost. */
    public static List<String> differences(Map<String, Object> before, Map<String, Object> after) {
        Map<String, Object> old = leaves(before);
        Map<String, Object> next = leaves(after);
        return Stream.concat(old.keySet().stream(), next.keySet().stream())
                .distinct()
                .sorted()
                .filter(path -> !String.valueOf(old.get(path)).equals(String.valueOf(next.get(path))))
                .flatMap(path -> difference(path, old.get(path), next.get(path)))
                .toList();
    }

    private static Stream<String> difference(String path, @Nullable Object before, @Nullable Object after) {
        if (before instanceof List<?> old && after instanceof List<?> next) {
            List<String> items = Stream.concat(
                            old.stream()
                                    .filter(item -> !next.contains(item))
                                    .map(item -> path + ": removed " + shown(path, item)),
                            next.stream()
                                    .filter(item -> !old.contains(item))
                                    .map(item -> path + ": added " + shown(path, item)))
                    .toList();
            return items.isEmpty() ? Stream.of(path + ": reordered") : items.stream();
        }
        return Stream.of(path + ": " + shown(path, before) + " -> " + shown(path, after));
    }

    /** Returns the values that are known to be secret. */
    public static List<String> secretsIn(Map<String, Object> document) {
        return leaves(document).entrySet().stream()
                .filter(leaf -> Secrets.isSecret(leaf.getKey()))
                .map(leaf -> String.valueOf(leaf.getValue()))
                .toList();
    }

    private static String shown(String path, @Nullable Object value) {
        if (value == null) {
            return "(not set)";
        }
        boolean doubtful = MAY_BE_SECRET.matcher(path).matches()
                || CUSTOM_PARAMETER.matcher(path).matches()
                || !isKnown(path);
        if (doubtful && !NUMBER_OR_SWITCH.matcher(value.toString()).matches()) {
            return Secrets.HIDDEN;
        }
        return Secrets.shown(path, value);
    }

    private static boolean isKnown(String path) {
        return Schema.local().find(path).isPresent()
                || Schema.dynamic().find(path).isPresent()
                || path.startsWith("tags.");
    }

    private static Map<String, Object> leaves(Map<?, ?> document) {
        Map<String, Object> leaves = new TreeMap<>();
        document.forEach((key, value) -> {
            if (value instanceof Map<?, ?> section) {
                leaves(section).forEach((path, leaf) -> leaves.put(key + "." + path, leaf));
            } else {
                leaves.put(String.valueOf(key), value == null ? "" : value);
            }
        });
        return leaves;
    }
}
