package org.pgregent.launcher.config;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.dataformat.yaml.YAMLFactory;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.pgregent.core.model.FlagKey;
import org.pgregent.launcher.plugin.ProviderCatalog;

/** What holds in the end: what was written and has an effect, and under it the defaults; each value with where it came from, no secret shown. */
public final class EffectiveConfig {

    private static final ObjectMapper YAML = new ObjectMapper(new YAMLFactory());

    private static final String POSTGRESQL = "postgresql";

    /** A node without PostgreSQL has no use for them. */
    private static final Set<String> OF_POSTGRES = Set.of(POSTGRESQL, "restapi", "ctl", "watchdog", "tags");

    private EffectiveConfig() {}

    /** Without values that give way to a default or are ignored. */
    public static Document holding(Document written, Schema schema, List<Problem> problems) {
        Document rest = written;
        for (Problem problem : problems) {
            boolean refused = schema.find(problem.path())
                    .filter(key -> key.use() == Key.Use.REFUSED)
                    .isPresent();
            if (!problem.path().isEmpty() && !refused) {
                rest = rest.without(List.of(problem.path().split("\\.")));
            }
        }

        return rest;
    }

    /** What was written and does not hold, by path. */
    public static List<String> idle(Document written, Document holding) {
        return written.leaves().stream()
                .filter(leaf -> holding.at(leaf).isEmpty())
                .map(leaf -> String.join(".", leaf))
                .toList();
    }

    /** @param worked defaults that depend on other values, by path */
    public static String local(Document document, Map<String, String> worked, ProviderCatalog catalog) {
        return local(document, Document.EMPTY, worked, catalog);
    }

    /**
     * The same on a node with PostgreSQL.
     *
     * @param clusters whose section {@code postgresql} holds where the node has nothing of its own
     */
    public static String local(
            Document document, Document clusters, Map<String, String> worked, ProviderCatalog catalog) {
        Document all = defaults(document, worked, catalog);
        if (clusters.values().get(POSTGRESQL) instanceof Map<?, ?> section) {
            for (Map.Entry<String, Object> entry : Document.strings(section).entrySet()) {
                List<String> path = List.of(POSTGRESQL, entry.getKey());
                // Only parameters are merged one by one; anything else is the node's as a whole, or the cluster's.
                if (entry.getKey().equals("parameters") || document.at(path).isEmpty()) {
                    all = withWritten(all, clusters, path, entry.getValue());
                }
            }
        }
        for (Map.Entry<String, Object> section : document.values().entrySet()) {
            all = withWritten(all, document, List.of(section.getKey()), section.getValue());
        }
        return text(all);
    }

    /** The cluster's configuration, but for its section {@code postgresql}, which is part of each node's. */
    public static String dynamic(Document document) {
        Document all = Document.EMPTY;
        for (Key key : Schema.dynamic().keys()) {
            if (key.use() == Key.Use.USED && !key.path().startsWith(POSTGRESQL + ".")) {
                all = withDefault(all, key, key.fallback(), Map.of());
            }
        }
        for (Map.Entry<String, Object> entry :
                document.without(List.of(POSTGRESQL)).values().entrySet()) {
            all = withWritten(all, document, List.of(entry.getKey()), entry.getValue());
        }
        return text(all);
    }

    private static Document defaults(Document document, Map<String, String> worked, ProviderCatalog catalog) {
        boolean witness = !document.values().containsKey(POSTGRESQL);
        Document all = Document.EMPTY;
        for (Key key : Schema.local().keys()) {
            String section = key.section();
            boolean used = key.use() == Key.Use.USED || key.use() == Key.Use.REFUSED;
            boolean optional = StoreKeys.SECTIONS.contains(section) || witness && OF_POSTGRES.contains(section);
            if (used
                    && !(optional && !document.values().containsKey(section))
                    && !key.path().startsWith("bootstrap.")) {
                all = withDefault(all, key, key.fallbackIn(catalog), worked);
            }
        }
        Key slots = Schema.dynamic().key(FlagKey.USE_SLOTS.path());
        return witness ? all : withDefault(all, slots, slots.fallback(), worked);
    }

    private static String text(Document document) {
        return YamlText.of(Secrets.maskedMap(document.values()), path -> document.origin(path)
                .orElse(""));
    }

    private static Document withDefault(Document all, Key key, String fallback, Map<String, String> worked) {
        List<String> path = List.of(key.path().split("\\."));
        String other = worked.getOrDefault(key.path(), "");
        if (!other.isEmpty()) {
            return all.with(path, other, "default: " + key.usually());
        }
        return fallback.isEmpty() ? all : all.with(path, typed(key, fallback), "default");
    }

    private static Object typed(Key key, String fallback) {
        if (key.kind() == Kind.TEXT || key.kind() == Kind.ANY) {
            return fallback;
        }
        try {
            return YAML.readValue(fallback, Object.class);
        } catch (JsonProcessingException e) {
            throw new IllegalStateException("the default of " + key.path() + " is no YAML", e);
        }
    }

    private static Document withWritten(Document all, Document written, List<String> path, Object value) {
        if (value instanceof Map<?, ?> map && !map.isEmpty()) {
            Document more = all;
            for (Map.Entry<String, Object> entry : Document.strings(map).entrySet()) {
                List<String> below = new java.util.ArrayList<>(path);
                below.add(entry.getKey());
                more = withWritten(more, written, below, entry.getValue());
            }
            return more;
        }
        return all.with(path, value, written.origin(String.join(".", path)).orElse(""));
    }
}
