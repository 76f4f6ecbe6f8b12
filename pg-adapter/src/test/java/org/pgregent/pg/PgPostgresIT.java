package org.pgregent.pg;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.pgregent.pg.PgFixture.LONG;
import static org.pgregent.pg.PgFixture.await;
import static org.pgregent.pg.PgFixture.signal;

import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.model.PostgresView.Process;
import org.pgregent.core.model.Role;
import org.pgregent.core.model.SlotPlan;
import org.pgregent.core.model.TaskView.Divergence;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.core.port.PostgresException;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.host.Deadline;
import org.pgregent.host.ProcFs;
import org.pgregent.host.StateEntry;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgPass;
import org.pgregent.pg.process.PgVersions;
import org.pgregent.pg.replication.SkippedTimelines;
import org.pgregent.pg.sql.Connections;
import org.pgregent.pg.sql.ConnectionsTest;
import org.pgregent.pg.sql.LocalSql;

/** Tests {@link PgPostgres} with real PostgreSQL servers. */
@Tag("ci")
@Tag("versions")
class PgPostgresIT {

    @TempDir
    Path tempDir;

    private PgFixture a;
    private PgFixture b;

    @BeforeEach
    void makeNodes() throws Exception {
        a = new PgFixture(tempDir, "a");
        b = new PgFixture(tempDir, "b");
    }

    @AfterEach
    void removeNodes() throws Exception {
        b.close();
        a.close();
    }

    private void cloneAndStart(PgFixture source, PgFixture standby) throws Exception {
        source.createSlotFor(standby);
        standby.postgres.cloneFrom(PostgresSettings.NONE, Optional.of(source.upstream()), LONG);
        standby.postgres.startReplica(PostgresSettings.NONE, Optional.of(source.upstream()), LONG);
        await("streaming", () -> standby.view().isStreaming());
    }

    private static void takeManualBaseBackup(PgFixture source, PgFixture target) throws Exception {
        PgConfig.Credentials user = PgFixture.USERS.replication();
        ProcessBuilder builder = new ProcessBuilder(
                PgFixture.PROGRAMS.find("pg_basebackup").toString(),
                "-D",
                target.dataDir().toString(),
                "-h",
                "127.0.0.1",
                "-p",
                Integer.toString(source.config.network().port()),
                "-U",
                user.username(),
                "-X",
                "stream",
                "-c",
                "fast");
        builder.environment().put("PGPASSWORD", user.password().orElseThrow());
        assertThat(builder.inheritIO().start().waitFor()).isZero();
    }

    private static void awaitReplayed(PgFixture source, PgFixture standby) throws Exception {
        Lsn written = source.view().wal().position().orElseThrow();
        await("replayed", () -> standby.view().wal().replayed().orElse(Lsn.ZERO).compareTo(written) >= 0);
    }

    @Test
    void aFailedStartQuotesTheFileOfTheLoggingCollector() throws Exception {
        a.primary().postgres.stop(StopMode.FAST, LONG);
        Files.writeString(a.dataDir().resolve("pg_hba.conf"), "host no sense\n");
        PostgresSettings collecting =
                new PostgresSettings(new TreeMap<>(Map.of("logging_collector", "on")), Map.of(), List.of());

        assertThatThrownBy(() -> a.postgres.startPrimary(collecting, LONG))
                .hasMessageMatching("(?s).*FATAL: +could not load .*pg_hba.conf.*more in .*/data/log/postgresql-.*");
    }

    @Test
    void theDefaultsAndTheCheckpointSuitTheVersion() throws Exception {
        a.primary().postgres.checkpoint(LONG);

        assertThat(a.query("SELECT setting = boot_val FROM pg_settings WHERE name = 'max_locks_per_transaction'"))
                .isEqualTo("t");
        String log =
                Files.readString(StateEntry.SERVER_LOG.in(a.config.directories().stateDir()));
        assertThat(log.contains("flush-unlogged")).as(log).isEqualTo(TestedPostgres.major() >= 19);
    }

