package org.pgregent.pg.copy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.port.PostgresException;

class ServerFoldersTest {

    @TempDir
    private Path folder;

    @Test
    void removesOnlyTheSocketLocksOfADeadPostmasterOfThisDataFolder() throws Exception {
        Path data = Files.createDirectory(folder.resolve("data"));
        Map<String, String> values = Map.of("unix_socket_directories", "missing, " + folder);
        Path lock = folder.resolve(".s.PGSQL.5432.lock");
        Process postmaster =
                new ProcessBuilder("sleep", "600").directory(data.toFile()).start();
        try {
            Files.writeString(lock, postmaster.pid() + "\n" + data + "\n");
            ServerFolders.removeSocketLocks(data, values, "5432");
            assertThat(lock).as("of a living postmaster").exists();
        } finally {
            postmaster.destroyForcibly().waitFor();
        }
        ServerFolders.removeSocketLocks(folder.resolve("other"), values, "5432");
        assertThat(lock).as("of another data folder").exists();
        ServerFolders.removeSocketLocks(data, values, "5432");
        assertThat(lock).doesNotExist();
    }

    @Test
    void makesWhatIsMissing() throws Exception {
        Path data = Files.createDirectory(folder.resolve("data"));
        String sockets = "@abstract, " + folder + "/run/a ,\"" + folder + "/b c\", " + folder;
        ServerFolders.make(data, Map.of("unix_socket_directories", sockets, "stats_temp_directory", "stats"));

        assertThat(folder.resolve("run/a")).isDirectory();
        assertThat(folder.resolve("b c")).isDirectory();
        assertThat(data).isDirectoryContaining("glob:**/stats");
        assertThat(data.resolve("@abstract")).doesNotExist();
    }

    @Test
    void saysWhichParameterNamesWhatCannotBeMade() throws Exception {
        Path file = Files.createFile(folder.resolve("file"));
        assertThatThrownBy(() -> ServerFolders.make(folder, Map.of("unix_socket_directories", file.toString())))
                .isInstanceOf(PostgresException.class)
                .hasMessageStartingWith("'" + file + "' is defined in unix_socket_directories, and is not a directory");
        assertThatThrownBy(() -> ServerFolders.make(folder, Map.of("unix_socket_directories", file + "/below")))
                .isInstanceOf(PostgresException.class)
                .hasMessageStartingWith(
                        "'" + file + "/below' is defined in unix_socket_directories, couldn't create the directory");
    }
}
