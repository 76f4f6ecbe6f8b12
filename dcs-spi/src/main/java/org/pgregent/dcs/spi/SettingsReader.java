package org.pgregent.dcs.spi;

import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.stream.Stream;

/**
 * Reads typed values from a configuration section, such as {@link DcsConfig#settings()}. Not thread-safe.
 *
 * <p>An invalid value does not throw: the reader records a problem and returns a substitute, so that the operator sees
 * all problems at once. Call {@link #check} before you use the values. Each problem is one line of the form
 * {@code section.key what; remedy}. Only {@link #flag}, {@link #number} and {@link #path} quote the value.
 */
public final class SettingsReader {

    private final String section;
    private final Map<?, ?> values;
    private final Map<String, ?> defaults;
    private final List<String> problems = new ArrayList<>();

    /**
     * Creates a reader for one configuration section.
     *
     * @param section the name of the section, for messages
     * @param values the content of the section as parsed from YAML
     * @param defaults the values that {@link #text} and the methods based on it use for absent or blank keys
     */
    public SettingsReader(String section, Map<?, ?> values, Map<String, ?> defaults) {
        this.section = section;
        this.values = values;
        this.defaults = defaults;
    }

    public String section() {
        return section;
    }

    /** Returns the value as parsed from YAML; empty if it is absent or null. Defaults do not apply. */
    public Optional<Object> value(String key) {
        return Optional.ofNullable(values.get(key));
    }

    /**
     * Returns the value as a string without trimming it, for example for a password. Defaults do not apply. If the
     * value is a list or mapping, records a configuration error and returns empty.
     */
    public Optional<String> verbatim(String key) {
        if (values.get(key) instanceof Map || values.get(key) instanceof List) {
            problem(key, "is not a single value", "use a string instead of a list or mapping");
            return Optional.empty();
        }
        return value(key).map(String::valueOf);
    }

    /** Returns {@link #verbatim} without surrounding whitespace or, if nothing remains, the default, if any. */
    public Optional<String> text(String key) {
        return verbatim(key).map(String::strip).filter(text -> !text.isEmpty()).or(() -> Optional.ofNullable(
                        defaults.get(key))
                .map(String::valueOf));
    }

    /**
     * Returns the setting as a boolean: true for true, yes, on or 1, and false for false, no, off, 0 or no value. Case
     * is ignored. Any other value is recorded as a configuration error.
     */
    public boolean flag(String key) {
        String text = text(key).orElse("false");
        return switch (text.toLowerCase(Locale.ROOT)) {
            case "true", "yes", "on", "1" -> true;
            case "false", "no", "off", "0" -> false;
            default -> {
                problem(key, "is '" + text + "'", "use true or false");
                yield false;
            }
        };
    }

    /**
     * Returns the setting as an integer from {@code min} to {@code max}, inclusive. If it is missing or has any other
     * value, records a configuration error with the given remedy and returns empty.
     */
    public OptionalLong number(String key, long min, long max, String remedy) {
        Optional<String> text = text(key);
        try {
            long number = Long.parseLong(text.orElse(""));
            if (number >= min && number <= max) {
                return OptionalLong.of(number);
            }
        } catch (NumberFormatException ignored) {
            // The value is not a number; the code below records that as a configuration error.
        }
        problem(key, text.map(given -> "is '" + given + "'").orElse("is missing"), remedy);
        return OptionalLong.empty();
    }

    /** Returns the setting as a path, which need not exist. If it is invalid, records an error and returns empty. */
    public Optional<Path> path(String key) {
        try {
            return text(key).map(Path::of);
        } catch (InvalidPathException e) {
            problem(key, "is '" + e.getInput() + "'", "use a valid path");
            return Optional.empty();
        }
    }

    /**
     * Returns the items of a YAML list, or else of the comma-separated {@link #text}, trimmed and without empty ones.
     */
    public List<String> list(String key) {
        Stream<?> items = values.get(key) instanceof List<?> list
                ? list.stream()
                : Stream.of(text(key).orElse("").split(",", -1));
        return items.map(item -> String.valueOf(item).trim())
                .filter(item -> !item.isEmpty())
                .toList();
    }

    /** Returns {@link #list} without the quotes that Patroni allows around an item, as in {@code 'a:1','b:2'}. */
    public List<String> unquotedList(String key) {
        return list(key).stream()
                .map(item -> item.replaceAll("^['\"]|['\"]$", ""))
                .filter(item -> !item.isBlank())
                .toList();
    }

    /** Returns the setting as a nested mapping. If it has another type, records an error and returns empty. */
    public Optional<Map<?, ?>> mapping(String key, String remedy) {
        if (values.get(key) instanceof Map<?, ?> map) {
            return Optional.of(map);
        }
        value(key).ifPresent(other -> problem(key, "is not a mapping", remedy));
        return Optional.empty();
    }

    /** Records a configuration error for each of these settings that is blank, instead of using its default. */
    public void rejectBlank(String... keys) {
        for (String key : keys) {
            if (values.get(key) instanceof String text && text.isBlank()) {
                problem(key, "is empty", "set a value or remove the key");
            }
        }
    }

    /**
     * Records a problem. The texts are shown to the operator and must not contain a secret.
     *
     * @param what what is wrong, such as {@code is 'ftp'}
     * @param remedy what to do, such as {@code use http or https}
     */
    public void problem(String key, String what, String remedy) {
        String line = section + "." + key + " " + what + "; " + remedy;
        if (!problems.contains(line)) {
            problems.add(line);
        }
    }

    /** Records a fatal configuration error, and returns an exception that lists all errors recorded so far. */
    public DcsRefusedException refused(String key, String what, String remedy) {
        problem(key, what, remedy);
        return new DcsRefusedException(String.join("\n", problems));
    }

    /**
     * Returns the argument, typically the settings just read, if no problem has been recorded.
     *
     * @throws DcsRefusedException otherwise, with one line per distinct problem
     */
    public <T> T check(T result) throws DcsRefusedException {
        if (!problems.isEmpty()) {
            throw new DcsRefusedException(String.join("\n", problems));
        }
        return result;
    }
}
