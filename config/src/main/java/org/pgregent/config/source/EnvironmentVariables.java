package org.pgregent.config.source;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import org.pgregent.config.schema.Document;
import org.pgregent.config.schema.Key;
import org.pgregent.config.schema.Problem;
import org.pgregent.config.schema.Schema;
import org.pgregent.core.model.Conversions;

/**
 * Reads the {@code PATRONI_*} environment variables and converts each to the type of its key. Empty variables count as
 * unset.
 */
public final class EnvironmentVariables {

    public static final String PREFIX = "PATRONI_";

    /** The variable that holds the whole configuration as YAML. If it is used, all other variables are ignored. */
    public static final String CONFIGURATION = PREFIX + "CONFIGURATION";

    /**
     * These keys apply only if their DCS section exists. Credentials in the environment must not select a DCS by
     * themselves.
     */
    private static final Set<String> NEED_EXISTING_SECTION =
            Set.of("etcd.username", "etcd.password", "etcd3.username", "etcd3.password");

    private EnvironmentVariables() {}

    public static Document applyTo(Document document, Map<String, String> environment) {
        if (environment.keySet().stream().noneMatch(name -> name.startsWith(PREFIX))) {
            return document;
        }
        Document all = document;
        List<Key> dependent = new ArrayList<>();
        for (Key key : Schema.local().keys()) {
            if (NEED_EXISTING_SECTION.contains(key.path())) {
                dependent.add(key);
            } else {
                all = set(all, key, environment);
            }
        }
        for (Key key : dependent) {
            String section = key.path().substring(0, key.path().indexOf('.'));
            if (all.at(List.of(section)).isPresent()) {
                all = set(all, key, environment);
            }
        }
        return all;
    }

    private static Document set(Document document, Key key, Map<String, String> environment) {
        for (String variable : key.variables()) {
            String text = environment.getOrDefault(PREFIX + variable, "");
            if (!text.isBlank()) {
                return document.with(List.of(key.path().split("\\.")), value(key, text.strip()), PREFIX + variable);
            }
        }
        return document;
    }

    /**
     * Converts the text to the key's type. If that fails, the value stays a string, and the schema check reports it.
     */
    private static Object value(Key key, String text) {
        return switch (key.kind()) {
            case FLAG -> Conversions.bool(text).<Object>map(flag -> flag).orElse(text);
            case WHOLE ->
                Conversions.integer(text, "").<Object>map(number -> number).orElse(text);
            case LIST, TEXTS, OPTIONS -> list(text).orElse(text);
            case MAP, SECTION -> map(text).orElse(text);
            // log.format is either a list of JSON fields or a Python format string, which must not be parsed as YAML.
            case ANY -> text.contains("%(") ? text : list(text).orElse(text);
            case TEXT, REAL -> text;
        };
    }

    private static Optional<Object> list(String text) {
        return yaml(text.startsWith("[") || text.startsWith("- ") ? text : "[" + text + "]")
                .filter(List.class::isInstance);
    }

    private static Optional<Object> map(String text) {
        return yaml(text.startsWith("{") || text.contains("\n") ? text : "{" + text + "}")
                .filter(Map.class::isInstance)
                .map(map -> Document.strings((Map<?, ?>) map));
    }

    private static Optional<Object> yaml(String text) {
        try {
            return Optional.ofNullable(YamlDocument.read(text));
        } catch (YamlDocument.Malformed e) {
            return Optional.empty();
        }
    }

    public static List<Problem> unknown(Map<String, String> environment) {
        Set<String> known = new TreeSet<>(Set.of(CONFIGURATION));
        Schema.local().keys().forEach(key -> key.variables().forEach(name -> known.add(PREFIX + name)));
        return environment.keySet().stream()
                .filter(name -> name.startsWith(PREFIX) && !known.contains(name))
                .sorted()
                .map(name -> new Problem(
                        Problem.Severity.HINT,
                        name,
                        name + " is not a known environment variable and is ignored" + nearest(name, known)))
                .toList();
    }

    private static String nearest(String name, Set<String> known) {
        return known.stream()
                .filter(other -> Schema.distance(name, other) <= 4)
                .min(java.util.Comparator.comparingInt(other -> Schema.distance(name, other)))
                .map(other -> ": did you mean " + other + "?")
                .orElse("");
    }
}
