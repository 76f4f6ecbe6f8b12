package org.pgregent.operations.backup;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.host.StateEntry;

class BackupRecordsTest {

    @Test
    void theSavedFileShowsAGapUntilABackupFollowsIt(@TempDir Path directory) throws IOException {
        Path file = StateEntry.BACKUP_RECORDS.in(directory);
        BackupRecords records = new BackupRecords(file);
        Instant gap = Instant.ofEpochSecond(1000);
        records.raise(BackupRecords.GAP, gap);
        records.save();
        assertThat(BackupRecords.gapIn(Files.readString(file))).contains(gap);

        records.raise(BackupRecords.BACKUP, gap.plusSeconds(1));
        records.save();
        assertThat(BackupRecords.gapIn(Files.readString(file))).isEmpty();
    }
}
