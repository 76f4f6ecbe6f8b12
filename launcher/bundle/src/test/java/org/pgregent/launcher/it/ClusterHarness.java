package org.pgregent.launcher.it;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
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
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.dcs.testkit.WaitRanOut;
import org.pgregent.launcher.demo.AgentClient;
import org.pgregent.launcher.demo.DemoException;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;
import org.pgregent.launcher.demo.NodeSignals;
import org.pgregent.launcher.demo.Waits;

/**
 * A cluster for one test: agents from the built jar, an embedded quorum, short timers, and methods that make it fail. Root may
 * run it; agents and PostgreSQL then run as {@code postgres}. After {@link #close} only the agents' logs are left, in {@code
 * target/it-logs/NAME}.
 */
public final class ClusterHarness implements AutoCloseable {

    /** Long, because slow machines need it. Tests that limit a time measure it themselves. */
    public static final Duration PATIENCE = Duration.ofSeconds(180);

    private static final String IN_RECOVERY = "SELECT pg_is_in_recovery()";

    private final String name;
    private final LocalCluster cluster;
    private final AgentClient client;
    private final List<DirectWriter> writers = new ArrayList<>();

    /** Creates the cluster without starting it. */
    public static ClusterHarness create(String name, int size, LocalCluster.Timers timers)
            throws IOException, InterruptedException {
        return create(name, Collections.nCopies(size, DemoNode.Host.LOOPBACK), timers);
    }

    /** The same with one node on each of these hosts. */
    static ClusterHarness create(String name, List<DemoNode.Host> hosts, LocalCluster.Timers timers)
            throws IOException, InterruptedException {
        List<Integer> ports = FreePorts.take(hosts.size() * LocalCluster.PORTS_PER_NODE);
        return new ClusterHarness(
                        name,
                        LocalCluster.create("it-" + name, timers, Program.jar().toString(), ports, hosts))
                .withPostgres(TestedPostgres.binDir());
    }

    /** For tests that wait until a lease ends. bin/test sets a ttl that is longer than the delays measured on this machine. */
    public static final LocalCluster.Timers STEADY =
            new LocalCluster.Timers(Integer.getInteger("pgregent.ttl", 15), 1, 2);

    /** For tests that do not wait until a lease ends; a long ttl does not make them slower. */
    public static final LocalCluster.Timers LASTING = new LocalCluster.Timers(60, 1, 3);

    /** With {@link #STEADY} timers: after this time every lease has ended, and its effects are visible. */
    public static final long PAST_ANY_LEASE_NANOS = TimeUnit.SECONDS.toNanos(STEADY.ttl() + 6);

    /** Creates and starts a cluster. Returns when it has a leader and all other nodes stream. */
    public static ClusterHarness running(String name, int size)
            throws IOException, InterruptedException, DemoException {
        return create(name, size, STEADY).started();
    }

    /** Starts all nodes. Returns when there is a leader and all others stream; closes the cluster if that fails. */
    public ClusterHarness started() throws IOException, InterruptedException, DemoException {
        try {
            long began = System.nanoTime();
            cluster.startAll();
            long led = await("a leader", () -> client.leader().isPresent());
            long whole = awaitWhole();
            System.out.printf(
                    "MEASURED start: leader after %.2f s, %d streaming after %.2f s%n",
                    (led - began) / 1e9, nodes().size() - 1, (whole - began) / 1e9);
            return this;
        } catch (IOException | InterruptedException | DemoException | RuntimeException e) {
            close();
            throw e;
        }
    }

    /**
     * Call before the start. Removes the quorum's secret, so that a test can read and change the store. That is allowed on
     * loopback.
     */
    public ClusterHarness withOpenStore() throws IOException {
        for (DemoNode node : nodes()) {
            edit(node, config -> {
                section(section(config, "zookeeper"), "embedded").remove("secret");
                return config;
            });
        }
        return this;
    }

