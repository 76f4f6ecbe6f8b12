package org.pgregent.dcs.consul;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.dcs.testkit.ServerProcess;
import org.pgregent.dcs.testkit.TestCertificates;

/**
 * Runs one or more Consul servers for tests on the loopback interface, with their files in the test's directory. They
 * accept session TTLs as short as one second and use the fastest election timing. {@link #close} stops them.
 */
public final class ConsulServer implements AutoCloseable {

    public static final Duration WAIT_TIMEOUT = Duration.ofSeconds(60);
    private static final int ATTEMPTS = 3;

    /**
     * @param count the number of servers
     * @param ca the CA that issues the server certificates; if present, the servers accept only HTTPS
     * @param name the subjectAltName of the server certificates, in OpenSSL syntax
     * @param clientCertificates whether clients must present a certificate
     * @param token the ACL token; if present, the servers reject requests without a valid token
     */
    public record Options(
            int count, Optional<TestCertificates> ca, String name, boolean clientCertificates, Optional<String> token) {

        public static Options plain(int count) {
            return new Options(count, Optional.empty(), "", false, Optional.empty());
        }

        public static Options tls(TestCertificates ca, String name, boolean clientCertificates) {
            return new Options(1, Optional.of(ca), name, clientCertificates, Optional.empty());
        }

        public static Options acl(String token) {
            return new Options(1, Optional.empty(), "", false, Optional.of(token));
        }
    }

    private record Ports(int http, int server, int serf) {}

    private final Path directory;
    private final Options options;
    private final List<Ports> ports = new ArrayList<>();
    private final List<Optional<ServerProcess>> processes = new ArrayList<>();

    private ConsulServer(Path directory, Options options) throws IOException {
        this.directory = Files.createDirectories(directory);
        this.options = options;
        List<Integer> free = FreePorts.take(3 * options.count);
        for (int i = 0; i < options.count; i++) {
            ports.add(new Ports(free.get(3 * i), free.get(3 * i + 1), free.get(3 * i + 2)));
            processes.add(Optional.empty());
            writeConfiguration(i);
        }
    }

    /** Starts a single Consul server and waits until it accepts requests. */
    public static ConsulServer start(Path directory) throws Exception {
        return start(directory, Options.plain(1));
    }

    /** Starts the Consul servers and waits until all of them accept requests. */
    public static ConsulServer start(Path directory, Options options) throws Exception {
        for (int attempt = 1; ; attempt++) {
            ConsulServer started = new ConsulServer(directory.resolve("attempt" + attempt), options);
            try {
                started.startAll();
                started.awaitServing();
                return started;
            } catch (IllegalStateException e) {
                started.close();
                // Retry with new ports, because another process may have bound one of them before the server did.
                if (attempt == ATTEMPTS) {
                    throw e;
                }
            } catch (Exception e) {
                started.close();
                throw e;
            }
        }
    }

    private void writeConfiguration(int i) throws IOException {
        Ports own = ports.get(i);
        StringBuilder json = new StringBuilder("{\"server\":true,\"bootstrap_expect\":" + options.count);
        json.append(",\"node_name\":\"s").append(i + 1).append('"');
        json.append(",\"data_dir\":\"")
                .append(directory.resolve("data" + (i + 1)))
                .append('"');
        json.append(",\"bind_addr\":\"127.0.0.1\",\"client_addr\":\"127.0.0.1\"");
        boolean tls = options.ca.isPresent();
        json.append(",\"ports\":{\"dns\":-1,\"grpc\":-1,\"serf_wan\":-1");
        json.append(",\"http\":")
                .append(tls ? -1 : own.http)
                .append(",\"https\":")
                .append(tls ? own.http : -1);
        json.append(",\"server\":")
                .append(own.server)
                .append(",\"serf_lan\":")
                .append(own.serf)
                .append('}');
        json.append(",\"session_ttl_min\":\"1s\",\"performance\":{\"raft_multiplier\":1}");
        json.append(",\"autopilot\":{\"cleanup_dead_servers\":false},\"disable_update_check\":true");
        json.append(",\"retry_interval\":\"1s\",\"retry_join\":[");
        json.append(String.join(
                ",",
                // Omit the server's own address. Otherwise it would join itself, stop retrying and never find the other
                // servers.
                ports.stream()
                        .filter(p -> !p.equals(own))
                        .map(p -> "\"127.0.0.1:" + p.serf + "\"")
                        .toList()));
        json.append("],\"log_level\":\"INFO\"");
        if (tls) {
            TestCertificates.Issued issued = options.ca.get().issue("consul", options.name);
            json.append(",\"ca_file\":\"").append(options.ca.get().ca()).append('"');
            json.append(",\"cert_file\":\"").append(issued.certificate()).append('"');
            json.append(",\"key_file\":\"").append(issued.key()).append('"');
            json.append(",\"verify_incoming_https\":").append(options.clientCertificates);
        }
        options.token.ifPresent(token -> json.append(",\"acl\":{\"enabled\":true,\"default_policy\":\"deny\","
                + "\"tokens\":{\"master\":\"" + token + "\",\"agent\":\"" + token + "\"}}"));
        Files.writeString(
                directory.resolve("s" + (i + 1) + ".json"), json.append("}").toString());
    }

