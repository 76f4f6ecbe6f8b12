package org.pgregent.pg;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.pgregent.pg.PgFixture.LONG;
import static org.pgregent.pg.PgFixture.await;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.TaskView.Divergence;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.process.DataDirectory;

/** If pg_rewind is killed midway, the data directory is inconsistent and PostgreSQL must not be started on it. */
@Tag("versions")
class InterruptedRewindIT {

    @TempDir
    Path tempDir;

    private PgFixture a;
    private PgFixture b;

    @BeforeEach
    void makeADivergedNode() throws Exception {
        a = new PgFixture(tempDir, "a");
        b = new PgFixture(tempDir, "b");
        a.primary();
        a.sql("CREATE TABLE t AS SELECT 1 AS x");
        a.createSlotFor(b);
        b.postgres.cloneFrom(PostgresSettings.NONE, Optional.of(a.upstream()), LONG);
        b.postgres.startReplica(PostgresSettings.NONE, Optional.of(a.upstream()), LONG);
        await("streaming", () -> b.view().isStreaming());
        b.postgres.promote(new Timeline(1), LONG);
        a.sql("INSERT INTO t VALUES (666)");
        b.sql("INSERT INTO t VALUES (2)");
        a.postgres.stop(StopMode.FAST, LONG);
        b.createSlotFor(a);
    }

    @AfterEach
    void removeNodes() throws Exception {
        b.close();
        a.close();
    }

    @Test
    void aHalfRewoundDataDirectoryIsNotStartedAndIsRewoundAgain() throws Exception {
        Path script = tempDir.resolve("killed_rewind");
        Files.writeString(script, "#!/bin/sh\necho \"$@\" >\"$0.arguments\"\nkill -9 $$\n");
        Files.setPosixFilePermissions(script, PosixFilePermissions.fromString("rwx------"));
        try (PgPostgres interrupted =
                new PgPostgres(PgFixture.withPrograms(a.config, Map.of("pg_rewind", script.toString())))) {
            Map<String, Object> archive = Map.of("recovery_conf", Map.of("restore_command", "false"));
            PostgresSettings restoring = new PostgresSettings(new TreeMap<>(), archive, List.of());
            assertThatThrownBy(() -> interrupted.rewindFrom(restoring, b.upstream(), LONG))
                    .hasMessageContaining("is damaged")
                    .hasMessageContaining("regentctl reinit");
            assertThat(tempDir.resolve("killed_rewind.arguments"))
                    .as("pg_rewind fetches missing WAL from the archive")
                    .content()
                    .contains("--restore-target-wal");
            assertThat(interrupted.observe(LONG).standbySignal())
                    .as("the failed rewind creates no standby.signal")
                    .isFalse();
            assertThatThrownBy(() -> interrupted.startReplica(PostgresSettings.NONE, Optional.empty(), LONG))
                    .isInstanceOf(PostgresException.class)
                    .hasMessageContaining("pg_rewind was interrupted");
            assertThatThrownBy(() -> interrupted.startPrimary(PostgresSettings.NONE, LONG))
                    .isInstanceOf(PostgresException.class);
        }
        assertThat(a.postgres.compareWith(PostgresSettings.NONE, b.upstream(), LONG))
                .isEqualTo(Divergence.DIVERGED);

        a.postgres.rewindFrom(PostgresSettings.NONE, b.upstream(), LONG);
        a.postgres.startReplica(PostgresSettings.NONE, Optional.of(b.upstream()), LONG);

        await("streaming", () -> a.view().isStreaming());
        await("the leader's rows", () -> a.query("SELECT string_agg(x::text, ',' ORDER BY x) FROM t")
                .equals("1,2"));
    }

    @Test
    void aRestoreCommandInAnIncludedFileSuppliesMissingWal() throws Exception {
        Path archive = Files.createDirectory(tempDir.resolve("archive"));
        String segment = "000000010000000000000003";
        Files.move(a.dataDir().resolve("pg_wal/" + segment), archive.resolve(segment));
        Files.writeString(
                a.dataDir().resolve("postgresql.base.conf"),
                "restore_command = 'cp " + archive + "/%f %p'\n",
                StandardOpenOption.APPEND);

        a.postgres.rewindFrom(PostgresSettings.NONE, b.upstream(), LONG);
        a.postgres.startReplica(PostgresSettings.NONE, Optional.of(b.upstream()), LONG);

        await("the leader's rows", () -> a.query("SELECT max(x) FROM t").equals("2"));
    }

    @Test
    void aLeftoverMarkerOfAFinishedRewindDoesNotPreventAStart() throws Exception {
        a.postgres.rewindFrom(PostgresSettings.NONE, b.upstream(), LONG);
        new DataDirectory(a.dataDir(), a.config.directories().stateDir()).beginRewinding();

        a.postgres.startReplica(PostgresSettings.NONE, Optional.of(b.upstream()), LONG);

        await("streaming", () -> a.view().isStreaming());
    }

    @Test
    void aRewindThatFailsBeforeItCopiesLeavesTheDataUsable() throws Exception {
        PostgresSettings wrong =
                new PostgresSettings(new TreeMap<>(), Map.of("rewind", List.of("no-such-option")), List.of());
        assertThatThrownBy(() -> a.postgres.rewindFrom(wrong, b.upstream(), LONG))
                .hasMessageStartingWith("pg_rewind failed");

        a.postgres.startReplica(PostgresSettings.NONE, Optional.empty(), LONG);
        assertThat(a.query("SELECT max(x) FROM t")).isEqualTo("666");
    }
}
