package org.pgregent.dcs.zookeeper.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class QuorumFilesTest {

    @Test
    void movesAsideASnapshotThatDoesNotMatchTheEpoch(@TempDir Path home) throws IOException {
        Path versions = Files.createDirectories(home.resolve("data/version-2"));
        Files.writeString(versions.resolve("currentEpoch"), "0");
        Path snapshot = Files.writeString(versions.resolve("snapshot.500000001"), "the only copy");

        new QuorumFiles(home, home.resolve("data")).discardIncompleteSync();

        assertThat(snapshot).doesNotExist();
        assertThat(versions.resolve("currentEpoch")).exists();
        assertThat(home.resolve("unused-snapshot.500000001")).hasContent("the only copy");
    }
}
