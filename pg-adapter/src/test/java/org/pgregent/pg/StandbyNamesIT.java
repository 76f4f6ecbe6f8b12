package org.pgregent.pg;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.pgregent.pg.PgFixture.LONG;
import static org.pgregent.pg.PgFixture.await;

import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.model.SyncState;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.core.port.PostgresException;

/** Tests the adapter's support for synchronous replication with real PostgreSQL servers. */
@Tag("ci")
@Tag("versions")
@Timeout(600)
class StandbyNamesIT {

    private static final StandbyNames B = StandbyNames.parse("\"node-b\"");

    @TempDir
    Path tempDir;

    private static PostgresSettings managed(StandbyNames names, boolean replace, boolean strict) {
        return PostgresSettings.NONE.with(new PostgresSettings.Synchronous(names, replace, strict));
    }

    @Test
    void managesStandbyNamesClientAccessAndClones() throws Exception {
        try (PgFixture a = new PgFixture(tempDir, "node-a").primary();
                PgFixture b = new PgFixture(tempDir, "node-b")) {
            a.sql("CREATE TABLE t (i int); CREATE ROLE app LOGIN PASSWORD 'app'");
            a.createSlotFor(b);
            standbyNamesTakeEffectLaterThanShown(a);
            commitsAreAcknowledgedByTheStandbyNotByItsBaseBackup(a, b);
            aSuspendedWalSenderMayUseOldStandbyNames(a);
            strictModeRefusesClientsAfterAStart(a, b);
            aRestartedStandbyAbstainsUntilItHasReplayedAll(a, b);

            b.postgres.applyConfiguration(managed(B, true, true), LONG);
            b.postgres.awaitStandbyNames(B, true, LONG);
            b.postgres.promote(new Timeline(2), LONG);
            assertThatThrownBy(() -> logInAsClient(b)).hasMessageContaining("rejects");
        }
    }

    /** PostgreSQL ignores a reload while any configuration file has a syntax error or an unknown parameter. */
    @ParameterizedTest
    @ValueSource(strings = {"work_mem = 'unclosed", "wrok_mem = 1"})
    void anErrorInAManuallyEditedFileDoesNotPreventAPromotionInStrictMode(String wrongLine) throws Exception {
        try (PgFixture a = new PgFixture(tempDir, "node-a").primary()) {
            Path base = a.config.dataDir().resolve("postgresql.base.conf");
            String original = Files.readString(base) + "app.tenant = 'it''s'\n";
            Files.writeString(base, original + "work_mem = '7MB'\n");
            a.postgres.stop(StopMode.FAST, LONG);
            PostgresSettings settings = managed(StandbyNames.NONE, false, true);
            a.postgres.startReplica(settings, Optional.empty(), LONG);
            Files.writeString(base, original + wrongLine + "\n");

            a.postgres.applyConfiguration(managed(B, true, true), LONG);
            a.postgres.awaitStandbyNames(B, true, LONG);
            a.postgres.promote(new Timeline(2), LONG);

            assertThat(a.view().sync().names()).isEqualTo(B);
            assertThat(a.query("SELECT current_setting('work_mem') || current_setting('app.tenant')"))
                    .isEqualTo("7MBit's");
            assertThat(Files.readString(base)).isEqualTo(original + wrongLine + "\n");
            assertThat(a.view().configuration()).isEmpty();
            assertThatThrownBy(() -> a.postgres.applyConfiguration(settings, LONG))
                    .hasMessageContaining("correct the error");

            Files.writeString(base, original + "work_mem = '9MB'\n");
            a.postgres.applyConfiguration(settings, LONG);
            await("the corrected value", () -> a.query("SHOW work_mem").equals("9MB"));
            assertThat(a.view().sync().names()).isEqualTo(B);
            assertThat(a.view().configuration()).isPresent();
        }
    }

    @Test
    void anErrorInAManuallyEditedFileDoesNotPreventAChangeOfTheSynchronousStandby() throws Exception {
        try (PgFixture a = new PgFixture(tempDir, "node-a").primary()) {
            a.postgres.applyConfiguration(managed(StandbyNames.parse("gone"), true, false), LONG);
            Path base = a.dataDir().resolve("postgresql.base.conf");
            Files.writeString(base, Files.readString(base) + "wrok_mem = 1\n");

            a.postgres.applyConfiguration(managed(B, true, false), LONG);

            assertThat(a.view().sync().names()).isEqualTo(B);
        }
    }

    /**
     * If the agent's reload activated the empty value even briefly, the commit would be acknowledged without a standby.
     */
    @Test
    void aPendingAlterSystemIsNotActivatedByAChangeOfTheSynchronousStandby() throws Exception {
        try (PgFixture a = new PgFixture(tempDir, "node-a").primary()) {
            a.postgres.applyConfiguration(managed(B, true, false), LONG);
            a.postgres.awaitStandbyNames(B, true, LONG);
            a.sql("ALTER SYSTEM SET synchronous_standby_names = ''");
            new Thread(new FutureTask<>(() -> a.query("SELECT lo_create(7)"))).start();
            await("a waiting commit", () -> a.view().sync().waitingCommits() == 1);
            StandbyNames both = StandbyNames.parse("2 (\"node-b\",c)");

            a.postgres.applyConfiguration(managed(both, true, false), LONG);
            a.postgres.awaitStandbyNames(both, true, LONG);

            assertThat(a.view().sync().waitingCommits()).isOne();
        }
    }