    @Test
    void bootstrapsClonesPromotesAndRewinds() throws Exception {
        assertThat(a.view().dataDir()).isEqualTo(DataDir.EMPTY);
        a.primary();
        PostgresView view = a.view();
        assertThat(view.error()).isEmpty();
        assertThat(view.dataDir()).isEqualTo(DataDir.PRESENT);
        assertThat(view.process()).isEqualTo(Process.RUNNING);
        assertThat(view.role()).contains(Role.PRIMARY);
        assertThat(view.wal().timeline()).contains(new Timeline(1));
        assertThat(view.control()).isPresent();
        assertThat(view.control().get().rewindable()).isTrue();
        assertThat(view.configuration()).contains(PostgresSettings.NONE.fingerprint());
        assertThat(view.pendingRestart()).isEmpty();
        assertThat(a.query("SHOW cluster_name")).isEqualTo("it's a scope");
        assertThat(a.query("SHOW wal_log_hints")).isEqualTo("on");
        assertThat(a.query("SHOW wal_keep_size"))
                .as("the local configuration cannot override wal_keep_size")
                .isEqualTo("128MB");

        a.sql("CREATE TABLE t AS SELECT 1 AS x");
        cloneAndStart(a, b);
        awaitReplayed(a, b);
        assertThat(b.query("SELECT count(*) FROM t")).isEqualTo("1");
        PostgresView standby = b.view();
        assertThat(standby.role()).contains(Role.REPLICA);
        assertThat(standby.standbySignal()).isTrue();
        assertThat(standby.upstream()).contains(a.upstream());
        assertThat(standby.systemId()).isEqualTo(view.systemId());
        assertThat(a.view().replicas()).hasSize(1);
        assertThat(a.view().replicas().get(0).applicationName()).isEqualTo("b");
        assertThat(a.view().slots())
                .hasSize(1)
                .allMatch(
                        slot -> slot.active() && slot.physical() && slot.name().equals("b"));
        assertThat(b.postgres.compareWith(PostgresSettings.NONE, a.upstream(), LONG))
                .isEqualTo(Divergence.NONE);

        promoteAndDiverge();
        rewindAndRejoin();
    }

    /** Promotes the standby while the old primary continues to write, so that their timelines diverge. */
    private void promoteAndDiverge() throws Exception {
        assertThat(b.postgres.isPromotionRequested()).isFalse();
        b.postgres.promote(new Timeline(1), LONG);
        b.postgres.promote(new Timeline(1), LONG);
        try (PgPostgres next = new PgPostgres(b.config)) {
            assertThat(next.isPromotionRequested())
                    .as("a restarted agent knows of the promotion request")
                    .isTrue();
        }
        PostgresView view = b.view();
        assertThat(b.postgres.isPromotionRequested())
                .as("the request is cleared once the server is seen as primary")
                .isFalse();
        assertThat(view.role()).contains(Role.PRIMARY);
        assertThat(view.standbySignal()).isFalse();
        assertThat(view.wal().timeline()).contains(new Timeline(2));
        assertThat(view.history()).hasSize(1);
        assertThat(view.history().get(0).timeline()).isEqualTo(new Timeline(1));
        a.sql("INSERT INTO t VALUES (666)");
        b.sql("INSERT INTO t VALUES (2)");
        a.postgres.stop(StopMode.FAST, LONG);
        a.postgres.stop(StopMode.FAST, LONG);
        assertThat(a.view().process()).isEqualTo(Process.STOPPED);
        assertThat(a.serverProcesses()).isEmpty();
    }

    private void rewindAndRejoin() throws Exception {
        assertThat(a.postgres.compareWith(PostgresSettings.NONE, b.upstream(), LONG))
                .isEqualTo(Divergence.DIVERGED);
        b.createSlotFor(a);
        a.postgres.rewindFrom(PostgresSettings.NONE, b.upstream(), LONG);
        assertThat(a.view().standbySignal()).isTrue();
        a.postgres.startReplica(PostgresSettings.NONE, Optional.of(b.upstream()), LONG);
        await("streaming again", () -> a.view().isStreaming());
        awaitReplayed(b, a);
        assertThat(a.query("SELECT string_agg(x::text, ',' ORDER BY x) FROM t")).isEqualTo("1,2");
        assertThat(a.query("SHOW port"))
                .isEqualTo(Integer.toString(a.config.network().port()));
        assertThat(a.postgres.compareWith(PostgresSettings.NONE, b.upstream(), LONG))
                .isEqualTo(Divergence.NONE);
        a.postgres.follow(PostgresSettings.NONE, Optional.empty(), LONG);
        await(
                "the history of a replica that does not stream",
                () -> !a.view().history().isEmpty());
        assertThat(a.view().history()).isEqualTo(b.view().history());
        a.postgres.follow(PostgresSettings.NONE, Optional.of(b.upstream()), LONG);
        await("streaming once more", () -> a.view().isStreaming());
    }

    private static PostgresSettings with(String key, Object value) {
        return new PostgresSettings(new TreeMap<>(), Map.of(key, value), List.of());
    }

    /** Replaces pg_basebackup with a script that fails on the first call and leaves a partly copied tablespace. */
    private Map<String, String> baseBackupFailingOnce(Path tablespace) throws Exception {
        Path real = PgFixture.PROGRAMS.find("pg_basebackup");
        Path script = tempDir.resolve("breaks_once");
        Files.writeString(script, """
                #!/bin/sh
                if [ "$1" != --version ] && [ ! -e "$0.tried" ]; then
                    mkdir -p '%1$s/PG_1_2' && touch '%1$s/PG_1_2/half' "$0.tried"
                    exit 1
                fi
                exec '%2$s' "$@"
                """.formatted(tablespace, real));
        Files.setPosixFilePermissions(script, PosixFilePermissions.fromString("rwx------"));
        return Map.of("pg_basebackup", script.toString());
    }

