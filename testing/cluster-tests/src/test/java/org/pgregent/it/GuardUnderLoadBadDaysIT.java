package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLWarning;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.core.model.SafeTimes;
import org.pgregent.dcs.testkit.ServerProcess;
import org.pgregent.host.StateEntry;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;
import org.pgregent.pg.process.BootClock;

/**
 * Freezes the agent of a primary with many backends and saturated CPUs. The guard (a separate process) must then kill
 * PostgreSQL quickly enough that no commit succeeds after the lease expires. The test checks this time limit strictly,
 * so it must run on an otherwise idle machine. It prints the measurements quoted in docs/fencing.md.
 */
@Tag("release")
@Tag("heavy")
@Tag("guard")
@Timeout(600)
class GuardUnderLoadBadDaysIT {

    private static final int BUSY_BACKENDS = 20 * Runtime.getRuntime().availableProcessors();
    private static final BootClock CLOCK = new BootClock();

    private final ExecutorService clients = Executors.newCachedThreadPool();
    private final List<Connection> sessions = new ArrayList<>();

    @AfterEach
    void closeSessions() throws SQLException {
        for (Connection session : sessions) {
            session.abort(Runnable::run);
        }
        clients.shutdownNow();
    }

    @ParameterizedTest
    @ValueSource(ints = {100, 1000, 3000})
    void theAgentIsFrozen(int backends) throws Exception {
        measure(backends, false);
    }

    /**
     * Checks that no commit succeeds after the lease expires, even if a fast shutdown has begun but not finished. With
     * thousands of backends a fast shutdown is slow, because the exiting backends take CPU time from the postmaster
     * while it is still signalling the rest.
     */
    @ParameterizedTest
    @ValueSource(ints = {1000, 3000})
    void theAgentHasBegunAFastShutdown(int backends) throws Exception {
        measure(backends, true);
    }

    private void measure(int backends, boolean fastShutdown) throws Exception {
        // With 3,000 backends, ttl 5 is too short, and docs/fencing.md requires at least 14.
        int ttl = Integer.getInteger("pgregent.guard.ttl", backends > 1000 ? 14 : 5);
        try (ClusterHarness harness = start(ttl, backends, fastShutdown)) {
            DemoNode node = harness.leader();
            // Commit on both the oldest and the newest connection, because one of them is terminated last: the
            // postmaster signals backends from newest to oldest, and the guard process kills them from oldest to
            // newest.
            Connection oldest = login(harness, node, 1).get(0);
            login(harness, node, backends - BUSY_BACKENDS - 2);
            List<Connection> busy = login(harness, node, BUSY_BACKENDS);
            Connection newest = login(harness, node, 1).get(0);
            long postmaster = harness.postmasterPid(node).orElseThrow();
            List<Future<Long>> writers = List.of(
                    clients.submit(() -> commitUntilRefused(oldest)), clients.submit(() -> commitUntilRefused(newest)));

            harness.freezeAgent(node);
            // Until all its threads have stopped, the agent could read the guard's answer to this test.
            Process agent = harness.cluster().agent(node).orElseThrow();
            ServerProcess.awaitStopped(agent.pid());
            long deadline = deadlineOfTheGuard(node);
            busy.forEach(session -> clients.execute(() -> burnCpu(session)));
            if (fastShutdown) {
                // Start a shell that sends SIGINT (fast shutdown) to the postmaster as soon as its input is closed. It
                // is started in advance, because starting a process is slow while the CPUs are saturated.
                Process kill = new ProcessBuilder("sh", "-c", "read go; kill -INT " + postmaster).start();
                TimeUnit.MILLISECONDS.sleep(deadline - stopMarginMillis(ttl) - uptimeMillis());
                kill.getOutputStream().close();
            }

            long lastCommit = Math.max(writers.get(0).get(), writers.get(1).get());
            harness.await("the postmaster to exit", () -> ClusterHarness.isDead(postmaster));
            System.out.printf(
                    "MEASURED ttl %d, %d backends, %d busy%s:"
                            + " last commit acknowledged at D%+d ms, postmaster gone at D%+d ms%n",
                    ttl,
                    backends,
                    BUSY_BACKENDS,
                    fastShutdown ? ", fast shutdown" : "",
                    lastCommit - deadline,
                    uptimeMillis() - deadline);
            assertThat(lastCommit)
                    .as("the last commit, in milliseconds of uptime")
                    .isBetween(deadline - TimeUnit.SECONDS.toMillis(ttl), deadline);
            if (ttl == 5) {
                assertThat(harness.logOf(node).contains("may still commit after its lease has expired"))
                        .as("the warning about max_connections")
                        .isEqualTo(backends >= 1000);
            }
            harness.killAgent(node);
        }
    }

