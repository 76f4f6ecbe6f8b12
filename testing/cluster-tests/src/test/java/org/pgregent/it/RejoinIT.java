package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.pgregent.launcher.demo.DemoNode;

/** Tests how nodes join and rejoin the cluster. Their existing data must be repaired or kept, never lost. */
@Tag("rejoin")
@Execution(ExecutionMode.CONCURRENT)
@Timeout(600)
class RejoinIT {

    private static final String SYSTEM_ID = "SELECT system_identifier FROM pg_control_system()";

    /** Makes the primary acknowledge rows that no standby receives, then kills the primary. */
    static void divergeAndKill(ClusterHarness harness, DemoNode old) throws Exception {
        harness.execute(old, "CREATE TABLE IF NOT EXISTS only_there (x int)");
        for (DemoNode replica : harness.nodesExcept(old)) {
            harness.awaitValue(replica, "SELECT 'only_there'::regclass");
        }
        stopSendingWal(harness, old);
        harness.execute(old, "INSERT INTO only_there SELECT generate_series(1, 1000)");
        harness.killAgentAndPostgres(old);
    }

    /** Freezes the WAL senders, so that no standby gets what the primary writes from now on. */
    static void stopSendingWal(ClusterHarness harness, DemoNode primary) throws Exception {
        String[] senders = harness.awaitValue(
                        primary,
                        "SELECT string_agg(pid::text, ' ') FROM pg_stat_replication"
                                + " WHERE state = 'streaming' HAVING count(*) = "
                                + harness.nodesExcept(primary).size())
                .split(" ");
        for (String sender : senders) {
            ClusterHarness.signal("STOP", Long.parseLong(sender));
        }
    }