    @Test
    void programsGetTheConfiguredOptionsAndAStartContinuesAfterItsTimeout() throws Exception {
        PgConfig.Authentication users = PgFixture.USERS;
        PgConfig.Credentials kerberos = new PgConfig.Credentials(
                users.replication().username(),
                users.replication().password(),
                Map.of("krbsrvname", "pg", "sslpassword", "s"));
        PgConfig config = PgFixture.config(
                tempDir.resolve("c"),
                "c",
                FreePorts.take(),
                new PgConfig.Authentication(users.superuser(), kerberos, users.rewind()));
        a.primary();
        Path space = Files.createDirectory(tempDir.resolve("space"));
        a.sql("CREATE TABLESPACE space LOCATION '" + space + "'");
        Path copied = tempDir.resolve("space-of-c");
        try (PgFixture c = new PgFixture(PgFixture.withPrograms(config, baseBackupFailingOnce(copied)))) {
            a.createSlotFor(c);
            List<Object> options = List.of(
                    Map.of("label", "our own"),
                    "no-estimate-size",
                    "pgdata=" + tempDir.resolve("elsewhere"),
                    Map.of("tablespace-mapping", space + "=" + copied));
            c.postgres.cloneFrom(with("basebackup", options), Optional.of(a.upstream()), LONG);
            assertThat(copied.resolve("PG_1_2"))
                    .as("the tablespace files of the failed attempt")
                    .doesNotExist();
            assertThat(c.dataDir().resolve("backup_label")).content().contains("LABEL: our own\n");
            assertThat(c.postgres.isCopied())
                    .as("a base backup counts as a copy, so it cannot claim a leader key with its name")
                    .isTrue();
            assertThat(a.postgres.isCopied()).isFalse();

            try {
                c.postgres.startReplica(PostgresSettings.NONE, Optional.of(a.upstream()), Duration.ZERO);
            } catch (PostgresException late) {
                assertThat(late).hasMessageContaining("did not accept connections in time");
            }
            await("streaming", () -> c.view().isStreaming());
            assertThat(c.query("SELECT conninfo FROM pg_stat_wal_receiver")).contains(" krbsrvname=pg ");

            c.postgres.promote(new Timeline(1), LONG);
            a.postgres.stop(StopMode.FAST, LONG);
            assertThatThrownBy(() -> a.postgres.rewindFrom(with("rewind", List.of("no-such")), c.upstream(), LONG))
                    .hasMessageContaining("unrecognized option")
                    .hasMessageContaining("no-such");
        }
    }

    @Test
    void aCleanlyStoppedPrimaryWithACaughtUpStandbyHasNotDiverged() throws Exception {
        a.primary();
        cloneAndStart(a, b);
        a.postgres.stop(StopMode.FAST, LONG);
        b.postgres.promote(new Timeline(1), LONG);
        assertThat(a.postgres.compareWith(PostgresSettings.NONE, b.upstream(), LONG))
                .isEqualTo(Divergence.NONE);
        b.createSlotFor(a);
        a.postgres.startReplica(PostgresSettings.NONE, Optional.of(b.upstream()), LONG);
        await("streaming without a rewind", () -> a.view().isStreaming());
        assertThat(a.view().wal().timeline()).contains(new Timeline(2));
    }

    @Test
    void aCrashedPrimaryIsComparedAndRewound() throws Exception {
        a.primary();
        cloneAndStart(a, b);
        a.sql("CREATE TABLE t AS SELECT 1 AS x");
        awaitReplayed(a, b);
        b.postgres.promote(new Timeline(1), LONG);
        a.sql("INSERT INTO t VALUES (666)");
        signal("KILL", a.postmasterPid());
        await("all server processes have exited", () -> a.serverProcesses().isEmpty());
        assertThat(a.postgres.compareWith(PostgresSettings.NONE, b.upstream(), LONG))
                .isEqualTo(Divergence.DIVERGED);
        b.createSlotFor(a);
        a.postgres.rewindFrom(PostgresSettings.NONE, b.upstream(), LONG);
        a.postgres.startReplica(PostgresSettings.NONE, Optional.of(b.upstream()), LONG);
        await("streaming", () -> a.view().isStreaming());
        assertThat(a.query("SELECT count(*) FROM t")).isEqualTo("1");
    }

    /**
     * PostgreSQL must start even if a stale socket lock file names a PID that another process now has. This happens in
     * a restarted container after pg_rewind has removed postmaster.pid.
     */
    @Test
    void aSocketLockWithAReusedPidDoesNotPreventAStart(@TempDir Path tempDir) throws Exception {
        int port = FreePorts.take();
        PgConfig config =
                PgFixture.withSocket(PgFixture.config(tempDir.resolve("n"), "n", port, PgFixture.USERS), tempDir);
        var other = new ProcessBuilder("sleep", "600").start();
        try (PgFixture node = new PgFixture(config)) {
            node.primary();
            Path lock = tempDir.resolve(".s.PGSQL." + port + ".lock");
            String content = Files.readString(lock);
            node.postgres.stop(StopMode.FAST, LONG);
            Files.writeString(lock, content.replaceFirst("[0-9]+", Long.toString(other.pid())));

            node.postgres.startPrimary(PostgresSettings.NONE, LONG);

            assertThat(node.view().isPrimary()).isTrue();
        } finally {
            other.destroyForcibly();
        }
    }

