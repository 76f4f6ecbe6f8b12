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
 * Copies of the WAL files that a former primary could not archive before it became a standby, which deletes them.
 * {@code LateArchiver} archives them. Hard links would not do, because PostgreSQL reuses its files.
 */
public record WalSpool(PgConfig config) {
    private static final Logger LOG = LoggerFactory.getLogger(WalSpool.class);

    /** The copy delays the node's rejoining. The latest files come last, and the new primary probably has them. */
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
            // pg_rewind needs room for the WAL of the new primary.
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

    /** Returns the copies of this database, oldest first. Those from before an upgrade must not reach its archive. */
    public List<Path> files(SystemId system) throws IOException {
        return list(directoryOf(system));
    }

    /** Deletes all copies if the database needs their space. A new primary that lacks them has recorded a gap. */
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
