package org.pgregent.pg.copy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.pg.PgFixture.LONG;
import static org.pgregent.pg.PgFixture.await;
import static org.pgregent.pg.PgFixture.signal;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.pg.PgFixture;

/**
 * Tests that a former primary archives the WAL files that it could not archive before it stopped. No other node would
 * archive them.
 */
@Tag("versions")
class PendingWalArchiverIT {

    @TempDir
    Path tempDir;

    private Path archive;
    private PostgresSettings settings;
    private PgFixture a;
    private PgFixture b;

    @BeforeEach
    void makeAPrimaryThatCannotArchive() throws Exception {
        archive = tempDir.resolve("archive");
        String command = "test ! -e '" + archive + "/%f' && cp %p '" + archive + "/%f'";
        settings = new PostgresSettings(
                new TreeMap<>(Map.of("archive_mode", "on", "archive_command", command)), Map.of(), List.of());
        a = new PgFixture(tempDir, "a");
        b = new PgFixture(tempDir, "b");
        a.postgres.initialize(settings, LONG);
        a.postgres.startPrimary(settings, LONG);
        a.createSlotFor(b);
        b.postgres.cloneFrom(PostgresSettings.NONE, Optional.of(a.upstream()), LONG);
        b.postgres.startReplica(PostgresSettings.NONE, Optional.of(a.upstream()), LONG);
        await("streaming", () -> b.view().isStreaming());
        a.sql("CREATE TABLE t AS SELECT 1 AS x");
    }

    @AfterEach
    void removeNodes() throws Exception {
        b.close();
        a.close();
    }

    private List<String> archived() throws Exception {
        try (Stream<Path> files = Files.list(archive)) {
            return files.map(file -> file.getFileName().toString()).toList();
        }
    }

    private void startAsStandby() throws Exception {
        a.postgres.startReplica(settings, Optional.of(b.upstream()), LONG);
        await("streaming", () -> a.view().isStreaming());
    }

    @Test
    void aRewindArchivesThePendingWalOfACrashedPrimary() throws Exception {
        String first = a.query("SELECT pg_walfile_name(pg_switch_wal())");
        b.postgres.promote(new Timeline(1), LONG);
        a.sql("INSERT INTO t VALUES (666)");
        String last = a.query("SELECT pg_walfile_name(pg_current_wal_lsn())");
        signal("KILL", a.postmasterPid());
        await("all server processes have exited", () -> a.serverProcesses().isEmpty());
        Files.createDirectory(archive);

        a.postgres.recoverCrash(LONG);
        b.createSlotFor(a);
        a.postgres.rewindFrom(settings, b.upstream(), LONG);

        assertThat(archived()).contains(first, last);
        startAsStandby();
    }

    /**
     * A promotion that skips timeline IDs must get a history file for each of them into the archive, because archive
     * recovery stops looking for newer timelines at the first missing file.
     */
    @Test
    void historiesOfSkippedTimelinesAreArchivedAndDoNotHoldUpTheArchiver() throws Exception {
        a.postgres.stop(StopMode.FAST, LONG);
        b.postgres.stop(StopMode.FAST, LONG);
        b.postgres.startReplica(settings, Optional.empty(), LONG);
        Files.createDirectory(archive);
        Path foreignHistory = archive.resolve("00000002.history");
        Files.writeString(foreignHistory, "1\t0/5000000\tanother promotion\n");

        b.postgres.promote(new Timeline(4), LONG);
        b.postgres.checkpoint(LONG);

        await("the history files are archived", () -> archived()
                .containsAll(List.of("00000003.history", "00000004.history")));
        String segment = b.query("SELECT pg_walfile_name(pg_switch_wal())");
        await("the next WAL segment is archived", () -> archived().contains(segment));
        assertThat(foreignHistory).hasContent("1\t0/5000000\tanother promotion\n");
    }

    @Test
    void pendingWalIsArchivedBeforeTheFormerPrimaryFollowsAfterASwitchover() throws Exception {
        String first = a.query("SELECT pg_walfile_name(pg_switch_wal())");
        a.sql("INSERT INTO t VALUES (2)");
        String last = a.query("SELECT pg_walfile_name(pg_current_wal_lsn())");
        a.postgres.stop(StopMode.FAST, LONG);
        b.postgres.promote(new Timeline(1), LONG);
        b.createSlotFor(a);
        Files.createDirectory(archive);

        startAsStandby();

        assertThat(archived()).contains(first, last);
    }
}