    /**
     * A commit waits for a lost standby. When another standby that already has the commit becomes synchronous, the
     * agent must make it send a status reply, which releases the commit. The test disables all other causes of such a
     * reply.
     */
    @Test
    void aWaitingCommitIsReleasedByANewStandbyThatHasItAlready() throws Exception {
        try (PgFixture a = new PgFixture(tempDir, "node-a").primary();
                PgFixture b = new PgFixture(tempDir, "node-b")) {
            for (String setting : List.of(
                    "wal_receiver_status_interval = '1h'",
                    "wal_receiver_timeout = 0",
                    "wal_sender_timeout = 0",
                    "autovacuum = off")) {
                a.sql("ALTER SYSTEM SET " + setting);
            }
            a.createSlotFor(b);
            b.postgres.cloneFrom(PostgresSettings.NONE, Optional.of(a.upstream()), LONG);
            b.postgres.startReplica(PostgresSettings.NONE, Optional.of(a.upstream()), LONG);
            StandbyNames gone = StandbyNames.parse("gone");
            a.postgres.applyConfiguration(managed(gone, true, false), LONG);
            a.postgres.awaitStandbyNames(gone, true, LONG);
            long writer = Long.parseLong(
                    a.query("SELECT pid FROM pg_stat_activity WHERE backend_type = 'background writer'"));
            PgFixture.signal("STOP", writer);
            try {
                FutureTask<String> commit = new FutureTask<>(() -> a.query("SELECT lo_create(7)"));
                new Thread(commit).start();
                await("a waiting commit", () -> a.view().sync().waitingCommits() == 1);
                await("the standby has replayed the commit", () -> b.query(
                                "SELECT count(*) FROM pg_largeobject_metadata")
                        .equals("1"));

                a.postgres.applyConfiguration(managed(B, true, false), LONG);
                a.postgres.awaitStandbyNames(B, false, LONG);
                await("the acknowledgement", commit::isDone);
                assertThat(commit.get()).isEqualTo("7");
            } finally {
                PgFixture.signal("CONT", writer);
            }
        }
    }

    /**
     * A standby that cannot determine its timeline must not vote in a leader election. Here it has no WAL receiver, its
     * pg_control may still show the previous timeline, and pg_hba.conf rejects the replication connection that would
     * show the current one.
     */
    @Test
    void aStandbyWithAnUnknownTimelineAbstains() throws Exception {
        try (PgFixture a = new PgFixture(tempDir, "node-a").primary();
                PgFixture b = new PgFixture(tempDir, "node-b")) {
            b.postgres.cloneFrom(PostgresSettings.NONE, Optional.of(a.upstream()), LONG);
            PostgresSettings noReplication =
                    new PostgresSettings(new TreeMap<>(), Map.of("use_slots", false), List.of("host all all all md5"));
            a.postgres.stop(StopMode.FAST, LONG);
            a.postgres.startReplica(PostgresSettings.NONE, Optional.empty(), LONG);
            a.postgres.promote(new Timeline(2), LONG);
            b.postgres.startReplica(noReplication, Optional.of(a.upstream()), LONG);
            await("timeline 2", () -> b.view().wal().timeline().equals(Optional.of(new Timeline(2))));
            a.postgres.stop(StopMode.IMMEDIATE, LONG);
            await("the end of streaming", () -> !b.view().isStreaming());

            assertThat(b.view().wal().timeline()).contains(new Timeline(2));
            assertThat(b.view().sync().abstains()).isFalse();
            try (PgPostgres nextAgent = new PgPostgres(b.config)) {
                PostgresView seen = PgFixture.observe(nextAgent);
                assertThat(seen.sync().abstains())
                        .isEqualTo(seen.wal().timeline().orElseThrow().number() < 2);
            }
        }
    }

    /**
     * Checks that a new synchronous_standby_names has no effect until the checkpointer has loaded it, although SHOW
     * already reports it. Suspending the checkpointer simulates a long checkpoint.
     */
    private static void standbyNamesTakeEffectLaterThanShown(PgFixture a) throws Exception {
        a.sql("ALTER SYSTEM SET synchronous_standby_names = ''");
        long checkpointer =
                Long.parseLong(a.query("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'"));
        PgFixture.signal("STOP", checkpointer);
        try {
            a.postgres.applyConfiguration(managed(B, true, false), LONG);
            assertThat(a.query("SHOW synchronous_standby_names")).isEqualTo("\"node-b\"");
            // This commit does not wait for the missing synchronous standby, because the suspended checkpointer has not
            // loaded the new synchronous_standby_names.
            a.sql("INSERT INTO t VALUES (1)");
            assertThatThrownBy(() -> a.postgres.awaitStandbyNames(B, true, Duration.ofSeconds(1)))
                    .isInstanceOf(PostgresException.class);
        } finally {
            PgFixture.signal("CONT", checkpointer);
        }
        a.postgres.awaitStandbyNames(B, true, LONG);
    }

