package org.pgregent.launcher.config;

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
 * One mapping of the configuration. What is wrong is noted, not thrown, so that all of it can be reported together; the
 * values returned for wrong ones only serve to go on reading. Defaults and limits come from the {@link Key} in the {@link Schema}.
 */
public final class Section {

    /** The property with the folder that relative paths are seen from, where the program itself has gone on to another. */
    public static final String STARTED_IN = "pgregent.started_in";

    private final String path;
    private final Map<String, Object> values;
    private final List<String> problems;

    public Section(String path, Map<String, Object> values, List<String> problems) {
        this.path = path;
        this.values = values;
        this.problems = problems;
    }

    Map<String, Object> values() {
        return values;
    }

    boolean has(String key) {
        return described(key) != null;
    }

    /** The mapping below the key; an empty one if there is none. */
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

    /** A text; empty counts as absent. */
    Optional<String> text(String key) {
        Object value = described(key);
        if (value instanceof Map || value instanceof List) {
            wrongKind(key, Kind.TEXT);
            return Optional.empty();
        }
        return Optional.ofNullable(value).map(Conversions::text).filter(text -> !text.isBlank());
    }

    String required(String key, String remedy) {
        Optional<String> text = text(key);
        if (text.isEmpty() && !(values.get(key) instanceof Map) && !(values.get(key) instanceof List)) {
            problems.add(at(key) + " is not defined: " + remedy);
        }
        return text.orElse("");
    }

    String textOrDefault(String key) {
        return text(key).orElse(fallback(key));
    }

    String fallback(String key) {
        return Schema.local().key(at(key)).fallback();
    }

    /** A flag that the schema cannot know, in a section that the user named, is off by default. */
    boolean flag(String key) {
        Optional<String> text = text(key);
        Optional<Boolean> flag = text.flatMap(Conversions::bool);
        if (text.isPresent() && flag.isEmpty()) {
            wrongKind(key, Kind.FLAG);
        }
        return flag.orElse(Schema.local().describes(at(key)) && Boolean.parseBoolean(fallback(key)));
    }

    long wholeOrDefault(String key) {
        return whole(key).orElse(Long.parseLong(fallback(key)));
    }

    Optional<Long> whole(String key) {
        Key known = Schema.local().key(at(key));
        Optional<String> text = text(key);
        Optional<Long> number = text.flatMap(known::whole);
        if (text.isPresent() && number.isEmpty()) {
            String range = "from " + known.least() + " to " + known.most();
            problem(key, "is not an integer " + range, "correct it or leave it out");
        }
        return number;
    }

    /** One that does not begin with a slash is seen from the folder that the agent was started in. */
    public Optional<Path> path(String key) {
        Optional<String> text = text(key);
        if (text.isEmpty()) {
            return Optional.empty();
        }
        try {
            if (text.get().startsWith("~")) {
                problem(key, "begins with ~, which only a shell expands", "write the absolute path");
            }
            Path startedIn = Path.of(System.getProperty(STARTED_IN, "")).toAbsolutePath();
            return Optional.of(startedIn.resolve(text.get()).normalize());
        } catch (InvalidPathException e) {
            problem(key, "is not a path: " + e.getReason(), "correct it");
        }
        return Optional.empty();
    }

    List<String> lines(String key) {
        Object value = described(key);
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

    /** A mapping of names to texts; names without a value are left out. */
    Map<String, String> texts(String key) {
        Map<String, String> texts = new LinkedHashMap<>();
        section(key).values.forEach((name, value) -> {
            if (value != null) {
                texts.put(name, Conversions.text(value));
            }
        });
        return texts;
    }

    /** Throws if a reader asks for a name that the schema lacks. Below {@code bootstrap} the user names the sections. */
    private @Nullable Object described(String key) {
        Schema schema = Schema.local();
        if ((path.isEmpty() || schema.isSection(path)) && !path.startsWith("bootstrap.") && !schema.knows(at(key))) {
            throw new IllegalArgumentException("not described: " + at(key));
        }
        return values.get(key);
    }

    private void wrongKind(String key, Kind wanted) {
        problem(key, "is not " + wanted.contractWord(), wanted.remedy());
    }

    public void problem(String key, String reason, String remedy) {
        problems.add(at(key) + " '" + shown(key) + "' " + reason + ": " + remedy);
    }

    String at(String key) {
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
