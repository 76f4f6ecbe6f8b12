package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import javax.net.ssl.SSLContext;
import org.pgregent.core.cluster.Json;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.dcs.testkit.WaitTimedOut;
import org.pgregent.host.LocalProcesses;
import org.pgregent.host.StateEntry;
import org.pgregent.launcher.demo.AgentClient;
import org.pgregent.launcher.demo.DemoException;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;
import org.pgregent.launcher.demo.Waits;

/**
 * Runs a cluster for one test, with agents from the built jar, an embedded ZooKeeper quorum and short timeouts, and
 * injects faults into it. If the test runs as root, the agents and PostgreSQL run as {@code postgres}. After
 * {@link #close} only the logs remain, in {@code target/it-logs/NAME}.
 *
 * <p>If the test has started writers, closing the cluster checks that there never were two primaries, and that the
 * primary has every acknowledged row.
 */
public final class ClusterHarness implements AutoCloseable {

    /** The timeout of all waits, generous for slow machines. Tests that assert a time limit measure it themselves. */
    public static final Duration WAIT_TIMEOUT = Duration.ofSeconds(180);

    static {
        // The tests poll with a new login each time, which would otherwise take most of their CPU time.
        ScramKeyCache.install();
    }

    /** If a node's configuration is a directory, {@link #edit} changes this file in it. */
    static final String EDITED_FILE = "test.yml";

    private static final String IN_RECOVERY = "SELECT pg_is_in_recovery()";

    private final String name;
    private final LocalCluster cluster;
    private final List<DirectWriter> writers = new ArrayList<>();
    private final WriteAudit audit = new WriteAudit();
    private AgentClient client;
    private boolean writing;
    private boolean hadTurn;

    /** Creates the cluster without starting it. */
    public static ClusterHarness create(String name, int size, LocalCluster.Timers timers)
            throws IOException, InterruptedException {
        return create(name, Collections.nCopies(size, DemoNode.Host.LOOPBACK), timers);
    }

    /** Creates a cluster with one node on each of the given hosts, without starting it. */
    static ClusterHarness create(String name, List<DemoNode.Host> hosts, LocalCluster.Timers timers)
            throws IOException, InterruptedException {
        return create(name, hosts, timers, FreePorts.take(hosts.size() * LocalCluster.PORTS_PER_NODE));
    }

    static ClusterHarness create(
            String name, List<DemoNode.Host> hosts, LocalCluster.Timers timers, List<Integer> ports)
            throws IOException, InterruptedException {
        return new ClusterHarness(
                        name,
                        LocalCluster.create(
                                "it-" + name, timers, BuildArtifacts.jar().toString(), ports, hosts))
                .withPostgres(TestedPostgres.binDir());
    }

    /**
     * The ttl, loop_wait and retry_timeout for tests that wait for a lease to expire. The ttl is 15 s by default. The
     * bin/test script measures how long this machine stalls processes, and may set a longer ttl so that a stall does
     * not expire a lease.
     */
    public static final LocalCluster.Timers SHORT_TTL =
            new LocalCluster.Timers(Integer.getInteger("pgregent.ttl", 15), 1, 2);

    /**
     * Timers with a long ttl (60 s). Use them in tests that never wait for a lease to expire, where a long ttl costs no
     * time.
     */
    public static final LocalCluster.Timers LONG_TTL = new LocalCluster.Timers(60, 1, 3);

    /**
     * How long a test with the {@link #SHORT_TTL} timers must wait to be sure that an unrenewed lease has expired and
     * that the agents have reacted: the ttl plus 6 s.
     */
    public static final long LEASE_EXPIRY_NANOS = TimeUnit.SECONDS.toNanos(SHORT_TTL.ttl() + 6);

    /** Creates and starts a cluster. Returns when it has a leader and all other nodes stream. */
    public static ClusterHarness running(String name, int size)
            throws IOException, InterruptedException, DemoException {
        return create(name, size, SHORT_TTL).started();
    }

    /** Starts all nodes. Returns when there is a leader and all others stream; closes the cluster if that fails. */
    public ClusterHarness started() throws IOException, InterruptedException, DemoException {
        try {
            awaitTurn();
            long began = System.nanoTime();
            cluster.startAll();
            long leaderElected = await("a leader", () -> client.leader().isPresent());
            long allStreaming = awaitAllStreaming();
            System.out.printf(
                    "MEASURED start: leader after %.2f s, %d streaming after %.2f s%n",
                    (leaderElected - began) / 1e9, nodes().size() - 1, (allStreaming - began) / 1e9);
            return this;
        } catch (IOException | InterruptedException | DemoException | RuntimeException e) {
            close();
            throw e;
        }
    }