    /** A Consul client agent, and the {@code consul} configuration section that names it. */
    public record Client(ServerProcess process, Map<String, Object> section) implements AutoCloseable {
        @Override
        public void close() {
            process.close();
        }
    }

    /** Starts a client agent with Consul's default settings, which joins the first server. */
    public Client startClient(String name) throws IOException {
        List<Integer> free = FreePorts.take(2);
        List<String> command = List.of(
                "consul",
                "agent",
                "-node=" + name,
                "-data-dir=" + directory.resolve(name),
                "-bind=127.0.0.1",
                "-dns-port=-1",
                "-http-port=" + free.get(0),
                "-serf-lan-port=" + free.get(1),
                "-retry-join=127.0.0.1:" + ports.get(0).serf);
        return new Client(ServerProcess.start(name, directory, command), Map.of("host", "127.0.0.1:" + free.get(0)));
    }

    public int count() {
        return options.count;
    }

    public int port(int i) {
        return ports.get(i).http;
    }

    public ServerProcess process(int i) {
        return processes.get(i).orElseThrow();
    }

    /**
     * Returns the {@code consul} configuration section for server {@code i}, including the CA and the ACL token, if
     * any.
     */
    public Map<String, Object> section(int i) {
        Map<String, Object> section = new HashMap<>();
        section.put("host", "127.0.0.1:" + port(i));
        section.put("scheme", options.ca.isPresent() ? "https" : "http");
        options.ca.ifPresent(issuer -> section.put("cacert", issuer.ca().toString()));
        options.token.ifPresent(token -> section.put("token", token));
        return section;
    }

    public Dcs connect(int i, String node, Duration ttl) throws DcsException {
        return connect(section(i), node, ttl);
    }

    public Dcs connect(Map<String, Object> section, String node, Duration ttl) throws DcsException {
        return new ConsulProvider().connect(new DcsConfig("consul", section, node, directory, ttl));
    }

    public void start(int i) throws IOException {
        processes.set(
                i,
                Optional.of(ServerProcess.start(
                        "s" + (i + 1),
                        directory,
                        List.of("consul", "agent", "-config-file=" + directory.resolve("s" + (i + 1) + ".json")))));
    }

    public void startAll() throws IOException {
        for (int i = 0; i < options.count; i++) {
            start(i);
        }
    }

    public void kill(int i) throws InterruptedException {
        process(i).kill();
    }

    public void killAll() throws InterruptedException {
        for (int i = 0; i < options.count; i++) {
            kill(i);
        }
    }

    /** Waits until each server answers a consistent read, which requires a Consul leader with a quorum. */
    public void awaitServing() throws Exception {
        Map<String, Object> section = new HashMap<>();
        for (int i = 0; i < options.count; i++) {
            section.putAll(section(i));
            if (options.clientCertificates) {
                TestCertificates.Issued issued = options.ca.orElseThrow().issue("probe");
                section.put("cert", issued.certificate().toString());
                section.put("key", issued.key().toString());
            }
            section.put("verify", false);
            awaitServing(i, section);
        }
    }

    private void awaitServing(int i, Map<String, Object> section) throws Exception {
        long deadline = System.nanoTime() + WAIT_TIMEOUT.toNanos();
        try (Dcs dcs = connect(section, "probe", Duration.ofSeconds(20))) {
            while (true) {
                try {
                    dcs.readAll("/probe", Duration.ofSeconds(10));
                    return;
                } catch (DcsException notYet) {
                    // With ACLs, a rejection may be temporary: the servers know no tokens until they have elected a
                    // leader.
                    boolean permanent = notYet instanceof DcsRefusedException && options.token.isEmpty();
                    if (permanent || System.nanoTime() > deadline || !allAlive()) {
                        throw new IllegalStateException("consul " + (i + 1) + " does not serve:\n" + logs(), notYet);
                    }
                    TimeUnit.MILLISECONDS.sleep(50);
                }
            }
        }
    }

    private boolean allAlive() {
        return processes.stream().allMatch(process -> process.orElseThrow().alive());
    }

    private String logs() throws IOException {
        StringBuilder logs = new StringBuilder();
        for (Optional<ServerProcess> process : processes) {
            logs.append(process.orElseThrow().log()).append('\n');
        }
        return logs.toString();
    }

    /** Waits until a Consul leader is elected and returns its index. */
    public int leader() throws Exception {
        long deadline = System.nanoTime() + WAIT_TIMEOUT.toNanos();
        while (System.nanoTime() < deadline) {
            for (int i = 0; i < options.count; i++) {
                if (isLeader(i)) {
                    return i;
                }
            }
            TimeUnit.MILLISECONDS.sleep(50);
        }
        throw new IllegalStateException("no Consul leader was elected");
    }

    private boolean isLeader(int i) throws IOException {
        ConsulSettings settings;
        try {
            settings = ConsulSettings.parse("consul", section(i));
        } catch (DcsException e) {
            throw new IOException(e);
        }
        try (ConsulHttp http = new ConsulHttp(settings)) {
            ConsulHttp.RawResponse answer = http.get("/v1/status/leader", DcsDeadline.in(Duration.ofSeconds(5)));
            return answer.body().contains("127.0.0.1:" + ports.get(i).server + "\"");
        } catch (DcsException silent) {
            return false;
        }
    }

    @Override
    public void close() {
        processes.forEach(process -> process.ifPresent(ServerProcess::close));
    }
}
