package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.pgregent.core.cluster.Json;
import org.pgregent.host.StateEntry;
import org.pgregent.launcher.demo.DemoNode;

/** Tests invalid or unusual settings. The cluster is in synchronous mode, and its agents run in a German locale. */
@Tag("config")
class SettingsBadDaysIT extends SharedCluster {
    @Override
    ClusterHarness create(String name) throws Exception {
        DemoNode.Host german = new DemoNode.Host("127.0.0.1", List.of("env", "LC_ALL=C.UTF-8", "LANGUAGE=de"));
        return SyncSteps.inMode(ClusterHarness.create(name, List.of(german, german), ClusterHarness.SHORT_TTL), "on");
    }

    /**
     * Makes the primary write WAL that the standby lacks and then kills it, so that it needs crash recovery and
     * pg_rewind.
     */
    private void divergeAndFailOver() throws Exception {
        SyncSteps.awaitVoters(harness, "/sync", 1);
        SyncSteps.holdBackWal(harness, primary, standby);
        // PostgreSQL flushes a commit only if the transaction has written WAL before it.
        harness.execute(primary, "SET synchronous_commit = local; SELECT pg_logical_emit_message(true, 'lost', '')");
        failOver(primary);
    }

    @Test
    void postgresAndItsProgramsPrintGermanMessages() throws Exception {
        setParameter("lc_messages", "C.UTF-8");
        divergeAndFailOver();

        awaitInLogAfter(primary, () -> harness.start(primary), "pg_rewind exit code=0");

        assertThat(SyncSteps.assertNoRowIsLost(harness)).isEqualTo(standby);
    }

    @Test
    void theParametersAreWrittenAsAList() throws Exception {
        setParameter("work_mem", "7MB");
        Map<String, Object> valid = harness.getJson(primary, "/config");
        Map<String, Object> invalid = new HashMap<>(valid);
        invalid.putAll(Map.of("postgresql", Map.of("parameters", List.of("work_mem")), "pause", true));

        overwrite("config", Json.spaced(invalid));
        harness.await("pause mode", () -> harness.getJson(standby, "/patroni").containsKey("pause"));
        Path saved = standby.dataDir().resolve("patroni.dynamic.json");
        harness.await("pause in " + saved, () -> Files.readString(saved).contains("pause"));
        invalid.remove("pause");
        overwrite("config", Json.spaced(invalid));
        harness.await("the end of pause mode", () -> !harness.getJson(standby, "/patroni")
                .containsKey("pause"));
        harness.terminate(standby);
        harness.start(standby);

        awaitHealthy();
        assertThat(harness.awaitValue(standby, "SHOW work_mem")).isEqualTo("7MB");
        overwrite("config", Json.spaced(valid));
        setParameter("work_mem", null);
    }

    @Test
    void maxConnectionsIsLoweredAndTheStandbyIsRestartedFirst() throws Exception {
        setParameter("max_connections", "30");

        assertThat(restart(standby)).startsWith("200");
        assertThat(harness.awaitValue(standby, "SHOW max_connections")).isEqualTo("50");
        awaitHealthy();
        switchOver(primary, standby);

        setParameter("max_connections", "50");
    }

    @Test
    void maxWorkerProcessesIsRaisedAndThePrimaryIsRestartedFirst() throws Exception {
        setParameter("max_worker_processes", "12");

        assertThat(restart(primary)).startsWith("200");

        harness.awaitValue(standby, "SELECT 1 WHERE current_setting('max_worker_processes') = '12'");
    }

    @Test
    void aParameterIsMisspelledOrHasAnInvalidValue() throws Exception {
        requestParameter("work_men", "8MB");
        requestParameter("temp_buffers", "8 megabytes");
        setParameter("work_mem", "7MB");

        harness.awaitValue(primary, "SELECT 1 WHERE current_setting('work_mem') = '7MB'");
        assertThat(restart(primary)).startsWith("200");

        requestParameter("work_men", null);
        requestParameter("temp_buffers", null);
    }

