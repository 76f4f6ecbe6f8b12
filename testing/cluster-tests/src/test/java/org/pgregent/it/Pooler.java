package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.launcher.demo.DemoException;
import org.pgregent.launcher.demo.DemoNode;

/** A real PgBouncer in transaction mode, with passwords, and pgbench as its client. */
public final class Pooler implements AutoCloseable {

    static final String ADMIN_PASSWORD = "the-console-password";

    private static final String CONFIGURATION = """
            %%include %1$s/databases.ini
            [pgbouncer]
            listen_addr = 127.0.0.1
            listen_port = %2$d
            unix_socket_dir = %1$s
            auth_type = scram-sha-256
            auth_file = %1$s/users.txt
            admin_users = admin
            pool_mode = transaction
            default_pool_size = 8
            ignore_startup_parameters = extra_float_digits
            """;

    private final ClusterHarness harness;
    private final Path directory;
    private final int port = FreePorts.take(1).get(0);
    private final List<String> command;
    private final List<Process> processes = new ArrayList<>();

    /**
     * Starts a pooler that all agents manage, and that connects through HAProxy. Call this before starting the agents.
     */
    public static Pooler before(Haproxy haproxy, ClusterHarness harness) throws Exception {
        String target = "host=127.0.0.1 port=" + haproxy.writePort();
        Pooler pooler = new Pooler(harness, "shared", "[databases]\n* = " + target + "\n");
        for (DemoNode node : harness.nodes()) {
            pooler.addTo(node, Map.of("console", pooler.console("127.0.0.1"), "target", target));
        }
        return pooler;
    }

    /** Starts a pooler that only this node's agent manages, through a Unix socket and the databases file. */
    public static Pooler on(DemoNode node, ClusterHarness harness) throws Exception {
        Pooler pooler = new Pooler(harness, node.name(), "");
        pooler.addTo(
                node,
                Map.of(
                        "console",
                        pooler.console(pooler.directory.toString()),
                        "databases_file",
                        pooler.directory + "/databases.ini"));
        return pooler;
    }

    private Pooler(ClusterHarness harness, String name, String databases) throws Exception {
        this.harness = harness;
        directory = Files.createDirectory(harness.cluster().directory().resolve("pooler-" + name));
        Files.writeString(directory.resolve("pgbouncer.ini"), CONFIGURATION.formatted(directory, port));
        Files.writeString(directory.resolve("databases.ini"), databases);
        Files.writeString(
                directory.resolve("users.txt"),
                "\"admin\" \"%s\"\n\"postgres\" \"%s\"\n"
                        .formatted(ADMIN_PASSWORD, harness.cluster().password()));
        String owner = Files.getOwner(harness.nodes().get(0).directory()).getName();
        ClusterHarness.run("chown", "-R", owner, directory.toString());
        command = new ArrayList<>(List.of(TestedPostgres.tool("pgbouncer").toString(), directory + "/pgbouncer.ini"));
        if (!owner.equals(System.getProperty("user.name"))) {
            command.addAll(List.of("-u", owner));
        }
        start();
    }

    void start() throws IOException {
        processes.add(new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(directory.resolve("pgbouncer.log").toFile())
                .start());
    }

    void restartAsProcesses(int count) throws IOException {
        kill();
        configure("so_reuseport = 1\nunix_socket_dir =\ndefault_pool_size = 30");
        for (int i = 0; i < count; i++) {
            start();
        }
    }

    private String console(String host) {
        return "host=%s port=%d user=admin password=%s dbname=pgbouncer".formatted(host, port, ADMIN_PASSWORD);
    }

    private void addTo(DemoNode node, Map<String, Object> entry) throws IOException {
        harness.edit(node, config -> {
            ClusterHarness.section(config, "regent").put("poolers", List.of(entry));
            return config;
        });
    }

    String log() throws IOException {
        return Files.readString(directory.resolve("pgbouncer.log"));
    }

    /** Adds a line to pgbouncer.ini. It takes effect at the next reload. */
    void configure(String line) throws IOException {
        Files.writeString(directory.resolve("pgbouncer.ini"), line + "\n", StandardOpenOption.APPEND);
    }

    /** Runs a command on the console. */
    void command(String command) throws Exception {
        ClusterHarness.run(
                "env",
                "PGPASSWORD=" + ADMIN_PASSWORD,
                TestedPostgres.binDir() + "/psql",
                "-h",
                "127.0.0.1",
                "-p",
                "" + port,
                "-U",
                "admin",
                "-c",
                command,
                "pgbouncer");
    }

    Connection connect() throws SQLException {
        return DriverManager.getConnection(
                "jdbc:postgresql://127.0.0.1:" + port
                        + "/postgres?prepareThreshold=0&socketTimeout=120&assumeMinServerVersion=13",
                "postgres",
                harness.cluster().password());
    }

