package org.pgregent.launcher.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.launcher.it.CtlProgram.run;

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
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.it.CtlProgram.Ran;

/** Runs {@code regentctl} as its own process on a cluster, with an agent's configuration and with the address of a member. */
@Tag("long")
@Timeout(300)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class CtlIT {

    private static ClusterHarness harness;

    @BeforeAll
    static void start() throws Exception {
        harness = ClusterHarness.create("ctl", 3, ClusterHarness.LASTING).started();
    }

    @AfterAll
    static void stop() throws IOException {
        if (harness != null) {
            harness.close();
        }
    }

    private static Ran byStore(String input, String... words) throws IOException, InterruptedException {
        return CtlProgram.byStore(harness.nodes().get(0), input, words);
    }

    private static Ran byMember(String input, String... words) throws IOException, InterruptedException {
        return run(List.of("--api-url", harness.nodes().get(1).url("")), input, words);
    }

    @Test
    @Order(0)
    void checkReadsTheFileAndTheStore(@TempDir Path folder) throws Exception {
        assertThat(byStore("", "check")).isEqualTo(new Ran(0, "this cluster can move\n", ""));
        Map<String, Object> file =
                harness.cluster().configuration(harness.nodes().get(0));
        file.put("citus", Map.of("group", 0));
        Path citus = Files.writeString(folder.resolve("citus.yml"), Json.spaced(file));
        Ran refused = run(List.of("-c", citus.toString()), "", "check");
        assertThat(refused.exit()).isEqualTo(1);
        assertThat(refused.stdout()).startsWith("this cluster cannot move yet:\n  citus.group ");
    }

    @Test
    @Order(1)
    void bothWaysShowTheSame() throws Exception {
        DemoNode leader = harness.leader();
        Ran tree = byStore("", "topology");
        assertThat(tree.exit()).as(tree.toString()).isZero();
        assertThat(tree.stdout()).contains("+ Cluster: demo (", "| " + leader.name() + " ", "| + ", "| Leader ");
        // Without WAL positions, which change all the time.
        String[] words = {"list", "-f", "tsv"};
        AtomicReference<String> table = new AtomicReference<>();
        harness.await("the same by a member and by the store", () -> {
            table.set(withoutPositions(byMember("", words).stdout()));
            return table.get().equals(withoutPositions(byStore("", words).stdout()));
        });
        assertThat(table.get())
                .contains("\t" + leader.name() + "\t127.0.0.1:" + leader.postgresPort() + "\tLeader\trunning\t1");
        assertThat(byMember("", "dsn").stdout()).isEqualTo("host=127.0.0.1 port=" + leader.postgresPort() + "\n");
        assertThat(byStore("", "query", "-c", "select 1 as one")).isEqualTo(new Ran(0, "one\n1\n", ""));
        String typed =
                "select 1 as a, 2 as a, 2::float8 as f, null as n, true as t, array[1, 2] as l, oid as o from pg_class"
                        + " where relname = 'pg_class'";
        assertThat(byStore("", "query", "-c", typed))
                .isEqualTo(new Ran(0, "a\ta\tf\tn\tt\tl\to\n1\t2\t2.0\tNone\tTrue\t[1, 2]\t1259\n", ""));
        assertThat(byStore("", "query", "--format", "json", "-c", typed).stdout())
                .isEqualTo("[{\"a\": 2, \"f\": 2.0, \"n\": null, \"t\": true, \"l\": [1, 2], \"o\": 1259}]\n");
        Ran refused = byStore("", "query", "-c", "select nonsense");
        assertThat(refused.stdout()).as(refused.toString()).contains("\tERROR, SQLSTATE: 42703");
        assertThat(byMember("", "explain").stdout()).contains(", because ");
    }

    private static String withoutPositions(String tsv) {
        return tsv.replaceAll("0/[0-9A-F]+\t\\d+", "LSN");
    }

    @Test
    @Order(2)
    void theConfigurationIsChanged() throws Exception {
        Ran changed = byStore("y\n", "edit-config", "-s", "loop_wait=1", "-p", "work_mem=5MB");
        assertThat(changed.stdout()).contains("+    work_mem: 5MB").endsWith("Configuration changed\n");
        assertThat(byMember("", "edit-config", "-p", "work_mem=6MB", "--force", "-q")
                        .stdout())
                .isEqualTo("Configuration changed\n");
        assertThat(byStore("", "show-config").stdout()).contains("    work_mem: 6MB\n");
        assertThat(byStore("", "edit-config", "-p", "work_mem=6MB", "--force").stdout())
                .isEqualTo("Not changed\n");
    }

    @Test
    @Order(3)
    void aPauseIsNoticedByAll() throws Exception {
        assertThat(byStore("", "pause", "--wait").stdout()).endsWith("Success: cluster management is paused\n");
        assertThat(byMember("", "list").stdout()).endsWith("\n Maintenance mode: on\n");
        Ran again = byMember("", "pause");
        assertThat(again.exit()).isEqualTo(1);
        assertThat(again.stderr()).isEqualTo("Error: Cluster is already paused\n");
        assertThat(byMember("", "resume", "--wait").stdout()).endsWith("Success: cluster management is resumed\n");
    }

    @Test
    @Order(4)
    void anotherOneLeads() throws Exception {
        DemoNode leader = harness.leader();
        DemoNode next = harness.nodesBut(leader).get(0);
        Ran declined = byStore("\n" + next.name() + "\n\nn\n", "switchover");
        assertThat(declined.exit()).isEqualTo(1);
        assertThat(declined.stderr()).isEqualTo("Error: Aborting switchover\n");
        assertThat(SwitchoverIT.handOver(harness, () -> byMember(
                                "", "switchover", "--leader", leader.name(), "--candidate", next.name(), "--force")
                        .toString()))
                .contains("Successfully switched over to \"" + next.name() + "\"");
        harness.awaitWhole();
        assertThat(harness.leader()).isEqualTo(next);
        harness.await(
                "its line in the history",
                () -> byStore("", "history", "-f", "tsv").stdout().contains("\t" + next.name() + "\n"));
    }

    @Test
    @Order(5)
    void membersAreRestartedReloadedAndMadeAnew() throws Exception {
        DemoNode replica = harness.nodesBut(harness.leader()).get(0);
        String name = replica.name();
        String before = harness.answer(replica, OperationsIT.STARTED);
        assertThat(byStore("", "restart", "demo", name, "--force").stdout())
                .endsWith("Success: restart on member " + name + "\n");
        assertThat(harness.answer(replica, OperationsIT.STARTED)).isNotEqualTo(before);
        assertThat(byMember("", "restart", "demo", name, "--force", "--scheduled", "2037-01-01T00:00Z")
                        .stdout())
                .endsWith("Success: restart scheduled on member " + name + "\n");
        harness.await(
                "the schedule in the table", () -> byStore("", "list").stdout().contains("2037-01-01T00:00:00+00:00"));
        assertThat(byStore("", "flush", "demo", name, "restart", "--force").stdout())
                .endsWith("Success: flush scheduled restart for member " + name + "\n");
        assertThat(byStore("y\n", "reload", "demo", name).stdout()).contains(" member " + name);
        assertThat(byStore("", "reinit", "demo", name, "--force", "--wait").stdout())
                .endsWith("Reinitialize is completed on: " + name + "\n");
        harness.awaitWhole();
    }

    @Test
    @Order(6)
    void whatIsWrongEndsWithItsCode() throws Exception {
        assertThat(byStore("", "list", "--nonsense").exit()).isEqualTo(2);
        assertThat(byStore("", "dsn", "-m", "nobody").exit()).isEqualTo(1);
        Ran nobody = run(List.of("--api-url", "http://127.0.0.1:1"), "", "list");
        assertThat(nobody.exit()).isEqualTo(1);
        assertThat(nobody.stderr()).startsWith("Error: http://127.0.0.1:1 does not answer (");
        Ran nowhere = run(List.of(), "", "list", "demo");
        assertThat(nowhere.stderr())
                .startsWith("Error: Can not find suitable configuration of distributed configuration store\n"
                        + "Available implementations: ");
    }
}
