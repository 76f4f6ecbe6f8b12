package org.pgregent.pg.process;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.stream.Stream;
import org.pgregent.host.AtomicFiles;
import org.pgregent.host.StateEntry;

/** The marker files in the state directory that record whether the data directory is being populated or rewound. */
public final class DataDirectoryMarkers {

    public enum Phase {
        /** No bootstrap or clone is in progress; any data in the directory is in use. */
        NONE,
        /**
         * A bootstrap or clone failed. The files that it left have no pg_control and may be deleted. If pg_control
         * exists, an operator has restored data since, and that data is kept.
         */
        FAILED,
        /** initdb is running or was killed. */
        INITDB,
        /**
         * A clone is running or was killed. If pg_control exists, the data may be that clone or a backup that an
         * operator has restored since, so the agent replaces it only with a clone that has the same system identifier.
         */
        COPYING,
        /**
         * A new cluster still needs post_bootstrap or its users. The agent neither deletes it nor opens it to clients.
         */
        SETTING_UP;

        private String label() {
            return name().toLowerCase(Locale.ROOT).replace('_', ' ');
        }
    }

    private final Path dataDir;
    private final Path unfinished;
    private final Path tablespaces;
    private final Path rewinding;
    /** The file in which older pgregent versions recorded a running clone. It is still read after an upgrade. */
    private final Path filling;

    DataDirectoryMarkers(Path dataDir, Path stateDir) {
        this.dataDir = dataDir;
        this.unfinished = StateEntry.UNFINISHED.in(stateDir);
        this.tablespaces = StateEntry.UNFINISHED_TABLESPACES.in(stateDir);
        this.rewinding = StateEntry.REWINDING.in(stateDir);
        this.filling = StateEntry.FILLING.in(stateDir);
    }

    /** Returns the marker file that an operator deletes to make the agent use the data directory as it is. */
    Path marker() {
        return unfinished;
    }

    Phase phase() throws IOException {
        Optional<String> phase = readMarker(unfinished);
        if (phase.isEmpty()) {
            return Phase.NONE;
        }
        if (phase.get().isEmpty()) {
            return readMarker(filling).isPresent() ? Phase.COPYING : Phase.FAILED;
        }
        // An unknown phase was written by a newer version. Treat it as COPYING, which preserves the data.
        return Stream.of(Phase.values())
                .filter(known -> known.label().equals(phase.get()))
                .findFirst()
                .orElse(Phase.COPYING);
    }

    FileTime since() throws IOException {
        return Files.getLastModifiedTime(unfinished);
    }

    /**
     * Returns the text after the first line of a marker file, or empty unless that line names this data directory. The
     * check is needed because a state directory may have been copied from elsewhere along with a configuration.
     */
    private Optional<String> readMarker(Path file) throws IOException {
        if (Files.notExists(file)) {
            // Test for existence first: without a free file descriptor, reading would fail even for a missing file.
            return Optional.empty();
        }
        try {
            String text = Files.readString(file);
            String name = dataDir + "\n";
            return text.startsWith(name)
                    ? Optional.of(text.substring(name.length()).strip())
                    : Optional.empty();
        } catch (NoSuchFileException unmarked) {
            return Optional.empty();
        }
    }

    void begin(Phase phase) throws IOException {
        AtomicFiles.write(unfinished, dataDir + "\n" + phase.label() + "\n", AtomicFiles.PRIVATE_FILE);
        Files.deleteIfExists(filling);
    }

    void clear() throws IOException {
        Files.deleteIfExists(rewinding);
        forgetFilling();
    }

    void forgetFilling() throws IOException {
        Files.deleteIfExists(tablespaces);
        Files.deleteIfExists(filling);
        Files.deleteIfExists(unfinished);
        AtomicFiles.sync(unfinished.getParent());
    }

    void expectTablespaces(List<Path> empty) throws IOException {
        StringBuilder lines = new StringBuilder();
        empty.forEach(target -> lines.append(target).append('\n'));
        AtomicFiles.write(tablespaces, lines.toString(), AtomicFiles.PRIVATE_FILE);
    }

    List<Path> expectedTablespaces() throws IOException {
        return Files.exists(tablespaces)
                ? Files.readAllLines(tablespaces).stream().map(Path::of).toList()
                : List.of();
    }

    void forgetTablespaces() throws IOException {
        Files.deleteIfExists(tablespaces);
    }

    void beginRewinding() throws IOException {
        AtomicFiles.write(rewinding, dataDir + "\n", AtomicFiles.PRIVATE_FILE);
    }

    Path rewindMarker() {
        return rewinding;
    }

    boolean isRewinding() throws IOException {
        return readMarker(rewinding).isPresent();
    }

    void rewound() throws IOException {
        Files.deleteIfExists(rewinding);
        AtomicFiles.sync(rewinding.getParent());
    }
}
