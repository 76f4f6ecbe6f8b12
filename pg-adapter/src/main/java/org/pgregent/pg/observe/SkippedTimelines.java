package org.pgregent.pg.observe;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.SortedSet;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.process.AtomicFiles;
import org.pgregent.pg.process.DataFolder;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Makes PostgreSQL pass over the numbers of timelines that another node took. It begins the next one for which it finds no history file,
 * so each of those numbers gets a file. Example: n2 took timeline 2 and died. Here 00000002.history is made, and the promotion begins
 * timeline 3.
 */
public final class SkippedTimelines {

    private static final Logger LOG = LoggerFactory.getLogger(SkippedTimelines.class);

    /** Timeline 1 was left at its very beginning: so no server's WAL lies on the way to this timeline. */
    private static final String CONTENT = "1\t0/1\tnumber not used\n";

    private static final String HISTORIES = "[0-9A-F]*.history";

    private final Path dataDir;
    private final Path wal;

    public SkippedTimelines(Path dataDir) {
        this.dataDir = dataDir;
        this.wal = dataDir.resolve("pg_wal");
    }

    /** Before a promotion. */
    public void skip(SortedSet<Long> taken) throws PostgresException {
        for (long number : taken) {
            Path file = wal.resolve(name(number));
            if (Files.notExists(file)) {
                LOG.info("timeline {} was taken by another node: PostgreSQL is made to pass over it", number);
                try {
                    AtomicFiles.write(file, CONTENT, AtomicFiles.modeIn(dataDir));
                } catch (IOException e) {
                    throw new PostgresException("cannot write " + file + ": " + DataFolder.reason(e), e);
                }
            }
        }
    }

    /** Before a start as standby: if the promotion came to nothing, PostgreSQL would look for a way to the last of these timelines. */
    public void dropUnused() throws PostgresException {
        try {
            for (Path file : histories()) {
                if (!isSkipped(file)) {
                    return;
                }
                Files.delete(file);
            }
        } catch (IOException e) {
            throw new PostgresException("cannot look for history files in " + wal + ": " + DataFolder.reason(e), e);
        }
    }

    /** Names of the files that were made here and are not archived yet; the last timeline first. */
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

    /** Whether pg_wal has the history file of a later timeline; also if that cannot be told. */
    boolean knowsLaterThan(Timeline timeline) {
        try {
            return histories().stream()
                    .anyMatch(file -> file.getFileName().toString().compareTo(name(timeline.number())) > 0);
        } catch (IOException e) {
            LOG.debug("cannot look for history files", e);
            return true;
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