    /** Waits until a query through the pooler is answered by this node as the primary. */
    public void awaitLeadsTo(DemoNode node) throws Exception {
        harness.await("the pooler to lead to " + node.name(), () -> {
            try (Connection connection = connect();
                    Statement statement = connection.createStatement();
                    ResultSet row = statement.executeQuery("SELECT host(inet_server_addr()) || ':' ||"
                            + " inet_server_port() WHERE NOT pg_is_in_recovery()")) {
                return row.next() && row.getString(1).equals(node.at(node.postgresPort()));
            } catch (SQLException notYet) {
                return false;
            }
        });
    }

    /**
     * The results of pgbench. A latency counts from the start of the transaction, not from its place in the schedule.
     */
    public record Load(long transactions, Duration longestLatency) {}

    public interface Work {
        void run() throws Exception;
    }

    /**
     * Runs pgbench with 8 clients and 100 transactions a second during the work. No transaction may fail, and each must
     * be on the primary exactly once.
     */
    public Load assertNoFailureDuring(Work work) throws Exception {
        awaitLeadsTo(harness.leader());
        harness.startWriters();
        assertThat(pgbench("-i", "-q").waitFor()).as(this::output).isZero();
        Process pgbench =
                pgbench("-n", "-c", "8", "-R", "100", "-T", "3600", "-l", "--log-prefix", directory + "/latency");
        try {
            awaitProgress();
            work.run();
            awaitProgress();
            // pgbench implements its time limit with this signal, and lets the running transactions finish.
            ClusterHarness.signal("ALRM", pgbench.pid());
            assertThat(pgbench.waitFor()).as(this::output).isZero();
        } catch (Exception | AssertionError e) {
            e.addSuppressed(new IllegalStateException("pgbench printed: " + output() + "PgBouncer logged: "
                    + log().lines()
                            .filter(line -> !line.contains("pgbouncer/admin"))
                            .collect(Collectors.joining("\n"))));
            throw e;
        } finally {
            pgbench.destroyForcibly();
        }
        assertThat(output()).doesNotContain("aborted", "error");
        List<Long> micros = latencies(directory.resolve("latency." + pgbench.pid()));
        assertThat(committed()).as("rows in pgbench_history").isEqualTo(micros.size());
        return new Load(micros.size(), Duration.ofNanos(1000 * Collections.max(micros)));
    }

    /** Returns the microseconds of each transaction in a log of pgbench. */
    static List<Long> latencies(Path log) throws IOException {
        return Files.readAllLines(log).stream()
                .map(line -> line.split(" ", -1))
                .map(fields -> Long.parseLong(fields[2]) - Long.parseLong(fields[6]))
                .toList();
    }

    /** Waits until pgbench has committed some more transactions. */
    public void awaitProgress() throws Exception {
        long before = committed();
        harness.await("pgbench to commit", () -> committed() > before + 20);
    }

    private long committed() throws DemoException, InterruptedException, IOException {
        return Long.parseLong(harness.awaitValue(harness.leader(), "SELECT count(*) FROM pgbench_history"));
    }

    private Process pgbench(String... arguments) throws IOException {
        List<String> command = new ArrayList<>(
                List.of(TestedPostgres.binDir() + "/pgbench", "-h", "127.0.0.1", "-p", "" + port, "-U", "postgres"));
        command.addAll(List.of(arguments));
        ProcessBuilder builder = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(directory.resolve("pgbench.out").toFile());
        builder.environment().put("PGDATABASE", "postgres");
        builder.environment().put("PGPASSWORD", harness.cluster().password());
        return builder.start();
    }

    private String output() {
        try {
            return Files.readString(directory.resolve("pgbench.out"));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Overwrites the databases file and reloads PgBouncer, as a configuration management tool would. */
    void deploy(String databases) throws IOException, InterruptedException {
        Files.writeString(directory.resolve("databases.ini"), databases);
        ClusterHarness.signal("HUP", processes.get(0).pid());
    }

    /** Moves the databases file, leaves a link in its place, and gives it the agent's user and group. */
    void moveDatabasesFileTo(Path file) throws Exception {
        Path link = directory.resolve("databases.ini");
        Files.createSymbolicLink(link, Files.move(link, file));
        ClusterHarness.run("chown", Files.getOwner(directory).getName() + ":", file.toString());
    }

    String databases() throws IOException {
        return Files.readString(directory.resolve("databases.ini"));
    }

    void freeze() throws Exception {
        ClusterHarness.signal("STOP", processes.get(0).pid());
    }

    void kill() {
        processes.forEach(process -> process.destroyForcibly().onExit().join());
        processes.clear();
    }

    @Override
    public void close() {
        kill();
    }
}
