package org.pgregent.junit;

import java.io.BufferedReader;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.io.Writer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.UserPrincipal;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.host.AsUser;
import org.pgregent.host.ChildEnvironment;
import org.pgregent.host.Scratch;
import org.pgregent.jdbc.Cluster;
import org.pgregent.jdbc.RegentDataSource;
import org.pgregent.jdbc.SwitchoverGate;

/**
 * A JUnit 5 extension that runs a cluster of real PostgreSQL servers on the local host. It needs Linux and PostgreSQL's
 * programs, but neither Docker nor a DCS.
 *
 * <pre>{@code
 * @RegisterExtension
 * static RegentCluster pg = RegentCluster.nodes(3);
 *
 * @Test
 * void ordersSurviveAFailover() throws Exception {
 *     Orders orders = new Orders(pg.dataSource());
 *     orders.add("first");
 *     pg.primary().kill();
 *     orders.add("second");
 *     assertThat(orders.all()).containsExactly("first", "second");
 * }
 * }</pre>
 *
 * <p>In a static field, the cluster serves all tests of the class, and killed nodes are started again before each test.
 * In an instance field, each test gets a new cluster. Replication is synchronous, so a failover loses no commit.
 */
public final class RegentCluster implements BeforeAllCallback, AfterAllCallback, BeforeEachCallback, AfterEachCallback {

    private static final Duration TIMEOUT = Duration.ofMinutes(2);
    private static final int LOG_LINES = 40;

    private final int size;
    private final Map<String, String> parameters = new TreeMap<>();
    private Optional<Path> binDir = Optional.empty();
    private final String password = UUID.randomUUID().toString();
    private Optional<Running> running = Optional.empty();

    /** @param owner the test or class at whose end the cluster is removed */
    private record Running(
            String owner,
            Path directory,
            Process process,
            Writer requests,
            BufferedReader replies,
            List<Node> nodes,
            Cluster cluster,
            SwitchoverGate dataSource) {}

    /**
     * One PostgreSQL server with its agent.
     *
     * <pre>{@code
     * RegentCluster.Node old = pg.primary();
     * old.kill();
     * pg.awaitPrimary();
     * old.start();
     * }</pre>
     */
    public final class Node {
        private final String name;
        private final int port;
        private final int restPort;

        private Node(String name, int port, int restPort) {
            this.name = name;
            this.restPort = restPort;
            this.port = port;
        }

        /** Returns the member's name: {@code n1}, {@code n2} and so on. */
        public String name() {
            return name;
        }

        /** Returns the URL for a direct connection, with the credentials of the superuser. */
        public String jdbcUrl() {
            return "jdbc:postgresql://127.0.0.1:" + port + "/postgres?user=postgres&password=" + password;
        }

        /** Kills PostgreSQL with SIGKILL and removes the agent. Its lease ends at once, so a failover does not wait. */
        public void kill() {
            request("kill " + name);
        }

        /**
         * Removes the node as if its machine had lost power: its connections are not closed, and get no more answers.
         * Its lease ends at once. Connections that were open stay silent after {@link #start} too.
         */
        public void loseMachine() {
            request("lose " + name);
        }

        /**
         * Holds back all traffic of PostgreSQL and the REST API until {@link #thaw}. The node keeps its lease, so there
         * is no failover.
         */
        public void freeze() {
            request("freeze " + name);
        }

        /** Delivers the traffic that {@link #freeze} has held back. */
        public void thaw() {
            request("thaw " + name);
        }

        /** Starts a killed or lost node again, and returns when it has rejoined the cluster. */
        public void start() {
            request("start " + name);
        }

        @Override
        public String toString() {
            return name;
        }
    }

    private RegentCluster(int size) {
        this.size = size;
    }

    /** Returns an extension for a cluster of this many nodes. JUnit starts it. */
    public static RegentCluster nodes(int count) {
        if (count < 1 || count > 9) {
            throw new IllegalArgumentException("a cluster of " + count + " nodes is not supported: use 1 to 9");
        }
        return new RegentCluster(count);
    }

    /**
     * Selects a major version of PostgreSQL that is installed where the Debian or RPM packages put it. The default is
     * the newest.
     *
     * @throws IllegalArgumentException if it is not installed
     */
    public RegentCluster postgres(int major) {
        return postgres(Stream.of("/usr/lib/postgresql/" + major + "/bin", "/usr/pgsql-" + major + "/bin")
                .map(Path::of)
                .filter(Files::isDirectory)
                .findFirst()
                .orElseThrow(() -> new IllegalArgumentException(
                        "PostgreSQL " + major + " is not installed: install the package postgresql-" + major
                                + ", or pass its bin directory")));
    }

