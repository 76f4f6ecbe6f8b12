package org.pgregent.operations.generation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static org.pgregent.pg.PgFixture.LONG;
import static org.pgregent.pg.PgFixture.await;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.Generation;
import org.pgregent.core.model.GenerationView;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.model.PostgresView.Logical;
import org.pgregent.core.model.SlotPlan;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.WalEnd;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.host.StateEntry;
import org.pgregent.operations.backup.Backups;
import org.pgregent.operations.backup.Observation;
import org.pgregent.operations.dispatch.Dispatcher;
import org.pgregent.operations.dispatch.TestAgents;
import org.pgregent.pg.PgFixture;
import org.pgregent.pg.process.PgVersions;

/** Tests the rare cases in which the agent removes a data directory or a replication slot. */
class DataRemovalIT {
    private static final PostgresSettings LOGICAL = new PostgresSettings(
            new TreeMap<>(Map.of("wal_level", "logical", "hot_standby_feedback", "on")), Map.of(), List.of());
    private static final String SLOTS =
            "SELECT string_agg(slot_name, ',' ORDER BY slot_name) FROM pg_replication_slots";

    @TempDir
    Path tempDir;

    private PgFixture primary;
    private PgFixture standby;
    private Dispatcher agent;

    @BeforeEach
    void startThePrimary() throws Exception {
        agent = new TestAgents(tempDir).start("n1");
        primary = new PgFixture(tempDir, "a");
        standby = new PgFixture(tempDir, "b");
        primary.postgres.initialize(LOGICAL, LONG);
        primary.postgres.startPrimary(LOGICAL, LONG);
        primary.createSlotFor(standby);
    }

    @AfterEach
    void removeNodes() throws Exception {
        agent.registry().close();
        standby.close();
        primary.close();
    }

    private void cloneTheStandby(PostgresSettings settings) throws Exception {
        standby.postgres.cloneFrom(settings, Optional.of(primary.upstream()), LONG);
        restartTheStandby();
    }

    private void restartTheStandby() throws Exception {
        standby.postgres.stop(StopMode.FAST, LONG);
        standby.postgres.startReplica(LOGICAL, Optional.of(primary.upstream()), LONG);
        await("streaming", () -> standby.view().isStreaming());
    }

    @Test
    void onlyTheDataOfAStoppedServerIsRemovedOrSetAside() throws Exception {
        cloneTheStandby(LOGICAL);
        assertThatThrownBy(() -> standby.postgres.removeDivergedData(LONG)).hasMessageContaining("deleting");
        assertThatThrownBy(primary.postgres::setAside).hasMessageContaining("renaming");
        assertThat(standby.view().isStreaming()).isTrue();

        standby.postgres.stop(StopMode.FAST, LONG);
        standby.postgres.removeDivergedData(LONG);
        assertThat(standby.view().dataDir()).isEqualTo(DataDir.EMPTY);

        primary.postgres.stop(StopMode.FAST, LONG);
        primary.postgres.setAside();
        assertThat(primary.view().dataDir()).isEqualTo(DataDir.EMPTY);
        assertThat(primary.dataDir().getParent()).isDirectoryRecursivelyContaining("glob:**/global/pg_control");
    }

    @Test
    void aCloneFromTheBackupOfAFormerGenerationIsReplaced() throws Exception {
        standby.postgres.initialize(LOGICAL, LONG);
        Path backup = Files.move(standby.dataDir(), tempDir.resolve("backup"));
        Map<String, Object> method = Map.of("command", "mv -T " + backup + " " + standby.dataDir(), "no_params", true);
        Map<String, Object> fromBackup =
                Map.of("create_replica_methods", List.of("backup_tool"), "backup_tool", method);
        Generation present = new Generation(
                1,
                primary.view().systemId().orElseThrow(),
                PgVersions.ofDataDirectory(primary.dataDir()),
                new WalEnd(new Timeline(1), Lsn.ZERO));

        try (Backups backups = new Backups(standby.postgres.parts(), agent.members(), agent.registry());
                PgGenerations generations = new PgGenerations(
                        standby.postgres.parts(), backups, agent.members(), agent.registry(), () -> {})) {
            generations.beforeClone(Optional.of(present));
            cloneTheStandby(new PostgresSettings(LOGICAL.parameters(), fromBackup, List.of()));
        }

        assertThat(backup).as("the backup, which the method has used up").doesNotExist();
        assertThat(standby.view().systemId()).contains(present.system());
    }