    @Test
    void theViewShowsANewCheckpointImmediately() throws Exception {
        a.primary();
        for (int round = 0; round < 3; round++) {
            var before = a.view().control().orElseThrow().checkpoint();
            a.postgres.checkpoint(LONG);
            assertThat(a.view().control().orElseThrow().checkpoint()).isNotEqualTo(before);
        }
    }

    @Test
    void aCheckpointMayTakeLongerThanTheTimeoutsOfTheSuperuser() throws Exception {
        a.primary();
        long checkpointer =
                Long.parseLong(a.query("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"));
        // transaction_timeout exists since PostgreSQL 17.
        a.sql(a.query("""
                SELECT string_agg(format('ALTER ROLE CURRENT_USER SET %s = 1000', name), ';') FROM pg_settings
                WHERE name IN ('statement_timeout', 'transaction_timeout')"""));
        PgFixture.signal("STOP", checkpointer);
        java.lang.Process resume = new ProcessBuilder("sh", "-c", "sleep 3; kill -CONT " + checkpointer).start();
        try {
            assertThatCode(() -> a.postgres.checkpoint(LONG)).doesNotThrowAnyException();
        } finally {
            resume.waitFor();
        }
    }

    @Test
    void aStandbyWithoutUpstreamReportsTheReplayedTimelineNotThatOfPgControl() throws Exception {
        a.primary();
        a.postgres.stop(StopMode.FAST, LONG);
        a.postgres.startReplica(PostgresSettings.NONE, Optional.empty(), LONG);
        a.postgres.promote(new Timeline(1), LONG);
        a.postgres.checkpoint(LONG);
        cloneAndStart(a, b);
        // Switch the timeline again. Standby b follows by streaming, but makes no restartpoint on the new timeline.
        a.postgres.stop(StopMode.FAST, LONG);
        a.postgres.startReplica(PostgresSettings.NONE, Optional.empty(), LONG);
        a.postgres.promote(new Timeline(1), LONG);
        a.sql("CREATE TABLE t AS SELECT 1 AS x");
        awaitReplayed(a, b);
        a.postgres.stop(StopMode.IMMEDIATE, LONG);
        await("streaming has stopped", () -> !b.view().isStreaming());
        // Poll, because the adapter falls back to the older timeline in pg_control if its replication connection gets
        // no response within two seconds.
        await("the third timeline", () -> b.view().wal().timeline().equals(Optional.of(new Timeline(3))));
    }

    /**
     * Other nodes were promoted to timelines 2 and 3 and then failed, so their history files are unavailable. Node b
     * must still skip those numbers and promote to timeline 4.
     */
    @Test
    void promotionSkipsTimelinesThatOtherNodesUsed() throws Exception {
        a.primary();
        a.sql("CREATE TABLE t AS SELECT 1 AS x");
        cloneAndStart(a, b);
        awaitReplayed(a, b);
        anAbortedPromotionDoesNotPreventAStandbyStart();

        a.postgres.stop(StopMode.FAST, LONG);
        b.postgres.promote(new Timeline(4), LONG);
        assertThat(b.view().wal().timeline()).contains(new Timeline(4));
        b.sql("INSERT INTO t VALUES (2)");

        b.createSlotFor(a);
        for (int start = 0; start < 2; start++) {
            a.postgres.startReplica(PostgresSettings.NONE, Optional.of(b.upstream()), LONG);
            await("streaming", () -> a.view().isStreaming());
            awaitReplayed(b, a);
            assertThat(a.query("SELECT count(*) FROM t")).isEqualTo("2");
            a.postgres.stop(StopMode.FAST, LONG);
        }
    }

    private void anAbortedPromotionDoesNotPreventAStandbyStart() throws Exception {
        new SkippedTimelines(b.dataDir()).skip(new TreeSet<>(Set.of(2L, 3L)));
        assertThat(b.dataDir().resolve("pg_wal/00000003.history")).exists();
        b.postgres.stop(StopMode.FAST, LONG);
        b.postgres.startReplica(PostgresSettings.NONE, Optional.of(a.upstream()), LONG);
        await("streaming", () -> b.view().isStreaming());
        assertThat(b.dataDir().resolve("pg_wal/00000002.history")).doesNotExist();
    }

