package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.it.SwitchoverIT.request;

import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.launcher.demo.DemoNode;

/**
 * Sends SIGHUP to a running agent with a real PostgreSQL. Reloadable settings must take effect, settings that need a
 * restart must be logged, and an invalid file must be rejected.
 */
@Tag("config")
@Timeout(300)
class ReloadIT {

    @Test
    void reloadableKeysTakeEffectAndTheOthersAreLogged() throws Exception {
        try (ClusterHarness harness =
                ClusterHarness.create("reload", 1, ClusterHarness.LONG_TTL).started()) {
            DemoNode node = harness.nodes().get(0);

            harness.edit(node, config -> {
                Map<String, Object> postgresql = ClusterHarness.section(config, "postgresql");
                ClusterHarness.section(postgresql, "parameters").put("work_mem", "7MB");
                postgresql.put(
                        "pg_hba",
                        new ArrayList<>(
                                List.of("local all all scram-sha-256", "host all all 127.0.0.1/32 scram-sha-256")));
                postgresql.put("bin_name", Map.of("postgres", "postgres"));
                config.put("tags", Map.of("rack", "r7"));
                config.put("log", Map.of("level", "DEBUG"));
                config.put("thread_pool_size", 9);
                return config;
            });
            harness.signalAgent(node, "HUP");

            harness.await("the new parameter to take effect", () -> harness.query(node, "SHOW work_mem")
                    .equals(Optional.of("7MB")));
            harness.await("the new tag", () -> harness.client()
                    .document(node, "/patroni")
                    .map(status -> String.valueOf(status.get("tags")))
                    .orElse("")
                    .contains("rack=r7"));
            harness.await("the new pg_hba.conf rules", () -> Files.readString(
                            node.dataDir().resolve("pg_hba.conf"))
                    .contains("local all all scram-sha-256"));
            harness.await(
                    "the last log line of the reload, which lists the settings that need a restart",
                    () -> harness.logOf(node)
                            .contains("take effect only after a restart of this agent: postgresql.bin_name.postgres"));
            harness.awaitInLog(node, "ignored by this version: thread_pool_size");
            harness.await("a DEBUG line in the log", () -> harness.logOf(node).contains("DEBUG: "));

            String before = String.valueOf(harness.getJson(node, "/patroni").get("pending_restart_reason"));
            assertThat(before).doesNotContain("listen_addresses");
            harness.edit(node, config -> {
                ClusterHarness.section(config, "postgresql")
                        .computeIfPresent("listen", (key, listen) -> "127.0.0.2," + listen);
                return config;
            });
            harness.signalAgent(node, "HUP");
            harness.await("listen_addresses in pending_restart_reason", () -> harness.client()
                    .document(node, "/patroni")
                    .map(status -> String.valueOf(status.get("pending_restart_reason")))
                    .orElse("")
                    .contains("listen_addresses"));

            // Set postgresql.database in the dynamic configuration. The node's local file does not override it, so the
            // agent must reconnect to template1.
            Restores.ctl(node, "", "edit-config --force -s postgresql.database=template1");
            harness.await("the agent to connect to template1", () -> harness.query(
                            node, "SELECT datname FROM pg_stat_activity WHERE application_name = 'Patroni heartbeat'")
                    .equals(Optional.of("template1")));
            assertThat(request(node, "POST", "/restart", "{}")).isEqualTo("200 restarted successfully");
            assertThat(harness.awaitValue(node, "SHOW listen_addresses")).isEqualTo("127.0.0.2,127.0.0.1");

            harness.edit(node, config -> {
                ClusterHarness.section(config, "postgresql").remove("listen");
                config.put("tags", Map.of("rack", "r8"));
                return config;
            });
            harness.signalAgent(node, "HUP");
            harness.awaitInLog(node, "Configuration reload failed", "postgresql.listen is not defined");
            assertThat(tags(harness, node)).contains("rack=r7");

            Files.delete(node.configFile());
            harness.signalAgent(node, "HUP");
            harness.await("the second reload to fail", () -> harness.logOf(node)
                    .contains("does not exist or its directory is not accessible"));
            assertThat(tags(harness, node)).contains("rack=r7");
            assertThat(harness.cluster().agent(node).orElseThrow().isAlive()).isTrue();
        }
    }

    private static String tags(ClusterHarness harness, DemoNode node) throws Exception {
        return String.valueOf(harness.getJson(node, "/patroni").get("tags"));
    }
}
