package org.pgregent.pg.copy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.pgregent.core.model.SystemId;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.AtomicFiles;
import org.pgregent.host.Deadline;
import org.pgregent.host.DiskSpace;
import org.pgregent.host.StateEntry;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.process.ControlData;
import org.pgregent.pg.process.DataDirectory;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps copies of the WAL files that a former primary could not archive, because PostgreSQL deletes the originals once
 * it runs as a standby. {@code LateArchiver} archives the copies. Hard links would not work, because PostgreSQL
 * overwrites recycled WAL files.
 */
public record WalSpool(PgConfig config) {
    private static final Logger LOG = LoggerFactory.getLogger(WalSpool.class);

    /**
     * Limits the copying, which delays the node's return to the cluster. A timeout skips only the newest files, which
     * the new primary probably has too.
     */
    private static final Duration COPY_TIMEOUT = Duration.ofSeconds(10);

    private static final String DRAFT = "draft";

    /** Copies as many of these files of the stopped server as time and space allow, and returns their names. */
    public List<String> keep(List<String> names, ControlData controlData)
            throws PostgresException, InterruptedException {
        Deadline deadline = Deadline.in(COPY_TIMEOUT);
        Path directory = directoryOf(controlData.read(deadline).systemId());
        List<String> kept = new ArrayList<>();
        try {
            AtomicFiles.createPrivateDirectory(directory);
            AtomicFiles.sync(root());
            AtomicFiles.sync(config.directories().stateDir());
            // Use at most a third of the free space, because pg_rewind needs room for the WAL of the new primary.
            long room = DiskSpace.of(directory).usable() / 3;
            for (String name : names) {
                Path file = config.dataDir().resolve("pg_wal").resolve(name);
                room -= Files.size(file);
                if (deadline.hasPassed() || room < 0 || disk().isShort()) {
                    break;
                }
                Path draft = Files.copy(file, directory.resolve(DRAFT), StandardCopyOption.REPLACE_EXISTING);
                AtomicFiles.sync(draft);
                AtomicFiles.rename(draft, directory.resolve(name));
                kept.add(name);
            }
        } catch (IOException e) {
            LOG.warn("Cannot keep more unarchived WAL in {}: {}", directory, DataDirectory.reason(e));
        }
        return kept;
    }

    /**
     * Returns the copies with this system identifier, oldest first. An upgrade changes the identifier, which keeps
     * older WAL out of the upgraded cluster's archive.
     */
    public List<Path> files(SystemId system) throws IOException {
        return list(directoryOf(system));
    }

    /**
     * Deletes all copies if the disk is nearly full. If the new primary lacks these files too, it has already recorded
     * a gap in the archive.
     */
    public void protectDisk(DiskSpace disk) throws IOException {
        for (Path directory : list(root())) {
            List<Path> files = list(directory);
            if (!files.isEmpty() && disk.isShort()) {
                LOG.warn("Deleting {} unarchived WAL files in {}: the disk is nearly full", files.size(), directory);
                for (Path file : files) {
                    Files.deleteIfExists(file);
                }
            }
        }
    }

    public DiskSpace disk() throws IOException {
        return DiskSpace.of(root());
    }

    private static List<Path> list(Path directory) throws IOException {
        if (!Files.isDirectory(directory)) {
            return List.of();
        }
        try (Stream<Path> files = Files.list(directory)) {
            return files.filter(file -> !file.endsWith(DRAFT)).sorted().toList();
        }
    }

    private Path directoryOf(SystemId system) {
        return root().resolve(system.value());
    }

    private Path root() {
        return StateEntry.UNARCHIVED_WAL.in(config.directories().stateDir());
    }
}
