package org.pgregent.it;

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
import org.pgregent.host.AsUser;
import org.pgregent.launcher.demo.DemoNode;

/**
 * Base class for tests that share one cluster on etcd, with a client writing to each node. Every test starts with a
 * healthy cluster and must leave it healthy: a primary commits, and all standbys replay its commits. After a failed
 * test, the next test gets a new cluster.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@Timeout(600)
@SuppressWarnings("try")
abstract class SharedCluster {
    private EtcdServer etcd;
    ClusterHarness harness;

    /** The node that was the primary when the current test began. */
    DemoNode primary;

    DemoNode standby;

    private Optional<Long> postmaster;
    private final List<Process> programs = new ArrayList<>();

    @RegisterExtension
    final AfterTestExecutionCallback mustEndHealthy = context -> {
        boolean healthy = false;
        try {
            killBackgroundProcesses();
            if (context.getExecutionException().isEmpty()) {
                awaitHealthy();
                harness.checkWrites();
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
            // Truncate the cluster name, because it becomes part of a Unix socket path, which is limited to 107 bytes.
            harness = create(test.getTestMethod().orElseThrow().getName().substring(0, 12))
                    .withDcs("etcd3", etcd.section())
                    .started();
            harness.startWriters();
            awaitHealthy();
        }
        primary = harness.leader();
        standby = harness.nodesExcept(primary).get(0);
        postmaster = harness.postmasterPid(primary);
    }

    @AfterAll
    void closeCluster() throws IOException {
        try (EtcdServer dcs = etcd;
                ClusterHarness cluster = harness) {
            etcd = null;
            harness = null;
        }
    }

    /** Waits until a primary commits and all standbys stream and replay its commits, and returns the primary. */
    DemoNode awaitHealthy() throws Exception {
        harness.awaitAllStreaming();
        DemoNode writing = SyncSteps.awaitWrites(harness);
        long last = harness.writer(writing).last().orElseThrow().number();
        for (DemoNode node : harness.nodesExcept(writing)) {
            harness.awaitValue(
                    node, "SELECT 1 FROM acks WHERE node = '%s' AND number = %d".formatted(writing.name(), last));
        }
        return writing;
    }

    /** Asserts that the original primary still commits and has not been restarted since the test began. */
    void assertPrimaryUndisturbed() throws Exception {
        assertThat(SyncSteps.awaitWrites(harness)).isEqualTo(primary);
        assertThat(harness.postmasterPid(primary)).isEqualTo(postmaster);
    }

    /** Requests a switchover and waits until the candidate accepts writes. */
    void switchOver(DemoNode leader, DemoNode candidate) throws Exception {
        if (harness.getJson(leader, "/config").get("synchronous_mode") instanceof Boolean on && on) {
            SyncSteps.awaitVoters(harness, "/sync", 1);
        }
        // Also accept the response "Switchover status unknown", which the REST API returns if it stops waiting for a
        // slow switchover. The next line verifies the outcome.
        assertThat(SwitchoverIT.requestHandover(
                        harness, leader, "/switchover", SwitchoverIT.switchoverBody(leader, candidate)))
                .matches("200 .*|503 Switchover status unknown.*");
        assertThat(SyncSteps.awaitWrites(harness)).isEqualTo(candidate);
    }

    /** Kills the agent and PostgreSQL of the leader, and returns the next leader. */
    DemoNode failOver(DemoNode leader) throws Exception {
        if (!Boolean.TRUE.equals(harness.getJson(leader, "/config").get("synchronous_mode"))) {
            harness.allowLostTail("an asynchronous primary is killed");
        }
        harness.killAgentAndPostgres(leader);
        return harness.awaitLeaderOtherThan(leader);
    }

    String restart(DemoNode node) throws Exception {
        return SwitchoverIT.request(node, "POST", "/restart", "{}");
    }

    /**
     * Sets a PostgreSQL parameter in the dynamic configuration, and waits until all nodes have written it to
     * postgresql.conf. A null value removes the parameter.
     */
    void setParameter(String name, String value) throws Exception {
        requestParameter(name, value);
        for (DemoNode node : harness.nodes()) {
            Path file = node.dataDir().resolve("postgresql.conf");
            harness.await(
                    name + " in postgresql.conf on " + node.name(),
                    () -> value == null
                            ? !Files.readString(file).contains("\n" + name + " = ")
                            : Files.readString(file).contains(name + " = '" + value + "'"));
        }
    }

    /**
     * Sets a PostgreSQL parameter directly in the DCS, because the REST API accepts some parameters only from
     * authenticated clients.
     */
    void requestParameter(String name, String value) throws Exception {
        Map<String, Object> config = harness.getJson(harness.leader(), "/config");
        ClusterHarness.section(ClusterHarness.section(config, "postgresql"), "parameters")
                .compute(name, (key, former) -> value);
        overwrite("config", new ObjectMapper().writeValueAsString(config));
        harness.await("the new configuration", () -> harness.getJson(harness.leader(), "/config")
                .equals(config));
    }

    void overwrite(String key, String text) throws Exception {
        try (Dcs dcs = DcsClients.of("etcd", "etcd3", etcd.section(), harness.cluster())) {
            dcs.put(
                    "/service/demo/" + key,
                    text.getBytes(StandardCharsets.UTF_8),
                    Expect.anything(),
                    Optional.empty(),
                    ClusterHarness.WAIT_TIMEOUT);
        }
    }

    void delete(String key) throws Exception {
        etcd.ctl(0, "del", "/service/demo/" + key);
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
                    () -> harness.signalAgent(node, "HUP"),
                    "Configuration reloaded; changed settings now in effect");
        }
    }

    /**
     * Runs a shell command in the node's directory, as the PostgreSQL user and with bin_dir on the PATH, and asserts
     * that it succeeds.
     */
    void shell(DemoNode node, String command) throws Exception {
        assertThat(background(node, command).waitFor()).as(command).isZero();
    }

    /** Like {@link #shell}, but does not wait for the command. The process is killed at the end of the test. */
    Process background(DemoNode node, String command) throws Exception {
        List<String> shell = List.of("sh", "-c", "PATH=" + TestedPostgres.binDir() + ":$PATH; " + command);
        ProcessBuilder builder = new ProcessBuilder(
                        AsUser.isRunningAsRoot()
                                ? AsUser.named("postgres").orElseThrow().prefix(shell)
                                : shell)
                .directory(node.directory().toFile())
                .inheritIO();
        builder.environment().put("PGHOST", node.host().address());
        builder.environment().put("PGPORT", Integer.toString(node.postgresPort()));
        builder.environment().put("PGPASSWORD", harness.cluster().password());
        Process process = builder.start();
        programs.add(process);
        return process;
    }

    void killBackgroundProcesses() {
        for (Process program : programs) {
            program.descendants().forEach(ProcessHandle::destroyForcibly);
            program.destroyForcibly();
        }
        programs.clear();
    }

    /**
     * Runs the action and waits until the node logs the text. Older log output is ignored, because earlier tests may
     * have logged the same text.
     */
    void awaitInLogAfter(DemoNode node, Step action, String fragment) throws Exception {
        int before = harness.logOf(node).length();
        action.run();
        harness.await(
                node.name() + " to log " + fragment, () -> harness.logOf(node).indexOf(fragment, before) >= 0);
    }

    interface Step {
        void run() throws Exception;
    }
}
