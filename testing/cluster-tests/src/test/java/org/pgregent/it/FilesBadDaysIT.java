package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.pgregent.dcs.testkit.TestedPostgres;

/** Tests a server whose files, directories or port are changed or taken by someone other than the agent. */
@Tag("rejoin")
@Tag("process")
@SuppressWarnings("try")
class FilesBadDaysIT extends SharedCluster {
    @Override
    ClusterHarness create(String name) throws Exception {
        return ClusterHarness.create(name, 2, ClusterHarness.SHORT_TTL);
    }

    private void crashAndExpectARestartInPlace() throws Exception {
        harness.killPostgres(primary);
        assertThat(SyncSteps.awaitWrites(harness)).isEqualTo(primary);
    }

    @Test
    void theDataDirectoryOfANewMemberContainsLostAndFound() throws Exception {
        harness.terminate(standby);
        shell(standby, "rm -r data && mkdir -m 700 data");
        Files.createDirectory(standby.dataDir().resolve("lost+found"));

        harness.start(standby);
    }

    @Test
    void theDataDirectoryIsMadeReadableForEverybodyAndThePrimaryCrashes() throws Exception {
        shell(primary, "chmod 755 data");

        crashAndExpectARestartInPlace();
    }

    @Test
    void theSocketDirectoryIsGoneAtTheNextStart() throws Exception {
        setLocally(
                primary,
                "postgresql",
                "parameters",
                Map.of("shared_buffers", "16MB", "unix_socket_directories", primary.directory() + "/run/pg"));
        Path file = primary.dataDir().resolve("postgresql.conf");
        harness.await("the new directory", () -> Files.readString(file).contains("/run/pg"));

        crashAndExpectARestartInPlace();

        assertThat(primary.directory().resolve("run/pg/.s.PGSQL." + primary.postgresPort()))
                .exists();
    }

    @Test
    void configurationFilesAreDeletedAndThePrimaryCrashes() throws Exception {
        shell(primary, "echo 'work_mem = 5MB' >> data/postgresql.base.conf");
        assertThat(restart(primary)).startsWith("200");
        shell(primary, "rm data/postgresql.conf data/postgresql.base.conf data/pg_hba.conf");

        crashAndExpectARestartInPlace();

        assertThat(harness.awaitValue(primary, "SHOW work_mem")).isEqualTo("5MB");
    }

    @Test
    void anotherProgramTakesThePortWhileThePrimaryIsDown() throws Exception {
        harness.freezeAgent(primary);
        shell(primary, "pg_ctl stop -s -D data");
        try (ServerSocket other = new ServerSocket(primary.postgresPort(), 1, InetAddress.getLoopbackAddress())) {
            harness.thawAgent(primary);

            assertThat(SyncSteps.awaitWrites(harness)).isEqualTo(standby);
        }
    }

    @Test
    void aRestoreHasLeftRecoverySignalAndARecoveryTarget() throws Exception {
        harness.terminate(standby);
        shell(standby, """
                mv data/standby.signal data/recovery.signal
                echo "recovery_target = 'immediate'" >> data/postgresql.auto.conf
                echo "recovery_target_action = 'promote'" >> data/postgresql.auto.conf""");
        long since = System.nanoTime();

        harness.start(standby);

        assertThat(awaitHealthy()).isEqualTo(primary);
        assertThat(harness.writer(standby).firstAfter(since)).isEmpty();
    }

