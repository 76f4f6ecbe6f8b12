package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.it.ClusterHarness.run;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.Statement;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.pgregent.dcs.testkit.TestCertificates;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.launcher.demo.DemoNode;

/** Tests nodes that cannot simply start streaming from the leader. */
@Tag("rejoin")
@Execution(ExecutionMode.CONCURRENT)
@Timeout(600)
class RejoinBadDaysIT extends ClustersOnEtcd {

    @Test
    void aSnapshotOfThePrimaryJoinsAsANewMember() throws Exception {
        try (ClusterHarness harness = cluster("snapshot", 2, Map.of()).started()) {
            DemoNode copy = harness.leader();
            harness.terminate(copy);
            DemoNode primary = harness.awaitLeaderOtherThan(copy);
            harness.awaitValue(primary, "SELECT 1 FROM pg_control_checkpoint() WHERE timeline_id = 2");
            run("rm", "-r", copy.dataDir().toString(), copy.stateDir().toString());
            run("cp", "-a", primary.dataDir().toString(), copy.dataDir().toString());
            // Delete the copied postmaster.pid. In this test both nodes share one machine, so the pid in it belongs to
            // the running primary and would keep the copy from starting.
            Files.delete(copy.dataDir().resolve("postmaster.pid"));
            harness.execute(primary, "CREATE TABLE t AS SELECT 42 AS x");

            harness.start(copy);

            assertThat(harness.awaitValue(copy, "SELECT x FROM t")).isEqualTo("42");
        }
    }

    /** The method stands for a delta restore with pgBackRest, which refuses to run while postmaster.pid exists. */
    @Test
    void aCrashedStandbyIsReinitializedFromABackupAndThenFromTheLeader() throws Exception {
        try (ClusterHarness harness = cluster("reinit-methods", 2, Map.of()).started()) {
            DemoNode primary = harness.leader();
            DemoNode standby = harness.nodesExcept(primary).get(0);
            String restore = "test ! -e " + standby.dataDir().resolve("postmaster.pid");
            harness.edit(standby, config -> {
                ClusterHarness.section(config, "postgresql")
                        .putAll(Map.of(
                                "create_replica_methods",
                                List.of("restore", "basebackup"),
                                "restore",
                                Map.of("command", restore, "keep_data", true, "no_params", true)));
                return config;
            });
            harness.signalAgent(standby, "HUP");
            SyncSteps.patch(harness, "{\"pause\": true}");
            harness.awaitInLog(standby, "Configuration reloaded", "PAUSE: ");
            harness.killPostgres(standby);

            CtlProgram.viaDcs(primary, "", "reinit", "demo", standby.name(), "--force");
            harness.awaitInLog(standby, "replica has been created using restore");
            harness.execute(primary, "CREATE TABLE t AS SELECT 1");
            harness.awaitValue(standby, "TABLE t");

            Path marker = Files.createFile(standby.dataDir().resolve("only-in-the-backup"));
            CtlProgram.viaDcs(primary, "", "reinit", "demo", standby.name(), "--force", "--from-leader", "--wait");
            assertThat(marker).doesNotExist();
            harness.awaitValue(standby, "TABLE t");
        }
    }

    @Test
    void theFormerPrimaryHasTooLittleDiskSpaceForPgRewind() throws Exception {
        try (ClusterHarness harness = cluster("rewind-space", 2, Map.of("use_pg_rewind", true))) {
            DemoNode old = harness.nodes().get(0);
            Path disk = Files.createDirectories(old.directory().resolve("disk"));
            try (SmallDisk mounted = SmallDisk.at(disk, "300m")) {
                harness.edit(old, config -> {
                    ClusterHarness.section(config, "postgresql")
                            .put("data_dir", disk.resolve("data").toString());
                    return config;
                });
                harness.start(old);
                harness.leader();
                harness.start(harness.nodes().get(1));
                harness.awaitAllStreaming();
                RejoinIT.stopSendingWal(harness, old);
                harness.execute(old, "CREATE TABLE lost ()");
                harness.killAgent(old);
                ProcessHandle postmaster = ProcessHandle.of(
                                Long.parseLong(Files.readAllLines(disk.resolve("data/postmaster.pid"))
                                        .get(0)))
                        .orElseThrow();
                postmaster.descendants().forEach(ProcessHandle::destroyForcibly);
                postmaster.destroyForcibly();
                DemoNode next = harness.awaitLeaderOtherThan(old);
                harness.execute(next, "CREATE TABLE t AS SELECT generate_series(1, 500000) AS x");
                Path reserve = Files.write(disk.resolve("reserve"), new byte[20 << 20]);
                mounted.fill(disk.resolve("filler"));
                Files.delete(reserve);

                harness.start(old);
                harness.awaitInLog(old, "MB are free. It was not run");
                Files.delete(disk.resolve("filler"));

                assertThat(harness.awaitValue(old, "SELECT count(*) FROM t")).isEqualTo("500000");
                harness.terminate(old);
            }
        }
    }

