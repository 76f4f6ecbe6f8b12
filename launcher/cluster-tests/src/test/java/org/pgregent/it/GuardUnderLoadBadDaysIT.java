package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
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
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.core.model.SafeTimes;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;
import org.pgregent.pg.process.BootClock;

/**
 * Freezes the agent of a primary with many backends and saturated CPUs. The guard (a separate process) must then kill
 * PostgreSQL quickly enough that no commit succeeds after the lease expires. The test checks this time limit strictly,
 * so it must run on an otherwise idle machine. It prints the measurements quoted in docs/safety.md.
 */
@Timeout(600)
class GuardUnderLoadBadDaysIT {

    private static final int TTL = Integer.getInteger("pgregent.guard.ttl", 5);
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
     * Checks that no commit succeeds after the lease expires, even if a fast shutdown has begun but not finished. With thousands of backends a fast shutdown is slow, because the exiting backends take CPU time from the postmaster while it
     * is still signalling the rest.
     */
    @ParameterizedTest
    @ValueSource(ints = {1000, 3000})
    void theAgentHasBegunAFastShutdown(int backends) throws Exception {
        measure(backends, true);
    }

    private void measure(int backends, boolean fastShutdown) throws Exception {
        try (ClusterHarness harness = start(backends)) {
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
            long deadline = deadlineOfTheGuard(node);
            busy.forEach(session -> clients.execute(() -> burnCpu(session)));
            if (fastShutdown) {
                // Start a shell that sends SIGINT (fast shutdown) to the postmaster as soon as its input is closed. It
                // is started in advance, because starting a process is slow while the CPUs are saturated.
                Process kill = new ProcessBuilder("sh", "-c", "read go; kill -INT " + postmaster).start();
                TimeUnit.MILLISECONDS.sleep(deadline - stopMarginMillis() - uptimeMillis());
                kill.getOutputStream().close();
            }

            long lastCommit = Math.max(writers.get(0).get(), writers.get(1).get());
            harness.await("the postmaster to exit", () -> ClusterHarness.isDead(postmaster));
            System.out.printf(
                    "MEASURED ttl %d, %d backends, %d busy%s: last commit acknowledged at D%+d ms, postmaster gone at D%+d ms%n",
                    TTL,
                    backends,
                    BUSY_BACKENDS,
                    fastShutdown ? ", fast shutdown" : "",
                    lastCommit - deadline,
                    uptimeMillis() - deadline);
            assertThat(lastCommit)
                    .as("the last commit, in milliseconds of uptime")
                    .isBetween(deadline - TimeUnit.SECONDS.toMillis(TTL), deadline);
            harness.killAgent(node);
        }
    }

    private static ClusterHarness start(int backends) throws Exception {
        ClusterHarness harness = ClusterHarness.create("guard-load-" + backends, 1, new LocalCluster.Timers(TTL, 1, 1))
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
     * Commits until the connection fails, and returns the uptime in ms at which the last acknowledgement was received.
     * This JVM also competes for CPU, so the actual commit happened earlier.
     */
    private static long commitUntilRefused(Connection session) throws InterruptedException {
        long acknowledged = 0;
        try (Statement statement = session.createStatement()) {
            while (true) {
                statement.execute("SELECT pg_logical_emit_message(true, 'test', 'row')");
                acknowledged = uptimeMillis();
                TimeUnit.MILLISECONDS.sleep(5);
            }
        } catch (SQLException terminated) {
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
     * Asks the guard process by which time (in ms of uptime) it will have killed PostgreSQL. Normally only the agent uses the guard's named pipes; the test can use them because the agent is frozen.
     */
    private static long deadlineOfTheGuard(DemoNode node) throws Exception {
        Path guard = node.stateDir().resolve("guard");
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

    private static long stopMarginMillis() {
        return SafeTimes.of(Duration.ofSeconds(TTL)).stopMargin().toMillis();
    }

    private static long uptimeMillis() {
        return TimeUnit.NANOSECONDS.toMillis(CLOCK.monotonicNanos());
    }
}
