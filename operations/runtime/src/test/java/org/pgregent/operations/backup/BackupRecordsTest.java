package org.pgregent.operations.backup;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class BackupRecordsTest {

    @Test
    void theSavedFileShowsAGapUntilABackupFollowsIt(@TempDir Path directory) throws IOException {
        Path file = directory.resolve(BackupRecords.FILE);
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
