package org.pgregent.launcher.config;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.stream.Stream;
import org.pgregent.core.model.Conversions;
import org.pgregent.core.model.FlagKey;
import org.pgregent.core.model.NumberKey;
import org.pgregent.launcher.plugin.ProviderCatalog;

/**
 * One key of the configuration: all that reading, checking, printing and the reference know of it.
 *
 * @param path from the top, with dots; a part {@code *} stands for any name
 * @param fallback what holds when the key is missing, as one writes it in YAML; empty for nothing
 * @param usually the same in words, where the value depends on others; empty else
 * @param meaning one line for people
 * @param note what {@link Use} has to say beside its own words
 * @param refusedValues with {@link Use#REFUSED}, the values refused; empty for all but an empty one and false
 * @param secret never shown
 * @param least of a whole number
 * @param most of a whole number
 * @param choices the only values allowed, if not empty; case does not matter
 * @param variables the names in the environment, without their prefix; the first that is set counts
 */
public record Key(
        String path,
        Kind kind,
        String fallback,
        String usually,
        String meaning,
        OnReload reload,
        Use use,
        String note,
        List<String> refusedValues,
        boolean secret,
        boolean required,
        long least,
        long most,
        List<String> choices,
        List<String> variables) {

    /** What SIGHUP does with a changed value. */
    public enum OnReload {
        /** It takes effect at once. */
        NOW,
        /** It takes effect when the agent is started again. */
        RESTART,
        /** It is looked at only when a cluster is made. */
        BOOTSTRAP
    }

    /** What this version makes of the key. */
    public enum Use {
        USED,

        /** Accepted; there is nothing here for it to act on. */
        NONE,
        /** Going on without what it asks for would be dangerous. */
        REFUSED
    }

    public Key {
        refusedValues = List.copyOf(refusedValues);
        choices = List.copyOf(choices);
        variables = List.copyOf(variables);
    }

    /** The last part of the path. */
    public String name() {
        return path.substring(path.lastIndexOf('.') + 1);
    }

    /** The first part of the path. */
    String section() {
        return path.split("\\.")[0];
    }

    /** As {@link #fallback()}, but also for a key of a store: its provider has the default. */
    public String fallbackIn(ProviderCatalog catalog) {
        return catalog.forSection(section())
                .map(store -> store.defaults().get(name()))
                .map(String::valueOf)
                .orElse(fallback);
    }

    /** Empty if the value is not a whole number within the limits. */
    Optional<Long> whole(Object value) {
        return Conversions.integer(value, "").filter(n -> n >= least && n <= most);
    }

    static Draft text(String path, String meaning) {
        return new Draft(path, Kind.TEXT, meaning);
    }

    static Draft whole(String path, long least, long most, String meaning) {
        Draft draft = new Draft(path, Kind.WHOLE, meaning);
        draft.least = least;
        draft.most = most;
        return draft;
    }

    static Draft flag(String path, String meaning) {
        return new Draft(path, Kind.FLAG, meaning);
    }

    static Draft of(NumberKey key, String meaning) {
        return whole(key.path(), key.least(), key.most(), meaning).or(key.fallback());
    }

    static Draft of(FlagKey key, String meaning) {
        return flag(key.path(), meaning).or(key.fallback());
    }

    static Draft oldName(NumberKey key) {
        return whole(key.oldName().path(), key.least(), key.most(), "old name of " + key.path());
    }

    static Draft key(Kind kind, String path, String meaning) {
        return new Draft(path, kind, meaning);
    }

    /** Keys that all take effect at a reload. */
    static List<Draft> reloading(Draft... drafts) {
        return Stream.of(drafts).map(Draft::reloads).toList();
    }

    /** A key being described; all that is not said has the most common value. */
    static final class Draft {
        private String path;
        private final Kind kind;
        private final String meaning;
        private String fallback = "";
        private String usually = "";
        private OnReload reload = OnReload.RESTART;
        private Use use = Use.USED;
        private String note = "";
        private List<String> refusedValues = List.of();
        private boolean secret;
        private boolean required;
        private long least = Long.MIN_VALUE;
        private long most = Long.MAX_VALUE;
        private List<String> choices = List.of();
        private final List<String> variables = new ArrayList<>();

        private Draft(String path, Kind kind, String meaning) {
            this.path = path;
            this.kind = kind;
            this.meaning = meaning;
        }

        Draft below(String parent) {
            path = parent + "." + path;
            return this;
        }

        Draft or(Object value) {
            fallback = String.valueOf(value);
            return this;
        }

        Draft usually(String words) {
            usually = words;
            return this;
        }

        Draft required() {
            required = true;
            return this;
        }

        Draft secret() {
            secret = true;
            return this;
        }

        Draft reloads() {
            reload = OnReload.NOW;
            return this;
        }

        Draft atBootstrap() {
            reload = OnReload.BOOTSTRAP;
            return this;
        }

        Draft oneOf(String... values) {
            choices = List.of(values);
            return this;
        }

        Draft none(String why) {
            use = Use.NONE;
            note = why;
            return this;
        }

        Draft refused(String remedy, String... values) {
            use = Use.REFUSED;
            note = remedy;
            refusedValues = List.of(values);
            return this;
        }

        /** Under the name its path gives. Call after {@link #below}. */
        Draft env() {
            return env(path.toUpperCase(Locale.ROOT).replace('.', '_'));
        }

        Draft env(String... names) {
            variables.addAll(List.of(names));
            return this;
        }

        Draft withoutVariables() {
            variables.clear();
            return this;
        }

        Key build() {
            return new Key(
                    path,
                    kind,
                    fallback,
                    usually,
                    meaning,
                    reload,
                    use,
                    note,
                    refusedValues,
                    secret,
                    required,
                    least,
                    most,
                    choices,
                    variables);
        }
    }
}
