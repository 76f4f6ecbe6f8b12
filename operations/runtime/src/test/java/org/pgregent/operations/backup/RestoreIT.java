package org.pgregent.operations.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.admin.model.BackupList;
import org.pgregent.admin.model.BackupRequest;
import org.pgregent.admin.model.DrillRequest;
import org.pgregent.admin.model.RestoreTarget;
import org.pgregent.admin.model.RestoredContent;
import org.pgregent.admin.protocol.Endpoint.Empty;
import org.pgregent.admin.protocol.Endpoints;
import org.pgregent.admin.protocol.PeerEndpoints;
import org.pgregent.admin.protocol.PeerEndpoints.RepositoryRef;
import org.pgregent.host.StateEntry;
import org.pgregent.pg.PgFixture;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgPass;
import org.pgregent.pg.sql.Connections;

/** Restores from a real repository, in the situations in which a copy could have less than was asked for. */
@Tag("backup")
class RestoreIT {

    private static final Map<String, Object> LATEST = Map.of();

    private static final DrillRequest DRILL = new DrillRequest(Optional.empty(), false);

    private BackedUpServer server;

    @BeforeEach
    void start(@TempDir Path directory) throws Exception {
        server = new BackedUpServer(directory);
        server.start();
    }

    @AfterEach
    void stop() throws Exception {
        server.close();
    }

    private BackupList list() throws Exception {
        return server.ask(Endpoints.BACKUPS, new Empty());
    }

    private static Instant timeIn(String message) {
        return Instant.parse(message.replaceFirst("(?s).*?(\\d{4}-\\d\\d-\\d\\dT[\\d:.]+Z).*", "$1"));
    }

    @Test
    void aTimeIsRestoredFromTheTimelineThatWasCurrentThen() throws Exception {
        server.archiveOrder(1);
        server.restartAfter("cp -a data lagging");
        server.archiveOrder(2);
        Instant beforeACommit = Instant.now();
        server.archiveOrder(3);
        Instant afterTheLastCommit = Instant.now();
        server.archive();
        BackedUpServer.awaitNextSecond();
        server.promote("lagging", 2);
        server.archiveOrder(4);
        assertThat(list().ranges()).extracting(BackupList.Range::timeline).containsExactly(2L, 1L);

        assertThat(server.restore(Map.of("time", beforeACommit.toString()))).startsWith("SUCCEEDED");
        assertThat(server.ordersOfCopy()).isEqualTo("{1,2}");
        assertThat(server.restore(Map.of("time", afterTheLastCommit.toString())))
                .startsWith("SUCCEEDED");
        assertThat(server.ordersOfCopy()).isEqualTo("{1,2,3}");
        assertThat(server.restore(Map.of("timeline", 1))).startsWith("SUCCEEDED");
        assertThat(server.ordersOfCopy()).isEqualTo("{1,2,3}");
        assertThat(server.restore(LATEST)).startsWith("SUCCEEDED").doesNotContain("WARNING");
        assertThat(server.ordersOfCopy()).isEqualTo("{1,4}");

        // Without the first segment of timeline 2, PostgreSQL would go on with the abandoned commits.
        server.shell("rm $(ls repository/archive/main/*/00000002*/* | head -1)");
        assertThat(server.restore(Map.of("accept_gap", true))).startsWith("SUCCEEDED");
        assertThat(server.ordersOfCopy()).isEqualTo("{1}");
    }

    @Test
    void aPromotionThatSkipsATimelineLeavesItsCommitsRestorable() throws Exception {
        server.restartAfter("cp -a data first; cp -a data second");
        server.promote("first", 2);
        server.archiveOrder(1);
        server.promote("second", 3);
        server.node.sql("CHECKPOINT");
        Path placeholder = server.node.dataDir().resolve("pg_wal/archive_status/00000002.history.done");
        PgFixture.await("the archiving of the placeholder", () -> Files.exists(placeholder));

        assertThat(server.restore(Map.of("timeline", 2))).startsWith("SUCCEEDED");
        assertThat(server.ordersOfCopy()).isEqualTo("{1}");
    }

