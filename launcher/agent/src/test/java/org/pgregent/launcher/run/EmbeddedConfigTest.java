package org.pgregent.launcher.run;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class EmbeddedConfigTest {

    private static Object read(Object value) throws Exception {
        return EmbeddedConfig.EMPTY.with(Map.of("key", value)).read().values().get("key");
    }

    @Test
    void aMapWithIndexesAsKeysIsAListInNumericOrder() throws Exception {
        Map<String, Object> indexed = new HashMap<>();
        IntStream.range(0, 12).forEach(i -> indexed.put(Integer.toString(i), i));
        assertThat(read(indexed)).isEqualTo(IntStream.range(0, 12).boxed().toList());

        assertThat(read(Map.of("initdb", Map.of("0", Map.of("encoding", "UTF8"), "1", "data-checksums"))))
                .isEqualTo(Map.of("initdb", List.of(Map.of("encoding", "UTF8"), "data-checksums")));
    }

    @Test
    void serverIdsAndEmptySectionsRemainMaps() throws Exception {
        assertThat(read(Map.of("1", "a", "2", "b"))).isEqualTo(Map.of("1", "a", "2", "b"));
        assertThat(read(Map.of())).isEqualTo(Map.of());
    }

    @Test
    void laterSourcesTakePrecedenceAndFilesAreReadAgain(@TempDir Path directory) throws Exception {
        Path file = Files.writeString(directory.resolve("node.yml"), "{name: n2, tags: {a: 1, b: 1}}");
        EmbeddedConfig config = EmbeddedConfig.EMPTY
                .with(Map.of("scope", "main", "name", "n1"))
                .with(file)
                .with(List.of("tags", "b"), 2);
        assertThat(config.read().values())
                .isEqualTo(Map.of("scope", "main", "name", "n2", "tags", Map.of("a", 1, "b", 2)));

        Files.writeString(file, "tags: {a: 3}");
        assertThat(config.read().values())
                .isEqualTo(Map.of("scope", "main", "name", "n1", "tags", Map.of("a", 3, "b", 2)));
    }
}
