package org.pgregent.launcher.run;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class VolumeLockTest {

    @Test
    void aSecondAgentIsRefusedUntilTheFirstHasEnded(@TempDir Path data) throws Exception {
        VolumeLock first = VolumeLock.take(data, data);
        assertThatThrownBy(() -> VolumeLock.take(data, data)).hasMessageContaining("another container uses");
        assertThat(data).isEmptyDirectory();
        first.close();
        VolumeLock.take(data, data).close();
    }

    @Test
    void whilePostgresRunsOnlyAnAgentThatSeesItGetsTheLock(@TempDir Path data, @TempDir Path unseen) throws Exception {
        VolumeLock first = VolumeLock.take(data, data);
        Process postmaster =
                new ProcessBuilder("sleep", "600").directory(data.toFile()).start();
        try {
            Files.writeString(data.resolve("postmaster.pid"), postmaster.pid() + "\n");
            first.close();
            assertThatThrownBy(() -> VolumeLock.take(data, unseen)).hasMessageContaining("another container uses");
            VolumeLock.take(data, data).close();
        } finally {
            postmaster.destroyForcibly().waitFor();
        }
        VolumeLock.take(data, unseen).close();
    }
}
