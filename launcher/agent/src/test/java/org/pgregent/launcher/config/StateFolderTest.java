package org.pgregent.launcher.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class StateFolderTest {

    @Test
    void aStateFolderOutsideTheDataVolumeGetsAWarning(@TempDir Path folder) throws Exception {
        // {@code /proc} is a mount point on every Linux.
        Path volume = Path.of("/proc");
        assertThat(StateFolder.severed(StateFolder.usual(volume), volume))
                .get()
                .asString()
                .contains("regent.state_dir");
        assertThat(StateFolder.severed(folder, volume)).as("chosen").isEmpty();
        Path data = Files.createDirectory(folder.resolve("data"));
        assertThat(StateFolder.severed(StateFolder.usual(data), data)).isEmpty();
    }
}