    @Test
    void aCopyNamesItsLastCommitAndTheFailedFlush() throws Exception {
        Instant before = Instant.now();
        server.archiveOrder(1);
        Instant after = Instant.now();
        server.restartAfter("echo \"archive_command = 'false'\" >>data/postgresql.auto.conf");
        server.flushFails = true;
        BackedUpServer.awaitNextSecond();
        server.node.sql("INSERT INTO orders VALUES (2)");

        String result = server.restore(LATEST);
        assertThat(server.ordersOfCopy()).isEqualTo("{1}");
        assertThat(timeIn(result)).isBetween(before, after);
        assertThat(result).contains("WARNING", "the archiver is stuck");
        assertThat(server.restore(Map.of("time", Instant.now().toString())))
                .startsWith("FAILED")
                .contains("outside the restorable range", "the archiver is stuck");
    }

    @Test
    void aBackupThatIsNotInTheRepositoryClosesNoGap(@TempDir Path directory) throws Exception {
        BackupRecords records = new BackupRecords(StateEntry.BACKUP_RECORDS.in(directory));
        records.raise(BackupRecords.GAP, Instant.now());
        BackedUpServer.awaitNextSecond();
        // This leaves a backup history file, as a backup does that fails afterwards.
        server.node.sql("SELECT pg_backup_start('failed', true); SELECT pg_backup_stop(false)");

        PgConfig config = server.node.config;
        Connections connections = new Connections(config, new PgPass(config.directories(), config.authentication()));
        try (ArchiveKeeper keeper = new ArchiveKeeper(() -> config, null, connections, records)) {
            keeper.check(server.observe(Map.of()));
        }
        assertThat(records.hasGap()).isTrue();
    }

    @Test
    void aTimeNeedsNoLaterCommit() throws Exception {
        server.archiveOrder(1);
        Instant time = Instant.now();
        server.archive();
        server.flushFails = true;

        String result = server.restore(Map.of("time", time.toString()));
        assertThat(result).startsWith("SUCCEEDED");
        assertThat(timeIn(result)).isBefore(time);
        assertThat(server.ordersOfCopy()).isEqualTo("{1}");
    }

    @Test
    void neitherAMissingNorADamagedSegmentIsTakenForTheEnd() throws Exception {
        server.archiveOrder(1);
        String segment = server.archiveOrder(2);
        server.archiveOrder(3);
        String file = "repository/archive/main/*/*/" + segment + "-*";

        server.shell("truncate -s 10 " + file);
        assertThat(server.restore(LATEST)).startsWith("FAILED").contains("--accept-gap");
        server.shell("rm " + file);
        assertThat(server.restore(LATEST)).startsWith("FAILED").contains(segment, "--accept-gap");
        assertThat(server.restore(Map.of("accept_gap", true)))
                .startsWith("SUCCEEDED")
                .contains("WARNING");
        assertThat(server.ordersOfCopy()).isEqualTo("{1}");
    }

    @Test
    void aDamagedBackupIsReplacedAndAnotherCanBeChosen() throws Exception {
        String list = "ls repository/backup/main | grep F$";
        String intact = server.shell(list);
        server.archiveOrder(1);
        server.run(Endpoints.BACKUP, new BackupRequest(true));
        server.shell("rm repository/backup/main/latest/bundle/1");

        assertThat(server.restore(Map.of("backup", intact))).startsWith("SUCCEEDED");
        assertThat(server.ordersOfCopy()).isEqualTo("{1}");
        assertThat(server.restore(LATEST)).startsWith("FAILED").contains("--set");
        assertThat(server.run(Endpoints.DRILL, DRILL)).startsWith("FAILED");
        PgFixture.await(
                "a full backup",
                () -> server.shell(list).lines().count() == 3
                        && !server.backups.status().busy());
        assertThat(server.run(Endpoints.DRILL, DRILL)).startsWith("SUCCEEDED");
    }

    @Test
    void checksumErrorsAreReported() throws Exception {
        server.archiveOrder(1);
        String table = server.node.query("SELECT pg_relation_filepath('orders')");
        server.restartAfter("echo damage | dd of=data/" + table + " bs=1 seek=4000 conv=notrunc");

        assertThat(server.run(Endpoints.BACKUP, new BackupRequest(false))).contains("checksum");
        assertThat(server.backups.status().defects().damagedBackup()).isPresent();
        assertThat(list().backups())
                .extracting(BackupList.Entry::checksumErrors)
                .containsExactly(false, true);
        assertThat(server.restore(LATEST)).contains("WARNING", "checksum");
    }

