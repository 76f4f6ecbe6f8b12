package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.it.CtlProgram.run;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.cluster.Json;
import org.pgregent.it.CtlProgram.Result;
import org.pgregent.launcher.demo.DemoNode;

/**
 * Runs {@code regentctl} as a separate process against a cluster, both through the DCS (with an agent's configuration
 * file) and through a member's REST API.
 */
@Tag("ctl")
@Timeout(300)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class CtlIT {

    private static ClusterHarness harness;

    @BeforeAll
    static void start() throws Exception {
        harness = ClusterHarness.create("ctl", 3, ClusterHarness.LONG_TTL).started();
    }

    @AfterAll
    static void stop() throws IOException {
        if (harness != null) {
            harness.close();
        }
    }

    private static Result viaDcs(String input, String... arguments) throws IOException, InterruptedException {
        return CtlProgram.viaDcs(harness.nodes().get(0), input, arguments);
    }

    private static Result viaRestApi(String input, String... arguments) throws IOException, InterruptedException {
        return run(List.of("--api-url", harness.nodes().get(1).url("")), input, arguments);
    }

    @Test
    @Order(0)
    void checkReadsTheFileAndTheDcs(@TempDir Path directory) throws Exception {
        assertThat(viaDcs("", "check")).isEqualTo(new Result(0, "This cluster can be migrated to pgregent.\n", ""));
        Map<String, Object> file = harness.configuration(harness.nodes().get(0));
        file.put("citus", Map.of("group", 0));
        Path citus = Files.writeString(directory.resolve("citus.yml"), Json.spaced(file));
        Result refused = run(List.of("-c", citus.toString()), "", "check");
        assertThat(refused.exit()).isEqualTo(1);
        assertThat(refused.stdout()).startsWith("This cluster cannot be migrated to pgregent yet:\n  citus.group ");
    }

    @Test
    @Order(1)
    void dcsAndRestApiGiveTheSameOutput() throws Exception {
        DemoNode leader = harness.leader();
        Result tree = viaDcs("", "topology");
        assertThat(tree.exit()).as(tree.toString()).isZero();
        assertThat(tree.stdout()).contains("+ Cluster: demo (", "| " + leader.name() + " ", "| + ", "| Leader ");
        // Compare the tables without WAL positions, which change constantly.
        String[] arguments = {"list", "-f", "tsv"};
        AtomicReference<String> table = new AtomicReference<>();
        harness.await("the same output from the REST API and from the DCS", () -> {
            table.set(withoutPositions(viaRestApi("", arguments).stdout()));
            return table.get().equals(withoutPositions(viaDcs("", arguments).stdout()));
        });
        assertThat(table.get())
                .contains("\t" + leader.name() + "\t127.0.0.1:" + leader.postgresPort() + "\tLeader\trunning\t1");
        assertThat(viaRestApi("", "dsn").stdout()).isEqualTo("host=127.0.0.1 port=" + leader.postgresPort() + "\n");
        assertThat(viaDcs("", "query", "-c", "select 1 as one")).isEqualTo(new Result(0, "one\n1\n", ""));
        String typed =
                "select 1 as a, 2 as a, 2::float8 as f, null as n, true as t, array[1, 2] as l, oid as o from pg_class"
                        + " where relname = 'pg_class'";
        assertThat(viaDcs("", "query", "-c", typed))
                .isEqualTo(new Result(0, "a\ta\tf\tn\tt\tl\to\n1\t2\t2.0\tNone\tTrue\t[1, 2]\t1259\n", ""));
        assertThat(viaDcs("", "query", "--format", "json", "-c", typed).stdout())
                .isEqualTo("[{\"a\": 2, \"f\": 2.0, \"n\": null, \"t\": true, \"l\": [1, 2], \"o\": 1259}]\n");
        harness.execute(leader, "CREATE USER reader PASSWORD 'from the environment'");
        List<String> options = List.of("-c", leader.configFile().toString());
        assertThat(CtlProgram.run(
                        Map.of("PGPASSWORD", "from the environment"),
                        options,
                        "",
                        "query",
                        "-U",
                        "reader",
                        "-c",
                        "select user as u"))
                .isEqualTo(new Result(0, "u\nreader\n", ""));
        Result refused = viaDcs("", "query", "-c", "select nonsense");
        assertThat(refused.stdout()).as(refused.toString()).contains("\tERROR, SQLSTATE: 42703");
        assertThat(viaRestApi("", "explain").stdout()).contains(", because ");
    }

    private static String withoutPositions(String tsv) {
        return tsv.replaceAll("0/[0-9A-F]+\t\\d+", "LSN");
    }

    @Test
    @Order(2)
    void editsTheDynamicConfiguration() throws Exception {
        Result changed = viaDcs("y\n", "edit-config", "-s", "loop_wait=1", "-p", "work_mem=5MB");
        assertThat(changed.stdout()).contains("+    work_mem: 5MB").endsWith("Configuration changed\n");
        assertThat(viaRestApi("", "edit-config", "-p", "work_mem=6MB", "--force", "-q")
                        .stdout())
                .isEqualTo("Configuration changed\n");
        assertThat(viaDcs("", "show-config").stdout()).contains("    work_mem: 6MB\n");
        assertThat(viaDcs("", "edit-config", "-p", "work_mem=6MB", "--force").stdout())
                .isEqualTo("Not changed\n");
    }

    @Test
    @Order(3)
    void pausesAndResumesAllMembers() throws Exception {
        assertThat(viaDcs("", "pause", "--wait").stdout()).endsWith("Success: cluster management is paused\n");
        assertThat(viaRestApi("", "list").stdout()).endsWith("\n Maintenance mode: on\n");
        Result again = viaRestApi("", "pause");
        assertThat(again.exit()).isEqualTo(1);
        assertThat(again.stderr()).isEqualTo("Error: Cluster is already paused\n");
        assertThat(viaRestApi("", "resume", "--wait").stdout()).endsWith("Success: cluster management is resumed\n");
    }

    @Test
    @Order(4)
    void performsASwitchover() throws Exception {
        DemoNode leader = harness.leader();
        DemoNode next = harness.nodesExcept(leader).get(0);
        Result declined = viaDcs("\n" + next.name() + "\n\nn\n", "switchover");
        assertThat(declined.exit()).isEqualTo(1);
        assertThat(declined.stderr()).isEqualTo("Error: Aborting switchover\n");
        assertThat(SwitchoverIT.requestHandover(harness, () -> viaRestApi(
                                "", "switchover", "--leader", leader.name(), "--candidate", next.name(), "--force")
                        .toString()))
                .contains("Successfully switched over to \"" + next.name() + "\"");
        harness.awaitAllStreaming();
        assertThat(harness.leader()).isEqualTo(next);
        harness.await(
                "the switchover in the history",
                () -> viaDcs("", "history", "-f", "tsv").stdout().contains("\t" + next.name() + "\n"));
    }

    @Test
    @Order(5)
    void restartsReloadsAndReinitializesAMember() throws Exception {
        DemoNode replica = harness.nodesExcept(harness.leader()).get(0);
        String name = replica.name();
        String before = harness.awaitValue(replica, OperationsIT.START_TIME_QUERY);
        assertThat(viaDcs("", "restart", "demo", name, "--force").stdout())
                .endsWith("Success: restart on member " + name + "\n");
        assertThat(harness.awaitValue(replica, OperationsIT.START_TIME_QUERY)).isNotEqualTo(before);
        assertThat(viaRestApi("", "restart", "demo", name, "--force", "--scheduled", "2037-01-01T00:00Z")
                        .stdout())
                .endsWith("Success: restart scheduled on member " + name + "\n");
        harness.await(
                "the scheduled restart in the member list",
                () -> viaDcs("", "list").stdout().contains("2037-01-01T00:00:00+00:00"));
        assertThat(viaDcs("", "flush", "demo", name, "restart", "--force").stdout())
                .endsWith("Success: flush scheduled restart for member " + name + "\n");
        assertThat(viaDcs("y\n", "reload", "demo", name).stdout()).contains(" member " + name);
        assertThat(viaDcs("", "reinit", "demo", name, "--force", "--wait").stdout())
                .endsWith("Reinitialize is completed on: " + name + "\n");
        harness.awaitAllStreaming();
    }

    @Test
    @Order(6)
    void errorsSetTheExitCode() throws Exception {
        assertThat(viaDcs("", "list", "--nonsense").exit()).isEqualTo(2);
        assertThat(viaDcs("", "dsn", "-m", "nobody").exit()).isEqualTo(1);
        Result nobody = run(List.of("--api-url", "http://127.0.0.1:1"), "", "list");
        assertThat(nobody.exit()).isEqualTo(1);
        assertThat(nobody.stderr()).startsWith("Error: http://127.0.0.1:1 is not reachable (");
        Result nowhere = run(List.of(), "", "list", "demo");
        assertThat(nowhere.stderr())
                .startsWith("Error: Can not find suitable configuration of distributed configuration store\n"
                        + "Available implementations: ");
    }
}