    @Test
    void aPreloadedLibraryIsMissingAndBothServersCrash() throws Exception {
        setParameter("shared_preload_libraries", "not_installed");

        harness.nodes().forEach(harness::killPostgres);

        SyncSteps.assertNoRowIsLost(harness);
        awaitHealthy();
        setParameter("shared_preload_libraries", null);
    }

    @Test
    void aPreloadedLibraryIsMissingAndTheServerLogsHaveMillionsOfLines() throws Exception {
        for (DemoNode node : harness.nodes()) {
            Files.writeString(
                    StateEntry.SERVER_LOG.in(node.stateDir()),
                    "\t(1,2),\n".repeat(2_000_000),
                    StandardOpenOption.APPEND);
        }

        aPreloadedLibraryIsMissingAndBothServersCrash();
    }

    @Test
    void aPreloadedLibraryIsMissingAndTheFormerPrimaryNeedsCrashRecovery() throws Exception {
        setParameter("shared_preload_libraries", "not_installed");
        divergeAndFailOver();

        harness.start(primary);

        awaitHealthy();
        setParameter("shared_preload_libraries", null);
    }

    @Test
    void tlsIsSwitchedOnWithoutACertificateAndThePrimaryIsRestarted() throws Exception {
        setParameter("ssl", "on");

        restart(primary);

        assertThat(awaitHealthy()).isEqualTo(primary);
        setParameter("ssl", null);
    }

    @Test
    void includeDirNamesADirectoryThatIsMissing() throws Exception {
        requestParameter("include_dir", "conf.d");
        setParameter("work_mem", "9MB");

        for (DemoNode node : harness.nodes()) {
            harness.awaitValue(node, "SELECT 1 WHERE current_setting('work_mem') = '9MB'");
        }
        switchOver(primary, standby);

        setParameter("include_dir", null);
    }

    @Test
    void aFileInIncludeDirHasASyntaxError() throws Exception {
        for (DemoNode node : harness.nodes()) {
            shell(node, "mkdir data/extra && echo 'temp_buffers = 9MB' > data/extra/1.conf");
        }
        setParameter("include_dir", "extra");
        for (DemoNode node : harness.nodes()) {
            harness.awaitValue(node, "SELECT 1 WHERE current_setting('temp_buffers') = '9MB'");
            shell(node, "echo '= =' > data/extra/2.conf");
        }

        setParameter("work_mem", "10MB");

        for (DemoNode node : harness.nodes()) {
            harness.awaitValue(
                    node,
                    "SELECT 1 WHERE current_setting('work_mem') = '10MB' AND current_setting('temp_buffers') = '9MB'");
            shell(node, "rm data/extra/2.conf");
        }
        setParameter("include_dir", null);
    }

    @Test
    void alterSystemSetsWhatTheAgentManages() throws Exception {
        harness.execute(primary, "ALTER SYSTEM SET port = 1");
        harness.execute(primary, "ALTER SYSTEM SET synchronous_standby_names = 'nobody'");
        harness.execute(standby, "ALTER SYSTEM SET primary_conninfo = 'host=127.0.0.1 port=1'");
        for (DemoNode node : harness.nodes()) {
            harness.execute(node, "SELECT pg_reload_conf()");
            Path file = node.dataDir().resolve("postgresql.auto.conf");
            harness.await(
                    "the setting to be removed", () -> !Files.readString(file).matches("(?s).*(nobody|port=1).*"));
        }

        assertPrimaryUndisturbed();
        assertThat(restart(primary)).startsWith("200");
        harness.execute(primary, "ALTER SYSTEM RESET port");
    }

    @Test
    void theSuperuserHasTimeoutsAndReadOnlyTransactions() throws Exception {
        // Make the agents connect to a separate database, so that the following per-database settings affect only the
        // agents and not the test's clients.
        useDatabase("strict");
        for (String setting : List.of(
                "statement_timeout = 1",
                "lock_timeout = 1",
                "default_transaction_read_only = on",
                "search_path = nowhere")) {
            harness.execute(primary, "ALTER ROLE postgres IN DATABASE strict SET " + setting);
        }
        harness.execute(primary, """
                DO $$ BEGIN
                    ALTER ROLE postgres IN DATABASE strict SET idle_session_timeout = 200;
                EXCEPTION WHEN undefined_object THEN RAISE NOTICE 'PostgreSQL 14 has introduced this parameter';
                END $$""");
        awaitHealthy();
        terminateSessionsIn("strict");

        assertPrimaryUndisturbed();
        switchOver(primary, standby);

        awaitHealthy();
        useDefaultDatabase();
    }