    @Test
    void aDrillDoesNotRunTheFunctionsOfADatabaseOwner() throws Exception {
        Path proof = server.repository.resolveSibling("ran-as-superuser");
        server.node.sql("CREATE DATABASE \"host=a b'ü\"");
        server.node.sql("""
                CREATE EXTENSION amcheck SCHEMA public;
                ALTER DATABASE template1 SET idle_session_timeout = 1;
                CREATE USER mallory;
                GRANT CREATE ON SCHEMA public TO mallory;
                SET ROLE mallory;
                CREATE FUNCTION public.bt_index_check(index oid, heapallindexed boolean) RETURNS void
                    LANGUAGE plpgsql AS $$ BEGIN COPY (SELECT 1) TO '%s'; END $$""".formatted(proof));

        assertThat(server.run(Endpoints.DRILL, DRILL)).startsWith("SUCCEEDED");
        assertThat(proof).doesNotExist();
    }

    @Test
    void aCopyIsTrustedOnlyAsLongAsItsRepository() throws Exception {

        server.archiveOrder(1);
        assertThat(server.restore(LATEST)).startsWith("SUCCEEDED").doesNotContain("not trusted");

        server.setBackupKey("trusted", false);
        assertThat(server.backups.restores().describeCopy().summary()).contains("not trusted");
        server.setBackupKey("trusted", true);
        assertThat(server.backups.restores().describeCopy().summary()).doesNotContain("not trusted");
        server.setBackupKey("id", "r2");
        assertThat(server.backups.restores().describeCopy().summary()).contains("not trusted");
    }

    @Test
    void theKeysOfTheRepositoryInUseAreNotForgotten() throws Exception {
        RepositoryRef unused = new RepositoryRef("r2", Optional.of("production"));
        server.prepare(unused);

        server.ask(PeerEndpoints.FORGET_REPOSITORY, unused);
        assertThat(server.shell("cd state/backup; ls *.conf")).isEqualTo("r1.conf");
        assertThatThrownBy(() -> server.ask(PeerEndpoints.FORGET_REPOSITORY, new RepositoryRef("r1", Optional.empty())))
                .hasMessageContaining("in use");
        assertThatThrownBy(() -> server.prepare(new RepositoryRef("r1", Optional.empty())))
                .hasMessageContaining("not replaced");
        assertThat(list().backups()).isNotEmpty();
    }

    @Test
    void aRepositoryHasOneOwner() throws Exception {
        RepositoryRef copy = new RepositoryRef("r2", Optional.of("copy"));
        assertThat(server.prepare(copy).hasOtherOwner()).isTrue();
        assertThat(server.prepare(new RepositoryRef("r3", Optional.of("production")))
                        .hasOtherOwner())
                .isFalse();

        server.ask(PeerEndpoints.TAKE_OVER_REPOSITORY, copy);
        assertThat(server.prepare(copy).hasOtherOwner()).isFalse();
        assertThat(server.run(Endpoints.BACKUP, new BackupRequest(false)))
                .startsWith("FAILED")
                .contains("another cluster");
        assertThat(server.backups.status().defects().takenOver()).isTrue();
    }

    @Test
    void aRebuildGetsTheLatestConfigurationAndNamesItsLastCommit() throws Exception {
        Instant before = Instant.now();
        server.archiveOrder(1);
        Instant after = Instant.now();
        server.observe(Map.of("synchronous_mode_strict", true));
        RebuiltDatabase rebuilt = new RebuiltDatabase(List.of(), server.repository.resolveSibling("rebuilt"));
        List<String> options = List.of("repo1-path=" + server.repository);
        PgFixture.await("the configuration in the repository", () -> rebuilt.open(options)
                .get(0)
                .requireLatest()
                .configuration()
                .orElse("")
                .contains("strict"));

        RebuiltDatabase.Source source = rebuilt.choose(rebuilt.open(options).get(0), RestoreTarget.LATEST);
        assertThat(source.configuration()).contains("{\"synchronous_mode_strict\":true}");
        Path bin = server.backups.restores().copy.programs().find("postgres").getParent();
        RestoredContent content = rebuilt.restore(source, bin, line -> {});
        assertThat(content.asOf()).isBetween(before, after);

        List<String> progress = new ArrayList<>();
        assertThat(rebuilt.restore(source, bin, progress::add)).isEqualTo(content);
        assertThat(progress).containsExactly("Using the database that the last attempt has restored");

        assertThat(rebuilt.remove()).as("a complete restore is kept").isTrue();
        assertThat(rebuilt.work().resolve("repository.conf")).doesNotExist();
        Path installed = server.repository.resolveSibling("installed");
        rebuilt.install(installed);
        assertThat(rebuilt.remove()).isFalse();
        assertThat(rebuilt.work()).doesNotExist();
        assertThat(installed.resolve("global/pg_control")).exists();
    }
}
