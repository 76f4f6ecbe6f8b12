package org.pgregent.dcs.etcd;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.dcs.testkit.ServerProcess;
import org.pgregent.dcs.testkit.TcpProxy;
import org.pgregent.dcs.testkit.TestCertificates;

/**
 * Runs an etcd cluster for tests on the loopback interface, in a temporary directory. Both client and peer traffic go
 * through TCP proxies, whose addresses the servers advertise, so tests can disrupt either network. The heartbeat
 * interval and election timeout are short, so the servers grant short leases and replace a failed leader within a
 * second or two.
 */
public final class EtcdServer implements AutoCloseable {

    /** The timeout for waiting on etcd. It is generous because no test measures these waits. */
    private static final long TIMEOUT_SECONDS = 60;

    /**
     * @param members the number of servers
     * @param tls the CA that issues the server certificates; empty for plain HTTP
     * @param clientCertificates whether clients must present a certificate from the same CA
     * @param flags additional etcd command-line options
     */
    public record Setup(int members, Optional<TestCertificates> tls, boolean clientCertificates, List<String> flags) {

        public static Setup of(int members) {
            return new Setup(members, Optional.empty(), false, List.of());
        }

        public Setup withTls(TestCertificates ca, boolean wantsClientCertificates) {
            return new Setup(members, Optional.of(ca), wantsClientCertificates, flags);
        }

        public Setup withFlags(String... more) {
            return new Setup(members, tls, clientCertificates, List.of(more));
        }
    }

    private final Setup setup;
    private final Path directory;
    private final List<Integer> clientPorts;
    private final List<Integer> peerPorts;
    private final List<TcpProxy> clientProxies = new ArrayList<>();
    private final List<TcpProxy> peerProxies = new ArrayList<>();
    private final List<Optional<ServerProcess>> processes = new ArrayList<>();
    private Optional<TestCertificates.Issued> serverCertificate = Optional.empty();
    private Optional<TestCertificates.Issued> ownCertificate = Optional.empty();
    private Optional<String> credentials = Optional.empty();
    private int starts;

    private EtcdServer(Setup setup, Path directory) throws IOException {
        this.setup = setup;
        this.directory = directory;
        List<Integer> ports = FreePorts.take(2 * setup.members);
        this.clientPorts = ports.subList(0, setup.members);
        this.peerPorts = ports.subList(setup.members, 2 * setup.members);
        for (int i = 0; i < setup.members; i++) {
            clientProxies.add(new TcpProxy(clientPorts.get(i)));
            peerProxies.add(new TcpProxy(peerPorts.get(i)));
            processes.add(Optional.empty());
        }
        if (setup.tls.isPresent()) {
            serverCertificate = Optional.of(setup.tls.get().issue("etcd-server", "IP:127.0.0.1"));
            ownCertificate = Optional.of(setup.tls.get().issue("etcd-root", "DNS:client"));
        }
    }

    /** Starts a single etcd server and waits until it accepts writes. */
    public static EtcdServer start() throws IOException, InterruptedException {
        return start(Setup.of(1));
    }

    /** Starts all etcd servers and waits until the cluster accepts writes. */
    public static EtcdServer start(Setup setup) throws IOException, InterruptedException {
        EtcdServer cluster = new EtcdServer(setup, Files.createTempDirectory("etcd-"));
        try {
            cluster.startAll();
            cluster.awaitServing();
            return cluster;
        } catch (IOException | InterruptedException | RuntimeException e) {
            cluster.close();
            throw e;
        }
    }

    public int members() {
        return setup.members;
    }

    /** Returns the {@code host:port} of each server's client proxy, for use in the {@code hosts} setting. */
    public List<String> hosts() {
        return clientProxies.stream().map(proxy -> "127.0.0.1:" + proxy.port()).toList();
    }

    /** Returns an {@code etcd3} configuration section that lists all servers, without TLS settings or credentials. */
    public Map<String, Object> section() {
        return Map.of("hosts", hosts());
    }

    public TcpProxy clientProxy(int member) {
        return clientProxies.get(member);
    }

    /** The proxies between the clients and each server, for tests that break this network. */
    public List<TcpProxy> clientProxies() {
        return List.copyOf(clientProxies);
    }

    public Path workDirectory() {
        return directory;
    }

    public void startAll() throws IOException {
        for (int i = 0; i < setup.members; i++) {
            start(i);
        }
    }

    public void start(int member) throws IOException {
        List<String> command = new ArrayList<>(List.of(
                "etcd",
                "--name=m" + member,
                "--data-dir=" + directory.resolve("m" + member),
                "--listen-client-urls=" + scheme() + "127.0.0.1:" + clientPorts.get(member),
                "--advertise-client-urls=" + scheme() + hosts().get(member),
                "--listen-peer-urls=http://127.0.0.1:" + peerPorts.get(member),
                "--initial-advertise-peer-urls=" + peerUrl(member),
                "--initial-cluster="
                        + IntStream.range(0, setup.members)
                                .mapToObj(i -> "m" + i + "=" + peerUrl(i))
                                .collect(Collectors.joining(",")),
                "--heartbeat-interval=50",
                "--election-timeout=500",
                "--log-level=warn"));
        serverCertificate.ifPresent(issued -> {
            command.add("--cert-file=" + issued.certificate());
            command.add("--key-file=" + issued.key());
            if (setup.clientCertificates) {
                command.add("--client-cert-auth");
                command.add("--trusted-ca-file=" + setup.tls.orElseThrow().ca());
            }
        });
        command.addAll(setup.flags);
        processes.set(member, Optional.of(ServerProcess.start("m" + member + "-" + ++starts, directory, command)));
    }