    /** Selects the directory with PostgreSQL's programs. */
    public RegentCluster postgres(Path binDirectory) {
        requireNotRunning();
        binDir = Optional.of(binDirectory.toAbsolutePath());
        return this;
    }

    /** Sets a server parameter on all nodes. */
    public RegentCluster parameter(String name, String value) {
        requireNotRunning();
        parameters.put(name, value);
        return this;
    }

    private void requireNotRunning() {
        if (running.isPresent()) {
            throw new IllegalStateException(
                    "the cluster is already running: configure it where you declare the test field");
        }
    }

    /** Returns the URL of a database for pgregent's driver, without credentials. */
    public String jdbcUrl(String database) {
        return members().stream()
                .map(node -> "127.0.0.1:" + node.restPort)
                .collect(Collectors.joining(",", "jdbc:pgregent://", "/" + database));
    }

    /**
     * Returns a data source that follows the primary, behind a {@link SwitchoverGate}. It connects to the database
     * postgres as the superuser.
     */
    public DataSource dataSource() {
        return running().dataSource();
    }

    /** Returns the client's view of the cluster, for its events and for other data sources. */
    public Cluster cluster() {
        return running().cluster();
    }

    /** Returns the password of the user postgres. */
    public String password() {
        return password;
    }

    /** Returns all nodes, including killed ones. */
    public List<Node> members() {
        return running().nodes();
    }

    /** Returns the primary. It is the same as {@link #awaitPrimary}, and reads better when no failover is under way. */
    public Node primary() {
        return awaitPrimary();
    }

    /** Waits until there is a primary that all running standbys replicate from, and returns it. */
    public Node awaitPrimary() {
        String name = request("await");
        return members().stream()
                .filter(node -> node.name().equals(name))
                .findFirst()
                .orElseThrow();
    }

    /** Drains the clients of {@link #dataSource}, moves the primary role to a standby, and returns that node. */
    public Node switchover() throws InterruptedException {
        String leader = awaitPrimary().name();
        // The client learns of a new leader a moment after the agents.
        for (long start = System.nanoTime();
                !cluster().awaitPrimary(TIMEOUT).name().equals(leader);
                Thread.sleep(10)) {
            if (System.nanoTime() - start > TIMEOUT.toNanos()) {
                throw failure("the client has not learned that " + leader + " is the primary");
            }
        }
        cluster().switchover();
        return awaitPrimary();
    }

    @Override
    public void beforeAll(ExtensionContext context) throws IOException, InterruptedException {
        if (running.isEmpty()) {
            start(context);
        }
    }

    @Override
    public void beforeEach(ExtensionContext context) throws IOException, InterruptedException {
        beforeAll(context);
        request("start");
    }

    @Override
    public void afterEach(ExtensionContext context) throws IOException, InterruptedException {
        afterAll(context);
    }

    @Override
    public void afterAll(ExtensionContext context) throws IOException, InterruptedException {
        if (running.isPresent() && running().owner().equals(context.getUniqueId())) {
            Running old = running();
            running = Optional.empty();

            old.cluster().close();
            // At the end of its input, the process kills the servers and deletes the directory.
            old.requests().close();
            Optional<String> failure = old.replies()
                    .lines()
                    .filter(line -> line.startsWith(ClusterProcess.FAILED + "could not remove"))
                    .findFirst();
            old.process().waitFor();
            if (failure.isPresent()) {
                throw new IOException(failure.get());
            }
        }
    }

    private Running running() {
        return running.orElseThrow(() ->
                new IllegalStateException("the cluster is not running: annotate its field with @RegisterExtension"));
    }

