package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.launcher.demo.DemoNode;

/**
 * Checks which user scripts (callbacks, pre_promote, before_stop, post_bootstrap) the agent runs, with which arguments
 * and in which order.
 */
@Tag("operations")
@Timeout(600)
class ScriptsIT {

    private static final List<String> EVENTS =
            List.of("on_start", "on_stop", "on_restart", "on_reload", "on_role_change");

    private Path directory;

    @BeforeEach
    void writeRecordingScript() throws IOException {
        directory = Files.createTempDirectory("pgregent-scripts");
        Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxrwxrwx"));
        Path command = Files.writeString(
                directory.resolve("note"),
                "#!/bin/bash\nnode=$1; shift\necho \"$*\" >> \"" + directory + "/$node\"\n"
                        + "[ \"$1\" != pre_promote ] || [ ! -e \"" + directory + "/forbidden-$node\" ]\n");
        Files.setPosixFilePermissions(command, PosixFilePermissions.fromString("rwxr-xr-x"));
    }

    @AfterEach
    void remove() throws IOException {
        try (var files = Files.list(directory)) {
            for (Path file : files.toList()) {
                Files.delete(file);
            }
        }
        Files.delete(directory);
    }

    private Map<String, Object> withScripts(DemoNode node, Map<String, Object> config) {
        String command = directory.resolve("note") + " " + node.name() + " ";
        Map<String, Object> callbacks = new LinkedHashMap<>();
        EVENTS.forEach(event -> callbacks.put(event, command + "told"));
        Map<String, Object> postgresql = ClusterHarness.section(config, "postgresql");
        postgresql.put("callbacks", callbacks);
        postgresql.put("pre_promote", command + "pre_promote");
        postgresql.put("before_stop", command + "before_stop");
        ClusterHarness.section(config, "bootstrap").put("post_bootstrap", command + "post_bootstrap");
        return config;
    }

    /**
     * Returns the script invocations recorded for the node, except on_reload, whose count depends on how often a
     * standby's upstream happens to change.
     */
    private List<String> invocations(DemoNode node) throws IOException {
        return allInvocations(node).stream()
                .filter(line -> !line.contains("on_reload"))
                .toList();
    }

    private List<String> allInvocations(DemoNode node) throws IOException {
        Path file = directory.resolve(node.name());
        return Files.exists(file) ? Files.readAllLines(file) : List.of();
    }

    /** Waits until exactly the expected script invocations have been recorded for the node, then clears the record. */
    private void awaitAndClear(ClusterHarness harness, DemoNode node, String... expected) throws Exception {
        List<String> lines = new ArrayList<>();
        for (String line : expected) {
            lines.add(line.startsWith("on_") ? "told " + line + " demo" : line);
        }
        try {
            harness.await(
                    "all script invocations on " + node.name(),
                    () -> invocations(node).size() >= lines.size());
        } finally {
            assertThat(invocations(node)).as(node.name()).isEqualTo(lines);
        }
        Files.delete(directory.resolve(node.name()));
    }

    private static String switchover(DemoNode leader, DemoNode candidate) throws Exception {
        String body = "{\"leader\": \"%s\", \"candidate\": \"%s\"}".formatted(leader.name(), candidate.name());
        return SwitchoverIT.retryIfNoCandidate(() -> SwitchoverIT.request(leader, "POST", "/switchover", body));
    }

    @Test
    void callbacksRunForEveryEvent() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("scripts", 2, ClusterHarness.LONG_TTL)) {
            for (DemoNode node : harness.nodes()) {
                harness.edit(node, config -> withScripts(node, config));
            }
            harness.started();
            DemoNode first = harness.leader();
            DemoNode second = harness.nodesExcept(first).get(0);
            harness.await("post_bootstrap has run", () -> !allInvocations(first).isEmpty());
            String connection = allInvocations(first).get(0);
            assertThat(connection)
                    .matches("post_bootstrap dbname=postgres user=postgres host=/\\S+ port=" + first.postgresPort());
            awaitAndClear(harness, first, connection, "on_start primary");
            awaitAndClear(harness, second, "on_start replica");

            Files.createFile(directory.resolve("forbidden-" + second.name()));
            switchover(first, second);
            harness.await(
                    "the first node to regain the leader key",
                    () -> harness.logOf(second).contains("Promotion cancelled")
                            && harness.client().leader().filter(first::equals).isPresent());
            harness.awaitAllStreaming();
            harness.await("the final on_role_change callback", () -> invocations(first)
                    .contains("told on_role_change primary demo"));
            assertThat(invocations(second)).contains("pre_promote").noneMatch(line -> line.contains("primary"));
            assertThat(invocations(first))
                    .startsWith("before_stop", "told on_stop demoted demo")
                    .endsWith("told on_role_change primary demo");
            Files.delete(directory.resolve("forbidden-" + second.name()));
            Files.delete(directory.resolve(first.name()));
            Files.delete(directory.resolve(second.name()));

            assertThat(switchover(first, second)).startsWith("200 Successfully switched over to");
            harness.awaitAllStreaming();
            awaitAndClear(harness, second, "pre_promote", "on_role_change primary");
            awaitAndClear(harness, first, "before_stop", "on_stop demoted", "on_role_change replica");

            harness.killPostgres(second);
            awaitAndClear(harness, second, "on_start primary");
            harness.awaitAllStreaming();

            harness.edit(second, config -> {
                Map<String, Object> postgresql = ClusterHarness.section(config, "postgresql");
                ClusterHarness.section(postgresql, "parameters").put("work_mem", "7MB");
                return config;
            });
            harness.signalAgent(second, "HUP");
            harness.await(
                    "the on_reload callback", () -> !allInvocations(second).isEmpty());
            assertThat(allInvocations(second)).containsExactly("told on_reload primary demo");
            Files.delete(directory.resolve(second.name()));

            harness.terminate(first);
            awaitAndClear(harness, first, "before_stop", "on_stop replica");
            harness.terminate(second);
            awaitAndClear(harness, second, "before_stop", "on_stop primary");
        }
    }
}