    /**
     * Removes the secret of the embedded ZooKeeper quorum (allowed on loopback), so that the test can read and write
     * the DCS. Call this before starting the cluster.
     */
    public ClusterHarness withUnauthenticatedDcs() throws IOException {
        for (DemoNode node : nodes()) {
            edit(node, config -> {
                section(section(config, "zookeeper"), "embedded").remove("secret");
                return config;
            });
        }
        return this;
    }

    /**
     * Configures all nodes to use an external DCS instead of the embedded quorum. Call this before starting the
     * cluster.
     */
    public ClusterHarness withDcs(String section, Map<String, Object> settings) throws IOException {
        for (DemoNode node : nodes()) {
            edit(node, config -> {
                config.remove("zookeeper");
                config.put(section, settings);
                return config;
            });
        }
        return this;
    }

    /** Sets {@code postgresql.bin_dir} on all nodes. Call this before starting the cluster. */
    public ClusterHarness withPostgres(Path binDir) throws IOException {
        for (DemoNode node : nodes()) {
            edit(node, config -> {
                section(config, "postgresql").put("bin_dir", binDir.toString());
                return config;
            });
        }
        return this;
    }

    /**
     * Sets a key of the initial dynamic configuration ({@code bootstrap.dcs}). Call this before starting the cluster.
     */
    public ClusterHarness withDynamic(String key, Object value) throws IOException {
        for (DemoNode node : nodes()) {
            edit(node, config -> {
                section(section(config, "bootstrap"), "dcs").put(key, value);
                return config;
            });
        }
        return this;
    }

    /** Makes the harness reach the agents over HTTPS. */
    void trust(SSLContext tls) {
        client = new AgentClient(cluster, tls);
    }

    /** Returns the named section of a configuration as a mutable map. */
    @SuppressWarnings("unchecked")
    public static Map<String, Object> section(Map<String, Object> config, String name) {
        return (Map<String, Object>) config.get(name);
    }

    /**
     * Connects to the ZooKeeper servers embedded in the agents. This works only if {@link #withUnauthenticatedDcs} has
     * disabled their authentication.
     */
    public Dcs connectToDcs() throws DcsException {
        return DcsClients.of(cluster);
    }

    /** Replaces the cluster's dynamic configuration, as an operator would. */
    public void configure(UnaryOperator<Map<String, Object>> change)
            throws DcsException, IOException, InterruptedException {
        try (Dcs dcs = connectToDcs()) {
            String key = "/service/demo/config";
            String now = dcs.readAll("/service/demo", Duration.ofSeconds(20))
                    .get(key)
                    .orElseThrow()
                    .text();
            ObjectMapper json = new ObjectMapper();
            Map<String, Object> config = json.readValue(now, new TypeReference<>() {});
            byte[] changed = json.writeValueAsBytes(change.apply(config));
            dcs.put(key, changed, Expect.anything(), Optional.empty(), Duration.ofSeconds(20));
        }
    }

    /**
     * Asserts that there was no split brain: the old primary acknowledged no write that was sent after the new
     * primary's first acknowledgement.
     */
    public void assertNoSplitBrain(DemoNode old, DemoNode next) {
        assertNoSplitBrain(old, next, writer(next).acks().get(0).nanos() - 1);
    }

    /**
     * Asserts that there was no split brain: {@code old} acknowledged no write that was sent after the first write that
     * {@code next} acknowledged. Use this overload if {@code next} was already primary earlier in the test.
     *
     * @param since a {@code nanoTime} before the fault; earlier writes on {@code next} are ignored
     * @return the write downtime in nanoseconds
     */
    public long assertNoSplitBrain(DemoNode old, DemoNode next, long since) {
        DirectWriter.Ack lastOld = writer(old).last().orElseThrow();
        long firstNew = writer(next).firstAfter(since).orElseThrow().nanos();
        // Use the time at which the old primary's last write was sent, not the time at which it was acknowledged. This
        // JVM may have read the acknowledgement late, which would look like a split brain.
        assertThat(lastOld.sent() - firstNew)
                .as("last write sent to " + old.name()
                        + " that was acknowledged, relative to the first acknowledgement by " + next.name())
                .isNegative();
        return firstNew - lastOld.nanos();
    }

