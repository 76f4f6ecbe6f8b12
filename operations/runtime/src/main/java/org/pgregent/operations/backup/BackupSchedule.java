package org.pgregent.operations.backup;

import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import org.pgregent.operations.backup.BackupCatalog.Backup;

/** Says what is due, given the backups from which a recovery reaches the present. It does no I/O. */
record BackupSchedule(BackupCatalog current, BackupRecords records, Instant now) {
    /** A copy cannot replay the creation of a tablespace, so that needs a new backup, as a gap in the archive does. */
    boolean isBackupDue(Instant tablespacesChanged) {
        Optional<Instant> last = current.latest().map(Backup::start);
        return needsNewChain()
                || isOlder(last, 1)
                || last.filter(start ->
                                start.plusSeconds(1).isBefore(tablespacesChanged) && tablespacesChanged.isBefore(now))
                        .isPresent();
    }

    boolean isFullDue() {
        return needsNewChain() || isOlder(lastFull(), 7);
    }

    /**
     * A differential backup would inherit the damage. One full backup is enough: if drills still fail, it was not the
     * cause.
     */
    private boolean needsNewChain() {
        return records.hasGap()
                || records.suspectedSince().filter(time -> !hasFullAfter(time)).isPresent();
    }

    /** A failed drill is repeated after the next full backup, or after a day. */
    boolean isDrillDue(int days) {
        if (days == 0 || current.latest().isEmpty()) {
            return false;
        }
        if (records.get(BackupRecords.DRILL_FAILED) <= records.get(BackupRecords.DRILL_PASSED)) {
            return isOlder(records.time(BackupRecords.DRILL_PASSED), days);
        }
        Optional<Instant> failed = records.time(BackupRecords.DRILL_FAILED);
        return isOlder(failed, 1) || hasFullAfter(failed.orElseThrow());
    }

    private boolean hasFullAfter(Instant time) {
        return current.keeping(Backup::full)
                .latest()
                .filter(full -> full.stop().isAfter(time))
                .isPresent();
    }

    private Optional<Instant> lastFull() {
        return current.keeping(Backup::full).latest().map(Backup::start);
    }

    /** Also true if the event has never happened. */
    private boolean isOlder(Optional<Instant> time, int days) {
        return time.filter(then -> then.plus(Duration.ofDays(days)).isAfter(now))
                .isEmpty();
    }
}