    private static ClusterHarness start(int ttl, int backends, boolean fastShutdown) throws Exception {
        String name = "guard-load-" + backends + (fastShutdown ? "-fast" : "");
        ClusterHarness harness = ClusterHarness.create(name, 1, new LocalCluster.Timers(ttl, 1, 1))
                .withDynamic("postgresql", Map.of("parameters", Map.of("max_connections", backends + 20)));
        harness.edit(harness.nodes().get(0), config -> {
            // Use md5 authentication, because opening thousands of connections with SCRAM would take minutes.
            ClusterHarness.section(config, "postgresql")
                    .put("pg_hba", List.of("host all all 127.0.0.1/32 md5", "host replication all 127.0.0.1/32 md5"));
            ClusterHarness.section(ClusterHarness.section(config, "postgresql"), "parameters")
                    .put("password_encryption", "md5");
            return config;
        });
        return harness.started();
    }

    private List<Connection> login(ClusterHarness harness, DemoNode node, int count) throws Exception {
        for (int i = 0; i < count; i++) {
            sessions.add(harness.login(node));
        }
        return List.copyOf(sessions.subList(sessions.size() - count, sessions.size()));
    }

    /**
     * Commits until the connection fails, and returns the uptime in ms at which the server acknowledged the last
     * commit. The loop runs in the server, because this JVM competes for the CPUs too and can lag by seconds.
     */
    private static long commitUntilRefused(Connection session) throws SQLException {
        try (Statement statement = session.createStatement()) {
            assertThatThrownBy(() -> statement.execute("""
                            DO $$ BEGIN LOOP
                                PERFORM pg_logical_emit_message(true, 'test', 'row');
                                COMMIT;
                                RAISE NOTICE '%', (split_part(pg_read_file('/proc/uptime'), ' ', 1)::numeric * 1000)::bigint;
                                PERFORM pg_sleep(0.005);
                            END LOOP; END $$""")).isInstanceOf(SQLException.class);
            long acknowledged = 0;
            for (SQLWarning notice = statement.getWarnings(); notice != null; notice = notice.getNextWarning()) {
                if (notice.getMessage().matches("\\d+")) {
                    acknowledged = Long.parseLong(notice.getMessage());
                }
            }
            return acknowledged;
        }
    }

    private static void burnCpu(Connection session) {
        try (Statement statement = session.createStatement()) {
            statement.execute("DO 'BEGIN LOOP END LOOP; END'");
        } catch (SQLException terminated) {
            return;
        }
    }

    /**
     * Asks the guard process by which time (in ms of uptime) it will have killed PostgreSQL. Normally only the agent
     * uses the guard's named pipes; the test can use them because the agent is frozen.
     */
    private static long deadlineOfTheGuard(DemoNode node) throws Exception {
        Path guard = StateEntry.GUARD.in(node.stateDir());
        try (RandomAccessFile responses =
                new RandomAccessFile(guard.resolve("answers").toFile(), "rw")) {
            Files.writeString(guard.resolve("commands"), "ping 0\n");
            String line = responses.readLine();
            while (!line.startsWith("ok 0 ")) {
                line = responses.readLine();
            }
            return Long.parseLong(line.split(" ")[2]);
        }
    }

    private static long stopMarginMillis(int ttl) {
        return SafeTimes.of(Duration.ofSeconds(ttl)).stopMargin().toMillis();
    }

    private static long uptimeMillis() {
        return TimeUnit.NANOSECONDS.toMillis(CLOCK.monotonicNanos());
    }
}
