package org.pgregent.dcs.zookeeper.embedded;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.io.Writer;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import javax.net.ssl.SSLSocket;
import org.apache.zookeeper.KeeperException;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.dcs.spi.SettingsReader;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.dcs.testkit.LossyNetwork;
import org.pgregent.dcs.testkit.ServerProcess;
import org.pgregent.dcs.testkit.TestCertificates;
import org.pgregent.dcs.testkit.WaitTimedOut;
import org.pgregent.dcs.zookeeper.ServerStatus;
import org.pgregent.dcs.zookeeper.TlsSettings;
import org.pgregent.dcs.zookeeper.ZooKeeperDcs;
import org.pgregent.dcs.zookeeper.ZooKeeperProvider;
import org.pgregent.dcs.zookeeper.ZooKeeperSettings;
import org.pgregent.dcs.zookeeper.ZooKeeperTls;

/**
 * A test ensemble of embedded ZooKeeper servers. Each runs in its own process, on free ports of the loopback interface.
 */
public final class Ensemble implements AutoCloseable {

    public static final String SECRET = "a secret for tests only";
    public static final Duration WAIT_TIMEOUT = Duration.ofSeconds(90);

    private final Path directory;
    private final Optional<String> secret;
    private final List<String> servers;
    private final Map<Integer, Map<String, String>> lists = new HashMap<>();
    private final Map<String, TestCertificates.Issued> certificates = new HashMap<>();
    private Optional<TestCertificates> ca = Optional.empty();
    private Optional<ZooKeeperTls> clientTls = Optional.empty();
    private final Map<Integer, Process> processes = new HashMap<>();

    public Ensemble(int size, Optional<String> secret) throws IOException {
        this.directory = Files.createTempDirectory("pgregent-zk");
        this.secret = secret;
        this.servers = new ArrayList<>(addresses(size));
    }

    private static List<String> addresses(int size) throws IOException {
        List<Integer> ports = FreePorts.take(3 * size);
        List<String> addresses = new ArrayList<>();
        for (int i = 0; i < size; i++) {
            addresses.add("127.0.0.1:%d:%d:%d".formatted(ports.get(3 * i), ports.get(3 * i + 1), ports.get(3 * i + 2)));
        }
        return addresses;
    }

    /** Enables TLS for servers and clients, with one certificate per server. Call this before starting the servers. */
    public Ensemble withTls() throws IOException, DcsException {
        ca = Optional.of(TestCertificates.in(directory.resolve("tls")));
        SettingsReader in = new SettingsReader("zookeeper", tls("client"), Map.of("verify", true));
        clientTls = Optional.of(new ZooKeeperTls(in.check(TlsSettings.parse(in)).orElseThrow(), directory, "client"));
        return this;
    }

    TestCertificates ca() {
        return ca.orElseThrow();
    }

    /** Reserves ports for an additional server and returns its ID. Does not add it to any server's configuration. */
    int reserveServer() throws IOException {
        servers.addAll(addresses(1));
        return servers.size();
    }

    /**
     * Sets the server list and its {@code servers_version} in the configuration of server {@code id}, effective at its
     * next start.
     */
    void configure(int id, long version, int... listed) {
        Map<String, String> list = new TreeMap<>();
        list.put("servers_version", Long.toString(version));
        for (int each : listed) {
            list.put("servers." + each, servers.get(each - 1));
        }
        lists.put(id, list);
    }

    public List<String> servers() {
        return servers;
    }

    int size() {
        return servers.size();
    }

    /** Returns the ID of the server that leads. It works only without TLS. */
    int leader() throws IOException {
        for (int id = 1; id <= servers.size(); id++) {
            try (Socket socket = new Socket(client(id).host(), client(id).port())) {
                socket.getOutputStream().write("srvr".getBytes(StandardCharsets.US_ASCII));
                if (new String(socket.getInputStream().readAllBytes(), StandardCharsets.UTF_8)
                        .contains("Mode: leader")) {
                    return id;
                }
            }
        }
        throw new IOException("no server leads");
    }

    HostPort client(int id) {
        return EmbeddedSettings.Server.parse(servers.get(id - 1)).client();
    }

    public Path workDirectory() {
        return directory;
    }

    public void startAll() throws IOException {
        for (int id = 1; id <= servers.size(); id++) {
            start(id);
        }
    }

    public void start(int id) throws IOException {
        start(id, secret.orElse("-"));
    }

