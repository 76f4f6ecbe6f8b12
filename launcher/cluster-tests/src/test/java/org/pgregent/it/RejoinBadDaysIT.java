package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.it.ClusterHarness.run;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.launcher.demo.DemoNode;

/** Tests nodes that cannot simply start streaming from the leader. */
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