    @Test
    void theAgentsDatabaseAllowsNoConnections() throws Exception {
        useDatabase("closed");
        harness.execute(primary, "ALTER DATABASE closed ALLOW_CONNECTIONS false");
        awaitHealthy();

        awaitInLogAfter(primary, () -> terminateSessionsIn("closed"), "PostgreSQL is left running");

        assertPrimaryUndisturbed();
        assertThat(failOver(primary)).isEqualTo(standby);
        SyncSteps.assertNoRowIsLost(harness);
        harness.execute(standby, "ALTER DATABASE closed ALLOW_CONNECTIONS true");
        useDefaultDatabase();
        harness.start(primary);
    }

    private void useDatabase(String name) throws Exception {
        harness.execute(primary, "CREATE DATABASE " + name);
        awaitHealthy();
        for (DemoNode node : harness.nodes()) {
            setLocally(node, "postgresql", "database", name);
            harness.awaitValue(
                    node,
                    "SELECT 1 FROM pg_stat_activity WHERE datname = '%s' AND application_name ~ 'heartbeat'"
                            .formatted(name));
        }
    }

    private void useDefaultDatabase() throws Exception {
        for (DemoNode node : harness.nodes()) {
            setLocally(node, "postgresql", "database", null);
        }
    }

    private void terminateSessionsIn(String database) throws Exception {
        for (DemoNode node : harness.nodes()) {
            harness.execute(
                    node, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '" + database + "'");
        }
    }

    @Test
    void aMembersNameHasUpperCaseLettersDashesAndDots() throws Exception {
        rename(standby, "First-DB.example.org");

        harness.awaitValue(primary, """
                SELECT 1 FROM pg_stat_replication JOIN pg_replication_slots ON active_pid = pid
                 WHERE application_name = 'First-DB.example.org' AND sync_state = 'sync'""");
        assertPrimaryUndisturbed();

        rename(standby, standby.name());
    }

    @Test
    void theLeaderIsRenamedInPause() throws Exception {
        SyncSteps.patch(harness, "{\"pause\": true}");
        harness.await(
                "maintenance mode", () -> harness.getJson(primary, "/patroni").containsKey("pause"));

        for (String name : List.of("renamed", primary.name())) {
            rename(primary, name);
            harness.await("the leader key under the name " + name, () -> harness.client()
                    .members()
                    .map(all -> all.get(name))
                    .filter(member -> member.leads())
                    .isPresent());
        }
        SyncSteps.patch(harness, "{\"pause\": null}");

        assertPrimaryUndisturbed();
        switchOver(primary, standby);
    }

    private void rename(DemoNode node, String name) throws Exception {
        harness.terminate(node);
        harness.edit(node, config -> {
            config.put("name", name);
            return config;
        });
        harness.start(node);
    }

    @Test
    void theConfigKeyIsOverwrittenWithInvalidJson() throws Exception {
        setParameter("work_mem", "11MB");

        overwrite("config", "{\"ttl\": 30, \"postgresql\": {");

        harness.await(
                "the former configuration",
                () -> harness.getJson(primary, "/config").toString().contains("11MB"));

        assertPrimaryUndisturbed();
        assertThat(harness.awaitValue(primary, "SHOW work_mem")).isEqualTo("11MB");
        assertThat(harness.awaitValue(primary, SyncSteps.SHOW_STANDBY_NAMES)).isEqualTo(standby.name());
    }

    @Test
    void otherKeysAreOverwrittenWithInvalidJson() throws Exception {
        for (String key : List.of("status", "sync", "history", "failover", "members/n1", "members/n2")) {
            overwrite(key, "{?");
        }

        assertPrimaryUndisturbed();
        awaitHealthy();
        switchOver(primary, standby);
    }
}
