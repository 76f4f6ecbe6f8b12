package org.pgregent.operations.backup;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** A server's pg_wal, with the marks in archive_status that say which files PostgreSQL has yet to archive. */
record WalDirectory(Path path, long segmentBytes) {
    private static final Pattern SEGMENT = Pattern.compile("[0-9A-F]{24}");

    /** Returns the segments that wait for the archiver, oldest first. History files are not among them. */
    List<String> readySegments() throws IOException {
        return segments(path.resolve("archive_status"), ".ready");
    }

    /** Returns the size of the files that PostgreSQL has recycled for the WAL after this position. */
    long recycledBytes(long end) throws IOException {
        return segments(path, "").stream().filter(name -> startOf(name) > end).count() * segmentBytes;
    }

    /** Returns the position at which a file's segment begins, or zero for the history file of a timeline. */
    long startOf(String name) {
        if (!SEGMENT.matcher(name).lookingAt()) {
            return 0;
        }
        return (Long.parseLong(name, 8, 16, 16) << 32) + Long.parseLong(name, 16, 24, 16) * segmentBytes;
    }

    Path readyMark(String name) {
        return path.resolve("archive_status/" + name + ".ready");
    }

    Path doneMark(String name) {
        return path.resolve("archive_status/" + name + ".done");
    }

    private static List<String> segments(Path directory, String suffix) throws IOException {
        try (Stream<Path> files = Files.list(directory)) {
            return files.map(file -> file.getFileName().toString())
                    .filter(name -> name.endsWith(suffix))
                    .map(name -> name.substring(0, name.length() - suffix.length()))
                    .filter(SEGMENT.asMatchPredicate())
                    .sorted()
                    .toList();
        }
    }
}
