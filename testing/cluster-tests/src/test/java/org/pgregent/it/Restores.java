package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.Statement;
import java.util.regex.Pattern;
import org.pgregent.core.model.Lsn;
import org.pgregent.host.StateEntry;
import org.pgregent.launcher.demo.DemoNode;

/** Steps of the tests in which a disk or the DCS returns to an earlier state. */
final class Restores {

    private static final Pattern FLOOR =
            Pattern.compile("\"(?:synchronous|asynchronous\": \"[^\"]*\", \"written)\": \"([^\"]+)\"");

    private Restores() {}

    /** Copies the data directory and the agent's evidence of a running node, as a snapshot of its volume would. */
    static void takeImage(ClusterHarness harness, DemoNode node) throws Exception {
        harness.freezePostgres(node);
        shell(node, "rm -rf image; mkdir image; cp -a data state/evidence image; rm image/data/postmaster.pid");
        harness.thawPostgres(node);
    }

    /** Kills the node, and puts its image back. */
    static void restore(ClusterHarness harness, DemoNode node) throws Exception {
        harness.killAgentAndPostgres(node);
        harness.await("PostgreSQL to exit", () -> !harness.isPostgresAlive(node));
        shell(node, "rm -rf data; cp -a image/data .; cp -a image/evidence state");
    }

    static void shell(DemoNode node, String script) throws Exception {
        ClusterHarness.run("bash", "-ec", "cd " + node.directory() + "; " + script);
    }

    /** Creates a table, and fills it with 200 commits. */
    static void commit(ClusterHarness harness, DemoNode primary, String table) throws Exception {
        harness.execute(primary, "CREATE TABLE " + table + " (n int)");
        try (Connection connection = harness.login(primary);
                Statement statement = connection.createStatement()) {
            for (int i = 0; i < 200; i++) {
                statement.execute("INSERT INTO " + table + " VALUES (" + i + ")");
            }
        }
    }

    /** Waits until the primary has published its present position, and the node has saved that. */
    static void awaitFloor(ClusterHarness harness, DemoNode primary, DemoNode node) throws Exception {
        Lsn end = Lsn.parse(harness.awaitValue(primary, "SELECT pg_current_wal_flush_lsn()"));
        Path evidence = StateEntry.EVIDENCE.in(node.stateDir());
        harness.await(
                "a floor at " + end,
                () -> Files.exists(evidence)
                        && FLOOR.matcher(Files.readString(evidence))
                                .results()
                                .anyMatch(floor -> !end.isAfter(Lsn.parse(floor.group(1)))));
    }

    static void assertHas(ClusterHarness harness, DemoNode node, String table) throws Exception {
        assertThat(harness.awaitValue(node, "SELECT to_regclass('" + table + "') IS NOT NULL"))
                .as(table)
                .isEqualTo("t");
        assertThat(harness.awaitValue(node, "SELECT count(*) FROM " + table))
                .as(table)
                .isEqualTo("200");
    }

    static void awaitPrimary(ClusterHarness harness, DemoNode node) throws Exception {
        harness.await(
                node.name() + " to be the primary",
                () -> SyncSteps.returnsStatus(harness, node, "/primary", 200)
                        && !harness.isInRecovery(node).orElse(true));
    }

    /** Returns the output of {@code regentctl}, whatever its exit code. */
    static String ctl(DemoNode node, String input, String command) throws IOException, InterruptedException {
        CtlProgram.Result result = CtlProgram.viaDcs(node, input, command.split(" "));
        return result.stdout() + result.stderr();
    }
}
