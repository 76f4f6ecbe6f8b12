package org.pgregent.config.schema;

import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.pgregent.core.model.Conversions;

/**
 * Reads typed values from one mapping, with the defaults and limits of the {@link Schema}. An invalid value is recorded
 * and yields a placeholder, so that all errors can be reported together.
 */
public final class Section {

    /** The system property with the agent's original working directory, against which relative paths are resolved. */
    public static final String STARTED_IN = "pgregent.started_in";

    private final String path;
    private final Map<String, Object> values;
    private final List<String> problems;

    public Section(String path, Map<String, Object> values, List<String> problems) {
        this.path = path;
        this.values = values;
        this.problems = problems;
    }

    public Map<String, Object> values() {
        return values;
    }

    public boolean has(String key) {
        return rawValue(key) != null;
    }

    public Section section(String key) {
        Object value = values.get(key);
        if (value == null) {
            return new Section(at(key), Map.of(), problems);
        }
        if (!(value instanceof Map<?, ?> map)) {
            wrongKind(key, Kind.MAP);
            return new Section(at(key), Map.of(), problems);
        }
        return new Section(at(key), strings(map), problems);
    }

    /** Returns a string value. A blank string counts as absent. */
    public Optional<String> text(String key) {
        Object value = rawValue(key);
        if (value instanceof Map || value instanceof List) {
            wrongKind(key, Kind.TEXT);
            return Optional.empty();
        }
        return Optional.ofNullable(value).map(Conversions::text).filter(text -> !text.isBlank());
    }

    public String required(String key, String remedy) {
        Optional<String> text = text(key);
        if (text.isEmpty() && !(values.get(key) instanceof Map) && !(values.get(key) instanceof List)) {
            problems.add(at(key) + " is not defined: " + remedy);
        }
        return text.orElse("");
    }

    public String textOrDefault(String key) {
        return text(key).orElse(defaultValue(key));
    }

    public String defaultValue(String key) {
        return Schema.local().key(at(key)).defaultValue();
    }

    /** Returns the key's boolean value. An unset key yields its default in the schema, or else false. */
    public boolean flag(String key) {
        Optional<String> text = text(key);
        Optional<Boolean> flag = text.flatMap(Conversions::bool);
        if (text.isPresent() && flag.isEmpty()) {
            wrongKind(key, Kind.FLAG);
        }
        return flag.orElse(Schema.local().describes(at(key)) && Boolean.parseBoolean(defaultValue(key)));
    }

    public long integerOrDefault(String key) {
        return integer(key).orElse(Long.parseLong(defaultValue(key)));
    }

    public Optional<Long> integer(String key) {
        Key known = Schema.local().key(at(key));
        Optional<String> text = text(key);
        Optional<Long> number = text.flatMap(known::integer);
        if (text.isPresent() && number.isEmpty()) {
            String range = "from " + known.min() + " to " + known.max();
            problem(key, "is not an integer " + range, "correct or remove it");
        }
        return number;
    }

    /** Returns an absolute path. A relative path is resolved against the directory in which the agent was started. */
    public Optional<Path> path(String key) {
        Optional<String> text = text(key);
        if (text.isEmpty()) {
            return Optional.empty();
        }
        try {
            if (text.get().startsWith("~")) {
                problem(key, "begins with ~, which only a shell expands", "use an absolute path");
            }
            Path startedIn = Path.of(System.getProperty(STARTED_IN, "")).toAbsolutePath();
            return Optional.of(startedIn.resolve(text.get()).normalize());
        } catch (InvalidPathException e) {
            problem(key, "is not a path: " + e.getReason(), "correct it");
        }
        return Optional.empty();
    }

    public List<String> lines(String key) {
        Object value = rawValue(key);
        if (value == null) {
            return List.of();
        }
        if (!(value instanceof List<?> list)) {
            wrongKind(key, Kind.LIST);
            return List.of();
        }
        List<String> lines = new ArrayList<>();
        list.forEach(item -> lines.add(Conversions.text(item)));
        return lines;
    }

    /** Returns the items of a list of mappings. */
    public List<Section> items(String key) {
        Object value = rawValue(key);
        if (value != null && !(value instanceof List<?> list && list.stream().allMatch(Map.class::isInstance))) {
            problem(key, "is not a list of dictionaries", "begin each item with a dash, followed by its keys");
            return List.of();
        }
        List<Section> items = new ArrayList<>();
        for (Object item : value == null ? List.of() : (List<?>) value) {
            items.add(new Section(at(key) + "." + (items.size() + 1), strings((Map<?, ?>) item), problems));
        }
        return items;
    }

    public Map<String, String> texts(String key) {
        Map<String, String> texts = new LinkedHashMap<>();
        section(key).values.forEach((name, value) -> {
            if (value != null) {
                texts.put(name, Conversions.text(value));
            }
        });
        return texts;
    }

    /** Returns the raw value. Throws for a key that the schema lacks, except in free-form and bootstrap subsections. */
    private @Nullable Object rawValue(String key) {
        Schema schema = Schema.local();
        if ((path.isEmpty() || schema.isSection(path)) && !path.startsWith("bootstrap.") && !schema.knows(at(key))) {
            throw new IllegalArgumentException("key is not in the schema: " + at(key));
        }
        return values.get(key);
    }

    private void wrongKind(String key, Kind wanted) {
        problem(key, "is not " + wanted.patroniName(), wanted.remedy());
    }

    public void problem(String key, String reason, String remedy) {
        problems.add(at(key) + " '" + shown(key) + "' " + reason + ": " + remedy);
    }

    public String at(String key) {
        return path.isEmpty() ? key : path + "." + key;
    }

    private String shown(String key) {
        return Secrets.shown(at(key), values.get(key));
    }

    public static Map<String, Object> strings(Map<?, ?> map) {
        Map<String, Object> copy = new LinkedHashMap<>();
        map.forEach((key, value) -> copy.put(String.valueOf(key), value));
        return copy;
    }
}
