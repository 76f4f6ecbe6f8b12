package org.pgregent.host;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LocalProcessesTest {

    /**
     * A postmaster must also be recognized by the {@code -D} option on its command line. Its working directory is not
     * enough: in a container, even root may be unable to read that for another user's process.
     */
    @Test
    void aPostmasterIsFoundByItsCommandLineToo(@TempDir Path dataDir) throws Exception {
        Process server = new ProcessBuilder("bash", "-c", "read", "postgres", "-D", dataDir.toString()).start();
        try {
            Files.writeString(dataDir.resolve("postmaster.pid"), server.pid() + "\n");
            assertThat(LocalProcesses.postmaster(dataDir).map(ProcessHandle::pid))
                    .contains(server.pid());
            Files.writeString(
                    dataDir.resolve("postmaster.pid"), ProcessHandle.current().pid() + "\n");
            assertThat(LocalProcesses.postmaster(dataDir))
                    .as("the pid of another process")
                    .isEmpty();
        } finally {
            server.destroyForcibly();
        }
    }
}
