package org.pgregent.launcher.run;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.config.schema.ConfigException;

class NodeLockTest {

    /**
     * A program that tries to take the lock. It runs as a separate process, because OS file locks only exclude other
     * processes.
     */
    public static final class OtherProcess {
        public static void main(String[] args) {
            try (NodeLock lock = NodeLock.acquire(Path.of(args[0]))) {
                System.exit(lock == null ? 2 : 0);
            } catch (ConfigException e) {
                System.exit(e.getMessage().contains("regent.state_dir") ? 1 : 2);
            }
        }
    }

    private static int lockFromOtherProcess(Path directory) throws Exception {
        Process process = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-cp",
                        System.getProperty("java.class.path"),
                        OtherProcess.class.getName(),
                        directory.toString())
                .start();
        assertThat(process.waitFor(60, TimeUnit.SECONDS)).isTrue();
        return process.exitValue();
    }

    @Test
    void aSecondAgentGetsTheLockOnlyAfterTheFirstReleasesIt(@TempDir Path directory) throws Exception {
        Path state = directory.resolve("state");
        try (NodeLock lock = NodeLock.acquire(state)) {
            assertThat(lock).isNotNull();
            assertThat(lockFromOtherProcess(state)).isEqualTo(1);
            assertThatThrownBy(() -> NodeLock.acquire(state))
                    .as("a second lock in the same JVM")
                    .isInstanceOf(ConfigException.class)
                    .hasMessageContaining("another agent is running");
            assertThat(lockFromOtherProcess(state))
                    .as("the failed attempt has not released the lock")
                    .isEqualTo(1);
        }
        assertThat(lockFromOtherProcess(state)).isZero();
    }

    @Test
    void aRetryingAgentGetsTheLockOnceItIsReleased(@TempDir Path state) throws Exception {
        NodeLock first = NodeLock.acquire(state);
        NodeLock.acquire(state, () -> {
                    first.close();
                    return true;
                })
                .close();
    }

    @Test
    void failureToCreateTheDirectoryNamesTheSettingAndTheRemedy(@TempDir Path directory) throws Exception {
        Path file = Files.createFile(directory.resolve("file"));
        assertThatThrownBy(() -> NodeLock.acquire(file.resolve("state")))
                .isInstanceOf(ConfigException.class)
                .hasMessageContaining("regent.state_dir '" + file + "/state' cannot be created")
                .hasMessageContaining("install -d");
    }
}
