package org.pgregent.pg.copy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.port.PostgresException;

class ServerDirectoriesTest {

    @TempDir
    private Path tempDir;

    @Test
    void removesOnlyTheSocketLocksOfADeadPostmasterOfThisDataDirectory() throws Exception {
        Path data = Files.createDirectory(tempDir.resolve("data"));
        Map<String, String> values = Map.of("unix_socket_directories", "missing, " + tempDir);
        Path lock = tempDir.resolve(".s.PGSQL.5432.lock");
        Process postmaster =
                new ProcessBuilder("sleep", "600").directory(data.toFile()).start();
        try {
            Files.writeString(lock, postmaster.pid() + "\n" + data + "\n");
            ServerDirectories.removeSocketLocks(data, values, "5432");
            assertThat(lock).as("the lock file of a running postmaster").exists();
        } finally {
            postmaster.destroyForcibly().waitFor();
        }
        ServerDirectories.removeSocketLocks(tempDir.resolve("other"), values, "5432");
        assertThat(lock).as("the lock file of another data directory").exists();
        ServerDirectories.removeSocketLocks(data, values, "5432");
        assertThat(lock).doesNotExist();
    }

    @Test
    void removesTheEmptySocketLockOfAPowerFailure() throws Exception {
        Path lock = Files.createFile(tempDir.resolve(".s.PGSQL.5432.lock"));
        ServerDirectories.removeSocketLocks(tempDir, Map.of("unix_socket_directories", "."), "5432");
        assertThat(lock).doesNotExist();
    }

    @Test
    void createsMissingDirectories() throws Exception {
        Path data = Files.createDirectory(tempDir.resolve("data"));
        String sockets = "@abstract, " + tempDir + "/run/a ,\"" + tempDir + "/b c\", " + tempDir;
        ServerDirectories.createMissing(
                data, Map.of("unix_socket_directories", sockets, "stats_temp_directory", "stats"));

        assertThat(tempDir.resolve("run/a")).isDirectory();
        assertThat(tempDir.resolve("b c")).isDirectory();
        assertThat(data).isDirectoryContaining("glob:**/stats");
        assertThat(data.resolve("@abstract")).doesNotExist();
    }

    @Test
    void namesTheParameterIfADirectoryCannotBeCreated() throws Exception {
        Path file = Files.createFile(tempDir.resolve("file"));
        assertThatThrownBy(() ->
                        ServerDirectories.createMissing(tempDir, Map.of("unix_socket_directories", file.toString())))
                .isInstanceOf(PostgresException.class)
                .hasMessageStartingWith("'" + file + "' is defined in unix_socket_directories, and is not a directory");
        assertThatThrownBy(() ->
                        ServerDirectories.createMissing(tempDir, Map.of("unix_socket_directories", file + "/below")))
                .isInstanceOf(PostgresException.class)
                .hasMessageStartingWith(
                        "'" + file + "/below' is defined in unix_socket_directories, couldn't create the directory");
    }
}