    @Test
    void theNextAgentRemovesWhatTheChecksOfAnUpgradeHaveLeft() throws Exception {
        cloneTheStandby(LOGICAL);
        ProcessHandle leftRunning = ProcessHandle.of(standby.postmasterPid()).orElseThrow();
        Path state = primary.config.directories().stateDir();
        Files.move(
                standby.dataDir(),
                Files.createDirectory(state.resolve("rehearsal")).resolve("old"));
        Files.createDirectories(state.resolve("way-back/data"));

        try (Backups backups = new Backups(primary.postgres.parts(), agent.members(), agent.registry());
                PgGenerations generations = new PgGenerations(
                        primary.postgres.parts(), backups, agent.members(), agent.registry(), () -> {})) {
            generations.update(new Observation(primary.config.name(), ClusterView.UNKNOWN, primary.view(), LOGICAL));
            await("the removal", () -> Files.notExists(state.resolve("way-back")));
        }

        assertThat(state.resolve("rehearsal")).doesNotExist();
        await("the exit of the rehearsal's server", () -> !leftRunning.isAlive());
        assertThat(primary.view().isPrimary()).isTrue();
    }

    @Test
    void aLaterFormatOfTheStateDirectoryIsReportedToTheRules() throws Exception {
        Path format = Files.writeString(
                StateEntry.FORMAT.in(primary.config.directories().stateDir()), "2\n");
        try (Backups backups = new Backups(primary.postgres.parts(), agent.members(), agent.registry());
                PgGenerations generations = new PgGenerations(
                        primary.postgres.parts(), backups, agent.members(), agent.registry(), () -> {})) {
            assertThat(generations.observe().work().orElseThrow().step()).isEqualTo(GenerationView.Step.UNKNOWN);
        } finally {
            Files.delete(format);
        }
    }

    @Test
    void aSynchronizedSlotIsRemovedAtTheNextStart() throws Exception {
        assumeTrue(PgVersions.FAILOVER_SLOTS.isIn(PgVersions.ofDataDirectory(primary.dataDir())), "needs version 17");
        cloneTheStandby(LOGICAL);
        primary.sql("SELECT pg_create_logical_replication_slot('events', 'pgoutput', failover => true)");
        await("the synchronization of the slot", () -> {
            primary.sql("SELECT pg_log_standby_snapshot()");
            String end =
                    primary.query("SELECT end_lsn FROM pg_replication_slot_advance('events', pg_current_wal_lsn())");
            await("the replay", () -> standby.query("SELECT pg_last_wal_replay_lsn() >= '" + end + "'")
                    .equals("t"));
            standby.sql("SELECT pg_sync_replication_slots()");
            return standby.query(SLOTS + " WHERE NOT temporary") != null;
        });

        standby.postgres.fetchSlots(LOGICAL, primary.upstream(), List.of("events"), LONG);
        restartTheStandby();

        assertThat(standby.query(SLOTS)).isNull();
        assertThat(primary.query(SLOTS)).isEqualTo("b,events");
    }

    @Test
    void onlyTheBrokenCopyOfASlotIsDropped() throws Exception {
        cloneTheStandby(LOGICAL);
        primary.sql("SELECT pg_create_logical_replication_slot('events', 'pgoutput')");
        String needed = primary.query("SELECT pg_walfile_name(pg_switch_wal())");
        Path leftover = Files.createDirectory(standby.dataDir().resolve("pg_replslot/dropped.tmp"));
        Files.createFile(leftover.resolve("state"));
        Files.createFile(leftover.resolve(needed));

        standby.postgres.fetchSlots(LOGICAL, primary.upstream(), List.of("dropped", "events"), LONG);
        restartTheStandby();
        assertThat(standby.query(SLOTS)).isEqualTo("events");

        primary.sql("CREATE TABLE later ()");
        await("the replay", () -> standby.query("SELECT to_regclass('later')") != null);
        Files.delete(standby.dataDir().resolve("pg_wal").resolve(needed));
        SlotPlan advance = new SlotPlan(
                List.of(),
                List.of(),
                new TreeMap<>(Map.of("events", standby.view().wal().replayed().orElseThrow())),
                new TreeMap<>(Map.of("events", new Logical("postgres", "pgoutput", false, false))));
        standby.postgres.syncSlots(advance, LONG);

        await("the copy is dropped", () -> standby.query(SLOTS) == null);
        assertThat(primary.query(SLOTS)).isEqualTo("b,events");
    }
}
