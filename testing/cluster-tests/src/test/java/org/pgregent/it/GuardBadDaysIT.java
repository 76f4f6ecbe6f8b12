package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.pgregent.dcs.etcd.EtcdServer;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.dcs.testkit.WatchdogPipe;
import org.pgregent.host.AsUser;
import org.pgregent.host.StateEntry;
import org.pgregent.host.Subprocess;
import org.pgregent.launcher.demo.DemoNode;

/**
 * Tests situations in which the guard, the process that kills PostgreSQL when the leader's lease expires, must not
 * cause an unnecessary outage.
 */
@Tag("guard")
@Execution(ExecutionMode.CONCURRENT)
@Timeout(600)
class GuardBadDaysIT {

    private EtcdServer etcd;

    @BeforeEach
    void startEtcd() throws Exception {
        etcd = EtcdServer.start();
    }

    @AfterEach
    void stopEtcd() throws Exception {
        etcd.close();
    }

    private ClusterHarness cluster(String name, int size) throws Exception {
        return ClusterHarness.create(name, size, ClusterHarness.SHORT_TTL).withDcs("etcd3", etcd.section());
    }

    @Test
    void theAgentCanOpenNoFile() throws Exception {
        try (ClusterHarness harness = cluster("no-descriptors", 1).started()) {
            DemoNode node = harness.leader();
            long postmaster = harness.postmasterPid(node).orElseThrow();
            long guard = guardOf(node);
            String agent =
                    "--pid=" + harness.cluster().agent(node).orElseThrow().pid();
            String limit = asPostgres("prlimit", agent, "--nofile", "--output=SOFT", "--noheadings");

            asPostgres("prlimit", agent, "--nofile=0:");
            TimeUnit.NANOSECONDS.sleep(ClusterHarness.LEASE_EXPIRY_NANOS);
            asPostgres("prlimit", agent, "--nofile=" + limit + ":");

            harness.awaitAllStreaming();
            assertThat(harness.postmasterPid(node)).contains(postmaster);
            assertThat(guardOf(node)).isEqualTo(guard);
        }
    }

    @Test
    void theDcsIsLostForGoodAndTheOperatorStopsTheRestartedAgent() throws Exception {
        try (ClusterHarness harness = cluster("guard-clean-stop", 1).started()) {
            DemoNode node = harness.leader();
            long guard = guardOf(node);
            loseAgentAndDcs(harness, node);
            // The first agent may have logged the same line. The second one handles SIGTERM only once it has started.
            int known = harness.logOf(node).length();
            harness.start(node);
            harness.await(
                    "the restarted agent to wait for etcd",
                    () -> harness.logOf(node).substring(known).contains("waiting on etcd"));

            assertThat(harness.terminate(node)).isZero();

            assertThat(ClusterHarness.isDead(guard)).as("the guard has exited").isTrue();
            startManually(harness, node);
        }
    }

    @Test
    void theDcsIsLostForGoodAndTheAgentStaysDead() throws Exception {
        try (ClusterHarness harness = cluster("guard-orphan", 1).started()) {
            DemoNode node = harness.leader();
            long guard = guardOf(node);
            loseAgentAndDcs(harness, node);

            harness.await("the guard to exit", () -> ClusterHarness.isDead(guard));

            startManually(harness, node);
        }
    }

    /** The agent would take this server to be stopped, and leave it writable while another node is promoted. */
    @Test
    void postgresWasStartedWithAnotherGroup() throws Exception {
        try (ClusterHarness harness = cluster("other-group", 1).started()) {
            DemoNode node = harness.leader();
            harness.terminate(node);
            String start =
                    "setpriv --reuid postgres --regid users --clear-groups %s/pg_ctl start -s -D %s -l %s/manual.log"
                            .formatted(TestedPostgres.binDir(), node.dataDir(), node.directory());
            ClusterHarness.run("sh", "-c", "cd / && " + start);
            String started = harness.awaitValue(node, OperationsIT.START_TIME_QUERY);

            harness.start(node);

            harness.awaitInLog(node, "runs with the group users", "Group=users");
            assertThat(harness.cluster().agent(node).orElseThrow().waitFor()).isEqualTo(1);
            assertThat(harness.awaitValue(node, OperationsIT.START_TIME_QUERY)).isEqualTo(started);
            assertThat(node.dataDir().resolve("postmaster.pid")).exists();
        }
    }

    @Test
    void theDcsIsAwayAndTheShutdownCheckpointIsSlow(@TempDir Path directory) throws Exception {
        Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxr-xr-x"));
        try (WatchdogPipe watchdog = new WatchdogPipe(directory.resolve("watchdog"));
                ClusterHarness harness = cluster("slow-shutdown", 2)) {
            DemoNode primary = harness.nodes().get(0);
            harness.edit(primary, config -> {
                config.put(
                        "watchdog",
                        Map.of("driver", "testing", "device", watchdog.path().toString()));
                return config;
            });
            harness.edit(harness.nodes().get(1), config -> {
                config.put("tags", Map.of("nofailover", true));
                return config;
            });
            harness.started();
            harness.startWriters();
            Process slowDisk = blockWritesTo(primary.dataDir().resolve("global/pg_control"));

            etcd.freeze(0);
            harness.await(
                    "the guard to stop the watchdog", () -> watchdog.written().endsWith("V"));
            TimeUnit.SECONDS.sleep(5);
            assertThat(harness.isPostgresAlive(primary))
                    .as(harness.logsOf(primary))
                    .isTrue();

            slowDisk.destroy();
            long back = System.nanoTime();
            etcd.thaw(0);
            harness.awaitWritesOn(primary, back);
            assertThat(Files.readString(StateEntry.SERVER_LOG.in(primary.stateDir())))
                    .contains("database system was shut down at")
                    .doesNotContain("was interrupted", "immediate shutdown");
            assertThat(watchdog.written()).as("the watchdog runs again").matches(".*V\\[\\d+].*1");
        }
    }

    /**
     * Simulates a slow disk by taking a Linux read lease (F_SETLEASE) on the file. A process that opens the file for
     * writing then blocks, by default for up to 45 s.
     */
    private static Process blockWritesTo(Path file) throws Exception {
        String script =
                "$SIG{IO} = 'IGNORE'; open F, shift and fcntl F, 1024, 0 or die $!; syswrite STDOUT, 1; <STDIN>";
        Process holder = new ProcessBuilder("perl", "-e", script, file.toString()).start();
        assertThat(holder.getInputStream().read()).as("the lease on " + file).isEqualTo('1');
        return holder;
    }

    private void loseAgentAndDcs(ClusterHarness harness, DemoNode node) throws Exception {
        harness.killAgent(node);
        etcd.killAll();
        harness.await("the guard to stop PostgreSQL", () -> harness.logsOf(node).contains("all server processes gone"));
    }

    private static void startManually(ClusterHarness harness, DemoNode node) throws Exception {
        String pgCtl = TestedPostgres.binDir().resolve("pg_ctl").toString();
        asPostgres(pgCtl, "start", "-D", node.dataDir().toString(), "-l", node.directory() + "/manual.log");
        harness.execute(node, "CREATE TABLE rescued ()");
    }

    private static long guardOf(DemoNode node) throws Exception {
        return Long.parseLong(
                Files.readString(node.stateDir().resolve("guard/pid")).split(" ")[0]);
    }

    static String asPostgres(String... command) throws Exception {
        Subprocess.Result result = AsUser.named("postgres").orElseThrow().run(List.of(command), new byte[0]);
        assertThat(result.code()).as(result.output()).isZero();
        return result.output().strip();
    }
}
