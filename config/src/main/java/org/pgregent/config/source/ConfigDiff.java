package org.pgregent.config.source;

import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import org.pgregent.config.schema.Document;
import org.pgregent.config.schema.Key;
import org.pgregent.config.schema.Key.OnReload;
import org.pgregent.config.schema.Schema;

/**
 * The keys changed by a reload, grouped by when they apply: now, after a restart, at bootstrap, or never (idle).
 * {@code merged} is the new configuration, except that the restart and bootstrap keys keep their old values.
 */
public record ConfigDiff(
        List<String> now, List<String> restart, List<String> bootstrap, List<String> idle, Document merged) {

    public ConfigDiff {
        now = List.copyOf(now);
        restart = List.copyOf(restart);
        bootstrap = List.copyOf(bootstrap);
        idle = List.copyOf(idle);
    }

    /** Compares the configuration in effect with the configuration that was just read. */
    public static ConfigDiff between(Document running, Document read) {
        List<String> now = new ArrayList<>();
        List<String> restart = new ArrayList<>();
        List<String> bootstrap = new ArrayList<>();
        List<String> idle = new ArrayList<>();
        Document merged = read;
        Set<List<String>> paths = new LinkedHashSet<>(running.leaves());
        paths.addAll(read.leaves());
        for (List<String> path : paths) {
            String dotted = String.join(".", path);
            Optional<Object> before = running.at(path).filter(ConfigDiff::isNonEmpty);
            if (isSame(before, read.at(path).filter(ConfigDiff::isNonEmpty))) {
                continue;
            }
            Optional<Key> key = schemaKeyFor(dotted);
            if (key.map(ConfigDiff::hasNoEffect).orElse(false)) {
                idle.add(dotted);
                continue;
            }
            // A key under postgresql that is not in the schema is assumed to configure a custom replica creation
            // method, and applies at once. Any other unknown key may be a DCS setting, so it needs a restart.
            OnReload reload =
                    key.map(Key::reload).orElse(dotted.startsWith("postgresql.") ? OnReload.NOW : OnReload.RESTART);
            (reload == OnReload.NOW ? now : reload == OnReload.RESTART ? restart : bootstrap).add(dotted);
            if (reload != OnReload.NOW) {
                merged = before.isPresent()
                        ? merged.without(path)
                                .with(path, before.get(), running.origin(dotted).orElse(""))
                        : merged.without(path);
            }
        }
        return new ConfigDiff(now, restart, bootstrap, idle, merged);
    }

    public boolean isEmpty() {
        return now.isEmpty() && restart.isEmpty() && bootstrap.isEmpty() && idle.isEmpty();
    }

    private static boolean isNonEmpty(Object value) {
        return !(value instanceof Map<?, ?> map && map.isEmpty());
    }

    /** Compares values as strings, like Patroni: 1 equals "1". */
    private static boolean isSame(Optional<Object> one, Optional<Object> other) {
        return Objects.equals(one.map(String::valueOf), other.map(String::valueOf));
    }

    private static Optional<Key> schemaKeyFor(String path) {
        for (String at = path; !at.isEmpty(); at = at.substring(0, Math.max(0, at.lastIndexOf('.')))) {
            Optional<Key> key = Schema.local().find(at);
            if (key.isPresent()) {
                return key;
            }
        }
        return Optional.empty();
    }

    private static boolean hasNoEffect(Key key) {
        return key.use() == Key.Use.NONE;
    }
}
