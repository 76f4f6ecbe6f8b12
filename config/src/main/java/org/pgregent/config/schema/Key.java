package org.pgregent.config.schema;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.stream.Stream;
import org.pgregent.core.model.Conversions;
import org.pgregent.core.model.FlagKey;
import org.pgregent.core.model.NumberKey;

/**
 * The definition of one configuration key. It drives parsing, validation, printing and the generated reference.
 *
 * @param path the full dotted path; a {@code *} segment matches any name
 * @param defaultValue the default in YAML notation; empty if there is none
 * @param defaultDescription describes a default that depends on other values
 * @param note the reason why the key is ignored or refused
 * @param refusedValues for {@link Use#REFUSED}; if the list is empty, any value but empty or false is refused
 * @param choices the allowed values, case-insensitive; empty allows any value
 * @param variables the environment variables without {@code PATRONI_}; the first one that is set wins
 */
public record Key(
        String path,
        Kind kind,
        String defaultValue,
        String defaultDescription,
        String description,
        OnReload reload,
        Use use,
        String note,
        List<String> refusedValues,
        boolean secret,
        boolean required,
        long min,
        long max,
        List<String> choices,
        List<String> variables) {

    /** When a changed value takes effect after a reload (SIGHUP). */
    public enum OnReload {
        NOW,
        RESTART,
        BOOTSTRAP
    }

    /** Whether this version of pgregent supports the key. */
    public enum Use {
        USED,

        /** The key is accepted but has no effect. */
        NONE,
        /** The key is not supported and is refused, because ignoring it would be dangerous. */
        REFUSED
    }

    public Key {
        refusedValues = List.copyOf(refusedValues);
        choices = List.copyOf(choices);
        variables = List.copyOf(variables);
    }

    public String name() {
        return path.substring(path.lastIndexOf('.') + 1);
    }

    public String section() {
        return path.split("\\.")[0];
    }

    public Optional<Long> integer(Object value) {
        return Conversions.integer(value, "").filter(n -> n >= min && n <= max);
    }

    static Builder text(String path, String description) {
        return new Builder(path, Kind.TEXT, description);
    }

    static Builder integer(String path, long min, long max, String description) {
        Builder builder = new Builder(path, Kind.WHOLE, description);
        builder.min = min;
        builder.max = max;
        return builder;
    }

    static Builder flag(String path, String description) {
        return new Builder(path, Kind.FLAG, description);
    }

    static Builder of(NumberKey key, String description) {
        return integer(key.path(), key.min(), key.max(), description).withDefault(key.fallback());
    }

    static Builder of(FlagKey key, String description) {
        return flag(key.path(), description).withDefault(key.fallback());
    }

    static Builder oldName(NumberKey key) {
        return integer(key.oldName().path(), key.min(), key.max(), "legacy name of " + key.path());
    }

    static Builder key(Kind kind, String path, String description) {
        return new Builder(path, kind, description);
    }

    static List<Builder> reloading(Builder... builders) {
        return Stream.of(builders).map(Builder::reloads).toList();
    }

    /** A builder for a {@link Key}. By default, a key is optional, supported, and requires a restart. */
    static final class Builder {
        private String path;
        private final Kind kind;
        private final String description;
        private String defaultValue = "";
        private String defaultDescription = "";
        private OnReload reload = OnReload.RESTART;
        private Use use = Use.USED;
        private String note = "";
        private List<String> refusedValues = List.of();
        private boolean secret;
        private boolean required;
        private long min = Long.MIN_VALUE;
        private long max = Long.MAX_VALUE;
        private List<String> choices = List.of();
        private final List<String> variables = new ArrayList<>();

        private Builder(String path, Kind kind, String description) {
            this.path = path;
            this.kind = kind;
            this.description = description;
        }

        Builder below(String parent) {
            path = parent + "." + path;
            return this;
        }

        Builder withDefault(Object value) {
            defaultValue = String.valueOf(value);
            return this;
        }

        Builder defaultDescription(String text) {
            defaultDescription = text;
            return this;
        }

        Builder required() {
            required = true;
            return this;
        }

        Builder secret() {
            secret = true;
            return this;
        }

        Builder reloads() {
            reload = OnReload.NOW;
            return this;
        }

        Builder atBootstrap() {
            reload = OnReload.BOOTSTRAP;
            return this;
        }

        Builder oneOf(String... values) {
            choices = List.of(values);
            return this;
        }

        Builder noEffect(String why) {
            use = Use.NONE;
            note = why;
            return this;
        }

        Builder refused(String remedy, String... values) {
            use = Use.REFUSED;
            note = remedy;
            refusedValues = List.of(values);
            return this;
        }

        /** Adds an environment variable named after the key's path, so the path must already be complete. */
        Builder env() {
            return env(path.toUpperCase(Locale.ROOT).replace('.', '_'));
        }

        Builder env(String... names) {
            variables.addAll(List.of(names));
            return this;
        }

        Builder withoutVariables() {
            variables.clear();
            return this;
        }

        Key build() {
            return new Key(
                    path,
                    kind,
                    defaultValue,
                    defaultDescription,
                    description,
                    reload,
                    use,
                    note,
                    refusedValues,
                    secret,
                    required,
                    min,
                    max,
                    choices,
                    variables);
        }
    }
}
