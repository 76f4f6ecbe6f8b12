package org.pgregent.pg.process;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.AtomicFiles;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A marker file in the state directory, which preserves a flag or a short text across agent restarts. */
public final class MarkerFile {

    private static final Logger LOG = LoggerFactory.getLogger(MarkerFile.class);

    private final List<Path> paths;

    public MarkerFile(Path file) {
        this.paths = List.of(file);
    }

    /** Creates a marker that is written to the data directory instead if the state directory is not writable. */
    public MarkerFile(Path file, Path dataDir) {
        this.paths = List.of(file, dataDir.resolve("pgregent." + file.getFileName()));
    }

    /** Whether the marker file exists. Also true if the state directory cannot be read. */
    public boolean isSet() {
        return existing().findAny().isPresent();
    }

    private Stream<Path> existing() {
        return paths.stream().filter(file -> file.equals(paths.get(0)) ? !Files.notExists(file) : Files.exists(file));
    }

    /** Whether the marker file contains this text. Also true if the file or the state directory cannot be read. */
    public boolean has(String text) {
        return existing().anyMatch(file -> {
            try {
                return Files.readString(file).strip().equals(text);
            } catch (NoSuchFileException justDeleted) {
                return false;
            } catch (IOException e) {
                LOG.warn("Cannot read the marker file {}; treating it as set: {}", file, DataDirectory.reason(e));
                return true;
            }
        });
    }

    public void write(String text) throws PostgresException {
        IOException failure = null;
        for (Path file : paths) {
            try {
                AtomicFiles.write(file, text + "\n", AtomicFiles.PRIVATE_FILE);
                return;
            } catch (IOException e) {
                failure = e;
            }
        }
        throw new PostgresException(
                "cannot write " + paths.stream().map(Path::toString).collect(Collectors.joining(" or ")) + ": "
                        + DataDirectory.reason(failure),
                failure);
    }

    public void set(boolean wanted) throws PostgresException {
        if (wanted) {
            write("");
            return;
        }
        for (Path file : paths) {
            try {
                if (Files.deleteIfExists(file)) {
                    AtomicFiles.sync(file.getParent());
                }
            } catch (IOException e) {
                throw new PostgresException("cannot delete " + file + ": " + DataDirectory.reason(e), e);
            }
        }
    }
}
