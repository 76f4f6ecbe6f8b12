package org.pgregent.operations.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.host.DiskSpace;
import org.pgregent.pg.config.WhenDiskFull;

/** The disk has 1000 MB, and the segments 1 to 20, of 16 MB each, wait for the archiver. */
class ArchiveOverflowTest {
    private static final long SEGMENT = 16 << 20;

    @TempDir
    Path tempDir;

    private WalDirectory wal;
    private Path recordsFile;

    @BeforeEach
    void fillTheWalDirectory() throws IOException {
        recordsFile = tempDir.resolve("records");
        wal = new WalDirectory(tempDir, SEGMENT);
        Files.createDirectory(tempDir.resolve("archive_status"));
        Files.createFile(wal.readyMark("00000002.history"));
        for (int number = 1; number <= 20; number++) {
            Files.createFile(wal.readyMark(segment(number)));
        }
    }

    private static String segment(int number) {
        return "00000002%016X".formatted(number);
    }

    private ArchivingServer serverRetainingFrom(int segment) {
        return new ArchivingServer(true, "", "", wal, false, 21 * SEGMENT + 1, segment * SEGMENT + 1);
    }

    private boolean discard(long freeMegabytes, int retainedSegment) throws IOException {
        return new ArchiveOverflow(null, new BackupRecords(recordsFile))
                .discard(
                        serverRetainingFrom(retainedSegment),
                        new DiskSpace(0, (1000 - freeMegabytes) << 20, freeMegabytes << 20));
    }

    @Test
    void discardsWhatOnlyTheArchiveRetainsButNoHistoryFile() throws IOException {
        assertThat(discard(200, 19)).isTrue();
        assertThat(wal.readySegments()).containsExactly(segment(19), segment(20));
        assertThat(wal.readyMark("00000002.history")).exists();
        assertThat(new BackupRecords(recordsFile).hasDiscardedWal()).isTrue();
    }

    @Test
    void makesNoGapThatIsNeedlessOrWouldNotHelp() throws IOException {
        assertThat(discard(260, 21)).as("there is room").isFalse();
        assertThat(discard(0, 1)).as("a slot retains all").isFalse();
        assertThat(discard(100, 3)).as("a slot retains nearly all").isFalse();
        Files.createFile(tempDir.resolve(segment(22)));
        assertThat(discard(240, 21)).as("a recycled file is room").isFalse();
        assertThat(wal.readySegments()).hasSize(20);
        assertThat(recordsFile).doesNotExist();
    }

    @Test
    void discardsNothingUnlessTheGapIsRecorded() throws IOException {
        recordsFile = tempDir.resolve("missing/records");
        assertThatThrownBy(() -> discard(0, 21)).isInstanceOf(IOException.class);
        assertThat(wal.readySegments()).hasSize(20);
    }

    @Test
    void discardsNothingIfTheOperatorPrefersToStop() throws Exception {
        WhenDiskFull choice = WhenDiskFull.of(Map.of("backup", Map.of("when_disk_full", "stop")));
        new ArchiveOverflow(null, new BackupRecords(recordsFile))
                .protectDisk(serverRetainingFrom(21), choice, new DiskSpace(0, 1000 << 20, 0));
        assertThat(wal.readySegments()).hasSize(20);
    }
}
