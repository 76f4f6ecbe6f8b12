package org.pgregent.pg.process;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.pgregent.core.port.PostgresException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A marker file in the state directory, which keeps a fact for the agent's next process. */
public final class Mark {

    private static final Logger LOG = LoggerFactory.getLogger(Mark.class);

    private final List<Path> places;

    public Mark(Path file) {
        this.places = List.of(file);
    }

    /** A marker that goes into the data directory if the state directory takes no new file, because a start or promotion needs it. */
    public Mark(Path file, Path dataDir) {
        this.places = List.of(file, dataDir.resolve("pgregent." + file.getFileName()));
    }

    /** Also true if the state directory cannot be read. */
    public boolean isSet() {
        return existing().findAny().isPresent();
    }

    private Stream<Path> existing() {
        return places.stream().filter(file -> file.equals(places.get(0)) ? !Files.notExists(file) : Files.exists(file));
    }

    /** Whether the marker was written with this text. Also true if it, or the state directory, cannot be read. */
    public boolean has(String text) {
        return existing().anyMatch(file -> {
            try {
                return Files.readString(file).strip().equals(text);
            } catch (NoSuchFileException justDeleted) {
                return false;
            } catch (IOException e) {
                LOG.warn("Cannot read {}: {}", file, DataFolder.reason(e));
                return true;
            }
        });
    }

    public void write(String text) throws PostgresException {
        IOException failure = null;
        for (Path file : places) {
            try {
                AtomicFiles.write(file, text + "\n", AtomicFiles.PRIVATE_FILE);
                return;
            } catch (IOException e) {
                failure = e;
            }
        }
        throw new PostgresException(
                "cannot write " + places.stream().map(Path::toString).collect(Collectors.joining(" or ")) + ": "
                        + DataFolder.reason(failure),
                failure);
    }

    public void set(boolean wanted) throws PostgresException {
        if (wanted) {
            write("");
            return;
        }
        for (Path file : places) {
            try {
                if (Files.deleteIfExists(file)) {
                    AtomicFiles.sync(file.getParent());
                }
            } catch (IOException e) {
                throw new PostgresException("cannot delete " + file + ": " + DataFolder.reason(e), e);
            }
        }
    }
}
