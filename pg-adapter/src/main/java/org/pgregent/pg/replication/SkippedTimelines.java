package org.pgregent.pg.replication;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.SortedSet;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.AtomicFiles;
import org.pgregent.pg.process.DataDirectory;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Makes a promotion skip timeline IDs that another node has used. PostgreSQL picks the next ID that has no history
 * file, so a dummy file is created for each used ID.
 */
public final class SkippedTimelines {

    private static final Logger LOG = LoggerFactory.getLogger(SkippedTimelines.class);

    /** A dummy history that branches off at the very start of timeline 1, so that no server can follow it. */
    public static final String CONTENT = "1\t0/1\tnumber not used\n";

    private static final String HISTORIES = "[0-9A-F]*.history";

    private final Path dataDir;
    private final Path wal;

    public SkippedTimelines(Path dataDir) {
        this.dataDir = dataDir;
        this.wal = dataDir.resolve("pg_wal");
    }

    public void skip(SortedSet<Long> taken) throws PostgresException {
        for (long number : taken) {
            Path file = wal.resolve(name(number));
            if (Files.notExists(file)) {
                LOG.info(
                        "Timeline {} was used by another node; creating a history file so that the promotion skips it",
                        number);
                try {
                    AtomicFiles.write(file, CONTENT, AtomicFiles.modeIn(dataDir));
                } catch (IOException e) {
                    throw new PostgresException("cannot write " + file + ": " + DataDirectory.reason(e), e);
                }
            }
        }
    }

    /** Removes dummy history files left by a failed promotion. A standby would try to follow their timelines. */
    public void dropUnused() throws PostgresException {
        try {
            for (Path file : histories()) {
                if (!isSkipped(file)) {
                    return;
                }
                Files.delete(file);
            }
        } catch (IOException e) {
            throw new PostgresException(
                    "cannot remove unused timeline history files in " + wal + ": " + DataDirectory.reason(e), e);
        }
    }

    /** Returns the names of the dummy history files that are not archived yet, highest timeline first. */
    List<String> notArchived() throws IOException {
        List<String> names = new ArrayList<>();
        for (Path file : histories()) {
            String name = file.getFileName().toString();
            if (isSkipped(file) && !isArchived(name)) {
                names.add(name);
            }
        }
        return names;
    }

    /** Whether pg_wal has the history file of a later timeline. Also true if the directory cannot be read. */
    public boolean hasHistoryAfter(Timeline timeline) {
        try {
            return histories().stream()
                    .anyMatch(file -> file.getFileName().toString().compareTo(name(timeline.number())) > 0);
        } catch (IOException e) {
            LOG.debug("Cannot list the timeline history files in {}", wal, e);
            return true;
        }
    }

    /**
     * Returns the highest timeline that has a history file. A standby fetches these files before it replays the
     * timeline.
     */
    public Optional<Timeline> newest() {
        try {
            return histories().stream()
                    .map(file -> file.getFileName().toString())
                    .filter(name -> name.matches("(?!0{8})[0-9A-F]{8}\\.history"))
                    .map(name -> new Timeline(Long.parseLong(name.substring(0, 8), 16)))
                    .findFirst();
        } catch (IOException e) {
            LOG.debug("Cannot list the timeline history files in {}", wal, e);
            return Optional.empty();
        }
    }

    boolean isArchived(String name) {
        return Files.exists(status(name));
    }

    void markArchived(String name) throws IOException {
        AtomicFiles.write(status(name), "", AtomicFiles.modeIn(dataDir));
    }

    private Path status(String name) {
        return wal.resolve("archive_status").resolve(name + ".done");
    }

    static String name(long timeline) {
        return String.format("%08X.history", timeline);
    }

    private List<Path> histories() throws IOException {
        List<Path> files = new ArrayList<>();
        try (DirectoryStream<Path> found = Files.newDirectoryStream(wal, HISTORIES)) {
            found.forEach(files::add);
        }
        files.sort(Comparator.reverseOrder());
        return files;
    }

    private static boolean isSkipped(Path file) throws IOException {
        return Files.readString(file, StandardCharsets.ISO_8859_1).equals(CONTENT);
    }
}
