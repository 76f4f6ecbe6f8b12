package org.pgregent.operations.backup;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.model.Generation;
import org.pgregent.core.model.Lsn;
import org.pgregent.pg.process.GenerationFile;

class BackupScheduleTest {
    private static final Instant NOW = Instant.parse("2030-01-31T12:00:00Z");

    @TempDir
    Path directory;

    private static Instant ago(int hours) {
        return NOW.minus(Duration.ofHours(hours));
    }

    private static BackupCatalog catalog(String lastSegment, int... hours) {
        return new BackupCatalog(
                "main",
                "1",
                15,
                "15-1",
                IntStream.of(hours)
                        .mapToObj(age -> new BackupCatalog.Backup(
                                "",
                                age == hours[0],
                                ago(age),
                                ago(age),
                                "00000001",
                                Lsn.ZERO,
                                0,
                                false,
                                Optional.empty(),
                                Optional.empty()))
                        .toList(),
                lastSegment,
                Optional.empty());
    }

    /** The first backup is the full one. */
    private BackupSchedule with(int... hours) {
        return new BackupSchedule(catalog("", hours), new BackupRecords(directory.resolve("records")), NOW);
    }

    @Test
    void aBackupIsDueEveryDayAndAFullOneEveryWeek() {
        assertThat(Stream.of(with(), with(100, 23), with(100, 25)).map(each -> each.isBackupDue(Instant.EPOCH)))
                .containsExactly(true, false, true);
        assertThat(Stream.of(with(), with(167, 1), with(169, 1)).map(BackupSchedule::isFullDue))
                .containsExactly(true, false, true);
    }

    @Test
    void aNewTablespaceOrAGapNeedsABackupAtOnce() {
        BackupSchedule schedule = with(2);
        assertThat(Stream.of(ago(3), ago(1), ago(-1)).map(schedule::isBackupDue))
                .containsExactly(false, true, false);
        schedule.records().raise(BackupRecords.GAP, ago(1));
        assertThat(schedule.isBackupDue(Instant.EPOCH)).isTrue();
        assertThat(schedule.isFullDue()).isTrue();
    }

    @Test
    void aFailedDrillMakesOneFullBackupDueAndThenAnotherDrill() {
        BackupSchedule before = with(50, 1);
        BackupRecords records = before.records();
        records.raise(BackupRecords.DRILL_PASSED, ago(30));
        records.raise(BackupRecords.SUSPECTED, ago(3));
        records.raise(BackupRecords.DRILL_FAILED, ago(3));
        assertThat(List.of(before.isBackupDue(Instant.EPOCH), before.isFullDue(), before.isDrillDue(7)))
                .containsExactly(true, true, false);

        BackupSchedule after = new BackupSchedule(catalog("", 2), records, NOW);
        assertThat(List.of(after.isFullDue(), after.isDrillDue(7))).containsExactly(false, true);
        records.raise(BackupRecords.DRILL_FAILED, ago(1));
        assertThat(List.of(after.isFullDue(), after.isDrillDue(7))).containsExactly(false, false);
    }

    @Test
    void aDrillFollowsItsIntervalAndWaitsADayAfterAFailure() {
        assertThat(with().isDrillDue(7)).isFalse();
        BackupSchedule schedule = with(50, 1);
        schedule.records().raise(BackupRecords.DRILL_PASSED, ago(169));
        assertThat(Stream.of(0, 7, 8).map(schedule::isDrillDue)).containsExactly(false, true, false);
        schedule.records().raise(BackupRecords.DRILL_FAILED, ago(23));
        assertThat(schedule.isDrillDue(7)).isFalse();
    }

    @Test
    void aCopyKnowsThatItsOriginalStillArchives() throws IOException {
        Files.writeString(directory.resolve("pgregent.restored-up-to"), "000000010000000000000005");
        GenerationFile.write(
                directory,
                Generation.parse("1 system 7710461402056691073 version 15 timeline 4 lsn 0/6000028")
                        .orElseThrow());
        assertThat(RebuiltDatabase.hasLivingOriginal(directory, catalog("000000010000000000000005")))
                .isFalse();
        assertThat(RebuiltDatabase.hasLivingOriginal(directory, catalog("000000010000000000000006")))
                .isTrue();
        assertThat(RebuiltDatabase.hasLivingOriginal(directory, catalog("000000040000000000000007")))
                .isFalse();
    }
}
