package org.pgregent.pg;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.pgregent.core.model.PostgresSettings.NONE;
import static org.pgregent.pg.PgFixture.LONG;
import static org.pgregent.pg.PgFixture.await;
import static org.pgregent.pg.PgFixture.signal;

import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.sql.Connection;
import java.sql.Statement;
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
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.StandbyCluster;
import org.pgregent.core.model.TaskView.Divergence;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.core.port.PostgresException;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.host.StateEntry;
import org.pgregent.pg.sql.LocalSql;

/** Tests that PostgreSQL recovers from the states in which a crash or power failure leaves the data directory. */
@Tag("versions")
class AfterCrashIT {

    @TempDir
    Path tempDir;

    private PgFixture a;
    private PgFixture b;

    @BeforeEach
    void makeNodes() throws Exception {
        a = new PgFixture(tempDir, "a").primary();
        b = new PgFixture(tempDir, "b");
    }

    @AfterEach
    void removeNodes() throws Exception {
        b.close();
        a.close();
    }

    @Test
    void crashRecoveryHandlesMoreThanTenLogicalSlots() throws Exception {
        a.postgres.stop(StopMode.FAST, LONG);
        a.postgres.startPrimary(with(Map.of("wal_level", "logical", "max_replication_slots", "12")), LONG);
        a.sql("SELECT pg_create_logical_replication_slot('s' || i, 'pgoutput') FROM generate_series(1, 11) i");
        a.postgres.stop(StopMode.IMMEDIATE, LONG);

        try (PgPostgres nextAgent = new PgPostgres(a.config)) {
            nextAgent.recoverCrash(LONG);
        }

        assertThat(control(a).cleanlyShutDown()).isTrue();
    }

    @Test
    void singleUserModeIsUsedOnlyIfAStandbyCouldNotAcceptConnections() throws Exception {
        crashDuringSubtransactions(60);
        assertThat(control(a).crashedAsPrimary()).isTrue();
        a.postgres.startReplica(NONE, Optional.empty(), LONG);
        a.postgres.promote(new Timeline(2), LONG);

        crashDuringSubtransactions(70);
        assertThat(control(a).cleanlyShutDown()).isTrue();
        a.postgres.startReplica(NONE, Optional.empty(), LONG);
        a.postgres.stop(StopMode.FAST, LONG);
        assertThatThrownBy(() -> a.postgres.removeDivergedData(LONG)).hasMessageContaining("regentctl reinit");

        a.postgres.startReplica(NONE, Optional.empty(), LONG);
        a.postgres.promote(new Timeline(3), LONG);
        a.postgres.stop(StopMode.FAST, LONG);
        a.postgres.removeDivergedData(LONG);
    }

    /**
     * shared_preload_libraries named a library that has since been deleted, and the operator has corrected the setting.
     * Crash recovery must use the corrected configuration, because it would fail with the old one.
     */
    @Test
    void singleUserModeUsesTheCorrectedConfiguration() throws Exception {
        Path library = tempDir.resolve("extension.so");
        try (Stream<Path> files = Files.walk(TestedPostgres.binDir().resolveSibling("lib"))) {
            Files.createSymbolicLink(
                    library,
                    files.filter(file -> file.endsWith("auto_explain.so"))
                            .findFirst()
                            .orElseThrow());
        }
        a.postgres.stop(StopMode.FAST, LONG);
        a.postgres.startPrimary(with(Map.of("shared_preload_libraries", library.toString())), LONG);
        Files.delete(library);

        crashDuringSubtransactions(70);

        assertThat(control(a).cleanlyShutDown()).isTrue();
    }

    @Test
    void inAStandbyClusterOnlyTheNodesOwnCrashIsRecoveredAndOnlyIfTheSourceIsNotPromoted() throws Exception {
        startStandby();
        assertThat(a.postgres.observe(LONG).isPrimary()).isTrue();
        crashWithOpenSubtransactions(70);
        Path marker = StateEntry.PRIMARY_TIMELINE.in(a.config.directories().stateDir());
        String own = Files.readString(marker);
        Files.writeString(marker, "other 1");
        a.postgres.recoverCrashIfNeeded(following(b), LONG);
        assertThat(control(a).crashedAsPrimary())
                .as("a snapshot of another server is left as it is")
                .isTrue();

        Files.writeString(marker, own);
        b.postgres.promote(new Timeline(2), LONG);
        a.postgres.recoverCrashIfNeeded(following(b), LONG);
        assertThat(control(a).crashedAsPrimary())
                .as("a promoted source makes recovery needless")
                .isTrue();

        b.postgres.stop(StopMode.FAST, LONG);
        a.postgres.recoverCrashIfNeeded(following(b), LONG);
        assertThat(control(a).cleanlyShutDown()).isTrue();
    }