    /** Call before the start. All nodes use this store instead of the embedded quorum. */
    public ClusterHarness withStore(String section, Map<String, Object> settings) throws IOException {
        for (DemoNode node : nodes()) {
            edit(node, config -> {
                config.remove("zookeeper");
                config.put(section, settings);
                return config;
            });
        }
        return this;
    }

    /** Call before the start. Sets the folder of the PostgreSQL programs for all nodes. */
    public ClusterHarness withPostgres(Path binDir) throws IOException {
        for (DemoNode node : nodes()) {
            edit(node, config -> {
                section(config, "postgresql").put("bin_dir", binDir.toString());
                return config;
            });
        }
        return this;
    }

    /** Call before the start. Sets a value of the cluster's first dynamic configuration. */
    public ClusterHarness withDynamic(String key, Object value) throws IOException {
        for (DemoNode node : nodes()) {
            edit(node, config -> {
                section(section(config, "bootstrap"), "dcs").put(key, value);
                return config;
            });
        }
        return this;
    }

    /** A section of a node's configuration, which the caller may change. */
    @SuppressWarnings("unchecked")
    static Map<String, Object> section(Map<String, Object> config, String name) {
        return (Map<String, Object>) config.get(name);
    }

    /** Connects to the store. Works only with {@link #withOpenStore}. */
    public Dcs store() throws DcsException {
        return OpenStore.of(cluster);
    }

    /** Replaces the cluster's dynamic configuration, as an operator would. */
    public void configure(UnaryOperator<Map<String, Object>> change)
            throws DcsException, IOException, InterruptedException {
        try (Dcs store = store()) {
            String key = "/service/demo/config";
            String now = store.readAll("/service/demo", Duration.ofSeconds(20))
                    .get(key)
                    .orElseThrow()
                    .text();
            ObjectMapper json = new ObjectMapper();
            Map<String, Object> config = json.readValue(now, new TypeReference<>() {});
            byte[] changed = json.writeValueAsBytes(change.apply(config));
            store.put(key, changed, Expect.anything(), Optional.empty(), Duration.ofSeconds(20));
        }
    }

    /**
     * Checks that there was only one primary at a time: no write that was sent to the old primary after the new one's first
     * acknowledgement may be acknowledged.
     */
    public void assertOneAfterTheOther(DemoNode old, DemoNode next) {
        assertOneAfterTheOther(old, next, writer(next).acks().get(0).nanos() - 1);
    }

    /**
     * The same if the new primary may have been primary before.
     *
     * @param since a moment before the fault; earlier writes on the new primary are ignored
     * @return for how long no write was possible, in nanoseconds
     */
    public long assertOneAfterTheOther(DemoNode old, DemoNode next, long since) {
        DirectWriter.Ack lastOld = writer(old).last().orElseThrow();
        long firstNew = writer(next).firstAfter(since).orElseThrow().nanos();
        // The time at which the answer was read does not count, because this process may have been delayed before it.
        assertThat(lastOld.sent() - firstNew)
                .as("last write sent to " + old.name() + " that was acknowledged, after the first answer of "
                        + next.name())
                .isNegative();
        return firstNew - lastOld.nanos();
    }

    /** Waits until the writer of a node gets acknowledgements after the given moment. */
    public void awaitWritesOn(DemoNode node, long afterNanos) throws DemoException, InterruptedException, IOException {
        await(
                "writes on " + node.name(),
                () -> writer(node).firstAfter(afterNanos).isPresent());
    }

    /** Whether the process has ended or is a zombie. */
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

    /** The log as it is now: the last character may be incomplete, and the latest lines may be missing. */
    String logOf(DemoNode node) throws IOException {
        return new String(Files.readAllBytes(node.log()), StandardCharsets.UTF_8);
    }