    private static void commitsAreAcknowledgedByTheStandbyNotByItsBaseBackup(PgFixture a, PgFixture b)
            throws Exception {
        FutureTask<String> commit = new FutureTask<>(() -> a.query("INSERT INTO t VALUES (2) RETURNING i"));
        new Thread(commit).start();
        await("a waiting commit", () -> a.view().sync().waitingCommits() == 1);
        b.postgres.cloneFrom(managed(B, false, false), Optional.of(a.upstream()), LONG);
        assertThat(a.view().sync().waitingCommits()).isOne();

        b.postgres.startReplica(managed(B, false, false), Optional.of(a.upstream()), LONG);
        assertThat(commit.get()).isEqualTo("2");
        assertThat(a.view().sync().senders())
                .singleElement()
                .extracting(SyncState.Sender::slot)
                .isEqualTo(Optional.of("node_b"));
        assertThat(b.view().sync().names()).isEqualTo(StandbyNames.NONE);
        try (PgPostgres nextAgent = new PgPostgres(b.config)) {
            assertThat(PgFixture.observe(nextAgent).sync().newClone()).isTrue();
        }
        b.postgres.markCaughtUp();
        assertThat(b.view().sync().abstains()).isFalse();
    }

    private static void aSuspendedWalSenderMayUseOldStandbyNames(PgFixture a) throws Exception {
        StandbyNames both = StandbyNames.parse("ANY 1 (\"node-b\",c)");
        int sender = a.view().sync().senders().get(0).pid();
        PgFixture.signal("STOP", sender);
        try {
            a.postgres.applyConfiguration(managed(both, true, false), LONG);
            assertThatThrownBy(() -> a.postgres.awaitStandbyNames(both, false, Duration.ofSeconds(1)))
                    .isInstanceOf(PostgresException.class);
        } finally {
            PgFixture.signal("CONT", sender);
        }
        a.postgres.awaitStandbyNames(both, false, LONG);
    }

    private static void strictModeRefusesClientsAfterAStart(PgFixture a, PgFixture b) throws Exception {
        StandbyNames before = a.view().sync().names();
        String rules = Files.readString(a.dataDir().resolve("pg_hba.conf"));
        b.postgres.stop(StopMode.FAST, LONG);
        a.postgres.stop(StopMode.IMMEDIATE, LONG);
        a.postgres.startPrimary(managed(B, false, true), LONG);
        assertThat(a.view().sync().names()).isEqualTo(before);
        assertThatThrownBy(() -> logInAsClient(a)).hasMessageContaining("rejects");

        a.postgres.applyConfiguration(managed(B, true, true), LONG);
        assertThatThrownBy(() -> logInAsClient(a)).hasMessageContaining("rejects");
        assertThat(a.dataDir().resolve("pg_hba.conf"))
                .as("the pg_hba.conf that a base backup would contain")
                .hasContent(rules);
        b.postgres.startReplica(delayed(), Optional.of(a.upstream()), LONG);
        await("streaming", () -> b.view().isStreaming());

        a.postgres.admitClients(LONG);
        logInAsClient(a);
        assertThat(a.view().sync().clientsHeld()).isFalse();
    }

    private static PostgresSettings delayed() {
        return new PostgresSettings(
                new TreeMap<>(), Map.of("recovery_conf", Map.of("recovery_min_apply_delay", "1h")), List.of());
    }

    private static void aRestartedStandbyAbstainsUntilItHasReplayedAll(PgFixture a, PgFixture b) throws Exception {
        a.sql("INSERT INTO t VALUES (3)");
        Lsn confirmed = a.view().sync().senders().get(0).flushed();
        a.postgres.stop(StopMode.IMMEDIATE, LONG);
        b.postgres.stop(StopMode.IMMEDIATE, LONG);
        b.postgres.startReplica(delayed(), Optional.empty(), LONG);
        assertThat(b.view().wal().position().orElseThrow()).isLessThan(confirmed);
        assertThat(b.view().sync().abstains()).isTrue();

        b.postgres.stop(StopMode.FAST, LONG);
        b.postgres.startReplica(PostgresSettings.NONE, Optional.empty(), LONG);
        await("the standby has replayed all its WAL", () -> !b.view().sync().abstains());
        assertThat(b.view().wal().position().orElseThrow()).isGreaterThanOrEqualTo(confirmed);
    }

    private static void logInAsClient(PgFixture node) throws SQLException {
        DriverManager.getConnection(
                        "jdbc:postgresql://127.0.0.1:" + node.config.network().port() + "/postgres", "app", "app")
                .close();
    }
}
