package org.pgregent.launcher.it;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.TestInfo;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.AfterTestExecutionCallback;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.pgregent.dcs.etcd.EtcdServer;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.security.AsUser;

/**
 * The base of tests that share one cluster on etcd, with a client that writes to each node. Every test begins with a healthy cluster
 * and must end with one: a primary commits, and all standbys replay its commits. After a failure, the next test gets a new cluster.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@Timeout(600)
@SuppressWarnings("try")
abstract class SharedCluster {
    private EtcdServer etcd;
    ClusterHarness harness;

    /** The roles at the beginning of the test. */
    DemoNode primary;

    DemoNode standby;

    private Optional<Long> postmaster;
    private final List<Process> programs = new ArrayList<>();

    @RegisterExtension
    final AfterTestExecutionCallback mustEndHealthy = context -> {
        boolean healthy = false;
        try {
            endPrograms();
            if (context.getExecutionException().isEmpty()) {
                awaitHealthy();
                healthy = true;
            }
        } finally {
            if (!healthy) {
                closeCluster();
            }
        }
    };

    /** Creates the cluster without starting it. */
    abstract ClusterHarness create(String name) throws Exception;

    @BeforeEach
    void findRoles(TestInfo test) throws Exception {
        if (harness == null) {
            etcd = EtcdServer.start();
            // The name is part of the path of a socket, which may have 107 bytes.
            harness = create(test.getTestMethod().orElseThrow().getName().substring(0, 12))
                    .withStore("etcd3", etcd.section())
                    .started();
            harness.startWriters();
            awaitHealthy();
        }
        primary = harness.leader();
        standby = harness.nodesBut(primary).get(0);
        postmaster = harness.cluster().postmasterPid(primary);
    }

    @AfterAll
    void closeCluster() throws IOException {
        try (EtcdServer dcs = etcd;
                ClusterHarness cluster = harness) {
            etcd = null;
            harness = null;
        }
    }

    /** Returns the primary when it commits, and all standbys stream and replay its commits. */
    DemoNode awaitHealthy() throws Exception {
        harness.awaitWhole();
        DemoNode writing = SyncSteps.awaitWrites(harness);
        long last = harness.writer(writing).last().orElseThrow().number();
        for (DemoNode node : harness.nodesBut(writing)) {
            harness.answer(
                    node, "SELECT 1 FROM acks WHERE node = '%s' AND number = %d".formatted(writing.name(), last));
        }
        return writing;
    }

    /** The primary commits, and has not been restarted since the test began. */
    void assertPrimaryUndisturbed() throws Exception {
        assertThat(SyncSteps.awaitWrites(harness)).isEqualTo(primary);
        assertThat(harness.cluster().postmasterPid(primary)).isEqualTo(postmaster);
    }

    /** Returns when the candidate commits. */
    void switchOver(DemoNode leader, DemoNode candidate) throws Exception {
        if (harness.document(leader, "/config").get("synchronous_mode") instanceof Boolean on && on) {
            SyncSteps.awaitVoters(harness, "/sync", 1);
        }
        // The REST API stops waiting before a slow switchover has ended.
        assertThat(SwitchoverIT.handOver(harness, leader, "/switchover", SwitchoverIT.order(leader, candidate)))
                .matches("200 .*|503 Switchover status unknown.*");
        assertThat(SyncSteps.awaitWrites(harness)).isEqualTo(candidate);
    }

    /** Kills the agent and PostgreSQL of the leader, and returns the next leader. */
    DemoNode failOver(DemoNode leader) throws Exception {
        harness.killAgentAndPostgres(leader);
        return harness.awaitLeaderOtherThan(leader);
    }

    String restart(DemoNode node) throws Exception {
        return SwitchoverIT.request(node, "POST", "/restart", "{}");
    }

    /** Sets a parameter in the dynamic configuration, and waits until all nodes have written it. Null removes it. */
    void setParameter(String name, String value) throws Exception {
        requestParameter(name, value);
        for (DemoNode node : harness.nodes()) {
            Path file = node.dataDir().resolve("postgresql.conf");
            harness.await(
                    name + " in the file of " + node.name(),
                    () -> value == null
                            ? !Files.readString(file).contains("\n" + name + " = ")
                            : Files.readString(file).contains(name + " = '" + value + "'"));
        }
    }

    /** Writes to the DCS, because the REST API takes some parameters only from a caller who has logged in. */
    void requestParameter(String name, String value) throws Exception {
        Map<String, Object> config = harness.document(harness.leader(), "/config");
        ClusterHarness.section(ClusterHarness.section(config, "postgresql"), "parameters")
                .compute(name, (key, former) -> value);
        overwrite("config", new ObjectMapper().writeValueAsString(config));
        harness.await("the new configuration", () -> harness.document(harness.leader(), "/config")
                .equals(config));
    }

    void overwrite(String key, String text) throws Exception {
        try (Dcs dcs = OpenStore.of("etcd", "etcd3", etcd.section(), harness.cluster())) {
            dcs.put(
                    "/service/demo/" + key,
                    text.getBytes(StandardCharsets.UTF_8),
                    Expect.anything(),
                    Optional.empty(),
                    ClusterHarness.PATIENCE);
        }
    }

    /** Sets a key in a section of the node's YAML file, and reloads the agent if it runs. Null removes the key. */
    void setLocally(DemoNode node, String section, String key, Object value) throws Exception {
        harness.edit(node, config -> {
            config.putIfAbsent(section, new HashMap<>());
            ClusterHarness.section(config, section).compute(key, (name, former) -> value);
            return config;
        });
        if (harness.cluster().agent(node).orElseThrow().isAlive()) {
            awaitInLogAfter(
                    node,
                    () -> harness.cluster().signalAgent(node, "HUP"),
                    "the configuration was read again, in force now");
        }
    }

    /** Runs a shell command in the node's directory, as PostgreSQL's user and with its programs. It must succeed. */
    void shell(DemoNode node, String command) throws Exception {
        assertThat(background(node, command).waitFor()).as(command).isZero();
    }

    /** The same without waiting. The process is killed at the end of the test. */
    Process background(DemoNode node, String command) throws Exception {
        List<String> shell = List.of("sh", "-c", "PATH=" + TestedPostgres.binDir() + ":$PATH; " + command);
        ProcessBuilder builder = new ProcessBuilder(
                        AsUser.amRoot() ? AsUser.named("postgres").orElseThrow().prefix(shell) : shell)
                .directory(node.folder().toFile())
                .inheritIO();
        builder.environment().put("PGHOST", node.host().address());
        builder.environment().put("PGPORT", Integer.toString(node.postgresPort()));
        builder.environment().put("PGPASSWORD", harness.cluster().password());
        Process process = builder.start();
        programs.add(process);
        return process;
    }

    void endPrograms() {
        for (Process program : programs) {
            program.descendants().forEach(ProcessHandle::destroyForcibly);
            program.destroyForcibly();
        }
        programs.clear();
    }

    /** Waits for words that the node logs after this call's action has begun, because earlier tests may have logged them too. */
    void awaitInLogAfter(DemoNode node, Step action, String words) throws Exception {
        int before = harness.logOf(node).length();
        action.run();
        harness.await(
                node.name() + " to log " + words, () -> harness.logOf(node).indexOf(words, before) >= 0);
    }

    interface Step {
        void run() throws Exception;
    }
}