    @Test
    void aDivergedPrimaryIsRewoundOrKeepsItsDataIfRewindIsDisabled() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("rewound", 3, ClusterHarness.SHORT_TTL)
                .withUnauthenticatedDcs()
                .started()) {
            aStandbyWhoseFileNamesTheWrongScopeStaysAStandby(harness);
            DemoNode old = harness.leader();
            divergeAndKill(harness, old);
            DemoNode next = harness.awaitLeaderOtherThan(old);
            assertThat(harness.awaitValue(next, "SELECT count(*) FROM only_there"))
                    .isEqualTo("0");
            harness.execute(next, "INSERT INTO only_there VALUES (-1)");

            long started = System.nanoTime();
            harness.start(old);
            harness.awaitAllStreaming();
            System.out.printf("MEASURED rejoined in %.2f s%n", (System.nanoTime() - started) / 1e9);

            assertThat(harness.isStandby(old)).isTrue();
            harness.await("the same rows", () -> harness.query(old, "SELECT string_agg(x::text, ',') FROM only_there")
                    .equals(Optional.of("-1")));
            harness.awaitInLog(old, "running pg_rewind from");
            withoutPgRewindADivergedPrimaryKeepsItsDataAndReportsWhy(harness, next);
        }
    }

    /**
     * Restarts a standby's agent with a mistyped scope, for which the DCS has no keys. The agent must exit with an
     * error. If it registered a new cluster under that scope instead, it would be the only member and would promote its
     * standby.
     */
    private static void aStandbyWhoseFileNamesTheWrongScopeStaysAStandby(ClusterHarness harness) throws Exception {
        DemoNode standby = harness.nodesExcept(harness.leader()).get(0);
        Object scope = harness.configuration(standby).get("scope");
        harness.killAgent(standby);
        harness.edit(standby, config -> {
            config.put("scope", "mistyped");
            return config;
        });
        harness.start(standby);
        Process agent = harness.cluster().agent(standby).orElseThrow();
        harness.await("the standby's agent to exit", () -> !agent.isAlive());
        assertThat(agent.exitValue()).isEqualTo(1);
        harness.awaitInLog(standby, "No initialize key in DCS", "aborting start");
        assertThat(harness.isStandby(standby)).isTrue();

        harness.edit(standby, config -> {
            config.put("scope", scope);
            return config;
        });
        harness.start(standby);
        harness.awaitAllStreaming();
    }

    private static void withoutPgRewindADivergedPrimaryKeepsItsDataAndReportsWhy(ClusterHarness harness, DemoNode old)
            throws Exception {
        harness.configure(config -> {
            ClusterHarness.section(config, "postgresql").put("use_pg_rewind", false);
            return config;
        });
        divergeAndKill(harness, old);
        harness.awaitLeaderOtherThan(old);
        long before = countFiles(old.dataDir());

        harness.start(old);
        harness.await("the agent to report why it does not follow the leader", () -> harness.client()
                .lastReason(old)
                .map(b -> b.contains("use_pg_rewind") && b.contains("data directory is kept"))
                .orElse(false));

        TimeUnit.SECONDS.sleep(5);
        assertThat(harness.isPostgresAlive(old)).isFalse();
        assertThat(old.dataDir().resolve("PG_VERSION")).exists();
        assertThat(countFiles(old.dataDir())).isGreaterThanOrEqualTo(before / 2);
        try (Stream<Path> siblings = Files.list(old.directory())) {
            assertThat(siblings.map(p -> p.getFileName().toString())).noneMatch(n -> n.contains("failed"));
        }
    }

    private static long countFiles(Path directory) throws IOException {
        try (Stream<Path> walk = Files.walk(directory)) {
            return walk.filter(Files::isRegularFile).count();
        }
    }

    @Test
    void aNodeKilledDuringBootstrapDoesNotBlockTheOthersAndRejoins() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("bootstrap-killed", 3, ClusterHarness.SHORT_TTL)) {
            harness.cluster().startAll();
            DemoNode[] bootstrapping = new DemoNode[1];
            harness.await("initdb to begin", () -> {
                for (DemoNode node : harness.nodes()) {
                    if (Files.exists(node.dataDir().resolve("PG_VERSION"))) {
                        bootstrapping[0] = node;
                    }
                }
                return bootstrapping[0] != null;
            });
            harness.killAgent(bootstrapping[0]);
            killAllOf(bootstrapping[0].dataDir());

            harness.start(bootstrapping[0]);
            harness.awaitAllStreaming();
            String systemId = harness.awaitValue(harness.leader(), SYSTEM_ID);
            for (DemoNode node : harness.nodes()) {
                assertThat(harness.awaitValue(node, SYSTEM_ID)).isEqualTo(systemId);
            }
        }
    }

    private static void killAllOf(Path dataDir) {
        ProcessHandle.allProcesses()
                .filter(p -> commandLine(p).contains(dataDir.toString()))
                .forEach(ProcessHandle::destroyForcibly);
    }

    /**
     * Reads the command line from {@code /proc}. ProcessHandle.info() omits the command line if it cannot see the
     * executable, as happens for another user's process in a container.
     */
    private static String commandLine(ProcessHandle process) {
        try {
            return Files.readString(Path.of("/proc/" + process.pid() + "/cmdline"), StandardCharsets.ISO_8859_1);
        } catch (IOException gone) {
            return "";
        }
    }

    @Test
    void aPrimaryWhoseDiskIsFullIsReplacedAndRejoinsWhenSpaceIsFreed() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("disk-full", 3, ClusterHarness.SHORT_TTL)) {
            DemoNode small = harness.nodes().get(0);
            Path disk = Files.createDirectories(small.directory().resolve("disk"));
            try (SmallDisk mounted = SmallDisk.at(disk, "400m")) {
                harness.edit(small, config -> {
                    ClusterHarness.section(config, "postgresql")
                            .put("data_dir", disk.resolve("data").toString());
                    return config;
                });
                for (DemoNode node : harness.nodesExcept(small)) {
                    // A node without a bootstrap section never runs initdb, so the node with the small disk becomes the
                    // first primary.
                    harness.edit(node, config -> {
                        config.remove("bootstrap");
                        return config;
                    });
                }
                harness.cluster().startAll();
                harness.awaitAllStreaming();
                assertThat(harness.leader()).isEqualTo(small);
                harness.execute(small, "CREATE TABLE kept AS SELECT 42 AS x");
                for (DemoNode node : harness.nodesExcept(small)) {
                    assertThat(harness.awaitValue(node, "SELECT x FROM kept")).isEqualTo("42");
                }

                Path filler = disk.resolve("filler");
                mounted.fill(filler);
                long since = System.nanoTime();
                harness.await("PostgreSQL to run out of disk space and another node to become the leader", () -> {
                    // Each WAL switch needs a new segment file. PostgreSQL crashes when the disk has no space for one.
                    harness.query(small, "SELECT pg_logical_emit_message(false, 'fill', repeat('x', 1000000))");
                    harness.query(small, "SELECT pg_switch_wal()");
                    return harness.client()
                            .leader()
                            .filter(leader -> !leader.equals(small))
                            .isPresent();
                });
                DemoNode next = harness.awaitLeaderOtherThan(small);
                assertThat(harness.awaitValue(next, "SELECT x FROM kept")).isEqualTo("42");
                System.out.printf(
                        "MEASURED replaced %.2f s after its disk was full%n", (System.nanoTime() - since) / 1e9);

                Files.delete(filler);
                harness.awaitAllStreaming();
                assertThat(harness.awaitValue(small, "SELECT x FROM kept")).isEqualTo("42");
                assertThat(CtlProgram.viaDcs(next, "", "history", "--causes", "-f", "tsv")
                                .stdout())
                        .contains("No space left on device");
            }
        }
    }

    @Test
    void aStandbyIsClonedOnlyIntoAnEmptyDataDirectory() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("not-empty", 3, ClusterHarness.SHORT_TTL)) {
            DemoNode nonEmpty = harness.nodes().get(2);
            Files.createDirectories(nonEmpty.dataDir());
            Path existingFile = Files.writeString(nonEmpty.dataDir().resolve("precious"), "of somebody");
            // Remove the bootstrap section of one empty node, so that it cannot run initdb. The other empty node starts
            // last and must bootstrap the cluster.
            DemoNode other = harness.nodes().get(0);
            harness.edit(other, config -> {
                config.remove("bootstrap");
                return config;
            });
            harness.start(nonEmpty);
            harness.start(other);
            // Start the last node too, because the embedded ZooKeeper ensemble first forms only when all its servers
            // are up. Remove its bootstrap section for now, so that it does not run initdb before the node with the
            // non-empty data directory has logged its refusal.
            DemoNode last = harness.nodes().get(1);
            Map<String, Object> complete = harness.configuration(last);
            harness.edit(last, config -> {
                config.remove("bootstrap");
                return config;
            });
            harness.start(last);
            harness.await("the agent to reject the non-empty data directory", () -> harness.logOf(nonEmpty)
                    .contains("not empty"));
            harness.terminate(last);
            harness.edit(last, config -> complete);
            harness.start(last);
            harness.await("a leader and a streaming standby", () -> harness.client()
                    .members()
                    .map(Map::values)
                    .map(m -> m.stream().anyMatch(x -> x.leads()) && m.stream().anyMatch(x -> x.streams()))
                    .orElse(false));
            harness.await("the agent to report why it takes no base backup", () -> harness.client()
                    .lastReason(nonEmpty)
                    .map(b -> b.contains("not empty"))
                    .orElse(false));
            assertThat(existingFile).hasContent("of somebody");
        }
    }
}
