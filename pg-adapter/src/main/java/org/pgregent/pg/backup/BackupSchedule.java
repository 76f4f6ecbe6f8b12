package org.pgregent.pg.backup;

import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import org.pgregent.pg.backup.BackupCatalog.Backup;

/** Says what is due, given the backups from which a recovery reaches the present. It does no I/O. */
record BackupSchedule(BackupCatalog current, BackupRecords records, Instant now) {
    /** A copy cannot replay the creation of a tablespace, so that needs a new backup, as a gap in the archive does. */
    boolean isBackupDue(Instant tablespacesChanged) {
        Optional<Instant> last = current.latest().map(Backup::start);
        return records.hasGap()
                || isOlder(last, 1)
                || last.filter(start ->
                                start.plusSeconds(1).isBefore(tablespacesChanged) && tablespacesChanged.isBefore(now))
                        .isPresent();
    }

    boolean isFullDue() {
        return isOlder(current.keeping(Backup::full).latest().map(Backup::start), 7);
    }

    /** A failed drill is repeated after a day. */
    boolean isDrillDue(int days) {
        return days > 0
                && current.latest().isPresent()
                && isOlder(records.time(BackupRecords.DRILL_PASSED), days)
                && isOlder(records.time(BackupRecords.DRILL_FAILED), 1);
    }

    /** Also true if the event has never happened. */
    private boolean isOlder(Optional<Instant> time, int days) {
        return time.filter(then -> then.plus(Duration.ofDays(days)).isAfter(now))
                .isEmpty();
    }
}
