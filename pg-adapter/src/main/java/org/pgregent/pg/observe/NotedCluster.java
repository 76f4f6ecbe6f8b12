package org.pgregent.pg.observe;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.process.AtomicFiles;
import org.pgregent.pg.process.DataFolder;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The file {@code cluster} in the state folder: the cluster that this node belongs to, and the machine on which that was noted. */
public final class NotedCluster {

    private static final Logger LOG = LoggerFactory.getLogger(NotedCluster.class);

    private final Path file;
    private final Optional<String> machine;
    private volatile List<String> known;

    /** @param machineId a file that differs between machines, such as {@code /etc/machine-id} */
    public NotedCluster(Path stateDir, Path machineId) {
        this.file = stateDir.resolve("cluster");
        this.machine = read(machineId).stream().findFirst();
        this.known = read(file);
    }

    public Optional<String> get() {
        return known.stream().findFirst();
    }

    /** The last word of the note. */
    public Optional<String> systemId() {
        return get().map(note -> note.substring(note.lastIndexOf(' ') + 1));
    }

    /** False if one of the machines has no such file. */
    public boolean isCopied() {
        return known.size() > 1 && machine.isPresent() && !known.get(1).equals(machine.get());
    }

    /** A server that makes an exclusive backup has a backup_label too, but also a postmaster.pid. */
    public static boolean isBaseBackup(Path dataDir) {
        return Files.exists(dataDir.resolve("backup_label")) && !Files.exists(dataDir.resolve("postmaster.pid"));
    }

    /** A note that cannot be read counts as none: then this node leaves it to others to register the cluster. */
    private static List<String> read(Path file) {
        try {
            return Files.readAllLines(file);
        } catch (NoSuchFileException neverWritten) {
            return List.of();
        } catch (IOException e) {
            LOG.warn("cannot read {}", file, e);
            return List.of();
        }
    }

    public void write(String cluster) throws PostgresException {
        List<String> lines = machine.map(id -> List.of(cluster, id)).orElse(List.of(cluster));
        try {
            AtomicFiles.write(file, String.join("\n", lines) + "\n", AtomicFiles.PRIVATE_FILE);
            known = lines;
        } catch (IOException e) {
            throw new PostgresException("cannot write " + file + ": " + DataFolder.reason(e), e);
        }
    }
}