    /**
     * A manually taken base backup has no {@code standby.signal}. Crash recovery in single-user mode could not make it
     * consistent, so it must be started as a standby.
     */
    @Test
    void aBaseBackupWithABackupLabelStartsAsAStandby() throws Exception {
        a.primary();
        a.createSlotFor(b);
        takeManualBaseBackup(a, b);
        assertThat(b.view().standbySignal()).isFalse();

        b.postgres.recoverCrashIfNeeded(PostgresSettings.NONE, LONG);

        assertThat(b.view().standbySignal()).isTrue();
        b.postgres.startReplica(PostgresSettings.NONE, Optional.of(a.upstream()), LONG);
        await("streaming", () -> b.view().isStreaming());
    }

    @Test
    void aCrashedStandbyIsRewound() throws Exception {
        a.primary();
        cloneAndStart(a, b);
        a.sql("CREATE TABLE t AS SELECT 1 AS x");
        awaitReplayed(a, b);
        signal("KILL", b.postmasterPid());
        await("all server processes have exited", () -> b.serverProcesses().isEmpty());
        assertThat(b.view().control().orElseThrow().state()).isEqualTo("in archive recovery");
        // Move node a to a new timeline; otherwise pg_rewind would have nothing to do.
        a.postgres.stop(StopMode.FAST, LONG);
        a.postgres.startReplica(PostgresSettings.NONE, Optional.empty(), LONG);
        a.postgres.promote(new Timeline(1), LONG);
        a.postgres.checkpoint(LONG);
        b.postgres.rewindFrom(PostgresSettings.NONE, a.upstream(), LONG);
        b.postgres.startReplica(PostgresSettings.NONE, Optional.of(a.upstream()), LONG);
        await("streaming", () -> b.view().isStreaming());
    }

    @Test
    void aStandbyChangesItsUpstreamWithoutARestart() throws Exception {
        a.primary();
        cloneAndStart(a, b);
        Optional<String> postmaster = b.view().postmasterId();
        Upstream renamed =
                new Upstream(a.upstream().name(), "localhost", a.upstream().port(), "postgres");
        b.postgres.follow(PostgresSettings.NONE, Optional.of(renamed), LONG);
        await("the standby uses the new host name", () -> b.view().upstream().equals(Optional.of(renamed)));
        await("streaming", () -> b.view().isStreaming());
        b.postgres.follow(PostgresSettings.NONE, Optional.empty(), LONG);
        await(
                "the standby has no upstream",
                () -> b.view().upstream().isEmpty() && !b.view().isStreaming());
        assertThat(b.view().postmasterId()).isEqualTo(postmaster);
    }

    @Test
    void reportsAKilledPostmasterAndRunsCrashRecovery() throws Exception {
        a.primary();
        a.sql("CREATE TABLE t AS SELECT 1 AS x");
        CountDownLatch hint = new CountDownLatch(1);
        a.postgres.onExit(hint::countDown);
        signal("KILL", a.postmasterPid());
        assertThat(hint.await(60, TimeUnit.SECONDS)).isTrue();
        await("all server processes have exited", () -> a.serverProcesses().isEmpty());
        PostgresView view = a.view();
        assertThat(view.process()).isEqualTo(Process.STOPPED);
        assertThat(view.control().orElseThrow().crashedAsPrimary()).isTrue();

        a.postgres.recoverCrash(LONG);
        a.postgres.recoverCrash(LONG);
        assertThat(a.view().control().orElseThrow().cleanlyShutDown()).isTrue();
        assertThat(a.serverProcesses()).isEmpty();
        a.postgres.startPrimary(PostgresSettings.NONE, LONG);
        assertThat(a.query("SELECT x FROM t")).isEqualTo("1");
    }

    @RepeatedTest(5)
    void orphansOfAKilledPostmasterDoNotOutliveIt() throws Exception {
        a.primary();
        long backend;
        try (Connection connection = a.connect();
                Statement statement = connection.createStatement()) {
            backend = Long.parseLong(LocalSql.text(statement, "SELECT pg_backend_pid()"));
            signal("STOP", backend);
            signal("KILL", a.postmasterPid());
            await("all server processes have exited", () -> a.serverProcesses().isEmpty());
        }
        // Poll, because a killed process loses its working directory shortly before Linux reports it as dead.
        await(
                "the backend is dead",
                () -> ProcFs.stat(backend).filter(ProcFs.Stat::isAlive).isEmpty());
        a.postgres.startPrimary(PostgresSettings.NONE, LONG);
        assertThat(a.view().isPrimary()).isTrue();
    }

    @Test
    void adoptsARunningPostmaster() throws Exception {
        a.primary();
        try (PgPostgres second = new PgPostgres(a.config)) {
            PostgresView view = PgFixture.observe(second);
            assertThat(view.isPrimary()).isTrue();
            assertThat(view.postmasterId()).isEqualTo(a.view().postmasterId());
            assertThat(view.configuration()).isEmpty();
            second.startPrimary(PostgresSettings.NONE, LONG);
            CountDownLatch hint = new CountDownLatch(1);
            second.onExit(hint::countDown);
            second.stop(StopMode.FAST, LONG);
            assertThat(hint.await(60, TimeUnit.SECONDS)).isTrue();
            assertThat(PgFixture.observe(second).process()).isEqualTo(Process.STOPPED);
            assertThat(PgFixture.observe(second).control().orElseThrow().state())
                    .isEqualTo("shut down");
        }
    }

