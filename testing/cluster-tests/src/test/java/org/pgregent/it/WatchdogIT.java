package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.testkit.WatchdogPipe;
import org.pgregent.launcher.demo.DemoNode;

/** Tests a cluster with {@code watchdog.mode: required}. Named pipes stand in for the watchdog devices. */
@Tag("guard")
@Timeout(900)
class WatchdogIT {

    @TempDir
    Path directory;

    @Test
    void onlyANodeWithARunningWatchdogLeads() throws Exception {
        // The agents may run as another user, who needs access to the pipes in this directory.
        Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxr-xr-x"));
        try (WatchdogPipe a = new WatchdogPipe(directory.resolve("a"));
                WatchdogPipe b = new WatchdogPipe(directory.resolve("b"));
                ClusterHarness harness = ClusterHarness.create("watchdog", 3, ClusterHarness.SHORT_TTL)
                        .withUnauthenticatedDcs()) {
            for (DemoNode node : harness.nodes()) {
                require(harness, node, directory.resolve("missing"));
            }
            DemoNode first = harness.nodes().get(0);
            DemoNode second = harness.nodes().get(1);
            require(harness, first, a.path());
            harness.started();
            assertThat(harness.leader()).isEqualTo(first);
            assertThat(a.written()).startsWith("[");
            assertThat(harness.getJson(second, "/patroni")).containsEntry("watchdog_failed", true);
            harness.awaitInLog(first, " second timeout, timing slack ");
            harness.startWriters();
            harness.allowLostTail("an asynchronous primary is killed");

            pause(harness, true);
            harness.await("the watchdog to be disabled in maintenance mode", () -> a.written()
                    .endsWith("V"));
            pause(harness, false);
            harness.await("watchdog keepalives after maintenance mode", () -> a.written()
                    .endsWith("1"));

            int before = a.written().length();
            harness.killGuard(first);
            harness.await(
                    "a new guard to open the watchdog device", () -> a.written().indexOf('[', before) >= 0);
            harness.awaitWritesOn(first, System.nanoTime());

            require(harness, second, b.path());
            harness.signalAgent(second, "HUP");
            harness.awaitInLog(second, "now in effect: watchdog.device");
            long reloaded = System.nanoTime();
            require(harness, first, directory.resolve("missing"));
            harness.signalAgent(first, "HUP");
            harness.awaitInLog(first, "Demoting self because watchdog could not be activated");
            harness.awaitWritesOn(second, reloaded);
            harness.assertNoSplitBrain(first, second, reloaded);
            harness.awaitAllStreaming();
            assertThat(a.written()).endsWith("V");
            assertThat(b.written()).startsWith("[");

            // No node can lead afterwards.
            harness.stopWriters();
            harness.killAgent(second);
            harness.await("the guard to kill PostgreSQL", () -> harness.isInRecovery(second)
                    .isEmpty());
            assertThat(b.written())
                    .as("the watchdog stays armed, so that it resets the machine")
                    .doesNotEndWith("V");
        }
    }

    private static void require(ClusterHarness harness, DemoNode node, Path device) throws IOException {
        harness.edit(node, config -> {
            config.put("watchdog", Map.of("mode", "required", "driver", "testing", "device", device.toString()));
            return config;
        });
    }

    private static void pause(ClusterHarness harness, boolean paused) throws Exception {
        harness.configure(config -> {
            config.put("pause", paused);
            return config;
        });
    }
}