    /** The agents run in another JVM, which can give up root and can clean up after this one has been killed. */
    private void start(ExtensionContext context) throws IOException, InterruptedException {
        Optional<AsUser> user = AsUser.isRunningAsRoot()
                ? Optional.of(AsUser.named("postgres")
                        .orElseThrow(() -> new IOException("PostgreSQL refuses to run as root: create the"
                                + " user postgres, or run the tests as another user")))
                : Optional.empty();
        Path directory = Files.createTempDirectory("pgregent-junit-").toRealPath();
        List<Integer> ports = Scratch.freePorts(ClusterProcess.PORTS_PER_NODE * size);
        String classPath = System.getProperty("java.class.path");
        List<String> java = new ArrayList<>(List.of(
                // The process opens its own log, because root must not follow a link in that user's directory.
                "sh",
                "-c",
                "exec \"$@\" 2>\"$0\"",
                directory.resolve("agents.log").toString(),
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:+UseSerialGC",
                "-XX:TieredStopAtLevel=1",
                "-D" + ClusterProcess.BIN_DIR + "=" + binDir.orElseGet(TestedPostgres::binDir)));
        parameters.forEach((name, value) -> java.add("-D" + ClusterProcess.PARAMETER + name + "=" + value));
        java.addAll(List.of(
                "-cp",
                user.isPresent() ? copyClassPath(classPath, directory, user.get()) : classPath,
                ClusterProcess.class.getName(),
                directory.toString()));
        ports.forEach(port -> java.add(port.toString()));
        // A session of its own lets the process survive a signal to the test's process group.
        List<String> command = new ArrayList<>(List.of("setsid", "--wait"));
        command.addAll(user.map(postgres -> postgres.prefix(java)).orElse(java));
        ProcessBuilder builder =
                new ProcessBuilder(command).directory(new File("/")).redirectError(ProcessBuilder.Redirect.DISCARD);
        ChildEnvironment.stripSecrets(builder.environment());
        Process process = builder.start();
        List<Node> nodes = IntStream.range(0, size)
                .mapToObj(i -> new Node(
                        "n" + (i + 1),
                        ports.get(ClusterProcess.PORTS_PER_NODE * i),
                        ports.get(ClusterProcess.PORTS_PER_NODE * i + 1)))
                .toList();
        Cluster cluster = Cluster.connect(
                nodes.stream().map(node -> "http://127.0.0.1:" + node.restPort).toArray(String[]::new));
        running = Optional.of(new Running(
                context.getUniqueId(),
                directory,
                process,
                process.outputWriter(StandardCharsets.UTF_8),
                process.inputReader(StandardCharsets.UTF_8),
                nodes,
                cluster,
                new SwitchoverGate(RegentDataSource.primary(cluster)
                        .database("postgres")
                        .credentials("postgres", password)
                        .build())));
        running().requests().write(password + "\n");
        request("start");
        cluster.awaitPrimary(TIMEOUT);
    }

    /** Copies the class path to the cluster's directory, because the user postgres usually cannot read root's files. */
    private static String copyClassPath(String classPath, Path directory, AsUser user) throws IOException {
        UserPrincipal owner =
                directory.getFileSystem().getUserPrincipalLookupService().lookupPrincipalByName(user.name());
        Files.setOwner(Files.createDirectory(directory.resolve("lib")), owner);
        List<String> copies = new ArrayList<>();
        for (Path entry : Stream.of(classPath.split(":"))
                .map(Path::of)
                .filter(Files::exists)
                .toList()) {
            Path original = entry.toRealPath();
            Path copy = directory.resolve("lib/" + copies.size() + "-" + original.getFileName());
            try (Stream<Path> files = Files.walk(original)) {
                for (Path file : files.toList()) {
                    Files.setOwner(Files.copy(file, copy.resolve(original.relativize(file))), owner);
                }
            }
            copies.add(copy.toString());
        }
        Files.setOwner(directory, owner);
        return String.join(":", copies);
    }

    private synchronized String request(String request) {
        try {
            running().requests().write(request + "\n");
            running().requests().flush();
            for (String line = running().replies().readLine();
                    line != null;
                    line = running().replies().readLine()) {
                if (line.startsWith(ClusterProcess.DONE)) {
                    return line.substring(ClusterProcess.DONE.length());
                } else if (line.startsWith(ClusterProcess.FAILED)) {
                    throw failure(line.substring(ClusterProcess.FAILED.length()));
                }
            }
            throw failure("the agents' JVM has exited");
        } catch (IOException e) {
            throw new UncheckedIOException("the agents' JVM did not take the request '" + request + "'", e);
        }
    }

    private IllegalStateException failure(String why) {
        try {
            List<String> log =
                    Files.readAllLines(running().directory().resolve("agents.log"), StandardCharsets.ISO_8859_1);
            return new IllegalStateException(why + ". The agents' log ends with:\n"
                    + String.join("\n", log.subList(Math.max(0, log.size() - LOG_LINES), log.size())));
        } catch (IOException e) {
            return new IllegalStateException(why, e);
        }
    }
}
