package org.pgregent.pg;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.pgregent.pg.PgFixture.LONG;
import static org.pgregent.pg.PgFixture.await;
import static org.pgregent.pg.PgFixture.signal;

import java.nio.file.Path;
import java.sql.Connection;
import java.sql.Statement;
import java.time.Duration;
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
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.pg.process.PgVersions;

/** Tests promotion and status reporting of a standby whose WAL replay is slow, stuck or paused. */
@Tag("versions")
class ReplayIT {

    private static final Duration STALL_TIMEOUT = Duration.ofSeconds(10);

    @TempDir
    Path tempDir;

    private PgFixture a;
    private PgFixture b;

    @BeforeEach
    void makeNodes() throws Exception {
        a = new PgFixture(tempDir, "a").primary();
        b = new PgFixture(tempDir, "b");
        a.createSlotFor(b);
        b.postgres.cloneFrom(PostgresSettings.NONE, Optional.of(a.upstream()), LONG);
        b.postgres.startReplica(PostgresSettings.NONE, Optional.of(a.upstream()), LONG);
        await("streaming", () -> b.view().isStreaming());
    }

    @AfterEach
    void removeNodes() throws Exception {
        b.close();
        a.close();
    }

    @Test
    void promotionWaitsWhileReplayMakesProgress() throws Exception {
        b.postgres.stop(StopMode.FAST, LONG);
        for (int i = 0; i < 12; i++) {
            a.sql("CREATE TABLE t" + i + " ()");
            a.sql("SELECT pg_switch_wal()");
        }
        a.postgres.stop(StopMode.IMMEDIATE, LONG);
        Path archive = a.dataDir().resolve("pg_wal");
        Map<String, Object> slowRestore = Map.of("restore_command", "cp " + archive + "/%f %p && sleep 2");
        b.postgres.startReplica(
                new PostgresSettings(new TreeMap<>(), Map.of("recovery_conf", slowRestore), List.of()),
                Optional.empty(),
                LONG);
        long began = System.nanoTime();

        // Replay takes 2 s per WAL file and over 20 s in all. So the promotion succeeds only if this 10 s timeout
        // restarts whenever replay makes progress.
        Duration stallTimeout = Duration.ofSeconds(10);
        b.postgres.promote(new Timeline(1), stallTimeout);

        assertThat(Duration.ofNanos(System.nanoTime() - began)).isGreaterThan(stallTimeout);
        assertThat(b.query("SELECT to_regclass('t11')")).isEqualTo("t11");
    }

    @Test
    void promotionEndsACursorThatPinsAPageWhichReplayMustClean() throws Exception {
        b.sql("ALTER SYSTEM SET max_standby_streaming_delay = -1");
        b.sql("SELECT pg_reload_conf()");
        a.sql("CREATE TABLE t WITH (autovacuum_enabled = off) AS SELECT generate_series(1, 100) AS x");
        a.sql("DELETE FROM t WHERE x > 50");
        a.sql("CREATE TABLE deleted ()");
        await("the deletion is replayed", () -> b.query("SELECT to_regclass('deleted')") != null);
        try (Connection reader = b.connect();
                Statement cursor = reader.createStatement()) {
            cursor.execute("BEGIN; DECLARE c CURSOR FOR TABLE t; FETCH c");
            a.sql("VACUUM t");
            String waiting = "SELECT count(*) FROM pg_stat_activity WHERE"
                    + " backend_type = 'startup' AND wait_event LIKE 'Buffer%'";
            await("replay waits for the pin", () -> b.query(waiting).equals("1"));
            a.postgres.stop(StopMode.IMMEDIATE, LONG);

            b.postgres.promote(new Timeline(1), STALL_TIMEOUT);
        }
        assertThat(b.query("SELECT pg_is_in_recovery()")).isEqualTo("f");
    }

    @Test
    void promotionFailsIfReplayIsStuck() throws Exception {
        long replay = Long.parseLong(b.query("SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'"));
        signal("STOP", replay);
        assertThatThrownBy(() -> b.postgres.promote(new Timeline(1), STALL_TIMEOUT))
                .hasMessageContaining("replay has been stuck at 0/")
                .hasMessageContaining("for 10 s (primary_start_timeout)");
        signal("CONT", replay);
    }

    @Test
    void distinguishesAPauseForInsufficientParametersFromAManualPause() throws Exception {
        b.sql("SELECT pg_wal_replay_pause()");
        assertThat(b.view().wal().replayPaused()).isTrue();
        assertThat(b.view().wal().insufficientSettings()).isEmpty();
        b.sql("SELECT pg_wal_replay_resume()");

        a.postgres.stop(StopMode.FAST, LONG);
        TreeMap<String, String> more = new TreeMap<>(Map.of("max_connections", "150"));
        a.postgres.startPrimary(new PostgresSettings(more, Map.of(), List.of()), LONG);
        if (PgVersions.ofDataDirectory(b.dataDir()) >= 14) {
            await(
                    "replay is paused",
                    () -> b.view().wal().insufficientSettings().equals(Optional.of("max_connections = 150, here 100")));
        } else {
            // PostgreSQL 13 exits instead of pausing replay, and the agent restarts it.
            await("PostgreSQL has exited", () -> b.view().process() == PostgresView.Process.STOPPED);
        }

        b.postgres.stop(StopMode.FAST, LONG);
        b.postgres.startReplica(PostgresSettings.NONE, Optional.of(a.upstream()), LONG);
        a.sql("CREATE TABLE t ()");
        await("replay resumes", () -> b.query("SELECT to_regclass('t')") != null);
        assertThat(b.view().wal().insufficientSettings()).isEmpty();
    }

    /**
     * The standby is promoted while its remaining WAL raises {@code max_connections} above its own value, which makes
     * PostgreSQL exit. The next start must use the higher value, so that a second promotion succeeds without losing
     * data.
     */
    @Test
    void promotionFailsOnceIfReplayNeedsHigherParameters() throws Exception {
        b.postgres.stop(StopMode.FAST, LONG);
        a.sql("SELECT pg_switch_wal()");
        a.postgres.stop(StopMode.FAST, LONG);
        TreeMap<String, String> more = new TreeMap<>(Map.of("max_connections", "150"));
        a.postgres.startPrimary(new PostgresSettings(more, Map.of(), List.of()), LONG);
        a.sql("CREATE TABLE last ()");
        a.postgres.stop(StopMode.IMMEDIATE, LONG);
        Path archive = a.dataDir().resolve("pg_wal");
        Map<String, Object> recoveryConf = Map.of("restore_command", "cp " + archive + "/%f %p");
        PostgresSettings settings =
                new PostgresSettings(new TreeMap<>(), Map.of("recovery_conf", recoveryConf), List.of());

        // Either call may throw: PostgreSQL 13 exits as soon as it replays the higher max_connections, which may be
        // before the promotion.
        assertThatThrownBy(() -> {
                    b.postgres.startReplica(settings, Optional.empty(), LONG);
                    b.postgres.promote(new Timeline(1), LONG);
                })
                .hasMessageMatching("(?s).*PostgreSQL (exited|ended) .*");

        b.postgres.startReplica(settings, Optional.empty(), LONG);
        b.postgres.promote(new Timeline(1), LONG);
        assertThat(b.query("SELECT to_regclass('last')")).isEqualTo("last");
    }
}
