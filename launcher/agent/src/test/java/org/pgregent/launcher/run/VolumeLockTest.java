package org.pgregent.launcher.run;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(120)
class VolumeLockTest {

    @Test
    void aSecondAgentIsRefusedUntilTheFirstHasExited(@TempDir Path data) throws Exception {
        VolumeLock first = VolumeLock.acquire(data, data, () -> false);
        assertThatThrownBy(() -> VolumeLock.acquire(data, data, () -> false))
                .hasMessageContaining("another container uses");
        assertThat(data).isEmptyDirectory();
        VolumeLock.acquire(data, data, () -> {
                    first.close();
                    return true;
                })
                .close();
    }

    @Test
    void whilePostgresRunsOnlyAnAgentThatSeesItGetsTheLock(@TempDir Path data, @TempDir Path unseen) throws Exception {
        VolumeLock first = VolumeLock.acquire(data, data, () -> false);
        Process postmaster =
                new ProcessBuilder("sleep", "600").directory(data.toFile()).start();
        try {
            Files.writeString(data.resolve("postmaster.pid"), postmaster.pid() + "\n");
            first.close();
            assertThatThrownBy(() -> VolumeLock.acquire(data, unseen, () -> false))
                    .hasMessageContaining("another container uses");
            VolumeLock.acquire(data, data, () -> false).close();
        } finally {
            postmaster.destroyForcibly().waitFor();
        }
        VolumeLock.acquire(data, unseen, () -> true).close();
    }
}
