package org.pgregent.launcher.run;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.launcher.config.ConfigException;

class NodeLockTest {

    /** Tries to take the lock from another process, because file locks do not work within one. */
    public static final class Other {
        public static void main(String[] args) {
            try (NodeLock lock = NodeLock.take(Path.of(args[0]))) {
                System.exit(lock == null ? 2 : 0);
            } catch (ConfigException e) {
                System.exit(e.getMessage().contains("regent.state_dir") ? 1 : 2);
            }
        }
    }

    private static int other(Path folder) throws Exception {
        Process process = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-cp",
                        System.getProperty("java.class.path"),
                        Other.class.getName(),
                        folder.toString())
                .start();
        assertThat(process.waitFor(60, TimeUnit.SECONDS)).isTrue();
        return process.exitValue();
    }

    @Test
    void aSecondAgentIsRefusedWhileTheFirstRunsAndLetInAfterwards(@TempDir Path folder) throws Exception {
        Path state = folder.resolve("state");
        try (NodeLock lock = NodeLock.take(state)) {
            assertThat(lock).isNotNull();
            assertThat(other(state)).isEqualTo(1);
            assertThatThrownBy(() -> NodeLock.take(state))
                    .as("within one program")
                    .isInstanceOf(ConfigException.class)
                    .hasMessageContaining("another agent is running");
        }
        assertThat(other(state)).isZero();
    }

    @Test
    void anAgentThatTriesAgainIsLetInWhenTheFirstHasEnded(@TempDir Path state) throws Exception {
        NodeLock first = NodeLock.take(state);
        NodeLock.take(state, () -> {
                    first.close();
                    return true;
                })
                .close();
    }

    @Test
    void aFolderThatCannotBeMadeIsSaidWithTheSettingAndTheRemedy(@TempDir Path folder) throws Exception {
        Path file = Files.createFile(folder.resolve("file"));
        assertThatThrownBy(() -> NodeLock.take(file.resolve("state")))
                .isInstanceOf(ConfigException.class)
                .hasMessageContaining("regent.state_dir '" + file + "/state' cannot be made")
                .hasMessageContaining("install -d");
    }
}
