package org.pgregent.example.embedding;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.Statement;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.PgRegent;
import org.pgregent.PgRegentException;
import org.pgregent.Role;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.dcs.testkit.TestCertificates;

/**
 * Runs the example in a separate process, then restarts the same node inside the test's JVM. Uses a real PostgreSQL and
 * a single embedded ZooKeeper server with TLS.
 */
@Tag("ci")
@Tag("embedding")
@Tag("process")
@Timeout(600)
class EmbeddingIT {

    private static final int TIMEOUT_SECONDS = 180;

    /** The JDK and the JDBC driver share these daemon threads among all their users. */
    private static final String SHARED_THREADS =
            "process reaper.*|CompletableFutureDelayScheduler|ForkJoinPool.commonPool.*|PostgreSQL-JDBC-.*";

    private static final String CONFIGURATION = """
            scope: embedded
            name: n1
            watchdog: {mode: off}
            restapi: {listen: '127.0.0.1:%1$d'}
            zookeeper:
              embedded:
                id: 1
                data_dir: '%6$s/quorum'
                servers: {1: '127.0.0.1:%3$d:%4$d:%5$d'}
                secret: a secret for tests only
                cacert: '%7$s'
                cert: '%8$s'
                key: '%9$s'
            bootstrap:
              dcs: {ttl: 60, loop_wait: 1, retry_timeout: 3}
              pg_hba: [host all all 127.0.0.1/32 scram-sha-256]
            postgresql:
              listen: 127.0.0.1:%2$d
              connect_address: 127.0.0.1:%2$d
              data_dir: '%6$s/data'
              pgpass: '%6$s/pgpass'
              parameters: {unix_socket_directories: '%6$s', shared_buffers: 16MB}
              authentication:
                superuser: {username: postgres, password: super}
                replication: {username: replicator, password: repl}
            """;

    @TempDir
    private Path directory;

    private List<Integer> ports;

    private Path configure() throws Exception {
        ports = FreePorts.take(5);
        TestCertificates certificates = TestCertificates.in(directory.resolve("tls"));
        TestCertificates.Issued issued = certificates.issue("n1", "IP:127.0.0.1");
        return Files.writeString(
                directory.resolve("node.yml"),
                CONFIGURATION.formatted(
                        ports.get(0),
                        ports.get(1),
                        ports.get(2),
                        ports.get(3),
                        ports.get(4),
                        directory,
                        certificates.ca(),
                        issued.certificate(),
                        issued.key()));
    }

    private void execute(String sql) throws Exception {
        try (Connection connection = DriverManager.getConnection(
                        "jdbc:postgresql://127.0.0.1:" + ports.get(1) + "/postgres", "postgres", "super");
                Statement statement = connection.createStatement()) {
            statement.execute(sql);
        }
    }

    private boolean postgresRuns() {
        return Files.exists(directory.resolve("data").resolve("postmaster.pid"));
    }

    @Test
    void managesPostgresAndShutsDownCleanly() throws Exception {
        Path configuration = configure();
        exampleBecomesPrimaryAndExitsOnASignal(configuration);
        assertThat(log()).contains("INFO org.pgregent").doesNotContain("INFO org.apache.");
        assertThat(postgresRuns()).isFalse();
        Set<Thread> before = Thread.getAllStackTraces().keySet();
        restartsTheNodeInThisJvm(configuration);
        assertThat(postgresRuns()).isFalse();
        noThreadRemains(before);
    }

    private static void noThreadRemains(Set<Thread> before) throws InterruptedException {
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(30);
        while (!threadsSince(before).isEmpty() && System.nanoTime() - end < 0) {
            // Java 17 cannot close an HttpClient; its thread exits once the client has been collected.
            System.gc();
            TimeUnit.MILLISECONDS.sleep(500);
        }
        assertThat(threadsSince(before))
                .as("the threads that remain after close()")
                .isEmpty();
    }

    private static List<String> threadsSince(Set<Thread> before) {
        return Thread.getAllStackTraces().keySet().stream()
                .filter(thread -> !before.contains(thread))
                .filter(thread -> !(thread.isDaemon() && thread.getName().matches(SHARED_THREADS)))
                .map(Thread::getName)
                .toList();
    }

