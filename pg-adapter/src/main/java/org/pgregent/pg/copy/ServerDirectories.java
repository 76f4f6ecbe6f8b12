package org.pgregent.pg.copy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.ProcFs;
import org.pgregent.pg.process.DataDirectory;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Prepares the directories that PostgreSQL needs, such as socket directories in /run, which a reboot removes. */
public final class ServerDirectories {

    private static final Logger LOG = LoggerFactory.getLogger(ServerDirectories.class);
    private static final List<String> PARAMETERS = List.of("unix_socket_directories", "stats_temp_directory");

    /** The default socket directories of the Debian and Red Hat packages and of upstream PostgreSQL. */
    private static final String DEFAULT_SOCKET_DIRS = "/var/run/postgresql, /tmp";

    private ServerDirectories() {}

    /**
     * Removes a dead postmaster's socket lock files. PostgreSQL does not start if the PID in such a file is in use,
     * which is likely in a restarted container: PIDs start at 1 again, and each agent thread has one.
     */
    public static void removeSocketLocks(Path dataDir, Map<String, String> values, String port) {
        for (String name : names(values.getOrDefault("unix_socket_directories", DEFAULT_SOCKET_DIRS))) {
            Path lock = dataDir.resolve(name).resolve(".s.PGSQL." + port + ".lock");
            try {
                List<String> lines = Files.readAllLines(lock);
                if (String.join("", lines).trim().isEmpty()) {
                    LOG.info("Removing the empty socket lock file {}, probably left by a power failure", lock);
                    Files.delete(lock);
                } else if (lines.size() > 1
                        && lines.get(0).matches("[0-9]{1,9}")
                        && lines.get(1)
                                .equals(dataDir.toAbsolutePath().normalize().toString())
                        && !ProcFs.hasWorkingDirectory(Long.parseLong(lines.get(0)), dataDir)) {
                    LOG.info("Removing the lock file {} left by the dead postmaster with PID {}", lock, lines.get(0));
                    Files.delete(lock);
                }
            } catch (IOException e) {
                // Usually the lock file does not exist. If it does and blocks the start, PostgreSQL reports that.
                LOG.debug("Cannot read or remove the socket lock file {}: {}", lock, e.toString());
            }
        }
    }

    /** Creates the directories that the parameters name, with default permissions because clients need access. */
    public static void createMissing(Path dataDir, Map<String, String> values) throws PostgresException {
        for (String parameter : PARAMETERS) {
            for (String name : names(values.getOrDefault(parameter, ""))) {
                createMissing(parameter, name, dataDir.resolve(name));
            }
        }
    }

    /** Splits a list of directories. Entries that begin with {@code @} are abstract sockets and are skipped. */
    static List<String> names(String list) {
        return Stream.of(list.split(","))
                .map(entry -> entry.strip().replaceAll("^\"(.*)\"$", "$1"))
                .filter(entry -> !entry.isEmpty() && !entry.startsWith("@"))
                .toList();
    }

    private static void createMissing(String parameter, String name, Path directory) throws PostgresException {
        String defined = "'" + name + "' is defined in " + parameter + ", ";
        if (Files.exists(directory) && !Files.isDirectory(directory)) {
            throw new PostgresException(defined + "and is not a directory: remove it, or configure another path");
        }
        try {
            Files.createDirectories(directory);
        } catch (IOException e) {
            throw new PostgresException(
                    defined + "couldn't create the directory (" + DataDirectory.reason(e)
                            + "): create it for PostgreSQL's user, or configure another path",
                    e);
        }
        if (!Files.isWritable(directory)) {
            throw new PostgresException(defined
                    + "the directory is not writable: make PostgreSQL's user its owner, or configure another path");
        }
    }
}