    @Test
    void pgWalIsASymbolicLinkDuringRewindAndReinit() throws Exception {
        harness.allowSecondPrimary("the operator promotes a standby");
        switchOver(primary, standby);
        awaitHealthy();
        harness.terminate(primary);
        shell(primary, "mv data/pg_wal wal && ln -s \"$PWD/wal\" data/pg_wal");
        setLocally(primary, "postgresql", "basebackup", Map.of("waldir", primary.directory() + "/wal"));
        harness.start(primary);
        awaitHealthy();

        awaitInLogAfter(primary, () -> shell(primary, "pg_ctl promote -W -s -D data"), "pg_rewind exit code=0");
        awaitHealthy();
        assertThat(primary.dataDir().resolve("pg_wal")).isSymbolicLink();
        awaitInLogAfter(
                primary,
                () -> SwitchoverIT.request(primary, "POST", "/reinitialize", "{}"),
                "Running pg_basebackup from");
        awaitHealthy();
        assertThat(primary.dataDir().resolve("pg_wal")).isSymbolicLink();

        // Delete the data directory but not the separate WAL directory, as if only the data volume were lost. The agent
        // must not empty the WAL directory to clone the node again, because that WAL may not have been archived.
        harness.terminate(primary);
        shell(primary, "rm -r data");
        awaitInLogAfter(primary, () -> harness.start(primary), "/wal\" exists but is not empty");
        setLocally(primary, "postgresql", "basebackup", null);
        shell(primary, "rm -r wal");
    }

    @Test
    void theDataDirectoryOfThePrimaryVanishes() throws Exception {
        harness.noteFault(primary);
        harness.allowLostTail("an asynchronous primary is replaced");
        long since = System.nanoTime();

        shell(primary, "mv data unmounted");

        assertThat(harness.awaitLeaderOtherThan(primary)).isEqualTo(standby);
        awaitHealthy();
        harness.assertNoSplitBrain(primary, standby, since);
        assertThat(primary.directory().resolve("unmounted/global/pg_control")).exists();
    }

    @Test
    void pgControlOfThePrimaryIsDamaged() throws Exception {
        harness.allowLostTail("an asynchronous primary is replaced");
        harness.freezeAgent(primary);
        harness.killPostgres(primary);
        shell(primary, "truncate -s 0 data/global/pg_control");
        harness.thawAgent(primary);

        assertThat(SyncSteps.awaitWrites(harness)).isEqualTo(standby);

        harness.await("the reinit", () -> SwitchoverIT.request(primary, "POST", "/reinitialize", "{}")
                .startsWith("200"));
    }

    @Test
    void aPackageUpgradeRemovesAndReplacesTheProgramsOfTheRunningPrimary() throws Exception {
        Path installed = TestedPostgres.binDir();
        shell(primary, "cp -r " + installed + " bin && ln -s " + installed + "/../lib lib");
        setLocally(primary, "postgresql", "bin_dir", primary.directory() + "/bin");
        assertThat(restart(primary)).startsWith("200");
        long upgraded = harness.postmasterPid(primary).orElseThrow();
        assertThat(Path.of("/proc/" + upgraded + "/cmdline")).content().startsWith(primary.directory() + "/bin");

        shell(primary, "rm -r bin");
        long removed = System.nanoTime();
        harness.awaitWritesOn(primary, removed + ClusterHarness.LEASE_EXPIRY_NANOS);
        shell(primary, "cp -r " + installed + " bin");

        assertThat(harness.postmasterPid(primary)).contains(upgraded);
        switchOver(primary, standby);
    }

    @Test
    void theDiskOfAStandbyIsFullForAWhile() throws Exception {
        harness.terminate(standby);
        Path mountPoint = Files.createDirectory(standby.directory().resolve("disk"));
        try (SmallDisk disk = SmallDisk.at(mountPoint, "400m")) {
            shell(standby, "mv data disk && ln -s disk/data data");
            harness.start(standby);
            awaitHealthy();

            disk.fill(mountPoint.resolve("filler"));
            awaitInLogAfter(
                    standby,
                    () -> harness.execute(primary, "CREATE TABLE big AS SELECT generate_series(1, 100000)"),
                    "Check free disk space");
            assertPrimaryUndisturbed();
            harness.await("the health report to name the disk", () -> String.valueOf(
                            harness.client().document(primary, "/regent/health"))
                    .contains("(0 %) free in"));
            Files.delete(mountPoint.resolve("filler"));

            awaitHealthy();
            harness.terminate(standby);
            shell(standby, "rm data && mv disk/data .");
        }
        harness.start(standby);
    }
}
