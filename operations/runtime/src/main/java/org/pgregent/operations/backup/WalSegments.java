package org.pgregent.operations.backup;

import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.Timeline;
import org.pgregent.operations.backup.BackupCatalog.Backup;

/** Converts between the names of WAL segments, their consecutive numbers, and positions. */
record WalSegments(long bytes) {

    static final WalSegments DEFAULT = new WalSegments(16 << 20);

    /**
     * Infers the WAL segment size, which the repository does not record. The right size maps each backup's end position
     * to the name of that backup's last segment.
     */
    static WalSegments of(List<Backup> backups) {
        Stream<WalSegments> possible = IntStream.rangeClosed(20, 30).mapToObj(bits -> new WalSegments(1L << bits));
        return Stream.concat(Stream.of(DEFAULT), possible)
                .filter(size -> backups.stream().allMatch(size::fits))
                .findFirst()
                .orElse(DEFAULT);
    }

    private boolean fits(Backup backup) {
        return name(backup.timeline(), lastBefore(backup.end())).equals(backup.lastSegment());
    }

    static Timeline timelineOf(String name) {
        return new Timeline(Long.parseLong(name, 0, 8, 16));
    }

    long numberOf(String name) {
        return Long.parseLong(name, 8, 16, 16) * perId() + Long.parseLong(name, 16, 24, 16);
    }

    long numberOf(Lsn position) {
        return position.bytes() / bytes;
    }

    /** Returns the last segment of the WAL that ends at this position. */
    long lastBefore(Lsn end) {
        return (end.bytes() - 1) / bytes;
    }

    Lsn startOf(long number) {
        return new Lsn(number * bytes);
    }

    String name(Timeline timeline, long number) {
        return "%08X%08X%08X".formatted(timeline.number(), number / perId(), number % perId());
    }

    private long perId() {
        return (1L << 32) / bytes;
    }
}
