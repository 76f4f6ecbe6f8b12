package org.pgregent.launcher.run;

import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.pgregent.config.ConfigReloader;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.config.schema.Document;
import org.pgregent.config.source.ConfigSource;
import org.pgregent.config.source.LegacyLayouts;

/** The configuration sources of an embedded agent: files and maps, of which later ones take precedence. Immutable. */
public final class EmbeddedConfig {

    public static final EmbeddedConfig EMPTY = new EmbeddedConfig(List.of());

    private static final String ORIGIN = "the program";

    private final List<ConfigReloader.Source> sources;

    private EmbeddedConfig(List<ConfigReloader.Source> sources) {
        this.sources = sources;
    }

    public EmbeddedConfig with(Path files) {
        return plus(() -> ConfigSource.readExisting(files, Map.of()));
    }

    public EmbeddedConfig with(Map<String, ?> settings) {
        return plus(() -> LegacyLayouts.upgrade(Document.of(restoreListsIn(settings), ORIGIN)));
    }

    public EmbeddedConfig with(List<String> key, Object value) {
        Document document = Document.EMPTY.with(key, value, ORIGIN);
        return plus(() -> document);
    }

    private EmbeddedConfig plus(ConfigReloader.Source source) {
        return new EmbeddedConfig(
                Stream.concat(sources.stream(), Stream.of(source)).toList());
    }

    /** Reads all sources again and merges them. */
    Document read() throws ConfigException {
        Document merged = Document.EMPTY;
        for (ConfigReloader.Source source : sources) {
            merged = merged.with(source.read().values(), ORIGIN);
        }
        return merged;
    }

    private static Map<String, Object> restoreListsIn(Map<?, ?> map) {
        Map<String, Object> restored = new LinkedHashMap<>();
        map.forEach((key, value) -> restored.put(String.valueOf(key), restoreLists(value)));
        return restored;
    }

    /** Converts each map with the keys 0 to n-1 to a list, because Spring Boot binds a list in a map in that form. */
    private static @Nullable Object restoreLists(@Nullable Object value) {
        if (!(value instanceof Map<?, ?> map)) {
            return value;
        }
        Map<String, Object> restored = restoreListsIn(map);
        List<String> indexes =
                IntStream.range(0, restored.size()).mapToObj(Integer::toString).toList();
        return !restored.isEmpty() && restored.keySet().containsAll(indexes)
                ? indexes.stream().map(restored::get).toList()
                : restored;
    }
}