    /** Waits for these words in the log. The agent writes its log on another thread, so a line may come later than its event. */
    void awaitInLog(DemoNode node, String... words) throws DemoException, InterruptedException, IOException {
        await("the log of " + node.name() + " to say " + String.join(" and ", words), () -> {
            String log = logOf(node);
            return Stream.of(words).allMatch(log::contains);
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

    public List<DemoNode> nodesBut(DemoNode one) {
        return nodes().stream().filter(node -> !node.equals(one)).toList();
    }

    // Waits. Each method returns the nanoTime at which the condition was first seen.

    public long await(String what, Waits.Condition condition) throws DemoException, InterruptedException, IOException {
        try {
            return Waits.until(what, PATIENCE, cluster, condition);
        } catch (Waits.InVain inVain) {
            throw new WaitRanOut(inVain.getMessage(), inVain);
        }
    }

    /** Waits until a leader runs and all other nodes stream from it, according to the store and to each server. */
    public long awaitWhole() throws DemoException, InterruptedException, IOException {
        return await("a leader and everybody else streaming", () -> {
            Optional<Map<String, AgentClient.Member>> members = client.members();
            return members.isPresent()
                    && members.get().size() == nodes().size()
                    && members.get().values().stream().anyMatch(AgentClient.Member::leads)
                    && members.get().values().stream().allMatch(ClusterHarness::saysItIsWell)
                    && members.get().values().stream().allMatch(this::isAsItSays);
        });
    }

    private static boolean saysItIsWell(AgentClient.Member member) {
        return member.leads() ? member.state().equals("running") : member.streams();
    }

    /** Asks the server, because the role in the store may be older than the last crash. */
    private boolean isAsItSays(AgentClient.Member member) {
        return isInRecovery(cluster.node(member.name())).equals(Optional.of(!member.leads()));
    }

    /** Returns the leader. Waits while there is none or the store cannot be read. */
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
        await("another leader than " + old.name(), () -> {
            Optional<DemoNode> leader = client.leader().filter(node -> !node.equals(old));
            leader.ifPresent(node -> found[0] = node);
            return leader.isPresent() && Optional.of(false).equals(isInRecovery(leader.get()));
        });
        return found[0];
    }

    /** Empty if the server does not answer. */
    public Optional<Boolean> isInRecovery(DemoNode node) {
        return query(node, IN_RECOVERY).map("t"::equals);
    }

    // Questions.

    /** The first value of the answer; empty if there is none. */
    public Optional<String> query(DemoNode node, String sql) {
        try (Connection connection = client.connect(node);
                Statement statement = connection.createStatement();
                ResultSet rows = statement.executeQuery(sql)) {
            return rows.next() ? Optional.ofNullable(rows.getString(1)) : Optional.empty();
        } catch (SQLException noAnswer) {
            return Optional.empty();
        }
    }

    /** The first value of the answer. Repeats the query until there is one. */
    public String answer(DemoNode node, String sql) throws DemoException, InterruptedException, IOException {
        AtomicReference<String> found = new AtomicReference<>();
        await("the answer of " + node.name() + " to " + sql, () -> {
            query(node, sql).ifPresent(found::set);
            return found.get() != null;
        });
        return found.get();
    }

    /** Asks the server and waits for its answer. */
    public boolean isStandby(DemoNode node) throws DemoException, InterruptedException, IOException {
        return answer(node, IN_RECOVERY).equals("t");
    }

    /** Returns a JSON document from an agent's REST interface. Repeats the request until the agent answers. */
    public Map<String, Object> document(DemoNode node, String path)
            throws DemoException, InterruptedException, IOException {
        AtomicReference<Map<String, Object>> found = new AtomicReference<>();
        await("the answer of " + node.name() + " to " + path, () -> {
            client.document(node, path).ifPresent(found::set);
            return found.get() != null;
        });
        return found.get();
    }

    /** Connects to a server and waits until it accepts the login. Queries have no time limit. */
    public Connection login(DemoNode node) throws SQLException, DemoException, InterruptedException, IOException {
        AtomicReference<Connection> connection = new AtomicReference<>();
        await("a login on " + node.name(), () -> {
            try {
                connection.set(client.connect(node));
                return true;
            } catch (SQLException notYet) {
                return false;
            }
        });
        connection.get().setNetworkTimeout(Runnable::run, (int) PATIENCE.toMillis());
        return connection.get();
    }

    public void execute(DemoNode node, String sql)
            throws SQLException, DemoException, InterruptedException, IOException {
        try (Connection connection = login(node);
                Statement statement = connection.createStatement()) {
            statement.execute(sql);
        }
    }

    // Faults and changes.

    public void start(DemoNode node) throws IOException, InterruptedException {
        cluster.start(node);
    }

    public void killAgent(DemoNode node) throws InterruptedException {
        cluster.killAgent(node);
    }

    public void killPostgres(DemoNode node) {
        cluster.killPostgres(node);
    }

    /** Simulates a power failure, except that the guard survives. */
    public void killAgentAndPostgres(DemoNode node) throws InterruptedException {
        cluster.killAgent(node);
        cluster.killPostgres(node);
    }

    public void killGuard(DemoNode node) throws IOException, InterruptedException {
        NodeSignals.toGuard(node, "KILL");
    }

    public void freezeAgent(DemoNode node) throws IOException, InterruptedException {
        cluster.signalAgent(node, "STOP");
    }

    public void thawAgent(DemoNode node) throws IOException, InterruptedException {
        cluster.signalAgent(node, "CONT");
    }

    public void freezePostgres(DemoNode node) throws IOException, InterruptedException {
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

    /** Ends an agent with SIGTERM and returns its exit code. */
    public int terminate(DemoNode node) throws IOException, InterruptedException, DemoException {
        cluster.signalAgent(node, "TERM");
        Process agent = cluster.agent(node).orElseThrow();
        if (!agent.waitFor(PATIENCE.toSeconds(), TimeUnit.SECONDS)) {
            throw new WaitRanOut("the agent of " + node.name() + " did not end:\n" + cluster.logTail(node, 40));
        }
        return agent.exitValue();
    }

    /** Changes a node's configuration file. It takes effect at the agent's next start. */
    public void edit(DemoNode node, UnaryOperator<Map<String, Object>> change) throws IOException {
        cluster.configure(node, change.apply(cluster.configuration(node)));
    }

    /** Creates the writers' table on the leader, and starts a writer for each node. */
    public List<DirectWriter> startWriters() throws SQLException, InterruptedException, DemoException, IOException {
        execute(leader(), DirectWriter.TABLE);
        nodes().forEach(node -> writers.add(new DirectWriter(client, node)));
        return List.copyOf(writers);
    }

    public DirectWriter writer(DemoNode node) {
        return writers.stream()
                .filter(writer -> writer.node().equals(node))
                .findFirst()
                .orElseThrow();
    }

    @Override
    public void close() throws IOException {
        writers.forEach(DirectWriter::close);
        try {
            keepLogs();
        } finally {
            cluster.close();
        }
    }

    /** The last lines of the agent's and the guard's log, for failures on machines whose files are lost. */
    String logsOf(DemoNode node) throws IOException {
        StringBuilder text = new StringBuilder();
        for (Path log : List.of(node.log(), node.stateDir().resolve("guard").resolve("guard.log"))) {
            List<String> lines = Files.exists(log) ? Files.readAllLines(log) : List.of();
            text.append(log.getFileName()).append(":\n");
            lines.subList(Math.max(0, lines.size() - 40), lines.size())
                    .forEach(line -> text.append(line).append('\n'));
        }
        return text.toString();
    }

    private void keepLogs() throws IOException {
        Path kept = Files.createDirectories(Path.of("target", "it-logs", name));
        for (DemoNode node : nodes()) {
            copy(node.log(), kept.resolve(node.name() + "-agent.log"));
            copy(node.stateDir().resolve("postmaster.log"), kept.resolve(node.name() + "-postmaster.log"));
            copy(node.stateDir().resolve("guard").resolve("guard.log"), kept.resolve(node.name() + "-guard.log"));
        }
    }

    private static void copy(Path from, Path to) throws IOException {
        if (Files.exists(from)) {
            Files.copy(from, to, StandardCopyOption.REPLACE_EXISTING);
        }
    }
}