    private static PostgresSettings following(PgFixture source) {
        StandbyCluster section = new StandbyCluster(
                Map.of("host", "127.0.0.1", "port", source.config.network().port()));
        return NONE.with(new PostgresSettings.Replication(Optional.of(section), false, false, false, false));
    }

    private void crashDuringSubtransactions(int count) throws Exception {
        crashWithOpenSubtransactions(count);
        a.postgres.recoverCrashIfNeeded(NONE, LONG);
    }

    private void crashWithOpenSubtransactions(int count) throws Exception {
        a.sql("CREATE TABLE IF NOT EXISTS t (x int)");
        try (Connection connection = a.connect();
                Statement batch = connection.createStatement()) {
            batch.execute("BEGIN;" + "SAVEPOINT s; INSERT INTO t VALUES (1);".repeat(count));
            a.sql("CHECKPOINT");
            a.postgres.stop(StopMode.IMMEDIATE, LONG);
        }
    }

    @Test
    void aCrashedPrimaryWithoutUnreplicatedWalFollowsWithoutARewind() throws Exception {
        startStandby();
        crashAndPromoteTheOther(a, b, 2);
        // Node b has not completed a checkpoint since its promotion, so the checkpoint in its pg_control is still on
        // timeline 1. The next step crashes b in that state.
        assertThat(control(b).timeline()).isEqualTo(new Timeline(1));
        crashAndPromoteTheOther(b, a, 3);
    }

    @Test
    void aStandbyIsRewoundFromATimelineOnWhichItHasNoCheckpoint() throws Exception {
        startStandby();
        // Create dirty buffers, so that the spread checkpoint after the promotion does not finish early.
        a.sql("CREATE TABLE t AS SELECT generate_series(1, 100000)");
        await(
                "all WAL is replayed",
                () -> b.view().wal().replayed().equals(a.view().wal().position()));
        b.postgres.promote(new Timeline(2), LONG);
        b.sql("DROP TABLE t");
        b.postgres.stop(StopMode.IMMEDIATE, LONG);
        b.postgres.startReplica(NONE, Optional.empty(), LONG);
        b.postgres.stop(StopMode.FAST, LONG);
        assertThat(control(b).timeline()).isEqualTo(new Timeline(1));
        a.sql("CHECKPOINT");

        b.postgres.rewindFrom(NONE, a.upstream(), LONG);

        b.postgres.startReplica(NONE, Optional.of(a.upstream()), LONG);
        await("streaming", () -> b.view().isStreaming());
        b.sql("SELECT count(*) FROM t");
    }

    @Test
    void aRewoundStandbyThatLacksWalIsNotRecoveredInSingleUserMode() throws Exception {
        startStandby();
        b.postgres.promote(new Timeline(2), LONG);
        a.sql("CREATE TABLE lost ()");
        a.postgres.stop(StopMode.FAST, LONG);
        b.sql("CHECKPOINT; SELECT pg_switch_wal()");
        b.sql("CREATE TABLE t ()");
        a.postgres.rewindFrom(NONE, b.upstream(), LONG);
        b.postgres.stop(StopMode.IMMEDIATE, LONG);
        // On a busy source, the pages that pg_rewind copies are newer than the WAL that it copies.
        long lastSegment = control(a).minRecoveryEnd().orElseThrow().bytes() >> 24;
        try (RandomAccessFile segment = new RandomAccessFile(
                a.dataDir()
                        .resolve("pg_wal/%08X%016X".formatted(2, lastSegment))
                        .toFile(),
                "rw")) {
            segment.setLength(1000);
            segment.setLength(16 << 20);
        }
        pgCtl("start", "--no-wait");
        await("the start of recovery", () -> !Files.exists(a.dataDir().resolve("backup_label")));
        pgCtl("stop", "--mode=immediate");

        a.postgres.recoverCrash(LONG);

        assertThat(control(a).minRecoveryEnd()).isPresent();
    }

    private void pgCtl(String command, String option) throws Exception {
        String program = TestedPostgres.binDir().resolve("pg_ctl").toString();
        Process process = new ProcessBuilder(program, command, option, "--pgdata=" + a.dataDir())
                .inheritIO()
                .start();
        assertThat(process.waitFor()).isZero();
    }

    private static void crashAndPromoteTheOther(PgFixture old, PgFixture next, int timeline) throws Exception {
        // Create dirty buffers, so that the spread checkpoint after the promotion does not finish early.
        old.sql("CREATE TABLE t" + timeline + " AS SELECT generate_series(1, 100000)");
        await(
                "all WAL is replayed",
                () -> next.view().wal().replayed().equals(old.view().wal().position()));
        old.postgres.stop(StopMode.IMMEDIATE, LONG);
        next.postgres.promote(new Timeline(timeline), LONG);
        // A busy primary preallocates segments. Create many, so that the first one in the directory is probably empty.
        for (int segment = 0x20; segment < 0x80; segment++) {
            Path file = old.dataDir().resolve("pg_wal/%08X%016X".formatted(timeline - 1, segment));
            try (RandomAccessFile empty = new RandomAccessFile(file.toFile(), "rw")) {
                empty.setLength(16 << 20);
            }
        }

        assertThat(old.postgres.compareWith(NONE, next.upstream(), LONG)).isEqualTo(Divergence.NONE);
        next.createSlotFor(old);
        old.postgres.startReplica(NONE, Optional.of(next.upstream()), LONG);
        await(
                "streaming on the new timeline",
                () -> old.view().isStreaming()
                        && old.view().wal().timeline().equals(Optional.of(new Timeline(timeline))));
    }

