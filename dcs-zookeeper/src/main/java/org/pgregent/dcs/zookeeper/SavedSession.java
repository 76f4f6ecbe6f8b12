package org.pgregent.dcs.zookeeper;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.HexFormat;
import java.util.Optional;
import org.pgregent.host.AtomicFiles;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A ZooKeeper session saved in the state directory, so that a restarted agent can resume it and keep its ephemeral
 * keys. The file contains the session's password and is readable only by its owner.
 */
record SavedSession(long id, byte[] password, Duration ttl) {

    private static final Logger LOG = LoggerFactory.getLogger(SavedSession.class);
    private static final String FILE = "zookeeper.session";

    /** Records the machine ID, so that a copy of the state directory on another host does not resume the session. */
    private static final String MACHINE = "zookeeper.machine";

    private static final Path MACHINE_ID = Path.of("/etc/machine-id");

    String name() {
        return Session.name(id);
    }

    static Optional<SavedSession> read(Path stateDir) {
        return read(stateDir, MACHINE_ID);
    }

    /** Returns empty if the file is missing, invalid or from another host: a bad file must not prevent startup. */
    static Optional<SavedSession> read(Path stateDir, Path machineId) {
        Path file = stateDir.resolve(FILE);
        try {
            Path machine = stateDir.resolve(MACHINE);
            if (Files.exists(machine) && Files.exists(machineId) && Files.mismatch(machine, machineId) >= 0) {
                LOG.warn("Session file {} was written on another machine; opening a new ZooKeeper session", file);
                return Optional.empty();
            }
            String[] parts = Files.readString(file).trim().split(" ");
            if (parts.length != 3) {
                LOG.warn("Could not read session file {}; opening a new ZooKeeper session", file);
                return Optional.empty();
            }
            return Optional.of(new SavedSession(
                    Long.parseUnsignedLong(parts[0], 16),
                    HexFormat.of().parseHex(parts[1]),
                    Duration.ofMillis(Long.parseLong(parts[2]))));
        } catch (NoSuchFileException none) {
            return Optional.empty();
        } catch (IOException | IllegalArgumentException e) {
            LOG.warn("Could not read session file {}; opening a new ZooKeeper session", file, e);
            return Optional.empty();
        }
    }

    void write(Path stateDir) throws IOException {
        write(stateDir, MACHINE_ID);
    }

    /** Replaces the session file atomically, so that a crash leaves either the old or the new content. */
    void write(Path stateDir, Path machineId) throws IOException {
        if (Files.exists(machineId)) {
            Files.copy(machineId, stateDir.resolve(MACHINE), StandardCopyOption.REPLACE_EXISTING);
        }

        String line = Long.toHexString(id) + " " + HexFormat.of().formatHex(password) + " " + ttl.toMillis() + "\n";
        AtomicFiles.write(stateDir.resolve(FILE), line, AtomicFiles.PRIVATE_FILE);
    }
}
