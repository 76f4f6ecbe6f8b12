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
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.launcher.api.PgRegent;
import org.pgregent.launcher.api.PgRegentException;
import org.pgregent.launcher.api.Role;

/**
 * Runs the example as its own process, then the same node inside this process, with a real PostgreSQL and an embedded quorum of
 * one server.
 */
@Timeout(600)
class EmbeddingIT {

    private static final int PATIENCE_SECONDS = 180;

    private static final String CONFIGURATION = """
            scope: embedded
            name: n1
            watchdog: {mode: off}
            restapi: {listen: '127.0.0.1:%1$d'}
            zookeeper:
              embedded: {id: 1, data_dir: '%6$s/quorum', servers: {1: '127.0.0.1:%3$d:%4$d:%5$d'}}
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
    private Path folder;

    private List<Integer> ports;

    private Path configure() throws Exception {
        ports = FreePorts.take(5);
        return Files.writeString(
                folder.resolve("node.yml"),
                CONFIGURATION.formatted(ports.get(0), ports.get(1), ports.get(2), ports.get(3), ports.get(4), folder));
    }

    private void execute(String sql) throws Exception {
        try (Connection connection = DriverManager.getConnection(
                        "jdbc:postgresql://127.0.0.1:" + ports.get(1) + "/postgres", "postgres", "super");
                Statement statement = connection.createStatement()) {
            statement.execute(sql);
        }
    }

    private boolean postgresRuns() {
        return Files.exists(folder.resolve("data").resolve("postmaster.pid"));
    }

    @Test
    void looksAfterPostgresAndStopsInOrder() throws Exception {
        Path configuration = configure();
        exampleBecomesPrimaryAndEndsOnASignal(configuration);
        assertThat(postgresRuns()).isFalse();
        theSameNodeWithinThisProgram(configuration);
        assertThat(postgresRuns()).isFalse();
    }

    private void exampleBecomesPrimaryAndEndsOnASignal(Path configuration) throws Exception {
        Process app = new ProcessBuilder(List.of(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-cp",
                        System.getProperty("java.class.path"),
                        App.class.getName(),
                        configuration.toString()))
                .redirectError(folder.resolve("app.log").toFile())
                .start();
        try (BufferedReader out =
                new BufferedReader(new InputStreamReader(app.getInputStream(), StandardCharsets.UTF_8))) {
            hear(out, "now PRIMARY");
            execute("CREATE TABLE kept AS SELECT 1 AS one");
            // Process.destroy() would close the streams that are read here.
            app.toHandle().destroy();
            hear(out, "now NONE");
            assertThat(app.waitFor(PATIENCE_SECONDS, TimeUnit.SECONDS)).isTrue();
        } finally {
            app.destroyForcibly();
        }
    }

    /**
     * Waits for this line. Other roles may come before it: if PostgreSQL is busy and does not answer, the role is NONE for a
     * moment.
     */
    private void hear(BufferedReader out, String wanted) throws IOException {
        String line;
        do {
            line = out.readLine();
            assertThat(line).as(() -> wanted + ", in the log: " + log()).isNotNull();
        } while (!line.equals(wanted));
    }

    private String log() {
        try {
            return Files.readString(folder.resolve("app.log"));
        } catch (IOException e) {
            return e.toString();
        }
    }

    private static void theSameNodeWithinThisProgram(Path configuration) throws Exception {
        BlockingQueue<Role> roles = new LinkedBlockingQueue<>();
        try (PgRegent agent = PgRegent.from(configuration).onRole(roles::add).start()) {
            // A former primary may be a replica for a moment after its restart.
            hear(roles, Role.PRIMARY);
            long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(PATIENCE_SECONDS);
            while (agent.role() != Role.PRIMARY || !agent.leader().equals(Optional.of("n1"))) {
                assertThat(System.nanoTime() - end)
                        .as("%s, led by %s", agent.role(), agent.leader())
                        .isNegative();
                TimeUnit.MILLISECONDS.sleep(20);
            }
            assertThatThrownBy(() -> PgRegent.from(configuration).start())
                    .as("a second agent for one folder")
                    .isInstanceOf(PgRegentException.class);
        }
        hear(roles, Role.NONE);
    }

    private static void hear(BlockingQueue<Role> roles, Role wanted) throws InterruptedException {
        Role role;
        do {
            role = roles.poll(PATIENCE_SECONDS, TimeUnit.SECONDS);
            assertThat(role).as("waiting for %s", wanted).isNotNull();
        } while (role != wanted);
    }

    @Test
    void whatIsWrongIsToldAtOnce() {
        assertThatThrownBy(() -> PgRegent.from(Map.of("name", "n1")).start())
                .isInstanceOfSatisfying(PgRegentException.class, e -> assertThat(e.problems())
                        .anyMatch(problem -> problem.startsWith("scope is not defined"))
                        .anyMatch(problem -> problem.startsWith("restapi.listen is not defined")));
    }
}