    @Test
    void stopsAHungServer() throws Exception {
        a.primary();
        signal("STOP", a.postmasterPid());
        assertThatThrownBy(() -> a.postgres.stop(StopMode.FAST, Duration.ofSeconds(1)))
                .isInstanceOf(PostgresException.class);
        PostgresView view = a.postgres.observe(Duration.ofSeconds(1));
        assertThat(view.process()).isNotEqualTo(Process.STOPPED);
        assertThat(view.role()).isEmpty();
        assertThat(view.error()).isPresent();
        a.postgres.stop(StopMode.IMMEDIATE, LONG);
        assertThat(a.serverProcesses()).isEmpty();
    }

    @Test
    void anInterruptCancelsACloneAndKillsPgBasebackup() throws Exception {
        a.primary();
        signal("STOP", a.postmasterPid());
        Thread thread = new Thread(() -> {
            try {
                b.postgres.cloneFrom(PostgresSettings.NONE, Optional.of(a.upstream()), LONG);
            } catch (PostgresException | InterruptedException expected) {
                Thread.currentThread().interrupt();
            }
        });
        thread.start();
        await("the clone has begun", () -> b.view().dataDir() != DataDir.PRESENT && baseBackupsInto(b.dataDir()) > 0);
        thread.interrupt();
        thread.join(LONG.toMillis());
        assertThat(thread.isAlive()).isFalse();
        assertThat(baseBackupsInto(b.dataDir())).isZero();
        signal("CONT", a.postmasterPid());
    }

    /**
     * Counts the pg_basebackup processes that write to this directory; other tests may run pg_basebackup concurrently.
     */
    private static long baseBackupsInto(Path dataDir) {
        return ProcFs.all().stream()
                .filter(stat -> stat.name().equals("pg_basebackup")
                        && ProcFs.title(stat.pid()).contains(dataDir.toString()))
                .count();
    }

    @Test
    void initdbAndCloneRequireAnEmptyOrUnfinishedDataDirectory() throws Exception {
        Files.createDirectories(a.dataDir());
        Path precious = Files.writeString(a.dataDir().resolve("precious"), "data");
        assertThat(a.view().dataDir()).isEqualTo(DataDir.INVALID);
        assertThatThrownBy(() -> a.postgres.initialize(PostgresSettings.NONE, LONG))
                .isInstanceOf(PostgresException.class);
        assertThatThrownBy(() -> a.postgres.cloneFrom(PostgresSettings.NONE, Optional.of(b.upstream()), LONG))
                .isInstanceOf(PostgresException.class);
        assertThat(precious).exists();
        Files.delete(precious);

        b.primary();
        assertThatThrownBy(() -> b.postgres.initialize(PostgresSettings.NONE, LONG))
                .isInstanceOf(PostgresException.class);
        b.postgres.stop(StopMode.FAST, LONG);
        assertThatThrownBy(() -> b.postgres.initialize(PostgresSettings.NONE, LONG))
                .isInstanceOf(PostgresException.class);
        b.postgres.setAside();
        assertThat(b.view().dataDir()).isEqualTo(DataDir.EMPTY);
        assertThat(b.dataDir().resolveSibling("data.failed").resolve("PG_VERSION"))
                .exists();

        // If the source is unreachable, the data directory must be left in a state that allows another attempt.
        assertThatThrownBy(() ->
                        a.postgres.cloneFrom(PostgresSettings.NONE, Optional.of(b.upstream()), Duration.ofSeconds(4)))
                .isInstanceOf(PostgresException.class);
        assertThat(a.view().dataDir()).isIn(DataDir.EMPTY, DataDir.UNFINISHED);
        Files.writeString(a.dataDir().resolve("half"), "of something");
        assertThat(a.view().dataDir()).isEqualTo(DataDir.UNFINISHED);
        a.primary();
        assertThat(a.view().isPrimary()).isTrue();
        assertThat(a.dataDir().resolve("half")).doesNotExist();
    }

    @Test
    void aDatabaseRestoredAfterAFailedCloneSurvivesTheNextAttempt() throws Exception {
        a.primary();
        a.postgres.stop(StopMode.FAST, LONG);
        Path unfinished = StateEntry.UNFINISHED.in(a.config.directories().stateDir());
        Path home = a.dataDir().getParent();
        Files.writeString(unfinished, a.dataDir() + "\n");
        Files.setPosixFilePermissions(home, PosixFilePermissions.fromString("r-x------"));
        try {
            assertThatThrownBy(() -> a.postgres.cloneFrom(
                            PostgresSettings.NONE, Optional.of(b.upstream()), Duration.ofSeconds(4)))
                    .isInstanceOf(PostgresException.class);
        } finally {
            Files.setPosixFilePermissions(home, PosixFilePermissions.fromString("rwx------"));
        }
        assertThat(a.dataDir().resolve("PG_VERSION")).exists();
        assertThat(a.dataDir().resolve("global/pg_control")).exists();
        a.postgres.startPrimary(PostgresSettings.NONE, LONG);
        assertThat(unfinished).doesNotExist();
    }

