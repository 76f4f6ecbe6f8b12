package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.sql.Connection;
import java.sql.Statement;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.pgregent.launcher.demo.DemoNode;
import org.postgresql.PGConnection;

/** Tests clients, scripts and replication connections that obstruct a switchover or failover. */
@Tag("switchover")
class WorkloadBadDaysIT extends SharedCluster {
    @Override
    ClusterHarness create(String name) throws Exception {
        Map<String, Object> parameters = Map.of(
                "wal_level", "logical",
                "max_prepared_transactions", 5,
                "max_standby_streaming_delay", -1,
                "archive_mode", "on",
                "archive_command", "while test -e ../archive-hangs; do sleep 1; done; test ! -e ../archive-fails");
        return ClusterHarness.create(name, 2, ClusterHarness.SHORT_TTL)
                .withDynamic("ignore_slots", List.of(Map.of("type", "logical")))
                .withDynamic("postgresql", Map.of("use_pg_rewind", true, "parameters", parameters));
    }

    private void awaitSender(String name) throws Exception {
        harness.awaitValue(
                primary,
                "SELECT 1 FROM pg_stat_replication WHERE state <> 'startup' AND application_name = '" + name + "'");
    }

    @Test
    void archiveCommandHangsDuringASwitchover() throws Exception {
        shell(primary, "touch archive-hangs");
        harness.execute(primary, "SELECT pg_switch_wal()");

        switchOver(primary, standby);

        shell(primary, "rm archive-hangs");
    }

    @Test
    void archiveCommandFailsAndTheLeadersAgentIsStopped() throws Exception {
        shell(primary, "touch archive-fails");
        harness.execute(primary, "SELECT pg_switch_wal()");

        assertThat(harness.terminate(primary)).isZero();

        assertThat(SyncSteps.awaitWrites(harness)).isEqualTo(standby);
        awaitInLogAfter(primary, () -> harness.start(primary), "WAL files that could not be archived");
        awaitHealthy();
        shell(primary, "rm archive-fails");
    }

    @Test
    void aBaseBackupAndPgReceivewalRunDuringASwitchover() throws Exception {
        background(primary, "exec pg_basebackup -U replicator -D backup -c fast --max-rate 32k");
        background(primary, "mkdir received && exec pg_receivewal -U replicator -D received --no-loop");
        awaitSender("pg_basebackup");
        awaitSender("pg_receivewal");

        switchOver(primary, standby);
    }

    @Test
    void aLogicalSubscriberConfirmsNothingDuringASwitchover() throws Exception {
        harness.execute(primary, "SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')");
        Process subscriber = background(
                primary,
                "exec pg_recvlogical -U postgres -d 'dbname=postgres"
                        + " options=-cwal_sender_timeout=0' -S cdc --start -f /dev/null");
        awaitSender("pg_recvlogical");
        ClusterHarness.signal("STOP", subscriber.pid());

        switchOver(primary, standby);

        harness.execute(primary, "SELECT pg_drop_replication_slot('cdc')");
    }

    @Test
    void aWalReceiverReadsNothingDuringASwitchover() throws Exception {
        Process receiver = background(
                primary, "mkdir stuck && exec pg_receivewal -U replicator -d options=-cwal_sender_timeout=0 -D stuck");
        awaitSender("pg_receivewal");
        ClusterHarness.signal("STOP", receiver.pid());
        // Write more WAL than the socket buffers hold, so that the WAL sender of the frozen receiver blocks.
        harness.execute(primary, "SELECT pg_logical_emit_message(true, 'load', repeat('x', 30000000))");
        awaitHealthy();

        switchOver(primary, standby);
    }

    @Test
    void aQueryOnTheStandbyBlocksReplayWhenThePrimaryDies() throws Exception {
        harness.execute(primary, "CREATE TABLE report ()");
        awaitHealthy();
        try (Connection session = harness.login(standby);
                Statement statement = session.createStatement()) {
            statement.execute("BEGIN; SELECT FROM report");
            harness.execute(primary, "DROP TABLE report");
            harness.awaitValue(standby, "SELECT 1 FROM pg_locks WHERE NOT granted");

            assertThat(failOver(primary)).isEqualTo(standby);
        }
        harness.start(primary);
    }

    @Test
    void theOnlyStandbyIsDelayedWhenThePrimaryDies() throws Exception {
        setLocally(standby, "postgresql", "recovery_conf", Map.of("recovery_min_apply_delay", "1h"));
        harness.awaitValue(standby, "SELECT 1 WHERE current_setting('recovery_min_apply_delay') = '1h'");
        harness.execute(primary, "CREATE TABLE delayed AS SELECT 42 AS x");
        String end = harness.awaitValue(primary, "SELECT pg_current_wal_lsn()");
        harness.awaitValue(standby, "SELECT 1 WHERE pg_last_wal_receive_lsn() >= '" + end + "'");

        assertThat(failOver(primary)).isEqualTo(standby);

        assertThat(harness.query(standby, "SELECT x FROM delayed")).contains("42");
        setLocally(standby, "postgresql", "recovery_conf", null);
        harness.start(primary);
    }

    @Test
    void aPreparedTransactionIsOpenDuringASwitchover() throws Exception {
        harness.execute(primary, "BEGIN; CREATE TABLE prepared AS SELECT 42 AS x; PREPARE TRANSACTION 'open'");

        switchOver(primary, standby);
        awaitHealthy();

        harness.execute(standby, "COMMIT PREPARED 'open'");
        assertThat(harness.awaitValue(primary, "SELECT x FROM prepared")).isEqualTo("42");
    }

    @Test
    void callbacksHangDuringASwitchover() throws Exception {
        for (DemoNode node : harness.nodes()) {
            shell(
                    node,
                    "touch hang; echo 'echo $1 >> %1$s/called; while test -e %1$s/hang; do sleep 1; done' > callback"
                            .formatted(node.directory()));
            String script = "sh " + node.directory() + "/callback";
            setLocally(
                    node,
                    "postgresql",
                    "callbacks",
                    Map.of("on_stop", script, "on_start", script, "on_role_change", script));
        }

        switchOver(primary, standby);
        awaitHealthy();
        switchOver(standby, primary);

        for (DemoNode node : harness.nodes()) {
            assertThat(node.directory().resolve("called")).content().contains("on_role_change");
            shell(node, "rm hang");
        }
    }

    @Test
    void theOomKillerKillsABackendOnBothServers() throws Exception {
        for (DemoNode node : harness.nodes()) {
            try (Connection session = harness.login(node)) {
                ClusterHarness.signal("KILL", session.unwrap(PGConnection.class).getBackendPID());
            }
        }

        assertPrimaryUndisturbed();
    }

    @Test
    void aScriptTerminatesAllSessionsAgainAndAgain() throws Exception {
        long end = System.nanoTime() + ClusterHarness.LEASE_EXPIRY_NANOS;

        harness.await("the script to finish", () -> {
            harness.query(primary, """
                    SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity
                     WHERE pid <> pg_backend_pid() AND usename IS NOT NULL""");
            return System.nanoTime() - end > 0;
        });

        assertPrimaryUndisturbed();
    }
}
