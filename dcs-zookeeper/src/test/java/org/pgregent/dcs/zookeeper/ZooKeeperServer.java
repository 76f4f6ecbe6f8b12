package org.pgregent.dcs.zookeeper;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.dcs.testkit.ServerProcess;
import org.pgregent.dcs.testkit.TcpProxy;
import org.pgregent.dcs.testkit.TestCertificates;

/**
 * Runs a single ZooKeeper server or an ensemble from the Debian package. Each server is a process on the loopback
 * interface with its own directory. This represents an external ZooKeeper installation: started separately, and of a
 * different version than the embedded one.
 */
public final class ZooKeeperServer implements AutoCloseable {

    private static final Duration WAIT_TIMEOUT = Duration.ofSeconds(60);
    private static final Path JAR = Path.of("/usr/share/java/zookeeper.jar");
    private static final String MAIN = "org.apache.zookeeper.server.quorum.QuorumPeerMain";

    private record Ports(int client, int secure, int peer, int election) {}

    /** The proxies for quorum and election traffic from one server to another. */
    private record PeerLink(int from, int to, TcpProxy peer, TcpProxy election) {}

    private final Path directory;
    private final List<Ports> ports = new ArrayList<>();
    private final List<Optional<ServerProcess>> processes = new ArrayList<>();
    private final List<PeerLink> links = new ArrayList<>();
    private final Map<String, String> settings = new LinkedHashMap<>();
    private Optional<TestCertificates.Issued> certificate = Optional.empty();

    private ZooKeeperServer(Path directory, int size) throws IOException {
        this.directory = directory;
        List<Integer> free = FreePorts.take(size * 4);
        for (int i = 0; i < size; i++) {
            ports.add(new Ports(free.get(4 * i), free.get(4 * i + 1), free.get(4 * i + 2), free.get(4 * i + 3)));
            processes.add(Optional.empty());
        }
        for (int from = 1; from <= size; from++) {
            for (int to = 1; to <= size; to++) {
                if (from != to) {
                    Ports target = ports.get(to - 1);
                    links.add(new PeerLink(from, to, new TcpProxy(target.peer), new TcpProxy(target.election)));
                }
            }
        }
        // Set initLimit and syncLimit to 10 s, longer than any test freezes a server, so that the leader never drops a
        // frozen follower. This ZooKeeper version does not always recover when a dropped follower returns.
        with("tickTime", "500").with("initLimit", "20").with("syncLimit", "20");
        with("admin.enableServer", "false").with("4lw.commands.whitelist", "srvr,mntr");
        with("maxSessionTimeout", "300000").with("forceSync", "no");
    }

    /** Prepares one server or an ensemble, without starting it. */
    public static ZooKeeperServer of(int size) throws IOException {
        return new ZooKeeperServer(Files.createTempDirectory("pgregent-zookeeper"), size);
    }

    /** Sets a {@code zoo.cfg} parameter for all servers. It takes effect at the next start. */
    public ZooKeeperServer with(String key, String value) {
        settings.put(key, value);
        return this;
    }

    /** Adds a TLS client port in addition to the plaintext port. It takes effect at the next start. */
    public ZooKeeperServer withTls(TestCertificates ca, TestCertificates.Issued issued, String clientAuth) {
        certificate = Optional.of(issued);
        return with("serverCnxnFactory", "org.apache.zookeeper.server.NettyServerCnxnFactory")
                .with("ssl.enabledProtocols", "TLSv1.3,TLSv1.2")
                .with("ssl.clientAuth", clientAuth)
                .with("ssl.trustStore.type", "PEM")
                .with("ssl.trustStore.location", ca.ca().toString())
                .with("ssl.keyStore.type", "PEM");
    }

    public Path workDirectory() {
        return directory;
    }

    public int size() {
        return ports.size();
    }

    /** Returns the plaintext client address of each server. */
    public List<String> hosts() {
        return ports.stream().map(each -> "127.0.0.1:" + each.client).toList();
    }

    /** Returns the TLS client address of each server. */
    public List<String> secureHosts() {
        return ports.stream().map(each -> "127.0.0.1:" + each.secure).toList();
    }

    public int clientPort(int server) {
        return ports.get(server - 1).client;
    }

    public int securePort(int server) {
        return ports.get(server - 1).secure;
    }

    /** Starts all servers and waits until they accept requests. */
    public ZooKeeperServer started() throws IOException, InterruptedException {
        startAll();
        awaitServing();
        return this;
    }

    public void startAll() throws IOException {
        for (int server = 1; server <= size(); server++) {
            start(server);
        }
    }