    @Test
    void anInterruptedCloneIsReplacedOnlyFromTheSameCluster() throws Exception {
        a.primary();
        b.primary();
        b.postgres.stop(StopMode.FAST, LONG);
        b.postgres.keepDataForClone();
        assertThat(b.view().error().orElse("")).contains("cloning into the data directory");
        assertThatThrownBy(() -> b.postgres.initialize(PostgresSettings.NONE, LONG))
                .hasMessageContaining("cannot bootstrap a new cluster");
        assertThatThrownBy(() -> b.postgres.cloneFrom(PostgresSettings.NONE, Optional.of(a.upstream()), LONG))
                .hasMessageContaining("system identifier");
        assertThat(b.dataDir().resolve("global/pg_control")).exists();
    }

    @Test
    void slotsAreCreatedAdvancedAndDropped() throws Exception {
        PostgresSettings settings =
                new PostgresSettings(new TreeMap<>(Map.of("wal_level", "logical")), Map.of(), List.of());
        a.postgres.initialize(settings, LONG);
        a.postgres.startPrimary(settings, LONG);
        a.postgres.syncSlots(new SlotPlan(List.of("one", "two"), List.of(), new TreeMap<>()), LONG);
        a.postgres.syncSlots(new SlotPlan(List.of("one", "two"), List.of(), new TreeMap<>()), LONG);
        assertThat(a.view().slots()).hasSize(2).allMatch(slot -> slot.restartLsn()
                .isPresent());
        a.sql("SELECT pg_create_logical_replication_slot('events', 'pgoutput')");
        assertThat(a.view().slots())
                .filteredOn(slot -> slot.name().equals("events"))
                .extracting(PostgresView.Slot::logical)
                .containsExactly(Optional.of(new PostgresView.Logical("postgres", "pgoutput", false, false)));
        a.sql("SELECT pg_switch_wal()");
        Lsn target = a.view().wal().position().orElseThrow();
        a.postgres.syncSlots(
                new SlotPlan(List.of(), List.of("two", "none", "events"), new TreeMap<>(Map.of("one", target))), LONG);
        assertThat(a.view().slots()).singleElement().satisfies(slot -> {
            assertThat(slot.name()).isEqualTo("one");
            assertThat(slot.restartLsn()).contains(target);
        });
    }

    @Test
    void reportsWhichUserFailedAuthentication() throws Exception {
        a.primary();
        a.sql("ALTER ROLE postgres PASSWORD 'another'");
        try (PgPostgres second = new PgPostgres(a.config)) {
            PostgresView view = PgFixture.observe(second);
            assertThat(view.process()).isEqualTo(Process.RUNNING);
            assertThat(view.rejectsAgent()).isTrue();
            assertThat(view.error().orElseThrow()).contains("postgresql.authentication.superuser");
        }
    }

    @Test
    void startPromotionAndStopWorkWithAWrongSuperuserPassword() throws Exception {
        a.primary();
        a.sql("ALTER ROLE postgres PASSWORD 'another'");
        a.postgres.stop(StopMode.FAST, LONG);

        a.postgres.startReplica(PostgresSettings.NONE, Optional.empty(), LONG);
        assertThat(a.view().rejectsAgent()).isTrue();
        assertThat(a.view().isReplica())
                .as("the role is read over a replication connection")
                .isTrue();
        assertThat(a.view().sync().abstains()).isTrue();
        a.postgres.promote(new Timeline(2), LONG);
        a.postgres.checkpoint(LONG);
        a.postgres.stop(StopMode.FAST, LONG);
        a.postgres.startPrimary(PostgresSettings.NONE, LONG);
        assertThat(a.view().isPrimary()).isTrue();
        assertThat(a.view().wal().timeline()).contains(new Timeline(2));
        assertThat(a.view().error().orElseThrow()).contains("postgresql.authentication.superuser");

        a.postgres.reconfigure(PgFixture.withPasswords(a.config, "another"));
        assertThat(a.view().probe()).isEqualTo(PostgresView.Probe.ANSWERED);
    }

    @Test
    void theHeartbeatConnectionSurvivesASlowAnswer() throws Exception {
        a.primary();
        String heartbeat = "SELECT pid FROM pg_stat_activity WHERE application_name = 'Patroni heartbeat'";
        String backend = a.query(heartbeat);
        assertThat(new ProcessBuilder("kill", "-STOP", backend).start().waitFor())
                .isZero();
        try {
            assertThat(a.postgres.observe(Duration.ofMillis(300)).probe()).isEqualTo(PostgresView.Probe.NO_ANSWER);
        } finally {
            assertThat(new ProcessBuilder("kill", "-CONT", backend).start().waitFor())
                    .isZero();
        }
        assertThat(a.view().isPrimary()).isTrue();
        assertThat(a.query(heartbeat)).isEqualTo(backend);
    }

