package org.pgregent.junit;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.pgregent.PgRegent;
import org.pgregent.PgRegentException;
import org.pgregent.Role;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsProvider;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.testkit.MemoryDcs;
import org.pgregent.dcs.testkit.MemoryDcsServer;
import org.pgregent.dcs.testkit.TcpProxy;
import org.pgregent.host.LocalProcesses;
import org.pgregent.host.Scratch;
import org.pgregent.host.net.OwnThreads;

/**
 * The JVM that runs the agents of a {@link RegentCluster} and their DCS. It reads one request per line. When its input
 * ends, for whatever reason, it kills the cluster's processes and deletes their directory.
 */
final class ClusterProcess {

    static final String DONE = "pgregent done: ";
    static final String FAILED = "pgregent failed: ";

    /** The prefix of the system properties with PostgreSQL's parameters. */
    static final String PARAMETER = "pgregent.parameter.";

    static final String BIN_DIR = "pgregent.postgres";

    /** PostgreSQL and the REST API each need two ports: one to listen on, and one for the proxy in front of it. */
    static final int PORTS_PER_NODE = 4;

    private static final Duration TIMEOUT = Duration.ofMinutes(2);
    private static final String KEYS = "/service/test/";
    private static final MemoryDcsServer DCS = new MemoryDcsServer(System::nanoTime);
    private static final Map<String, Dcs> CONNECTIONS = new ConcurrentHashMap<>();

    private final Path directory;
    private final List<Integer> ports;
    private final String password;
    private final Map<String, PgRegent> agents = new TreeMap<>();
    private final Map<String, List<TcpProxy>> proxies = new TreeMap<>();

    /** Connects the agents to the DCS in this JVM. */
    private static final class Provider implements DcsProvider {
        @Override
        public String name() {
            return "junit";
        }

        @Override
        public Duration shortestTtl() {
            return Duration.ofSeconds(2);
        }

        @Override
        public Dcs connect(DcsConfig config) {
            Dcs connection = new MemoryDcs(DCS);
            CONNECTIONS.put(config.nodeName(), connection);
            return connection;
        }
    }

    private ClusterProcess(Path directory, List<Integer> ports, String password) {
        this.directory = directory;
        this.ports = ports;
        this.password = password;
    }

    /** Runs the cluster. The arguments are its directory, followed by the ports of each node. */
    public static void main(String[] arguments) throws IOException, InterruptedException {
        PrintStream replies = System.out;
        System.setOut(System.err);
        Path directory = Path.of(arguments[0]);
        // Requests run on another thread, so that the end of the input is noticed at once.
        ExecutorService worker = Executors.newSingleThreadExecutor();
        BufferedReader requests = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        ClusterProcess cluster = new ClusterProcess(
                directory,
                Stream.of(arguments).skip(1).map(Integer::valueOf).toList(),
                String.valueOf(requests.readLine()));
        requests.lines().forEach(request -> worker.execute(() -> replies.println(cluster.answer(request))));
        worker.shutdownNow();
        try {
            worker.awaitTermination(TIMEOUT.toSeconds(), TimeUnit.SECONDS);
            cluster.remove();
        } catch (IOException | RuntimeException e) {
            replies.println(FAILED + "could not remove " + directory + ": " + e);
        } finally {
            Runtime.getRuntime().halt(0);
        }
    }

    private String answer(String request) {
        List<String> words = List.of(request.split(" "));
        try {
            switch (words.get(0)) {
                case "kill", "lose" -> {
                    awaitPrimary();
                    if (words.get(0).equals("lose")) {
                        proxiesOf(words.get(1)).forEach(TcpProxy::blackHole);
                        proxiesOf(words.get(1)).forEach(TcpProxy::silenceOpenConnections);
                    }
                    kill(words.get(1));
                }
                case "freeze" -> proxiesOf(words.get(1)).forEach(TcpProxy::blackHole);
                case "thaw" -> thaw(words.get(1));
                default -> {
                    for (int i = 0; words.get(0).equals("start") && i < ports.size() / PORTS_PER_NODE; i++) {
                        String name = "n" + (i + 1);
                        if (words.size() == 1 || words.contains(name)) {
                            ensureRunning(name, ports.subList(PORTS_PER_NODE * i, PORTS_PER_NODE * (i + 1)));
                        }
                    }
                    return DONE + awaitPrimary();
                }
            }
            return DONE;
        } catch (IOException | PgRegentException | InterruptedException | RuntimeException e) {
            return FAILED + e.toString().replace('\n', ' ');
        }
    }

    private List<TcpProxy> proxiesOf(String name) {
        return proxies.getOrDefault(name, List.of());
    }

    private void thaw(String name) throws IOException {
        for (TcpProxy proxy : proxiesOf(name)) {
            proxy.restore();
        }
    }

    private void ensureRunning(String name, List<Integer> own)
            throws IOException, PgRegentException, InterruptedException {
        if (!proxies.containsKey(name)) {
            proxies.put(name, List.of(new TcpProxy(own.get(0), own.get(2)), new TcpProxy(own.get(1), own.get(3))));
        }
        thaw(name);
        if (!agents.containsKey(name)) {
            agents.put(name, start(name, own));
        }
    }

