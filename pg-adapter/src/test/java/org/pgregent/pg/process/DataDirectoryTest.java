package org.pgregent.pg.process;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.process.DataDirectoryMarkers.Phase;

class DataDirectoryTest {

    @TempDir
    Path tempDir;

    private Path data;
    private DataDirectory dataDirectory;

    @BeforeEach
    void createDirectories() throws Exception {
        data = tempDir.resolve("data");
        Files.createDirectories(tempDir.resolve("state"));
        dataDirectory = new DataDirectory(data, tempDir.resolve("state"));
    }

    @Test
    void absentAndEmptyAreTheSame() throws Exception {
        assertThat(dataDirectory.state()).isEqualTo(DataDir.EMPTY);
        Files.createDirectories(data.resolve("lost+found"));
        Files.writeString(data.resolve(".snapshot"), "");
        assertThat(dataDirectory.state()).isEqualTo(DataDir.EMPTY);
        Files.writeString(data.resolve("x"), "");
        assertThat(dataDirectory.state()).isEqualTo(DataDir.INVALID);
    }

    private void assertFailedCloneIsCleanedUp() throws Exception {
        assertThatThrownBy(() -> dataDirectory.fillBy(Phase.COPYING, () -> {
                    throw new PostgresException("broken");
                }))
                .hasMessage("broken");
        dataDirectory.beginFilling();
        assertThat(data).isEmptyDirectory();
        assertThat(tempDir.resolve("data.failed")).doesNotExist();
    }

    @Test
    void isUnfinishedUntilMarkedFinished() throws Exception {
        dataDirectory.beginFilling();
        assertThat(dataDirectory.state())
                .as("marked as unfinished, but still empty")
                .isEqualTo(DataDir.EMPTY);
        Files.writeString(data.resolve("half"), "");
        assertThat(dataDirectory.state()).isEqualTo(DataDir.UNFINISHED);
        assertFailedCloneIsCleanedUp();
        dataDirectory.fillBy(Phase.COPYING, this::fill);
        assertFailedCloneIsCleanedUp();
        dataDirectory.fillBy(Phase.COPYING, this::fill);
        dataDirectory.markComplete();
        assertThat(dataDirectory.state()).isEqualTo(DataDir.PRESENT);
        assertThatThrownBy(dataDirectory::beginFilling).isInstanceOf(PostgresException.class);
        assertThat(data.resolve("global/pg_control")).exists();
    }

    /**
     * A disk with existing data is mounted on the data directory while a clone is running. The clone fails, and the
     * agent must not treat the disk's data as remains of that clone.
     */
    @Test
    void aDiskThatIsMountedDuringACloneKeepsItsData() throws Exception {
        Path disk = tempDir.resolve("disk");
        Files.createDirectories(disk.resolve("global"));
        Files.writeString(disk.resolve("global/pg_control"), "of a database");
        Thread.sleep(20);
        dataDirectory.beginFilling();
        assertThatThrownBy(() -> dataDirectory.fillBy(Phase.COPYING, () -> {
                    try {
                        Files.delete(data);
                        Files.createSymbolicLink(data, disk);
                    } catch (IOException e) {
                        throw new PostgresException("the test setup failed", e);
                    }
                    throw new PostgresException("not empty");
                }))
                .hasMessage("not empty");
        assertThat(dataDirectory.state()).isEqualTo(DataDir.PRESENT);
        assertThat(disk.resolve("global/pg_control")).exists();
    }

    @Test
    void anUnfinishedClusterThatWasStartedLaterCountsAsPresent() throws Exception {
        dataDirectory.beginFilling();
        dataDirectory.fillBy(Phase.INITDB, () -> {
            fill();
            try {
                control(System.currentTimeMillis() / 1000);
            } catch (Exception e) {
                throw new PostgresException("the test setup failed", e);
            }
        });
        assertThat(dataDirectory.state()).isEqualTo(DataDir.UNFINISHED);
        Thread.sleep(20);
        Files.writeString(data.resolve("postmaster.opts"), "");
        assertThat(dataDirectory.state()).isEqualTo(DataDir.PRESENT);
    }

    @Test
    void dataRestoredManuallyAfterAFailedCloneCountsAsPresent() throws Exception {
        dataDirectory.beginFilling();
        assertFailedCloneIsCleanedUp();
        fill();
        assertThat(dataDirectory.state()).isEqualTo(DataDir.PRESENT);
        assertThatThrownBy(dataDirectory::beginFilling).hasMessageContaining("in use by a database cluster");
        assertThatThrownBy(() -> dataDirectory.prepareForCommand(true)).isInstanceOf(PostgresException.class);
        assertThat(data.resolve("global/pg_control")).exists();
        dataDirectory.takeIntoUse();
        Files.delete(data.resolve("global/pg_control"));
        assertThat(dataDirectory.state())
                .as("a damaged data directory must not be emptied")
                .isEqualTo(DataDir.INVALID);
    }