    private String scheme() {
        return setup.tls.isPresent() ? "https://" : "http://";
    }

    private String peerUrl(int member) {
        return "http://127.0.0.1:" + peerProxies.get(member).port();
    }

    public void kill(int member) throws InterruptedException {
        processes.get(member).orElseThrow().kill();
    }

    public void killAll() throws InterruptedException {
        for (int i = 0; i < setup.members; i++) {
            kill(i);
        }
    }

    public void freeze(int member) throws IOException, InterruptedException {
        processes.get(member).orElseThrow().freeze();
    }

    public void thaw(int member) throws IOException, InterruptedException {
        processes.get(member).orElseThrow().thaw();
    }

    /** Isolates all servers from each other. Their clients still reach them. */
    public void partition() throws IOException {
        for (TcpProxy proxy : peerProxies) {
            proxy.drop();
        }
    }

    public void heal() throws IOException {
        for (TcpProxy proxy : peerProxies) {
            proxy.restore();
        }
    }

    /** Returns the index of the etcd leader, or empty if there is no leader. */
    public Optional<Integer> leader() throws IOException, InterruptedException {
        return leaderExcluding(-1);
    }

    /** Like {@link #leader}, but skips the given server, which may be unresponsive. */
    public Optional<Integer> leaderExcluding(int excluded) throws IOException, InterruptedException {
        Pattern fields = Pattern.compile("\"member_id\":(\\d+).*\"leader\":(\\d+)");
        for (int i = 0; i < setup.members; i++) {
            if (i == excluded || processes.get(i).filter(ServerProcess::alive).isEmpty()) {
                continue;
            }
            Matcher matcher = fields.matcher(ctl(i, "endpoint", "status", "-w", "json", "--command-timeout=5s"));
            if (matcher.find() && matcher.group(1).equals(matcher.group(2))) {
                return Optional.of(i);
            }
        }
        return Optional.empty();
    }

    public int awaitLeader() throws IOException, InterruptedException {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(TIMEOUT_SECONDS);
        while (System.nanoTime() < deadline) {
            Optional<Integer> leader = leader();
            if (leader.isPresent()) {
                return leader.get();
            }
            TimeUnit.MILLISECONDS.sleep(50);
        }
        throw new IllegalStateException("no etcd leader was elected");
    }

    /** Waits until the etcd cluster accepts a test write. */
    public void awaitServing() throws IOException, InterruptedException {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(TIMEOUT_SECONDS);
        String output = "";
        while (System.nanoTime() < deadline) {
            for (int i = 0; i < setup.members; i++) {
                output = ctl(i, "put", "/serving", "yes", "--command-timeout=2s");
                if (output.contains("OK")) {
                    return;
                }
            }
            TimeUnit.MILLISECONDS.sleep(50);
        }
        throw new IllegalStateException("etcd does not serve: " + output);
    }

    /**
     * Enables authentication. Creates the user {@code root} and the given user, who may read and write all keys under
     * {@code /}.
     */
    public void enableAuthentication(String user, String password) throws IOException, InterruptedException {
        for (String[] command : new String[][] {
            {"user", "add", "root:root"},
            {"user", "add", user + ":" + password},
            {"role", "add", "keys"},
            {"role", "grant-permission", "keys", "--prefix=true", "readwrite", "/"},
            {"user", "grant-role", user, "keys"},
            {"user", "grant-role", "root", "root"},
            {"auth", "enable"}
        }) {
            String output = ctl(0, command);
            if (output.contains("Error:")) {
                throw new IOException("etcdctl " + command[0] + " " + command[1] + ": " + output);
            }
        }
        credentials = Optional.of("root:root");
    }

    /** Runs {@code etcdctl} against one server, bypassing its proxy, and returns stdout and stderr combined. */
    public String ctl(int member, String... arguments) throws IOException, InterruptedException {
        List<String> command =
                new ArrayList<>(List.of("etcdctl", "--endpoints=" + scheme() + "127.0.0.1:" + clientPorts.get(member)));
        // Raise etcdctl's default timeouts (2 s to connect, 5 s per command).
        command.addAll(List.of("--dial-timeout=30s", "--command-timeout=" + TIMEOUT_SECONDS / 2 + "s"));
        setup.tls.ifPresent(ca -> command.add("--cacert=" + ca.ca()));
        ownCertificate.ifPresent(own -> {
            command.add("--cert=" + own.certificate());
            command.add("--key=" + own.key());
        });
        credentials.ifPresent(one -> command.add("--user=" + one));
        command.addAll(List.of(arguments));
        ProcessBuilder builder = new ProcessBuilder(command).redirectErrorStream(true);
        builder.environment().put("ETCDCTL_API", "3");
        Process process = builder.start();
        process.getOutputStream().close();
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        if (!process.waitFor(TIMEOUT_SECONDS, TimeUnit.SECONDS)) {
            process.destroyForcibly();
            throw new IOException("etcdctl did not exit");
        }
        return output;
    }

    @Override
    public void close() throws IOException {
        processes.forEach(process -> process.ifPresent(ServerProcess::close));
        for (TcpProxy proxy : clientProxies) {
            proxy.close();
        }
        for (TcpProxy proxy : peerProxies) {
            proxy.close();
        }
        try (Stream<Path> files = Files.walk(directory)) {
            files.sorted(Comparator.reverseOrder()).forEach(file -> {
                try {
                    Files.delete(file);
                } catch (IOException e) {
                    throw new UncheckedIOException(e);
                }
            });
        }
    }
}
