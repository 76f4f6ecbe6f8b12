package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.Statement;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.launcher.demo.DemoNode;

/**
 * Attacks a cluster without TLS and without a REST password. {@link InitClusterIT} sends the same input to one with
 * both. The cluster is not shared with other classes, because a failure here would take them along.
 */
@Tag("zookeeper")
@Tag("rest")
@Timeout(900)
class HostileInputIT {

    private static ClusterHarness harness;

    @BeforeAll
    static void start() throws Exception {
        harness = ClusterHarness.create("hostile", 3, ClusterHarness.SHORT_TTL)
                .withDynamic("synchronous_mode", true)
                .started();
        harness.startWriters();
    }

    @AfterAll
    static void stop() throws Exception {
        harness.close();
    }

    @Test
    void malformedInputStopsNothing() throws Exception {
        new Fuzzer(harness).run();
    }

    @Test
    void theOwnerOfTheDatabaseCannotKeepTheAgentsFromWorking() throws Exception {
        DemoNode primary = harness.leader();
        harness.execute(primary, "CREATE USER owner PASSWORD 'secret'");
        harness.execute(primary, "CREATE DATABASE latin ENCODING 'LATIN1' LOCALE 'C' TEMPLATE template0");
        // These bytes are not valid in the encoding of the agent's database.
        asOwner(primary, "latin", "ALTER ROLE owner SET search_path = U&'\\00FF'");
        // The test's own sessions must keep working, so the settings affect a database that only the agents use.
        harness.execute(primary, "CREATE DATABASE agents OWNER owner");
        asOwner(
                primary,
                "latin",
                "ALTER DATABASE agents SET role = owner",
                "ALTER DATABASE agents SET local_preload_libraries = 'missing'");
        harness.awaitAllStreaming();
        for (DemoNode node : harness.nodes()) {
            harness.awaitValue(node, "SELECT 1 FROM pg_db_role_setting WHERE setconfig::text LIKE '%missing%'");
            harness.edit(node, config -> {
                ClusterHarness.section(config, "postgresql").put("database", "agents");
                return config;
            });
            harness.signalAgent(node, "HUP");
            harness.awaitValue(node, "SELECT 1 FROM pg_stat_activity WHERE datname = 'agents' LIMIT 1");
        }
        harness.await(
                "a synchronous standby",
                () -> harness.getJson(primary, "/cluster").toString().contains("sync_standby"));

        assertThat(CtlProgram.viaDcs(primary, "", "health").stdout()).doesNotContain("cannot query");
        String candidate = harness.awaitValue(
                primary, "SELECT application_name FROM pg_stat_replication WHERE sync_state = 'sync'");
        assertThat(CtlProgram.viaDcs(primary, "", "switchover", "--force", "--candidate", candidate)
                        .stdout())
                .contains("Successfully switched over");
        harness.awaitWritesOn(harness.awaitLeaderOtherThan(primary), System.nanoTime());
        harness.awaitAllStreaming();
    }

    private static void asOwner(DemoNode node, String database, String... statements) throws Exception {
        String url = "jdbc:postgresql://" + node.at(node.postgresPort()) + "/" + database;
        try (Connection connection = DriverManager.getConnection(url, "owner", "secret");
                Statement statement = connection.createStatement()) {
            for (String sql : statements) {
                statement.execute(sql);
            }
        }
    }

    @Test
    void theLogOfRegentctlHasNoLinesOfLibraries() throws Exception {
        List<String> file = List.of("-c", harness.nodes().get(0).configFile().toString());
        CtlProgram.Result result = CtlProgram.run(Map.of("PATRONI_LOG_LEVEL", "DEBUG"), file, "", "list", "-f", "json");
        assertThat(result.stdout()).startsWith("[");
        assertThat(result.stderr()).doesNotContain("pgregent:", "Reading reply");
    }
}