    @Test
    void anInterruptedCloneIsSetAsideBecauseItMayBeARestoredBackup() throws Exception {
        dataDirectory.beginFilling();
        dataDirectory.fillBy(Phase.COPYING, this::fill);
        assertThat(dataDirectory.state()).isEqualTo(DataDir.INTERRUPTED);
        dataDirectory.beginFilling();
        assertThat(data).isEmptyDirectory();
        assertThat(tempDir.resolve("data.failed/global/pg_control")).exists();
    }

    @Test
    void markersOfTheFormerVersionAreUnderstood() throws Exception {
        fill();
        Files.writeString(tempDir.resolve("state/unfinished"), data + "\n");
        assertThat(dataDirectory.state()).as("restored after a failed clone").isEqualTo(DataDir.PRESENT);
        Files.writeString(tempDir.resolve("state/filling"), data + "\n");
        assertThat(dataDirectory.state()).as("killed during a clone").isEqualTo(DataDir.INTERRUPTED);
        Files.writeString(tempDir.resolve("state/unfinished"), data + "\nof a newer version\n");
        assertThat(dataDirectory.state()).isEqualTo(DataDir.INTERRUPTED);
        Files.delete(data.resolve("global/pg_control"));
        assertThat(dataDirectory.state()).isEqualTo(DataDir.UNFINISHED);
    }

    @Test
    void distinguishesAnInterruptedInitdbFromABackupByTheAgeOfTheCluster() throws Exception {
        dataDirectory.beginFilling();
        dataDirectory.fillBy(Phase.INITDB, this::fill);
        long now = System.currentTimeMillis() / 1000;
        control(now);
        assertThat(dataDirectory.state()).isEqualTo(DataDir.UNFINISHED);
        control(now - 3600);
        assertThat(dataDirectory.state()).isEqualTo(DataDir.PRESENT);
    }

    private void control(long created) throws Exception {
        ByteBuffer content = ByteBuffer.allocate(8192).order(ByteOrder.nativeOrder());
        content.putLong(0, created << 32 | 4711);
        Files.write(data.resolve("global/pg_control"), content.array());
    }

    @Test
    void aNewClusterThatIsNotSetUpYetIsNeverDeleted() throws Exception {
        dataDirectory.beginFilling();
        dataDirectory.fillBy(Phase.COPYING, this::fill);
        dataDirectory.beginSettingUp();
        assertThat(dataDirectory.state()).isEqualTo(DataDir.UNFINISHED);
        assertThat(dataDirectory.isSettingUp()).isTrue();
        dataDirectory.prepareForCommand(true);
        assertThat(data).doesNotExist();
        assertThat(tempDir.resolve("data.failed/global/pg_control")).exists();
        assertThat(dataDirectory.isSettingUp()).isFalse();
    }

    @Test
    void aCustomCommandCreatesTheDirectoryItself() throws Exception {
        Files.createDirectory(data);
        dataDirectory.prepareForCommand(false);
        assertThat(data).doesNotExist();
        Files.createDirectory(data);
        Files.writeString(data.resolve("half"), "");
        dataDirectory.prepareForCommand(true);
        assertThat(data.resolve("half")).exists();
        dataDirectory.prepareForCommand(false);
        assertThat(data).doesNotExist();
    }

    @Test
    void tablespacesOfAFailedCloneAreEmptiedOnlyIfTheyWereEmptyBefore() throws Exception {
        Path used = Files.createDirectories(tempDir.resolve("used"));
        Files.writeString(used.resolve("precious"), "");
        Path space = tempDir.resolve("space");
        dataDirectory.beginFilling();
        dataDirectory.expectTablespaces(List.of(used, space));
        Files.writeString(Files.createDirectories(space.resolve("PG_15_2")).resolve("table"), "");
        dataDirectory.beginFilling();
        assertThat(space).isEmptyDirectory();
        assertThat(used.resolve("precious")).exists();
        dataDirectory.expectTablespaces(List.of(used, space));
        fill();
        dataDirectory.markComplete();
        Files.writeString(space.resolve("table"), "");
        dataDirectory.setAside();
        dataDirectory.beginFilling();
        assertThat(space.resolve("table"))
                .as("the tablespace of a completed clone")
                .exists();
    }