    /** Waits until the node acknowledges a write after the given {@code nanoTime}. */
    public void awaitWritesOn(DemoNode node, long afterNanos) throws DemoException, InterruptedException, IOException {
        await(
                "writes on " + node.name(),
                () -> writer(node).firstAfter(afterNanos).isPresent());
    }

    /** Returns whether the process has exited or is a zombie. */
    static boolean isDead(long pid) {
        try {
            String stat = Files.readString(Path.of("/proc/" + pid + "/stat"), StandardCharsets.ISO_8859_1);
            return "ZX".indexOf(stat.charAt(stat.lastIndexOf(')') + 2)) >= 0;
        } catch (IOException gone) {
            return true;
        }
    }

    static void signal(String signal, long pid) throws IOException, InterruptedException {
        run("kill", "-" + signal, Long.toString(pid));
    }

    /** Runs a program, which must succeed. */
    static void run(String... command) throws IOException, InterruptedException {
        assertThat(new ProcessBuilder(command).inheritIO().start().waitFor())
                .as(String.join(" ", command))
                .isZero();
    }

    /** Returns the agent's log so far. The last character may be incomplete, and the latest lines may be missing. */
    String logOf(DemoNode node) throws IOException {
        return new String(Files.readAllBytes(node.log()), StandardCharsets.UTF_8);
    }

    /**
     * Waits until the agent's log contains all the given strings. Logging is asynchronous, so a line may appear some
     * time after its event.
     */
    void awaitInLog(DemoNode node, String... fragments) throws DemoException, InterruptedException, IOException {
        await("the log of " + node.name() + " to contain " + String.join(" and ", fragments), () -> {
            String log = logOf(node);
            return Stream.of(fragments).allMatch(log::contains);
        });
    }

    private ClusterHarness(String name, LocalCluster cluster) {
        this.name = name;
        this.cluster = cluster;
        this.client = new AgentClient(cluster);
    }

    public LocalCluster cluster() {
        return cluster;
    }

    public AgentClient client() {
        return client;
    }

    public List<DemoNode> nodes() {
        return cluster.nodes();
    }

    public List<DemoNode> nodesExcept(DemoNode one) {
        return nodes().stream().filter(node -> !node.equals(one)).toList();
    }

    // The following wait methods return the System.nanoTime() at which their condition was first observed.

    public long await(String what, Waits.Condition condition) throws DemoException, InterruptedException, IOException {
        long began = System.nanoTime();
        try {
            return Waits.until(what, WAIT_TIMEOUT, cluster, () -> {
                long attempt = System.nanoTime();
                boolean holds = condition.holds();
                if (!holds) {
                    // Leave the processors to the awaited work, but lengthen the wait by at most a tenth.
                    TimeUnit.NANOSECONDS.sleep(Math.min(8 * (System.nanoTime() - attempt), (attempt - began) / 10));
                }
                return holds;
            });
        } catch (Waits.WaitTimeoutException timeout) {
            throw new WaitTimedOut(timeout.getMessage(), timeout);
        }
    }

    /** Waits until a leader runs and all other nodes stream from it, according to both the DCS and PostgreSQL. */
    public long awaitAllStreaming() throws DemoException, InterruptedException, IOException {
        return await("a leader with all other nodes streaming", () -> {
            Optional<Map<String, AgentClient.Member>> members = client.members();
            return members.isPresent()
                    && members.get().size() == nodes().size()
                    && members.get().values().stream().anyMatch(AgentClient.Member::leads)
                    && members.get().values().stream().allMatch(ClusterHarness::reportsHealthy)
                    && members.get().values().stream().allMatch(this::hasReportedRole);
        });
    }

    private static boolean reportsHealthy(AgentClient.Member member) {
        return member.leads() ? member.state().equals("running") : member.streams();
    }

    /**
     * Returns whether {@code pg_is_in_recovery()} confirms the role that the DCS shows for the member. The role in the
     * DCS alone may be stale after a crash.
     */
    private boolean hasReportedRole(AgentClient.Member member) {
        return isInRecovery(cluster.node(member.name())).equals(Optional.of(!member.leads()));
    }