    void start(int id, String ownSecret) throws IOException {
        List<String> command = new ArrayList<>(List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:+UseSerialGC",
                "-Xmx64m",
                "-Xss512k",
                "-XX:TieredStopAtLevel=1",
                "-cp",
                System.getProperty("java.class.path"),
                PeerMain.class.getName(),
                configuration(id, ownSecret).toString()));
        processes.put(
                id,
                new ProcessBuilder(command)
                        .redirectErrorStream(true)
                        .redirectOutput(ProcessBuilder.Redirect.appendTo(
                                directory.resolve("peer" + id + ".log").toFile()))
                        .start());
    }

    private Path configuration(int id, String ownSecret) throws IOException {
        if (!lists.containsKey(id)) {
            configure(id, 1, IntStream.rangeClosed(1, servers.size()).toArray());
        }
        Properties properties = new Properties();
        properties.setProperty("id", Integer.toString(id));
        properties.setProperty("data_dir", directory.resolve("peer" + id).toString());
        if (!ownSecret.equals("-")) {
            properties.setProperty("secret", ownSecret);
        }
        properties.putAll(lists.get(id));
        properties.putAll(tls("peer" + id));
        Path file = directory.resolve("peer" + id + ".conf");
        try (Writer writer = Files.newBufferedWriter(file)) {
            properties.store(writer, null);
        }
        return file;
    }

    /** Sets a server's certificate. It takes effect at the next start. */
    void setCertificate(int id, TestCertificates.Issued issued) {
        certificates.put("peer" + id, issued);
    }

    /** Replaces the certificate and key files of a running server. Returns the new certificate. */
    Certificate renewCertificate(int id, int days) throws IOException, CertificateException {
        TestCertificates.Issued next = ca().issue(days, "next" + id, "IP:127.0.0.1");
        TestCertificates.Issued present = certificates.get("peer" + id);
        Files.copy(next.key(), present.key(), StandardCopyOption.REPLACE_EXISTING);
        Files.copy(next.certificate(), present.certificate(), StandardCopyOption.REPLACE_EXISTING);
        try (InputStream in = Files.newInputStream(next.certificate())) {
            return CertificateFactory.getInstance("X.509").generateCertificate(in);
        }
    }

    /** Returns the certificate that the server presents on the given port. */
    Certificate presentedCertificate(HostPort port) throws IOException {
        try (SSLSocket socket = clientTls.orElseThrow().connect(port, 2000)) {
            return socket.getSession().getPeerCertificates()[0];
        }
    }

    /**
     * Returns the {@code cacert}, {@code cert} and {@code key} settings for the named server or client; empty without
     * TLS.
     */
    private Map<String, String> tls(String name) throws IOException {
        if (ca.isEmpty()) {
            return Map.of();
        }
        if (!certificates.containsKey(name)) {
            certificates.put(name, ca.get().issue(name, "IP:127.0.0.1"));
        }
        TestCertificates.Issued issued = certificates.get(name);
        return Map.of(
                "cacert",
                ca.get().ca().toString(),
                "cert",
                issued.certificate().toString(),
                "key",
                issued.key().toString());
    }

    String log(int id) throws IOException {
        return Files.readString(directory.resolve("peer" + id + ".log"));
    }

    long pid(int id) {
        return processes.get(id).pid();
    }

    public void kill(int id) throws InterruptedException {
        processes.get(id).destroyForcibly().waitFor();
    }

    public void killAll() throws InterruptedException {
        for (Process process : processes.values()) {
            process.destroyForcibly();
        }
        for (Process process : processes.values()) {
            process.waitFor();
        }
    }

    public void signal(String name, int id) throws IOException, InterruptedException {
        Process kill = new ProcessBuilder("kill", "-" + name, Long.toString(pid(id))).start();
        if (kill.waitFor() != 0) {
            throw new IOException("could not send signal " + name + " to server " + id);
        }
        if (name.equals("STOP")) {
            ServerProcess.awaitStopped(pid(id));
        }
    }

    public void signalAll(String name) throws IOException, InterruptedException {
        for (int id = 1; id <= servers.size(); id++) {
            signal(name, id);
        }
    }

    ServerStatus status(int id) {
        // On a busy machine, a TLS handshake with a new JVM takes seconds, and abandoned ones add to its load.
        return ServerStatus.of(client(id), clientTls, Duration.ofSeconds(clientTls.isPresent() ? 10 : 1));
    }

    public void awaitServing(int... ids) throws InterruptedException {
        for (int id : ids) {
            await("server " + id + " serves", () -> status(id) == ServerStatus.SERVING);
        }
    }

    public void awaitAllServing() throws InterruptedException {
        for (int id = 1; id <= servers.size(); id++) {
            awaitServing(id);
        }
    }

    /** Returns the IDs of the voting servers, as reported by server {@code id}. */
    Set<Integer> quorum(int id) throws DcsException, IOException, InterruptedException {
        Map<String, Object> embedded = new HashMap<>(
                Map.of("id", id, "data_dir", directory.toString(), "servers", Map.of(id, servers.get(id - 1))));
        secret.ifPresent(text -> embedded.put("secret", text));
        EmbeddedSettings settings = EmbeddedSettings.parse("zookeeper", Map.of("embedded", embedded))
                .orElseThrow();
        try (QuorumClient client =
                QuorumClient.connect(settings, clientTls, List.of(client(id)), Duration.ofSeconds(5))) {
            return client.view().voters();
        } catch (KeeperException e) {
            throw new IOException(e);
        }
    }

    /** Waits until each of the given servers accepts requests and reports exactly these IDs as the voting members. */
    void awaitQuorum(Integer... ids) throws InterruptedException {
        for (int id : ids) {
            awaitServing(id);
            await("server " + id + " reports the voters " + List.of(ids), () -> quorum(id)
                    .equals(Set.of(ids)));
        }
    }

    public interface Condition {
        boolean holds() throws DcsException, IOException, InterruptedException;
    }

    public static void await(String what, Condition condition) throws InterruptedException {
        long deadline = System.nanoTime() + WAIT_TIMEOUT.toNanos();
        Exception last = null;
        while (System.nanoTime() - deadline < 0) {
            try {
                if (condition.holds()) {
                    return;
                }
            } catch (DcsException | IOException notYet) {
                last = notYet;
            }
            TimeUnit.MILLISECONDS.sleep(20);
        }
        throw new WaitTimedOut("not within " + WAIT_TIMEOUT + ": " + what, last);
    }

    /** Connects to the servers with the given IDs, or to all servers if no IDs are given. */
    public Dcs connect(String node, Duration ttl, int... ids) throws DcsException, IOException {
        List<HostPort> hosts = new ArrayList<>();
        if (ids.length == 0) {
            for (int id = 1; id <= servers.size(); id++) {
                hosts.add(client(id));
            }
        }
        for (int id : ids) {
            hosts.add(client(id));
        }
        return new ZooKeeperDcs(settings(hosts), stateDir(node), ttl);
    }

    public Dcs connectThrough(LossyNetwork network, String node, Duration ttl) throws DcsException, IOException {
        HostPort proxy = new HostPort("127.0.0.1", network.portTo(client(1).port()));
        return new ZooKeeperDcs(settings(List.of(proxy)), stateDir(node), ttl);
    }

    ZooKeeperSettings settings(List<HostPort> hosts) throws DcsException {
        Map<Integer, String> all = new HashMap<>();
        for (int id = 1; id <= servers.size(); id++) {
            all.put(id, servers.get(id - 1));
        }
        Map<String, Object> embedded = new HashMap<>(Map.of("id", 1, "data_dir", directory.toString(), "servers", all));
        secret.ifPresent(text -> embedded.put("secret", text));
        Map<String, Object> section = Map.of("embedded", embedded);
        ZooKeeperSettings parsed = ZooKeeperProvider.clientSettings("zookeeper", section);
        return new ZooKeeperSettings(
                parsed.section(),
                hosts,
                "",
                parsed.authData(),
                parsed.acls(),
                parsed.tick(),
                parsed.ownsTree(),
                clientTls.map(ZooKeeperTls::settings));
    }

    /** Returns the credentials that the agents derive from the secret. */
    String digest() throws DcsException {
        Map<String, Object> embedded = Map.of(
                "id", 1, "data_dir", directory.toString(), "secret", SECRET, "servers", Map.of("1", servers.get(0)));
        return new String(
                EmbeddedSettings.parse("zookeeper", Map.of("embedded", embedded))
                        .orElseThrow()
                        .clientAuth()
                        .get("digest"),
                StandardCharsets.UTF_8);
    }

    Path stateDir(String node) throws IOException {
        return Files.createDirectories(directory.resolve("state-" + node));
    }

    /** Connects a client that does not have the ensemble's shared secret. */
    Dcs connectWithoutSecret(Duration ttl) throws DcsException, IOException {
        return new ZooKeeperProvider()
                .connect(new DcsConfig(
                        "zookeeper",
                        Map.of("hosts", client(1).toString(), "tick_time", 500),
                        "stranger",
                        stateDir("stranger"),
                        ttl));
    }

    /** Simulates a disk loss by deleting the {@code data_dir} of a stopped server. */
    void loseDisk(int id) throws IOException {
        delete(directory.resolve("peer" + id));
    }

    @Override
    public void close() throws IOException {
        try {
            killAll();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        delete(directory);
    }

    private static void delete(Path directory) throws IOException {
        try (Stream<Path> all = Files.walk(directory)) {
            all.sorted(Comparator.reverseOrder()).forEach(path -> {
                try {
                    Files.delete(path);
                } catch (IOException e) {
                    throw new UncheckedIOException(e);
                }
            });
        }
    }
}
