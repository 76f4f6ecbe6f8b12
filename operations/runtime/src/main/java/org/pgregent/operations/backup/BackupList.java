package org.pgregent.operations.backup;

import java.time.Instant;
import java.util.Collections;
import java.util.List;

/**
 * The answer to {@code regentctl backup list}.
 *
 * @param ranges the latest first
 * @param backups the oldest first
 * @param drill when the last successful drill ran, in words
 * @param program the command line that runs pgBackRest on the repository
 */
public record BackupList(List<Range> ranges, List<Entry> backups, String drill, String program) {

    public enum Ending {
        /** The cluster still adds to the range. */
        OPEN,
        /** The cluster has gone on with other data. */
        CLOSED,
        /** The history goes on, but its next WAL is missing. */
        GAP
    }

    /**
     * Times that can be restored.
     *
     * @param version the major version of PostgreSQL
     * @param to when the last WAL was archived. The last commit is earlier
     * @param endLsn the end of that WAL
     */
    public record Range(
            int version, long timeline, Instant from, Instant to, long endLsn, String lastBackup, Ending ending) {

        public String describe() {
            return "from %s to %s on timeline %s".formatted(from, to, timeline);
        }

        Range endingBy(Instant limit) {
            Instant end = Collections.max(List.of(from, Collections.min(List.of(to, limit))));
            return new Range(version, timeline, from, end, endLsn, lastBackup, ending);
        }
    }

    /** @param foreign whether another cluster has taken the backup */
    public record Entry(
            String label,
            boolean full,
            Instant time,
            long timeline,
            long bytes,
            boolean checksumErrors,
            boolean foreign) {}
}