    @Test
    void distinguishesACopyOfThePrimaryFromADivergedNodeWithTheSameHistory() throws Exception {
        startStandby();
        a.postgres.stop(StopMode.FAST, LONG);
        b.postgres.follow(NONE, Optional.empty(), LONG);
        a.postgres.startReplica(NONE, Optional.empty(), LONG);
        a.postgres.promote(new Timeline(2), LONG);
        a.postgres.checkpoint(LONG);
        // Wait, because two checkpoint records written in the same second could be identical.
        Thread.sleep(1100);
        b.postgres.promote(new Timeline(2), LONG);
        assertThat(b.view().history()).isEqualTo(a.view().history());
        a.sql("CREATE TABLE t AS SELECT generate_series(1, 1000)");
        b.postgres.stop(StopMode.IMMEDIATE, LONG);
        assertThat(b.postgres.compareWith(NONE, a.upstream(), LONG)).isEqualTo(Divergence.DIVERGED);
        b.postgres.recoverCrash(LONG);
        assertThat(b.postgres.compareWith(NONE, a.upstream(), LONG)).isEqualTo(Divergence.DIVERGED);

        for (StopMode mode : StopMode.values()) {
            a.postgres.stop(mode, LONG);
            b.postgres.removeData();
            assertThat(new ProcessBuilder(
                                    "cp",
                                    "-a",
                                    a.dataDir().toString(),
                                    b.dataDir().toString())
                            .inheritIO()
                            .start()
                            .waitFor())
                    .isZero();
            a.postgres.startPrimary(NONE, LONG);
            a.sql("INSERT INTO t VALUES (0)");
            assertThat(b.postgres.compareWith(NONE, a.upstream(), LONG))
                    .as("after a stop in mode " + mode)
                    .isEqualTo(Divergence.NONE);
        }
    }

    @Test
    void anEmptyPidFileDoesNotPreventAStart() throws Exception {
        for (byte[] content : List.of(new byte[0], new byte[80])) {
            a.postgres.stop(StopMode.IMMEDIATE, LONG);
            Files.write(a.dataDir().resolve("postmaster.pid"), content);
            a.postgres.startPrimary(NONE, LONG);
        }
    }

    @Test
    void aBackendThatOutlivesAgentAndPostmasterIsKilledByTheNextAgent() throws Exception {
        try (Connection connection = a.connect();
                Statement statement = connection.createStatement()) {
            signal("STOP", Long.parseLong(LocalSql.text(statement, "SELECT pg_backend_pid()")));
            a.postgres.close();
            signal("KILL", a.postmasterPid());
            await("only the backend is running", () -> a.serverProcesses().size() == 1);

            try (PgPostgres nextAgent = new PgPostgres(a.config)) {
                nextAgent.cleanUpAfterPreviousAgent();
                await(
                        "PostgreSQL counts as stopped",
                        () -> nextAgent.observe(LONG).isStopped());
            }
        }
    }

    @Test
    void aFailedStartDoesNotUndoTheUsersEditOfPgHba() throws Exception {
        Path hba = a.dataDir().resolve("pg_hba.conf");
        String rule = "host reports reader 127.0.0.1/32 reject";
        Files.writeString(hba, rule + "\n", StandardOpenOption.APPEND);
        a.postgres.stop(StopMode.FAST, LONG);
        PostgresSettings broken = with(Map.of("shared_preload_libraries", "missing"));
        assertThatThrownBy(() -> a.postgres.startPrimary(broken, LONG)).isInstanceOf(PostgresException.class);

        a.postgres.startPrimary(broken, LONG);

        assertThat(hba).content().contains(rule);
    }

    private void startStandby() throws Exception {
        a.createSlotFor(b);
        b.postgres.cloneFrom(NONE, Optional.of(a.upstream()), LONG);
        b.postgres.startReplica(NONE, Optional.of(a.upstream()), LONG);
        await("streaming", () -> b.view().isStreaming());
    }

    private static PostgresSettings with(Map<String, String> parameters) {
        return new PostgresSettings(new TreeMap<>(parameters), Map.of(), List.of());
    }

    private static Control control(PgFixture node) {
        return node.view().control().orElseThrow();
    }
}
