package org.pgregent.pg.process;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DataDirectoryMarkersTest {
    private static final Path GOLDEN = Path.of("src/test/resources/golden");

    @Test
    void theGoldenFilesAreWrittenAsTheyWereRead(@TempDir Path directory) throws IOException {
        DataDirectoryMarkers stored = new DataDirectoryMarkers(Path.of("/data"), GOLDEN);
        assertThat(stored.isRewinding()).isTrue();
        DataDirectoryMarkers copy = new DataDirectoryMarkers(Path.of("/data"), directory);
        copy.begin(stored.phase());
        copy.expectTablespaces(stored.expectedTablespaces());
        copy.beginRewinding();
        for (String name : List.of("unfinished", "unfinished.tablespaces", "rewinding")) {
            assertThat(directory.resolve(name)).hasSameTextualContentAs(GOLDEN.resolve(name));
        }
    }
}
