package org.pgregent.pg.copy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.process.DataFolder;
import org.pgregent.pg.process.ProcFs;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Folders that the server's parameters name, and that it does not start without; those in /run are gone after a reboot. */
public final class ServerFolders {

    private static final Logger LOG = LoggerFactory.getLogger(ServerFolders.class);
    private static final List<String> PARAMETERS = List.of("unix_socket_directories", "stats_temp_directory");

    /** The default of Debian's and Red Hat's builds, and PostgreSQL's own. */
    private static final String USUAL_SOCKETS = "/var/run/postgresql, /tmp";

    private ServerFolders() {}

    /**
     * Removes the lock files of sockets that a dead postmaster of this data folder left. PostgreSQL does not start if the pid in such a
     * file is taken. In a restarted container that is likely: pids begin at 1 again, and each thread of the agent has one.
     */
    public static void removeSocketLocks(Path dataDir, Map<String, String> values, String port) {
        for (String name : names(values.getOrDefault("unix_socket_directories", USUAL_SOCKETS))) {
            Path lock = dataDir.resolve(name).resolve(".s.PGSQL." + port + ".lock");
            try {
                List<String> lines = Files.readAllLines(lock);
                if (String.join("", lines).trim().isEmpty()) {
                    LOG.info("Removing {}, which a power failure has left empty", lock);
                    Files.delete(lock);
                } else if (lines.size() > 1
                        && lines.get(0).matches("[0-9]{1,9}")
                        && lines.get(1)
                                .equals(dataDir.toAbsolutePath().normalize().toString())
                        && !ProcFs.worksIn(Long.parseLong(lines.get(0)), dataDir)) {
                    LOG.info("removing {} of the dead postmaster {}", lock, lines.get(0));
                    Files.delete(lock);
                }
            } catch (IOException e) {
                // Usually there is none. If one is in the way, PostgreSQL says so.
                LOG.debug("{} is not removed: {}", lock, e.toString());
            }
        }
    }

    /**
     * Makes the folders that parameters name and that are missing. Clients must be able to pass through them, so their mode is
     * the usual one.
     *
     * @param values the server's parameters
     */
    public static void make(Path dataDir, Map<String, String> values) throws PostgresException {
        for (String parameter : PARAMETERS) {
            for (String name : names(values.getOrDefault(parameter, ""))) {
                make(parameter, name, dataDir.resolve(name));
            }
        }
    }

    /** What begins with @ lies in no folder. */
    static List<String> names(String list) {
        return Stream.of(list.split(","))
                .map(entry -> entry.strip().replaceAll("^\"(.*)\"$", "$1"))
                .filter(entry -> !entry.isEmpty() && !entry.startsWith("@"))
                .toList();
    }

    private static void make(String parameter, String name, Path folder) throws PostgresException {
        String defined = "'" + name + "' is defined in " + parameter + ", ";
        if (Files.exists(folder) && !Files.isDirectory(folder)) {
            throw new PostgresException(defined + "and is not a directory: remove it, or name another");
        }
        try {
            Files.createDirectories(folder);
        } catch (IOException e) {
            throw new PostgresException(
                    defined + "couldn't create the directory (" + DataFolder.reason(e)
                            + "): make it for PostgreSQL's user, or name another",
                    e);
        }
        if (!Files.isWritable(folder)) {
            throw new PostgresException(
                    defined + "the directory is not writable: give it to PostgreSQL's user, or name another");
        }
    }
}
