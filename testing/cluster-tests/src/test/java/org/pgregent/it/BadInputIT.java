package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.host.StateEntry;
import org.pgregent.launcher.demo.DemoNode;

/**
 * Tests invalid configurations. The agent must print one message that names the key or directory and the remedy, exit
 * with code 1, and change nothing.
 */
@Tag("config")
@Tag("process")
@Timeout(300)
class BadInputIT {

    /**
     * Edits the first node's configuration, starts its agent, asserts that it exits with code 1, and returns its log.
     */
    static String expectStartupFailure(ClusterHarness harness, UnaryOperator<Map<String, Object>> mistake)
            throws Exception {
        DemoNode node = harness.nodes().get(0);
        harness.edit(node, mistake);
        harness.start(node);
        Process agent = harness.cluster().agent(node).orElseThrow();
        boolean exited = agent.waitFor(ClusterHarness.WAIT_TIMEOUT.toSeconds(), TimeUnit.SECONDS);
        String log = harness.logOf(node);
        assertThat(exited).as(log).isTrue();
        assertThat(agent.exitValue()).as(log).isEqualTo(1);
        assertThat(log).doesNotContain("\tat org.pgregent");
        return log;
    }

    @Test
    void rejectsMissingKeys() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("missing-key", 1, ClusterHarness.SHORT_TTL)) {
            String log = expectStartupFailure(harness, config -> {
                config.remove("scope");
                ClusterHarness.section(config, "postgresql").remove("data_dir");
                return config;
            });
            assertThat(log).contains("scope").contains("postgresql.data_dir");
            assertThat(harness.nodes().get(0).dataDir()).doesNotExist();
        }
    }

    @Test
    void requiresThePostgresqlSectionUnlessTheNodeIsAWitness() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("no-postgresql", 1, ClusterHarness.SHORT_TTL)) {
            String log = expectStartupFailure(harness, config -> {
                config.remove("postgresql");
                return config;
            });
            assertThat(log).contains("postgresql is not defined").contains("regent.witness");
            assertThat(log.lines()).hasSize(1);
        }
    }

    @Test
    void rejectsAnInvalidWitnessConfiguration() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("no-witness", 1, ClusterHarness.SHORT_TTL)) {
            String both = expectStartupFailure(harness, config -> {
                ClusterHarness.section(config, "regent").put("witness", true);
                return config;
            });
            assertThat(both)
                    .contains("regent.witness 'true'")
                    .contains("postgresql")
                    .contains("remove one of the two");
            String outside = expectStartupFailure(harness, config -> {
                config.remove("postgresql");
                config.put("zookeeper", Map.of("hosts", "127.0.0.1:2181"));
                return config;
            });
            assertThat(outside).contains("regent.witness 'true'").contains("zookeeper.embedded");
            String wrong = expectStartupFailure(harness, config -> {
                config.put(
                        "zookeeper",
                        Map.of("embedded", Map.of("id", 7, "data_dir", "/nowhere", "servers", Map.of("1", "h:1:2:3"))));
                return config;
            });
            assertThat(wrong)
                    .contains("zookeeper.embedded.id is 7")
                    .contains("add this ID to zookeeper.embedded.servers");
        }
    }

    @Test
    void failsIfTheRestPortIsInUse() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("port-in-use", 1, ClusterHarness.SHORT_TTL)) {
            DemoNode node = harness.nodes().get(0);
            try (ServerSocket taken = new ServerSocket(node.restPort(), 1, InetAddress.getLoopbackAddress())) {
                String log = expectStartupFailure(harness, config -> config);
                assertThat(log).contains("restapi.listen").contains(Integer.toString(taken.getLocalPort()));
                assertThat(node.dataDir()).doesNotExist();
            }
        }
    }

    @Test
    void failsIfTheBinariesAreMissing() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("no-binaries", 1, ClusterHarness.SHORT_TTL)) {
            String log = expectStartupFailure(harness, config -> {
                ClusterHarness.section(config, "postgresql").put("bin_dir", "/nowhere/bin");
                return config;
            });
            assertThat(log).contains("bin_dir").contains("/nowhere/bin");
            assertThat(harness.nodes().get(0).dataDir()).doesNotExist();
        }
    }

    @Test
    void rejectsTheDataDirectoryOfAnotherCluster() throws Exception {
        try (ClusterHarness one = ClusterHarness.create("foreign-data", 1, ClusterHarness.SHORT_TTL)
                        .started();
                ClusterHarness other = ClusterHarness.create("foreign-data-other", 1, ClusterHarness.SHORT_TTL)
                        .started()) {
            DemoNode node = one.nodes().get(0);
            DemoNode foreignNode = other.nodes().get(0);
            assertThat(one.terminate(node)).isZero();
            assertThat(other.terminate(foreignNode)).isZero();
            String before = Files.readString(foreignNode.dataDir().resolve("PG_VERSION"));

            String log = expectStartupFailure(one, config -> {
                ClusterHarness.section(config, "postgresql")
                        .put("data_dir", foreignNode.dataDir().toString());
                return config;
            });

            assertThat(log).contains("system ID mismatch").contains("data_dir");
            assertThat(foreignNode.dataDir().resolve("PG_VERSION")).hasContent(before.strip());
            assertThat(one.isPostgresAlive(foreignNode)).isFalse();
        }
    }

    @Test
    void refusesToAdoptAServerWithAWrongPassword() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("wrong-password", 1, ClusterHarness.LONG_TTL)
                .started()) {
            DemoNode node = harness.nodes().get(0);
            harness.killAgent(node);
            // Delete the state file that records which cluster this node belongs to. The restarted agent then treats
            // the running PostgreSQL as a server that it has never managed.
            Files.delete(StateEntry.CLUSTER.in(node.stateDir()));
            String log = expectStartupFailure(harness, BadInputIT::wrongPassword);
            assertThat(log).contains("postgresql.authentication.superuser").doesNotContain("not this one");
            assertThat(harness.isPostgresAlive(node)).isTrue();
        }
    }

    private static Map<String, Object> wrongPassword(Map<String, Object> config) {
        ClusterHarness.section(
                        ClusterHarness.section(ClusterHarness.section(config, "postgresql"), "authentication"),
                        "superuser")
                .put("password", "not this one");
        return config;
    }
}