    @Test
    void aKeepDataMethodGetsTheDataAndItsFailureIsCleanedUp() throws Exception {
        fill();
        dataDirectory.beginRefilling();
        assertThat(dataDirectory.state()).isEqualTo(DataDir.INTERRUPTED);
        dataDirectory.prepareForCommand(true);
        assertThat(data.resolve("global/pg_control")).exists();
        Path kept = data.resolve("pg_control.unfinished");
        assertThatThrownBy(() -> dataDirectory.fillBy(Phase.COPYING, () -> {
                    throw new PostgresException("no such program");
                }))
                .isInstanceOf(PostgresException.class);
        assertThat(kept).as("the pg_control that an operator can rename back").exists();
        assertFailedCloneIsCleanedUp();
    }

    @Test
    void ignoresTheMarkerOfAnotherDataDirectory() throws Exception {
        dataDirectory.beginFilling();
        Path other = Files.createDirectories(tempDir.resolve("other"));
        Files.writeString(other.resolve("precious"), "");
        DataDirectory moved = new DataDirectory(other, tempDir.resolve("state"));
        assertThat(moved.state()).isEqualTo(DataDir.INVALID);
        assertThatThrownBy(moved::beginFilling).isInstanceOf(PostgresException.class);
        assertThat(other.resolve("precious")).exists();
    }

    @Test
    void setAsideFindsAFreeNameAndTakesItsLinksAlong() throws Exception {
        for (String expected : new String[] {"data.failed", "data.failed.2"}) {
            fill();
            Path wal = Files.createDirectories(tempDir.resolve("wal"));
            Files.writeString(wal.resolve("segment"), "");
            Files.createSymbolicLink(data.resolve("pg_wal"), wal);
            dataDirectory.setAside();
            assertThat(tempDir.resolve(expected).resolve("pg_wal/segment")).exists();
            assertThat(wal).doesNotExist();
            assertThat(dataDirectory.state()).isEqualTo(DataDir.EMPTY);
        }
        dataDirectory.setAside();
    }

    @Test
    void removalEmptiesALinkedWalDirectoryButKeepsIt() throws Exception {
        fill();
        Path wal = Files.createDirectory(tempDir.resolve("wal"));
        Files.createFile(wal.resolve("000000010000000000000001"));
        Files.deleteIfExists(data.resolve("pg_wal"));
        Files.createSymbolicLink(data.resolve("pg_wal"), wal);

        dataDirectory.remove();

        assertThat(data).doesNotExist();
        assertThat(wal).isEmptyDirectory();
    }

    @Test
    void removalFollowsOnlyTheLinksThatArePartOfTheData() throws Exception {
        fill();
        Path tablespace = tablespaceOfTwoVersions();
        Path foreign = Files.createDirectories(tempDir.resolve("foreign"));
        Files.writeString(foreign.resolve("file"), "");
        Files.createSymbolicLink(data.resolve("global/link"), foreign);
        dataDirectory.remove();
        assertThat(data).doesNotExist();
        assertThat(tablespace.resolve("PG_15_2")).doesNotExist();
        assertThat(tablespace.resolve("PG_14_1/table")).exists();
        assertThat(tablespace.resolve("dump")).exists();
        assertThat(foreign.resolve("file")).exists();
        dataDirectory.remove();
    }

    @Test
    void setAsideLeavesUnrelatedFilesInATablespace() throws Exception {
        fill();
        Path tablespace = tablespaceOfTwoVersions();
        dataDirectory.setAside();
        assertThat(tempDir.resolve("data.failed/pg_tblspc/16384/PG_15_2/table")).exists();
        assertThat(tablespace.resolve("PG_15_2")).doesNotExist();
        assertThat(tablespace.resolve("PG_14_1/table")).exists();
        assertThat(tablespace.resolve("dump")).exists();
    }

    /** Creates a tablespace that also contains files from before an upgrade to version 15, and a user's dump file. */
    private Path tablespaceOfTwoVersions() throws Exception {
        Files.writeString(data.resolve("PG_VERSION"), "15\n");
        Path tablespace = Files.createDirectories(tempDir.resolve("space"));
        for (String version : new String[] {"PG_14_1", "PG_15_2"}) {
            Files.writeString(
                    Files.createDirectories(tablespace.resolve(version)).resolve("table"), "");
        }
        Files.writeString(tablespace.resolve("dump"), "");
        Files.createDirectories(data.resolve("pg_tblspc"));
        Files.createSymbolicLink(data.resolve("pg_tblspc/16384"), tablespace);
        return tablespace;
    }

    private void fill() throws PostgresException {
        try {
            Files.createDirectories(data.resolve("global"));
            Files.writeString(data.resolve("global/pg_control"), "");
        } catch (IOException e) {
            throw new PostgresException("cannot write the test's data", e);
        }
    }
}