    /** The WAL writer flushes only full pages, so the standbys get the beginning of the open transaction's record. */
    @Test
    void thePrimaryFailsInTheMiddleOfAWalRecord() throws Exception {
        Map<String, Object> parameters = Map.of("max_standby_streaming_delay", -1);
        try (ClusterHarness harness = cluster("half-a-record", 3, Map.of("parameters", parameters))) {
            DemoNode late = harness.nodes().get(2);
            harness.edit(late, config -> {
                config.put("tags", Map.of("nofailover", true));
                return config;
            });
            DemoNode old = harness.started().leader();
            harness.execute(old, "CREATE TABLE t AS SELECT 42 AS x");
            harness.awaitValue(late, "TABLE t");
            long postmaster = harness.postmasterPid(late).orElseThrow();
            try (Connection report = harness.login(late);
                    Statement reading = report.createStatement();
                    Connection batch = harness.login(old);
                    Statement writing = batch.createStatement()) {
                // The lock delays replay, so this standby stays on the old timeline until its agent compares it.
                reading.execute("BEGIN; LOCK t IN ACCESS SHARE MODE");
                harness.execute(old, "TRUNCATE t");
                // Only the WAL writer may flush, and the background writer's next record would complete this one.
                ClusterHarness.signal(
                        "STOP",
                        Long.parseLong(harness.awaitValue(
                                old, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'background writer'")));
                writing.execute("BEGIN; SELECT pg_logical_emit_message(true, 'x', repeat('x', 100000))");
                String flushed = harness.awaitValue(
                        old,
                        "SELECT l FROM pg_current_wal_flush_lsn() l WHERE"
                                + " pg_current_wal_insert_lsn() - l BETWEEN 1 AND 8192");
                for (DemoNode standby : harness.nodesExcept(old)) {
                    harness.awaitValue(standby, "SELECT 1 WHERE pg_last_wal_receive_lsn() = '" + flushed + "'");
                }
                harness.killAgentAndPostgres(old);
                DemoNode next = harness.awaitLeaderOtherThan(old);
                harness.execute(next, "INSERT INTO t VALUES (43)");
                harness.awaitInLog(late, "divergence: ");
                assertThat(harness.logOf(late)).doesNotContain("DIVERGED");
            }

            harness.awaitValue(late, "SELECT 1 FROM t WHERE x = 43");
            assertThat(harness.postmasterPid(late)).contains(postmaster);
        }
    }

    @Test
    void pgStatStatementsIsLoadedAndTheRewindUserIsNoSuperuser() throws Exception {
        Map<String, Object> postgresql =
                Map.of("use_pg_rewind", true, "parameters", Map.of("shared_preload_libraries", "pg_stat_statements"));
        try (ClusterHarness harness = cluster("rewind-user", 2, postgresql)) {
            editPostgresql(harness, section -> ClusterHarness.section(section, "authentication")
                    .put("rewind", Map.of("username", "rewinder", "password", "secret")));

            assertThatADivergedPrimaryRejoins(harness.started());
        }
    }

    @Test
    void restoreCommandIsSetToAnEmptyString() throws Exception {
        Map<String, Object> postgresql = Map.of("use_pg_rewind", true, "recovery_conf", Map.of("restore_command", ""));
        try (ClusterHarness harness = cluster("empty-restore", 2, postgresql)) {
            assertThatADivergedPrimaryRejoins(harness.started());
        }
    }

    @Test
    void thePasswordFileIsInADirectoryThatIsNotWritable() throws Exception {
        try (ClusterHarness harness = cluster("provided-pgpass", 2, Map.of("use_pg_rewind", true))) {
            Path etc = Files.createDirectory(harness.cluster().directory().resolve("etc"));
            for (DemoNode node : harness.nodes()) {
                Path file =
                        Files.setOwner(Files.createFile(etc.resolve(node.name())), Files.getOwner(node.directory()));
                harness.edit(node, config -> {
                    ClusterHarness.section(config, "postgresql").put("pgpass", file.toString());
                    return config;
                });
            }
            run("chmod", "555", etc.toString());

            assertThatADivergedPrimaryRejoins(harness.started());
        }
    }

    @Test
    void pgWaldumpIsNotInstalled() throws Exception {
        try (ClusterHarness harness = cluster("no-waldump", 2, Map.of("use_pg_rewind", true))) {
            Path bin = Files.createDirectory(harness.cluster().directory().resolve("bin"));
            run("sh", "-c", "ln -s %s/* %s && rm %2$s/pg_waldump".formatted(TestedPostgres.binDir(), bin));
            DemoNode old = harness.withPostgres(bin).started().leader();

            assertThat(SwitchoverIT.request(old, "POST", "/switchover", "{\"leader\": \"" + old.name() + "\"}"))
                    .startsWith("200");

            harness.awaitAllStreaming();
            assertThat(harness.logOf(old)).doesNotContain("DIVERGED");
            assertThatADivergedPrimaryRejoins(harness);
        }
    }

    /** Vault, cfssl and OpenSSL 1.1 write keys in this format, which libpq reads and pgjdbc does not. */
    @Test
    void theReplicationUserHasACertificateWithATraditionalKey() throws Exception {
        List<String> hba = List.of("host all all all scram-sha-256", "hostssl replication replicator all cert");
        try (ClusterHarness harness = cluster("client-key", 2, Map.of("use_pg_rewind", true, "pg_hba", hba))) {
            Path tls = harness.cluster().directory().resolve("tls");
            TestCertificates ca = TestCertificates.in(tls);
            TestCertificates.Issued server = ca.issue("server", "IP:127.0.0.1");
            TestCertificates.Issued client = ca.issue("replicator");
            run("openssl", "rsa", "-traditional", "-in", client.key().toString(), "-out", tls + "/traditional.key");
            run("chown", "-R", "--reference=" + harness.nodes().get(0).directory(), tls.toString());
            editPostgresql(harness, section -> {
                ClusterHarness.section(section, "parameters")
                        .putAll(Map.of(
                                "ssl", "on",
                                "ssl_ca_file", ca.ca().toString(),
                                "ssl_cert_file", server.certificate().toString(),
                                "ssl_key_file", server.key().toString()));
                ClusterHarness.section(ClusterHarness.section(section, "authentication"), "replication")
                        .putAll(Map.of(
                                "sslmode",
                                "verify-full",
                                "sslrootcert",
                                ca.ca().toString(),
                                "sslcert",
                                client.certificate().toString(),
                                "sslkey",
                                tls + "/traditional.key"));
            });

            assertThatADivergedPrimaryRejoins(harness.started());
        }
    }

    private static void editPostgresql(ClusterHarness harness, Consumer<Map<String, Object>> change)
            throws IOException {
        for (DemoNode node : harness.nodes()) {
            harness.edit(node, config -> {
                change.accept(ClusterHarness.section(config, "postgresql"));
                return config;
            });
        }
    }

    private static void assertThatADivergedPrimaryRejoins(ClusterHarness harness) throws Exception {
        DemoNode old = harness.leader();
        RejoinIT.stopSendingWal(harness, old);
        harness.execute(old, "CREATE TABLE lost ()");
        harness.killAgentAndPostgres(old);
        harness.execute(harness.awaitLeaderOtherThan(old), "CREATE TABLE t AS SELECT 42 AS x");

        harness.start(old);

        assertThat(harness.awaitValue(old, "TABLE t")).isEqualTo("42");
    }

    @Test
    void replayIsPausedToSaveADroppedTableAndTheLeaderChanges() throws Exception {
        try (ClusterHarness harness =
                cluster("replay-paused", 3, Map.of("use_pg_rewind", true)).started()) {
            DemoNode old = harness.leader();
            DemoNode next = harness.nodesExcept(old).get(0);
            DemoNode paused = harness.nodesExcept(old).get(1);
            harness.execute(old, "CREATE TABLE t AS SELECT 42 AS x");
            harness.awaitValue(paused, "SELECT x FROM t");
            harness.execute(paused, "SELECT pg_wal_replay_pause()");
            harness.execute(old, "DROP TABLE t");
            assertThat(CtlProgram.viaDcs(old, "", "switchover", "--force", "--candidate", next.name())
                            .exit())
                    .isZero();

            harness.awaitInLog(paused, "No progress for", "pg_wal_replay_resume()");
            assertThat(harness.query(paused, "SELECT x FROM t")).contains("42");

            harness.execute(paused, "SELECT pg_wal_replay_resume()");
            harness.awaitAllStreaming();
        }
    }

    @Test
    void aSlotIsInvalidatedAndTheWalThatTheStandbyNeedsIsGone() throws Exception {
        Map<String, Object> little = Map.of("max_slot_wal_keep_size", "16MB", "wal_keep_size", "16MB");
        try (ClusterHarness harness =
                cluster("wal-gone", 2, Map.of("parameters", little)).started()) {
            DemoNode primary = harness.leader();
            DemoNode standby = harness.nodesExcept(primary).get(0);
            harness.terminate(standby);
            for (int i = 0; i < 5; i++) {
                harness.execute(primary, "CREATE TABLE t" + i + " AS SELECT 42 AS x; SELECT pg_switch_wal()");
                harness.execute(primary, "CHECKPOINT");
            }

            harness.start(standby);
            harness.awaitInLog(standby, "No progress for", "does not stream from the leader", "regentctl reinit");
            assertThat(CtlProgram.viaDcs(primary, "", "reinit", "demo", standby.name(), "--force")
                            .exit())
                    .isZero();

            assertThat(harness.awaitValue(standby, "SELECT x FROM t4")).isEqualTo("42");
            harness.awaitValue(primary, "SELECT 1 FROM pg_replication_slots WHERE active AND wal_status = 'reserved'");
        }
    }
}