    @Test
    void passwordsAreRotatedWithoutARestart() throws Exception {
        a.primary();
        cloneAndStart(a, b);
        String heartbeat = "SELECT pid FROM pg_stat_activity WHERE application_name = 'Patroni heartbeat'";
        String before = a.query(heartbeat);
        a.postgres.reconfigure(PgFixture.withPasswords(a.config, "not yet"));
        assertThat(a.view().isPrimary())
                .as("the existing connection stays in use")
                .isTrue();
        assertThat(a.query(heartbeat)).isEqualTo(before);

        a.sql("ALTER ROLE replicator PASSWORD 'new'");
        a.sql("ALTER ROLE postgres PASSWORD 'new'");
        a.postgres.reconfigure(PgFixture.withPasswords(a.config, "new"));
        assertThat(a.view().isPrimary()).isTrue();
        a.postgres.checkpoint(LONG);
        b.postgres.reconfigure(PgFixture.withPasswords(b.config, "new"));
        b.postgres.applyConfiguration(PostgresSettings.NONE, LONG);
        assertThat(b.config.directories().pgpass()).content().contains(":replicator:new\n");
        assertThat(b.postgres.compareWith(PostgresSettings.NONE, a.upstream(), LONG))
                .isEqualTo(Divergence.NONE);
    }

    private static PostgresSettings withAuthMethod(String method) {
        return new PostgresSettings(
                new TreeMap<>(),
                Map.of(),
                List.of("host all all 127.0.0.1/32 " + method, "host replication all 127.0.0.1/32 " + method));
    }

    @Test
    void aProgramThatTookThePortOfPostgresqlGetsNoPassword() throws Exception {
        a.primary();
        a.postgres.stop(StopMode.FAST, LONG);
        assertThat(passwordSentToAnImpostor()).isEmpty();
        a.postgres.startPrimary(withAuthMethod("password"), LONG);
        assertThat(a.view().isPrimary()).as("the agent can authenticate").isTrue();
        a.postgres.stop(StopMode.FAST, LONG);
        assertThat(passwordSentToAnImpostor()).contains("super: 'secret'");
    }

    private String passwordSentToAnImpostor() throws Exception {
        try (ServerSocket impostor = new ServerSocket(a.config.network().port(), 5, InetAddress.getLoopbackAddress())) {
            CompletableFuture<String> received =
                    CompletableFuture.supplyAsync(() -> ConnectionsTest.requestCleartextPassword(impostor));
            Connections connections = new Connections(a.config, new PgPass(a.config.directories(), PgFixture.USERS));
            assertThatThrownBy(() -> connections.local("test", Deadline.in(LONG)))
                    .isInstanceOf(SQLException.class);
            return received.get(LONG.toSeconds(), TimeUnit.SECONDS);
        }
    }

    private static void applyAndAwait(PgFixture node, PostgresSettings settings) throws Exception {
        String before = node.query("SELECT pg_conf_load_time()");
        node.postgres.applyConfiguration(settings, LONG);
        await("reloaded", () -> !node.query("SELECT pg_conf_load_time()").equals(before));
    }

    @Test
    void aStandbyKeepsStreamingAfterTheAuthMethodChanges() throws Exception {
        a.primary();
        cloneAndStart(a, b);
        boolean refuses = PgVersions.REQUIRE_AUTH.isIn(PgVersions.ofDataDirectory(b.dataDir()));
        for (String method : List.of("md5", "password", "md5")) {
            applyAndAwait(a, withAuthMethod(method));
            applyAndAwait(b, withAuthMethod(method));
            await("the WAL receiver's conninfo suits the method " + method, () -> {
                String used = b.query("SELECT conninfo FROM pg_stat_wal_receiver WHERE status = 'streaming'");
                return used != null && used.contains("require_auth=!password") == (refuses && method.equals("md5"));
            });
            assertThat(b.postgres.compareWith(withAuthMethod(method), a.upstream(), LONG))
                    .isEqualTo(Divergence.NONE);
        }
    }

    @Test
    void aReusedPostmasterPidDoesNotPreventAStart() throws Exception {
        a.primary();
        a.postgres.stop(StopMode.IMMEDIATE, LONG);
        java.lang.Process other = new ProcessBuilder("sleep", "600").start();
        try {
            String lock = other.pid() + "\n" + a.dataDir() + "\n1\n"
                    + a.config.network().port() + "\n\n127.0.0.1\n\n\n";
            Files.writeString(a.dataDir().resolve("postmaster.pid"), lock);
            assertThat(a.view().process()).isEqualTo(Process.STOPPED);
            a.postgres.startPrimary(PostgresSettings.NONE, LONG);
            assertThat(a.view().isPrimary()).isTrue();
            assertThat(other.isAlive()).isTrue();
        } finally {
            other.destroyForcibly().waitFor();
        }
    }
}
