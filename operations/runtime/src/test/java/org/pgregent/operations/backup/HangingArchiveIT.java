package org.pgregent.operations.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.pgregent.pg.PgFixture.LONG;
import static org.pgregent.pg.PgFixture.await;
import static org.pgregent.pg.PgFixture.signal;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.host.ProcFs;
import org.pgregent.operations.dispatch.Dispatcher;
import org.pgregent.operations.dispatch.TestAgents;
import org.pgregent.pg.PgFixture;

/** A repository that never answers must not keep a server from stopping, streaming or being promoted. */
@Tag("versions")
class HangingArchiveIT {
    /** The commands hang for good, so this limit only makes a failing test end sooner. */
    private static final Duration LIMIT = Duration.ofSeconds(45);

    @TempDir
    Path tempDir;

    private Path hangs;
    private Path archive;
    private String waitForRepository;
    private PostgresSettings archiving;
    private PgFixture a;
    private PgFixture b;

    @BeforeEach
    void startAPrimaryAndAStandby() throws Exception {
        hangs = tempDir.resolve("hangs");
        archive = Files.createDirectory(tempDir.resolve("archive"));
        waitForRepository = "while test -e '" + hangs + "'; do sleep 1; done; ";
        String command = waitForRepository + "cp %p " + archive + "/%f";
        archiving = new PostgresSettings(
                new TreeMap<>(Map.of("archive_mode", "on", "archive_command", command)), Map.of(), List.of());
        a = new PgFixture(tempDir, "a");
        b = new PgFixture(tempDir, "b");
        a.postgres.initialize(archiving, LONG);
        a.postgres.startPrimary(archiving, LONG);
        a.createSlotFor(b);
        b.postgres.cloneFrom(PostgresSettings.NONE, Optional.of(a.upstream()), LONG);
        b.postgres.startReplica(restoring(waitForRepository + "false # a comment"), Optional.of(a.upstream()), LONG);
        await("streaming", () -> b.view().isStreaming());
    }

    @AfterEach
    void removeNodes() throws Exception {
        Files.deleteIfExists(hangs);
        b.close();
        a.close();
    }

    private static PostgresSettings restoring(String command) {
        return new PostgresSettings(
                new TreeMap<>(),
                Map.of("restore_command_timeout", 2, "recovery_conf", Map.of("restore_command", command)),
                List.of());
    }

    private String writeASegment() throws Exception {
        a.sql("CREATE TABLE t AS SELECT 42");
        return a.query("SELECT pg_walfile_name(pg_switch_wal())");
    }

    @Test
    void aRestartKeepsTheUnarchivedWalAndTheStandbyReconnects() throws Exception {
        Files.createFile(hangs);
        String segment = writeASegment();

        a.postgres.stop(StopMode.FAST, LIMIT);

        assertThat(a.view().shutdownCheckpoint()).isPresent();
        a.postgres.startPrimary(archiving, LONG);
        await("streaming", () -> b.view().isStreaming());
        Files.delete(hangs);
        await("the segment is archived", () -> Files.exists(archive.resolve(segment)));
    }

    @Test
    void aFrozenArchiverIsKilledOnlyAfterTheWalSendersHaveFinished() throws Exception {
        long archiver = a.serverProcesses().stream()
                .map(ProcFs.Stat::pid)
                .filter(pid -> ProcFs.title(pid).contains(": archiver"))
                .findFirst()
                .orElseThrow();
        long receiver = Long.parseLong(b.query("SELECT pid FROM pg_stat_wal_receiver"));
        a.sql("ALTER SYSTEM SET wal_sender_timeout = 0");
        a.sql("SELECT pg_reload_conf()");
        signal("STOP", archiver);
        signal("STOP", receiver);

        assertThatThrownBy(() -> a.postgres.stop(StopMode.FAST, Duration.ofSeconds(12)))
                .hasMessageContaining("did not complete");
        signal("CONT", receiver);
        a.postgres.stop(StopMode.FAST, LIMIT);

        Lsn checkpoint = a.view().shutdownCheckpoint().orElseThrow();
        assertThat(b.view().wal().received().orElseThrow()).isGreaterThan(checkpoint);
    }

    @Test
    void aStandbyIsPromotedAndTheFormerPrimaryArchivesAfterItHasRejoined() throws Exception {
        Files.createFile(hangs);
        String segment = writeASegment();
        await("the table is replayed", () -> b.query("SELECT to_regclass('t')") != null);
        byte[] content = Files.readAllBytes(a.dataDir().resolve("pg_wal/" + segment));
        a.postgres.stop(StopMode.IMMEDIATE, LONG);

        b.postgres.promote(new Timeline(2), LIMIT);
        b.createSlotFor(a);
        a.postgres.rewindFrom(archiving, b.upstream(), LONG);
        a.postgres.startReplica(archiving, Optional.of(b.upstream()), LONG);
        await("streaming", () -> a.view().isStreaming());

        String system = a.view().systemId().orElseThrow().value();
        Path copy = a.config.directories().stateDir().resolve(Path.of("unarchived-wal", system, segment));
        assertThat(copy).exists();

        // A command that was killed has left the beginning of the file.
        Files.write(archive.resolve(segment), Arrays.copyOf(content, 8192));
        Files.delete(hangs);
        Dispatcher agent = new TestAgents(a.config.directories().stateDir()).start("n1");
        try (Backups backups = new Backups(a.postgres.parts(), agent.members(), agent.registry())) {
            backups.update(new Observation(
                    a.config.name(), ClusterView.UNKNOWN, a.view(), restoring("cp " + archive + "/%f %p")));
            await(
                    "the segment is archived",
                    () -> archive.resolve(segment).toFile().length() == content.length);
            await("its copy is deleted", () -> Files.notExists(copy));
        }
        assertThat(Arrays.mismatch(Files.readAllBytes(archive.resolve(segment)), content))
                .isEqualTo(-1);
    }
}
