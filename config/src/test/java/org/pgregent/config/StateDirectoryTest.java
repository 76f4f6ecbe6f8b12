package org.pgregent.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class StateDirectoryTest {

    @Test
    void aStateDirectoryOutsideTheDataVolumeGetsAWarning(@TempDir Path directory) throws Exception {
        // Use /proc to stand in for a data directory on its own volume, because it is a mount point on every Linux
        // system.
        Path volume = Path.of("/proc");
        assertThat(StateDirectory.separateVolumeWarning(StateDirectory.defaultFor(volume), volume))
                .get()
                .asString()
                .contains("regent.state_dir");
        assertThat(StateDirectory.separateVolumeWarning(directory, volume))
                .as("warning for an explicitly configured state directory")
                .isEmpty();
        Path data = Files.createDirectory(directory.resolve("data"));
        assertThat(StateDirectory.separateVolumeWarning(StateDirectory.defaultFor(data), data))
                .isEmpty();
    }
}