    /** Returns the leader, waiting while there is none or the DCS cannot be read. */
    public DemoNode leader() throws InterruptedException, DemoException, IOException {
        DemoNode[] found = new DemoNode[1];
        await("a leader", () -> {
            client.leader().ifPresent(node -> found[0] = node);
            return found[0] != null;
        });
        return found[0];
    }

    /** Waits until a node other than {@code old} leads and accepts writes. */
    public DemoNode awaitLeaderOtherThan(DemoNode old) throws DemoException, InterruptedException, IOException {
        DemoNode[] found = new DemoNode[1];
        await("a leader other than " + old.name(), () -> {
            Optional<DemoNode> leader = client.leader().filter(node -> !node.equals(old));
            leader.ifPresent(node -> found[0] = node);
            return leader.isPresent() && Optional.of(false).equals(isInRecovery(leader.get()));
        });
        return found[0];
    }

    /** Returns the result of {@code pg_is_in_recovery()}, or empty if the server does not respond. */
    public Optional<Boolean> isInRecovery(DemoNode node) {
        return query(node, IN_RECOVERY).map("t"::equals);
    }

    public Optional<Long> postmasterPid(DemoNode node) {
        return LocalProcesses.postmaster(node.dataDir()).map(ProcessHandle::pid);
    }

    /** Returns whether the node's postmaster is running. */
    public boolean isPostgresAlive(DemoNode node) {
        return postmasterPid(node).filter(pid -> !isDead(pid)).isPresent();
    }

    /** Returns the HTTP status code of a GET request, or empty if the agent does not answer. */
    public Optional<Integer> status(DemoNode node, String path) throws InterruptedException {
        return client.get(node, path).map(HttpResponse::statusCode);
    }

    /**
     * Runs a query once and returns the first column of the first row, or empty if there is no value or the query
     * fails.
     */
    public Optional<String> query(DemoNode node, String sql) {
        try (Connection connection = client.connect(node);
                Statement statement = connection.createStatement();
                ResultSet rows = statement.executeQuery(sql)) {
            return rows.next() ? Optional.ofNullable(rows.getString(1)) : Optional.empty();
        } catch (SQLException noAnswer) {
            return Optional.empty();
        }
    }

    /** Repeats a query until it yields a value, and returns the first column of the first row. */
    public String awaitValue(DemoNode node, String sql) throws DemoException, InterruptedException, IOException {
        AtomicReference<String> found = new AtomicReference<>();
        await("the response of " + node.name() + " to " + sql, () -> {
            query(node, sql).ifPresent(found::set);
            return found.get() != null;
        });
        return found.get();
    }

    /** Returns whether PostgreSQL is in recovery, retrying until the server responds. */
    public boolean isStandby(DemoNode node) throws DemoException, InterruptedException, IOException {
        return awaitValue(node, IN_RECOVERY).equals("t");
    }

    /** Returns a JSON document from an agent's REST API, retrying until the agent responds. */
    public Map<String, Object> getJson(DemoNode node, String path)
            throws DemoException, InterruptedException, IOException {
        AtomicReference<Map<String, Object>> found = new AtomicReference<>();
        await("the response of " + node.name() + " to " + path, () -> {
            client.document(node, path).ifPresent(found::set);
            return found.get() != null;
        });
        return found.get();
    }

    /**
     * Connects to PostgreSQL, retrying until it accepts the connection. Queries may take up to {@link #WAIT_TIMEOUT}.
     */
    public Connection login(DemoNode node) throws SQLException, DemoException, InterruptedException, IOException {
        AtomicReference<Connection> connection = new AtomicReference<>();
        await("a connection to " + node.name(), () -> {
            try {
                connection.set(client.connect(node));
                return true;
            } catch (SQLException notYet) {
                return false;
            }
        });
        connection.get().setNetworkTimeout(Runnable::run, (int) WAIT_TIMEOUT.toMillis());
        return connection.get();
    }

    public void execute(DemoNode node, String sql)
            throws SQLException, DemoException, InterruptedException, IOException {
        try (Connection connection = login(node);
                Statement statement = connection.createStatement()) {
            statement.execute(sql);
        }
    }

    // The following methods inject faults and change nodes.

    public void start(DemoNode node) throws IOException, InterruptedException {
        awaitTurn();
        cluster.start(node);
    }