    /**
     * @param server the server number, starting at 1
     */
    public void start(int server) throws IOException {
        if (!Files.isReadable(JAR)) {
            throw new IOException(JAR + " is missing: install Debian's package zookeeper (bin/test does)");
        }
        Path serverDir = Files.createDirectories(directory.resolve("server" + server));
        Path data = Files.createDirectories(serverDir.resolve("data"));
        Files.writeString(data.resolve("myid"), server + "\n");
        Files.writeString(serverDir.resolve("zoo.cfg"), configuration(server, serverDir, data));
        List<String> command = List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:+UseSerialGC",
                "-Xmx128m",
                "-XX:TieredStopAtLevel=1",
                "-cp",
                classPath(),
                MAIN,
                serverDir.resolve("zoo.cfg").toString());
        processes.set(server - 1, Optional.of(ServerProcess.start("zookeeper" + server, serverDir, command)));
    }

    /**
     * Returns the server's class path: zookeeper.jar, whose manifest pulls in most dependencies, plus the two things
     * that the manifest omits, a logger and the Netty modules for TLS.
     */
    private static String classPath() {
        List<String> more = List.of(
                "netty-codec.jar", "netty-resolver.jar", "netty-transport-native-unix-common.jar", "slf4j-simple.jar");
        StringBuilder path = new StringBuilder(JAR.toString());
        more.forEach(name -> path.append(':').append(JAR.resolveSibling(name)));
        return path.toString();
    }

    private String configuration(int server, Path serverDir, Path data) throws IOException {
        Ports at = ports.get(server - 1);
        StringBuilder text = new StringBuilder();
        settings.forEach(
                (key, value) -> text.append(key).append('=').append(value).append('\n'));
        text.append("dataDir=").append(data).append('\n');
        text.append("clientPort=").append(at.client).append("\nclientPortAddress=127.0.0.1\n");
        if (certificate.isPresent()) {
            Path both = serverDir.resolve("both.pem");
            Files.writeString(
                    both,
                    Files.readString(certificate.get().key())
                            + Files.readString(certificate.get().certificate()),
                    StandardCharsets.US_ASCII);
            text.append("secureClientPort=").append(at.secure).append("\nsecureClientPortAddress=127.0.0.1\n");
            text.append("ssl.keyStore.location=").append(both).append('\n');
        }
        if (size() > 1) {
            for (int i = 1; i <= size(); i++) {
                text.append("server.%d=127.0.0.1:%s\n".formatted(i, peerPortsSeenFrom(server, i)));
            }
        }
        return text.toString();
    }

    private String peerPortsSeenFrom(int from, int to) {
        return links.stream()
                .filter(link -> link.from == from && link.to == to)
                .map(link -> link.peer.port() + ":" + link.election.port())
                .findFirst()
                .orElseGet(() -> ports.get(to - 1).peer + ":" + ports.get(to - 1).election);
    }

    /** Isolates this server from the others. Its clients still reach it. */
    public void isolate(int server) {
        for (PeerLink link : links) {
            if (link.from == server || link.to == server) {
                link.peer.blackHole();
                link.election.blackHole();
            }
        }
    }

    /** Restores the connections that {@link #isolate} has cut. */
    public void reconnect() throws IOException {
        for (PeerLink link : links) {
            link.peer.restore();
            link.election.restore();
        }
    }

    public void awaitServing() throws InterruptedException, IOException {
        for (int server = 1; server <= size(); server++) {
            awaitServing(server);
        }
    }

    public void awaitServing(int server) throws InterruptedException, IOException {
        HostPort at = new HostPort("127.0.0.1", clientPort(server));
        long deadline = System.nanoTime() + WAIT_TIMEOUT.toNanos();
        while (ServerStatus.of(at, Optional.empty(), Duration.ofSeconds(1)) != ServerStatus.SERVING) {
            ServerProcess process = process(server);
            if (!process.alive() || System.nanoTime() - deadline > 0) {
                throw new IOException("ZooKeeper server " + server + " does not serve:\n" + process.log());
            }
            TimeUnit.MILLISECONDS.sleep(50);
        }
    }

    /** Waits until a server reports that it is the leader (or standalone), and returns its number. */
    public int leader() throws InterruptedException, IOException {
        long deadline = System.nanoTime() + WAIT_TIMEOUT.toNanos();
        while (System.nanoTime() - deadline < 0) {
            for (int server = 1; server <= size(); server++) {
                if (mode(server).equals("leader") || mode(server).equals("standalone")) {
                    return server;
                }
            }
            TimeUnit.MILLISECONDS.sleep(50);
        }
        throw new IOException("no ZooKeeper leader was elected");
    }

    private String mode(int server) {
        try {
            return ServerStatus.query(new HostPort("127.0.0.1", clientPort(server)), Optional.empty(), 1000)
                    .lines()
                    .filter(line -> line.startsWith("Mode: "))
                    .map(line -> line.substring("Mode: ".length()))
                    .findFirst()
                    .orElse("");
        } catch (IOException silent) {
            return "";
        }
    }

    public ServerProcess process(int server) {
        return processes.get(server - 1).orElseThrow();
    }

    private List<ServerProcess> all() {
        return processes.stream().flatMap(Optional::stream).toList();
    }

    public void killAll() throws InterruptedException {
        for (ServerProcess process : all()) {
            process.kill();
        }
    }

    public void freezeAll() throws IOException, InterruptedException {
        for (ServerProcess process : all()) {
            process.freeze();
        }
    }

    public void thawAll() throws IOException, InterruptedException {
        for (ServerProcess process : all()) {
            process.thaw();
        }
    }

    @Override
    public void close() throws IOException {
        all().forEach(ServerProcess::close);
        for (PeerLink link : links) {
            link.peer.close();
            link.election.close();
        }
        try (Stream<Path> files = Files.walk(directory)) {
            files.sorted(Comparator.reverseOrder()).forEach(path -> {
                try {
                    Files.delete(path);
                } catch (IOException e) {
                    throw new UncheckedIOException(e);
                }
            });
        }
    }
}