    private void exampleBecomesPrimaryAndExitsOnASignal(Path configuration) throws Exception {
        Process app = new ProcessBuilder(List.of(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-cp",
                        System.getProperty("java.class.path"),
                        App.class.getName(),
                        configuration.toString()))
                .redirectError(directory.resolve("app.log").toFile())
                .start();
        try (BufferedReader out =
                new BufferedReader(new InputStreamReader(app.getInputStream(), StandardCharsets.UTF_8))) {
            awaitRole(out, "now PRIMARY");
            execute("CREATE TABLE kept AS SELECT 1 AS one");
            // Process.destroy() would close the streams that are read here.
            app.toHandle().destroy();
            awaitRole(out, "now NONE");
            assertThat(app.waitFor(TIMEOUT_SECONDS, TimeUnit.SECONDS)).isTrue();
        } finally {
            app.destroyForcibly();
        }
    }

    /**
     * Reads output until the expected line appears. Other roles may be printed first, such as NONE while PostgreSQL is
     * too busy to respond.
     */
    private void awaitRole(BufferedReader out, String wanted) throws IOException {
        String line;
        do {
            line = out.readLine();
            assertThat(line)
                    .as(() -> "the application exited before printing '" + wanted + "'; its log: " + log())
                    .isNotNull();
        } while (!line.equals(wanted));
    }

    private String log() {
        try {
            return Files.readString(directory.resolve("app.log"));
        } catch (IOException e) {
            return e.toString();
        }
    }

    private void restartsTheNodeInThisJvm(Path configuration) throws Exception {
        BlockingQueue<Role> roles = new LinkedBlockingQueue<>();
        try (PgRegent agent = PgRegent.builder("embedded", "n1")
                .yaml(configuration)
                .parameter("work_mem", "7MB")
                .pgHba("host all all 127.0.0.0/8 scram-sha-256")
                .onRole(roles::add)
                .start()) {
            // Wait for the PRIMARY role, because the restarted node may report itself as a replica first.
            awaitRole(roles, Role.PRIMARY);
            long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(TIMEOUT_SECONDS);
            while (agent.role() != Role.PRIMARY || !agent.leader().equals(Optional.of("n1"))) {
                assertThat(System.nanoTime() - end)
                        .as(
                                "waiting for n1 to become the leader; role is %s, leader is %s",
                                agent.role(), agent.leader())
                        .isNegative();
                TimeUnit.MILLISECONDS.sleep(20);
            }
            assertThat(agent.cluster()
                            .awaitPrimary(Duration.ofSeconds(TIMEOUT_SECONDS))
                            .address())
                    .isEqualTo("127.0.0.1:" + ports.get(1));
            assertThat(directory.resolve("data/postgresql.conf")).content().contains("work_mem = '7MB'");
            assertThat(directory.resolve("data/pg_hba.conf")).content().contains("127.0.0.0/8");
            assertThatThrownBy(() -> PgRegent.from(configuration).start())
                    .as("starting a second agent on the same data directory")
                    .isInstanceOf(PgRegentException.class);
        }
        awaitRole(roles, Role.NONE);
    }

    private static void awaitRole(BlockingQueue<Role> roles, Role wanted) throws InterruptedException {
        Role role;
        do {
            role = roles.poll(TIMEOUT_SECONDS, TimeUnit.SECONDS);
            assertThat(role).as("waiting for %s", wanted).isNotNull();
        } while (role != wanted);
    }

    @Test
    void startReportsAllConfigurationErrors() {
        assertThatThrownBy(() -> PgRegent.from(Map.of("name", "n1")).start())
                .isInstanceOfSatisfying(PgRegentException.class, e -> assertThat(e.problems())
                        .anyMatch(problem -> problem.startsWith("scope is not defined"))
                        .anyMatch(problem -> problem.startsWith("restapi.listen is not defined")));
    }

    @Test
    void aMapMayUseTheLegacyLocationOfAKey() {
        assertThatThrownBy(() -> PgRegent.from(Map.of("postgresql", Map.of("name", "n1")))
                        .start())
                .isInstanceOfSatisfying(PgRegentException.class, e -> assertThat(e.problems())
                        .anyMatch(problem -> problem.startsWith("scope is not defined"))
                        .noneMatch(problem -> problem.startsWith("name is not defined")));
    }
}