    /** Only the first start waits, because the timing of a later one may be part of the test. */
    void awaitTurn() throws IOException, InterruptedException {
        if (!hadTurn) {
            hadTurn = true;
            StartQueue.awaitTurn();
        }
    }

    public void killAgent(DemoNode node) throws InterruptedException {
        noteFault(node);
        cluster.killAgent(node);
    }

    public void killPostgres(DemoNode node) {
        noteFault(node);
        cluster.killPostgres(node);
    }

    /**
     * Kills the node's agent and PostgreSQL to simulate a power failure. The node's guard (the process that kills
     * PostgreSQL when the lease expires) keeps running.
     */
    public void killAgentAndPostgres(DemoNode node) throws InterruptedException {
        killAgent(node);
        killPostgres(node);
    }

    public void killGuard(DemoNode node) throws IOException, InterruptedException {
        NodeSignals.toGuard(node, "KILL");
    }

    /** Sends a signal to the agent. The name has no SIG prefix, for example "HUP". */
    public void signalAgent(DemoNode node, String signal) throws IOException, InterruptedException {
        LocalProcesses.signal(signal, cluster.agent(node).orElseThrow().pid());
    }

    public void freezeAgent(DemoNode node) throws IOException, InterruptedException {
        noteFault(node);
        signalAgent(node, "STOP");
    }

    public void thawAgent(DemoNode node) throws IOException, InterruptedException {
        signalAgent(node, "CONT");
    }

    public void freezePostgres(DemoNode node) throws IOException, InterruptedException {
        noteFault(node);
        NodeSignals.toPostgres(node, "STOP");
    }

    public void thawPostgres(DemoNode node) throws IOException, InterruptedException {
        NodeSignals.toPostgres(node, "CONT");
    }

    public void freezeGuard(DemoNode node) throws IOException, InterruptedException {
        NodeSignals.toGuard(node, "STOP");
    }

    public void thawGuard(DemoNode node) throws IOException, InterruptedException {
        NodeSignals.toGuard(node, "CONT");
    }

    /** Stops an agent with SIGTERM and returns its exit code. */
    public int terminate(DemoNode node) throws IOException, InterruptedException, DemoException {
        signalAgent(node, "TERM");
        Process agent = cluster.agent(node).orElseThrow();
        if (!agent.waitFor(WAIT_TIMEOUT.toSeconds(), TimeUnit.SECONDS)) {
            throw new WaitTimedOut("the agent of " + node.name() + " did not exit:\n" + cluster.logTail(node, 40));
        }
        return agent.exitValue();
    }

    /** Edits a node's configuration file. The change takes effect when the agent is next started or reloaded. */
    public void edit(DemoNode node, UnaryOperator<Map<String, Object>> change) throws IOException {
        Files.writeString(editedFile(node), Json.spaced(change.apply(configuration(node))));
    }

    public Map<String, Object> configuration(DemoNode node) throws IOException {
        return Json.object(Files.readString(editedFile(node))).orElseThrow();
    }

    private static Path editedFile(DemoNode node) {
        return Files.isDirectory(node.configFile()) ? node.configFile().resolve(EDITED_FILE) : node.configFile();
    }

    /**
     * Creates the test table on the leader, and starts one {@link DirectWriter} per node, which keeps trying to insert
     * rows on that node. Does nothing if they have been started already.
     */
    public List<DirectWriter> startWriters() throws SQLException, InterruptedException, DemoException, IOException {
        if (writers.isEmpty()) {
            execute(leader(), DirectWriter.TABLE);
            nodes().forEach(node -> writers.add(new DirectWriter(client, node)));
            writing = true;
        }
        return List.copyOf(writers);
    }

    /**
     * Lets the next check of the writes accept that the last rows of a former primary are lost, as after an
     * asynchronous failover. That applies only to a primary that the test kills, freezes or names in {@link
     * #noteFault}. Any other missing row is still a failure, such as one that a switchover has lost.
     */
    public void allowLostTail(String why) {
        System.out.println("A former primary may lose its last rows, because " + why);
        audit.allowLostTail();
    }

    /**
     * Notes that a fault is about to hit this node. The methods that kill and freeze processes call this themselves.
     */
    void noteFault(DemoNode node) {
        writers.stream().filter(writer -> writer.node().equals(node)).forEach(writer -> writer.last()
                .ifPresent(audit::disrupt));
    }

