package org.pgregent.pg.state;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.AtomicFiles;
import org.pgregent.host.StateEntry;
import org.pgregent.pg.process.DataDirectory;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The {@code cluster} file in the state directory. It records this node's cluster and the machine that wrote it. */
public final class ClusterIdentityFile {

    private static final Logger LOG = LoggerFactory.getLogger(ClusterIdentityFile.class);

    private final Path file;
    private final Optional<String> machine;
    private volatile List<String> known;

    public ClusterIdentityFile(Path stateDir, Path machineId) {
        this.file = StateEntry.CLUSTER.in(stateDir);
        this.machine = read(machineId).stream().findFirst();
        this.known = read(file);
    }

    public Optional<String> get() {
        return known.stream().findFirst();
    }

    /** Returns the system identifier recorded in the file, where it is the last word of the first line. */
    public Optional<String> systemId() {
        return get().map(line -> line.substring(line.lastIndexOf(' ') + 1));
    }

    /** Whether the file was written on another machine. False if either machine ID is unknown. */
    public boolean isCopied() {
        return known.size() > 1 && machine.isPresent() && !known.get(1).equals(machine.get());
    }

    /** Whether the directory is a base backup: it has a backup_label but, unlike a live server, no postmaster.pid. */
    public static boolean isBaseBackup(Path dataDir) {
        return Files.exists(dataDir.resolve("backup_label")) && !Files.exists(dataDir.resolve("postmaster.pid"));
    }

    /** Returns the file's lines. An unreadable file counts as missing, as if this node had never joined a cluster. */
    private static List<String> read(Path file) {
        try {
            return Files.readAllLines(file);
        } catch (NoSuchFileException neverWritten) {
            return List.of();
        } catch (IOException e) {
            LOG.warn("Cannot read {}, which records this node's cluster; treating it as missing", file, e);
            return List.of();
        }
    }

    public void write(String cluster) throws PostgresException {
        List<String> lines = machine.map(id -> List.of(cluster, id)).orElse(List.of(cluster));
        try {
            AtomicFiles.write(file, String.join("\n", lines) + "\n", AtomicFiles.PRIVATE_FILE);
            known = lines;
        } catch (IOException e) {
            throw new PostgresException("cannot write " + file + ": " + DataDirectory.reason(e), e);
        }
    }
}
