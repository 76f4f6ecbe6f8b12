package org.pgregent.config.source;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.dataformat.yaml.YAMLFactory;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.pgregent.config.plugin.ProviderCatalog;
import org.pgregent.config.schema.DcsKeys;
import org.pgregent.config.schema.Document;
import org.pgregent.config.schema.Key;
import org.pgregent.config.schema.Kind;
import org.pgregent.config.schema.Problem;
import org.pgregent.config.schema.Schema;
import org.pgregent.config.schema.Secrets;
import org.pgregent.core.model.FlagKey;

/** Renders the configured values and the defaults as YAML, each with its origin. Secrets are masked. */
public final class EffectiveConfig {

    private static final ObjectMapper YAML = new ObjectMapper(new YAMLFactory());

    private static final String POSTGRESQL = "postgresql";

    private static final Set<String> POSTGRES_ONLY_SECTIONS = Set.of(POSTGRESQL, "restapi", "ctl", "watchdog", "tags");

    private EffectiveConfig() {}

    /** Returns the document without the keys that have a problem, except keys of unsupported features. */
    public static Document inEffect(Document written, Schema schema, List<Problem> problems) {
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

    public static List<String> ignoredPaths(Document written, Document effective) {
        return written.leaves().stream()
                .filter(leaf -> effective.at(leaf).isEmpty())
                .map(leaf -> String.join(".", leaf))
                .toList();
    }

    /** Renders the local configuration. {@code computedDefaults} maps key paths to defaults derived at run time. */
    public static String local(Document document, Map<String, String> computedDefaults, ProviderCatalog catalog) {
        return local(document, Document.EMPTY, computedDefaults, catalog);
    }

    /** Renders the local configuration. The dynamic one supplies the {@code postgresql} keys not set locally. */
    public static String local(
            Document document, Document dynamicConfig, Map<String, String> computedDefaults, ProviderCatalog catalog) {
        Document all = defaults(document, computedDefaults, catalog);
        if (dynamicConfig.values().get(POSTGRESQL) instanceof Map<?, ?> section) {
            for (Map.Entry<String, Object> entry : Document.strings(section).entrySet()) {
                List<String> path = List.of(POSTGRESQL, entry.getKey());
                // Parameters are merged one by one; other local keys replace the cluster-wide value.
                if (entry.getKey().equals("parameters") || document.at(path).isEmpty()) {
                    all = withWritten(all, dynamicConfig, path, entry.getValue());
                }
            }
        }
        for (Map.Entry<String, Object> section : document.values().entrySet()) {
            all = withWritten(all, document, List.of(section.getKey()), section.getValue());
        }
        return text(all);
    }

    /**
     * Renders the dynamic configuration without its {@code postgresql} section, which is shown with the local
     * configuration.
     */
    public static String dynamic(Document document) {
        Document all = Document.EMPTY;
        for (Key key : Schema.dynamic().keys()) {
            if (key.use() == Key.Use.USED && !key.path().startsWith(POSTGRESQL + ".")) {
                all = withDefault(all, key, key.defaultValue(), Map.of());
            }
        }
        for (Map.Entry<String, Object> entry :
                document.without(List.of(POSTGRESQL)).values().entrySet()) {
            all = withWritten(all, document, List.of(entry.getKey()), entry.getValue());
        }
        return text(all);
    }

    private static Document defaults(Document document, Map<String, String> computedDefaults, ProviderCatalog catalog) {
        boolean witness = !document.values().containsKey(POSTGRESQL);
        Document all = Document.EMPTY;
        for (Key key : Schema.local().keys()) {
            String section = key.section();
            boolean used = key.use() == Key.Use.USED || key.use() == Key.Use.REFUSED;
            boolean unusedByWitness = witness && POSTGRES_ONLY_SECTIONS.contains(section);
            boolean optional = DcsKeys.SECTIONS.contains(section) || unusedByWitness;
            if (used
                    && !(optional && !document.values().containsKey(section))
                    && !key.path().startsWith("bootstrap.")) {
                all = withDefault(all, key, catalog.defaultValue(key), computedDefaults);
            }
        }
        Key slots = Schema.dynamic().key(FlagKey.USE_SLOTS.path());
        return witness ? all : withDefault(all, slots, slots.defaultValue(), computedDefaults);
    }

    private static String text(Document document) {
        return YamlText.of(Secrets.maskedMap(document.values()), path -> document.origin(path)
                .orElse(""));
    }

    private static Document withDefault(Document all, Key key, String fallback, Map<String, String> computedDefaults) {
        List<String> path = List.of(key.path().split("\\."));
        String other = computedDefaults.getOrDefault(key.path(), "");
        if (!other.isEmpty()) {
            return all.with(path, other, "default: " + key.defaultDescription());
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
            throw new IllegalStateException("the default of " + key.path() + " is not valid YAML", e);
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