    /** Lets the next check of the writes accept two primaries, and the loss of what the former one has written. */
    void allowSecondPrimary(String why) {
        System.out.println("There may be two primaries, because " + why);
        audit.allowSecondPrimary();
    }

    /**
     * Asserts that there never were two primaries, and that the primary has every acknowledged row. Waits for a
     * primary.
     */
    void checkWrites() throws DemoException, InterruptedException, IOException {
        List<DirectWriter.Ack> acks =
                writers.stream().flatMap(writer -> writer.acks().stream()).toList();
        audit.assertOnePrimary(acks);
        // The latest writer comes first, because a former primary that is cut off may still be running.
        List<DemoNode> candidates = writers.stream()
                .sorted(Comparator.comparing(
                        writer -> -writer.last().map(DirectWriter.Ack::sent).orElse(Long.MIN_VALUE / 2)))
                .map(DirectWriter::node)
                .toList();
        await(
                "a primary on which to look for lost rows. A test that ends without one must call stopWriters earlier",
                () -> acks.isEmpty() || candidates.stream().anyMatch(node -> checkRowsIfPrimary(node, acks)));
    }

    private boolean checkRowsIfPrimary(DemoNode node, List<DirectWriter.Ack> acks) {
        try (Connection connection = client.connect(node);
                Statement statement = connection.createStatement()) {
            try (ResultSet role = statement.executeQuery(IN_RECOVERY)) {
                if (!role.next() || role.getBoolean(1)) {
                    return false;
                }
            }
            Set<String> rows = new HashSet<>();
            try (ResultSet row = statement.executeQuery("SELECT node, number FROM acks")) {
                while (row.next()) {
                    rows.add(WriteAudit.row(row.getString(1), row.getLong(2)));
                }
            }
            audit.assertNoRowIsLost(acks, WriteAudit.term(node.name(), DirectWriter.postmasterOf(connection)), rows);
            return true;
        } catch (SQLException noAnswer) {
            return false;
        }
    }

    /** Stops the writers and checks their writes. {@link #close} does that, unless the test has done it. */
    public void stopWriters() throws DemoException, InterruptedException, IOException {
        if (writing) {
            writing = false;
            writers.forEach(DirectWriter::stop);
            writers.forEach(DirectWriter::close);
            checkWrites();
        }
    }

    public DirectWriter writer(DemoNode node) {
        return writers.stream()
                .filter(writer -> writer.node().equals(node))
                .findFirst()
                .orElseThrow();
    }

    @Override
    public void close() throws IOException {
        try (cluster) {
            try {
                stopWriters();
            } finally {
                // An orderly shutdown would hand the leader key from node to node, which takes seconds.
                nodes().forEach(node -> cluster.agent(node).ifPresent(Process::destroyForcibly));
                keepLogs();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IOException("interrupted while checking the writes", e);
        } catch (DemoException e) {
            throw new IOException(e);
        }
    }

    /**
     * Returns the last lines of the agent's and the guard's logs, for failure messages on machines that keep no log
     * files.
     */
    String logsOf(DemoNode node) throws IOException {
        StringBuilder text = new StringBuilder();
        for (Path log : List.of(node.log(), StateEntry.GUARD.in(node.stateDir()).resolve("guard.log"))) {
            List<String> lines = Files.exists(log) ? Files.readAllLines(log) : List.of();
            text.append(log.getFileName()).append(":\n");
            lines.subList(Math.max(0, lines.size() - 40), lines.size())
                    .forEach(line -> text.append(line).append('\n'));
        }
        return text.toString();
    }

    private void keepLogs() throws IOException {
        Path kept =
                Files.createDirectories(Path.of("target", "it-logs", System.getProperty("pgregent.variant", ""), name));
        for (DemoNode node : nodes()) {
            copy(node.log(), kept.resolve(node.name() + "-agent.log"));
            copy(StateEntry.SERVER_LOG.in(node.stateDir()), kept.resolve(node.name() + "-postmaster.log"));
            copy(StateEntry.GUARD.in(node.stateDir()).resolve("guard.log"), kept.resolve(node.name() + "-guard.log"));
        }
    }

    private static void copy(Path from, Path to) throws IOException {
        if (Files.exists(from)) {
            Files.copy(from, to, StandardCopyOption.REPLACE_EXISTING);
        }
    }
}