    private PgRegent start(String name, List<Integer> own) throws PgRegentException, InterruptedException {
        Map<String, String> parameters = new TreeMap<>();
        System.getProperties().stringPropertyNames().stream()
                .filter(property -> property.startsWith(PARAMETER))
                .forEach(property ->
                        parameters.put(property.substring(PARAMETER.length()), System.getProperty(property)));
        // Some parameters, such as max_connections, count only in the dynamic configuration.
        Map<String, Object> dynamic = Map.of(
                "loop_wait",
                1,
                "synchronous_mode",
                "quorum",
                "postgresql",
                Map.of("use_pg_rewind", true, "parameters", parameters));
        return PgRegent.builder("test", name)
                .dcs(new Provider())
                .settings(Map.of(
                        "junit", Map.of("enabled", true),
                        "watchdog", Map.of("mode", "off"),
                        "regent", Map.of("drain_timeout", 20),
                        "bootstrap", Map.of("dcs", dynamic, "initdb", List.of("no-sync", Map.of("encoding", "UTF8"))),
                        "postgresql",
                                Map.of(
                                        "pgpass",
                                                directory
                                                        .resolve(name + ".pgpass")
                                                        .toString(),
                                        "basebackup", List.of("no-sync", Map.of("checkpoint", "fast")))))
                .restApi("127.0.0.1", own.get(3))
                .postgres("127.0.0.1", own.get(2))
                .dataDirectory(directory.resolve(name))
                .superuser("postgres", password)
                .replicationUser("replicator", password)
                .pgHba("host all all 127.0.0.1/32 scram-sha-256", "host replication all 127.0.0.1/32 scram-sha-256")
                .parameter("fsync", "off")
                // Unlike the default, this leaves nothing in /dev/shm after SIGKILL.
                .parameter("dynamic_shared_memory_type", "mmap")
                .parameter("shared_buffers", "16MB")
                .parameter("unix_socket_directories", directory.toString())
                .settings(Map.of(
                        "restapi",
                        Map.of("connect_address", "127.0.0.1:" + own.get(1)),
                        "postgresql",
                        Map.of(
                                "connect_address",
                                "127.0.0.1:" + own.get(0),
                                "bin_dir",
                                System.getProperty(BIN_DIR),
                                "parameters",
                                parameters)))
                .start();
    }

    /** Waits until there is a primary, and all other running nodes are its synchronous standbys. */
    private String awaitPrimary() throws InterruptedException {
        for (long start = System.nanoTime();
                System.nanoTime() - start < TIMEOUT.toNanos() && !agents.isEmpty();
                Thread.sleep(10)) {
            String leader = text("leader");
            String sync = text("sync");
            boolean ready = agents.containsKey(leader)
                    && !text("failover").contains("leader")
                    && agents.entrySet().stream()
                            .allMatch(agent -> sync.contains(agent.getKey())
                                    && agent.getValue().role()
                                            == (agent.getKey().equals(leader) ? Role.PRIMARY : Role.REPLICA));
            if (ready) {
                return leader;
            }
        }
        throw new IllegalStateException(
                "the running nodes " + agents.keySet() + " have not formed a cluster with a primary");
    }

    private static String text(String key) {
        return DCS.get(KEYS + key).map(DcsSnapshot.Entry::text).orElse("");
    }

    /** The lease ends only after the agent has, because until then it might start PostgreSQL again. */
    private void kill(String name) throws IOException {
        PgRegent agent = agents.remove(name);
        if (agent == null) {
            throw new IllegalStateException(name + " has already been killed");
        }
        Optional.ofNullable(CONNECTIONS.remove(name)).ifPresent(Dcs::close);
        LocalProcesses.killPostgres(directory.resolve(name));
        agent.close();
        DCS.get(KEYS + "members/" + name)
                .flatMap(DcsSnapshot.Entry::leaseId)
                .flatMap(DCS::alive)
                .ifPresent(DCS::revoke);
    }

    /** The agents must exit before the remaining processes are killed, or they would start their guards again. */
    private void remove() throws IOException, InterruptedException {
        CONNECTIONS.values().forEach(Dcs::close);
        List<Path> dataDirectories =
                agents.keySet().stream().map(directory::resolve).toList();
        for (Path dataDir : dataDirectories) {
            Optional<ProcessHandle> postmaster = LocalProcesses.postmaster(dataDir);
            if (postmaster.isPresent()) {
                LocalProcesses.signal("QUIT", postmaster.get().pid());
            }
        }
        CompletableFuture.allOf(agents.values().stream()
                        .map(agent -> CompletableFuture.runAsync(agent::close, OwnThreads.named("close-agent")))
                        .toArray(CompletableFuture[]::new))
                .join();
        LocalProcesses.killAll(directory, dataDirectories);
        Scratch.delete(directory);
    }
}
