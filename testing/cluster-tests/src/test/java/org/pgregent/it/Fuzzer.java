package org.pgregent.it;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import javax.net.SocketFactory;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.proto.ConnectRequest;
import org.apache.zookeeper.proto.CreateRequest;
import org.apache.zookeeper.proto.GetDataRequest;
import org.apache.zookeeper.proto.SetDataRequest;
import org.pgregent.config.ClientConfig;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.zookeeper.embedded.RawClient;
import org.pgregent.host.tls.ReloadingTls;
import org.pgregent.host.tls.TlsFiles;
import org.pgregent.launcher.demo.DemoNode;

/**
 * Sends malformed and oversized input to every port of a cluster with an embedded quorum, without and with credentials,
 * and writes malformed member keys and settings. No agent may exit or hang, no response may have the status 500, and
 * the primary must keep accepting writes. The environment variable FUZZ_SEED selects other input.
 */
final class Fuzzer {

    private static final int ROUNDS = 40;
    private static final Duration CALL = Duration.ofSeconds(60);

    /** JSON values that have the wrong type, are out of range, or would inject something. */
    private static final List<String> VALUES = List.of(
            "null",
            "false",
            "-1",
            "1.5",
            "1e999",
            "10e2147483647",
            "1e9999999999",
            "99999999999999999999999",
            "\"\"",
            "\"Infinity\"",
            "\"NaN\"",
            "\"a/b\"",
            "\"\\u0000\"",
            "\"\\ud800\"",
            "\"x\\nrestore_command='false'\"",
            "[]",
            "{}",
            "[null]",
            "{\"\":null}",
            "{\"a\":{\"type\":7}}",
            "[".repeat(48) + "]".repeat(48),
            "[".repeat(5000),
            "\"" + "x".repeat(20_000) + "\"",
            "\"postgres://,:5432/p\"",
            "\"postgres://'x:99999/a%00b\"",
            "\"http://\"",
            "\"http://127.0.0.1:1/reinitialize?x=\"",
            "\"ftp://[::\"");

    private static final List<String> BODIES = List.of(
            "POST /restart {\"role\":\"standby_leader\",\"timeout\":%s}",
            "POST /restart {\"role\":\"standby_leader\",\"postgres_version\":%s}",
            "POST /restart {\"role\":\"standby_leader\",\"schedule\":%s}",
            "POST /restart {\"schedule\":\"2099-01-01T00:00:00Z\",\"restart_pending\":%s}",
            "POST /switchover {\"leader\":%s,\"candidate\":\"nobody\"}",
            "POST /switchover {\"leader\":\"nobody\",\"scheduled_at\":%s}",
            "POST /failover {\"leader\":\"nobody\",\"candidate\":%s}",
            "POST /failsafe {\"name\":\"\",\"slots\":%s}",
            "POST /mpp %s",
            "PATCH /config {\"maximum_lag_on_failover\":%s}",
            "PATCH /config {\"member_slots_ttl\":%s}",
            "PATCH /config {\"slots\":%s}",
            "PATCH /config {\"ignore_slots\":%s}",
            "PATCH /config {\"postgresql\":{\"parameters\":{\"random_page_cost\":%s}}}",
            "PATCH /config {\"postgresql\":{\"recovery_conf\":%s}}");

    private static final List<String> PATHS =
            List.of("/cluster", "/patroni", "/metrics", "/config", "/history", "/regent/explain", "/regent/cluster");

    private static final List<String> MEMBER_FIELDS =
            List.of("conn_url", "api_url", "state", "role", "tags", "xlog_location", "timeline", "scheduled_restart");

    private final ClusterHarness harness;
    private final long seed = Long.parseLong(System.getenv().getOrDefault("FUZZ_SEED", "57"));
    private final Random random = new Random(seed);
    private final ClientConfig config;
    private final String secret;

    /** Plain TCP, then TLS without a certificate, then TLS with a node's. Without TLS, all are the first. */
    private final List<SocketFactory> transports = new ArrayList<>();

    Fuzzer(ClusterHarness harness) throws Exception {
        this.harness = harness;
        this.config = ClientConfig.read(Optional.of(harness.nodes().get(0).configFile()), Map.of(), Optional.empty());
        this.secret = config.text("zookeeper.embedded.secret").orElseThrow();
        transports.add(SocketFactory.getDefault());
        Optional<Path> certificate = config.text("restapi.certfile").map(Path::of);
        Optional<Path> key = config.text("restapi.keyfile").map(Path::of);
        Optional<Path> none = Optional.empty();
        for (TlsFiles files : List.of(
                new TlsFiles(none, none, none, Optional.empty(), false),
                new TlsFiles(none, certificate, key, Optional.empty(), false))) {
            transports.add(
                    certificate.isEmpty()
                            ? transports.get(0)
                            : ReloadingTls.readOnce(files).getSocketFactory());
        }
    }

    void run() throws Exception {
        System.out.println("Fuzzing with FUZZ_SEED=" + seed);
        DemoNode primary = harness.leader();
        Optional<Long> postmaster = harness.postmasterPid(primary);
        String base = config.basePath(config.scope().orElseThrow());
        try (Dcs dcs = config.connect()) {
            byte[] settings =
                    dcs.readAll(base, CALL).get(base + "/config").orElseThrow().value();
            for (int round = 0; round < ROUNDS; round++) {
                DemoNode node = any(harness.nodes());
                sendWithoutCredentials(node);
                sendToQuorumWithCredentials(node);
                dcs.put(base + "/members/intruder", member(), Expect.anything(), Optional.empty(), CALL);
                for (int i = 0; i < 4; i++) {
                    String[] request = any(BODIES).formatted(any(VALUES)).split(" ", 3);
                    request(node, request[0], request[1], request[2]);
                    request(node, "GET", any(PATHS), "");
                }
                request(node, "DELETE", "/restart", "");
                if (round % 10 == 9) {
                    request(primary, "GET", "/regent/health", "");
                    harness.awaitWritesOn(primary, System.nanoTime());
                }
            }
            dcs.delete(base + "/members/intruder", Expect.anything(), CALL);
            dcs.put(base + "/config", settings, Expect.anything(), Optional.empty(), CALL);
        }
        for (DemoNode node : harness.nodes()) {
            assertThat(request(node, "GET", "/liveness", "")).startsWith("HTTP/1.1 200 ");
            assertThat(harness.logOf(node)).doesNotContain("has failed:", "\u001b", "\u0000");
        }
        assertThat(harness.postmasterPid(primary)).isEqualTo(postmaster);
        harness.awaitWritesOn(primary, System.nanoTime());
    }

    private <T> T any(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }

    private byte[] member() {
        StringBuilder json = new StringBuilder("{\"state\":\"running\",\"role\":\"replica\",\"regent_version\":\"1\"");
        for (int i = 0; i < 3; i++) {
            json.append(",\"").append(any(MEMBER_FIELDS)).append("\":").append(any(VALUES));
        }
        return json.append('}').toString().getBytes(UTF_8);
    }

    /** Returns the message cut off, with damaged bytes, with an extreme length field, or followed by megabytes. */
    private byte[] damaged(byte[] valid) {
        byte[] bytes = valid.clone();
        switch (random.nextInt(8)) {
            case 0, 1 -> bytes = Arrays.copyOf(bytes, random.nextInt(bytes.length));
            case 2 -> bytes = Arrays.copyOf(bytes, 3 << 20);
            case 3 -> random.nextBytes(bytes);
            case 4, 5 ->
                ByteBuffer.wrap(bytes)
                        .putInt(
                                random.nextInt(bytes.length / 4) * 4,
                                any(List.of(-1, 0, 1_000_000, Integer.MAX_VALUE, Integer.MIN_VALUE)));
            default -> bytes[random.nextInt(bytes.length)] = (byte) random.nextInt(32);
        }
        return bytes;
    }

    private static byte[] framed(byte[] content) {
        return ByteBuffer.allocate(4 + content.length)
                .putInt(content.length)
                .put(content)
                .array();
    }

    private static byte[] greeting() {
        byte[] address = framed("127.0.0.1:1".getBytes(UTF_8));
        return ByteBuffer.allocate(16 + address.length)
                .putLong(-65536)
                .putLong(99)
                .put(address)
                .array();
    }

    private void sendWithoutCredentials(DemoNode node) throws IOException {
        byte[] http =
                "POST /restart HTTP/1.1\r\nHost: a\u001b[2J\r\nContent-Length: 9\r\n\r\n{\"a\": 1}".getBytes(UTF_8);
        byte[] sasl = ByteBuffer.allocate(16).putLong(0x53574f53L << 32 | 1).array();
        Map<Integer, byte[]> valid = Map.of(
                node.restPort(),
                http,
                node.quorum().client(),
                framed(RawClient.bytes(new ConnectRequest(0, 0, 9000, 0, new byte[16], false))),
                node.quorum().election(),
                greeting(),
                node.quorum().peer(),
                sasl);
        for (int port : valid.keySet().stream().sorted().toList()) {
            SocketFactory transport = any(transports);
            byte[] input = damaged(valid.get(port));
            try (Socket socket = connect(transport, node, port)) {
                socket.getOutputStream().write(input);
            } catch (IOException refused) {
                // The port may close the connection at any time, and only the ZooKeeper leader listens on one of them.
            }
        }
    }

    private void sendToQuorumWithCredentials(DemoNode node) throws Exception {
        byte[] request = damaged(RawClient.bytes(any(List.of(
                new CreateRequest("/fuzz", new byte[8], ZooDefs.Ids.CREATOR_ALL_ACL, 1),
                new SetDataRequest("/fuzz", new byte[8], -1),
                new GetDataRequest("/fuzz", true)))));
        int type = any(
                List.of(-11, -10, -1, 0, 1, 1, 2, 3, 4, 5, 7, 9, 13, 14, 15, 16, 19, 20, 21, 22, 101, 102, 106, 999));
        try (RawClient client =
                new RawClient(connect(transports.get(2), node, node.quorum().client()))) {
            client.authenticate(secret);
            try {
                client.call(type, request);
            } catch (SocketTimeoutException hang) {
                throw new AssertionError("no response to a request of type " + type, hang);
            } catch (IOException closed) {
                // This is a valid reaction.
            }
        }
        for (int port : List.of(node.quorum().election(), node.quorum().peer())) {
            byte[] input = damaged(framed(new byte[44]));
            try (Socket socket = connect(transports.get(2), node, port)) {
                if (port == node.quorum().election()) {
                    socket.getOutputStream().write(greeting());
                }
                RawClient.authenticateAsServer(socket, secret);
                socket.getOutputStream().write(input);
            } catch (IOException refused) {
                assertThat(port == node.quorum().peer() || input.length > 1 << 20)
                        .as("the election port accepts the secret: %s", refused)
                        .isTrue();
            }
        }
    }

    private static Socket connect(SocketFactory transport, DemoNode node, int port) throws IOException {
        Socket socket = transport.createSocket(node.host().address(), port);
        socket.setSoTimeout(Math.toIntExact(CALL.toMillis()));
        return socket;
    }

    private String request(DemoNode node, String method, String path, String body) throws IOException {
        String login = Base64.getEncoder()
                .encodeToString(config.credentials().orElse("").getBytes(UTF_8));
        String request =
                "%s %s HTTP/1.1\r\nConnection: close\r\nAuthorization: Basic %s\r\nContent-Length: %d\r\n\r\n%s"
                        .formatted(method, path, login, body.length(), body);
        try (Socket socket = connect(transports.get(1), node, node.restPort())) {
            socket.getOutputStream().write(request.getBytes(ISO_8859_1));
            String response = new String(socket.getInputStream().readAllBytes(), UTF_8);
            assertThat(response)
                    .as("%s %s %.200s", method, path, body)
                    .startsWith("HTTP/1.1 ")
                    .doesNotStartWith("HTTP/1.1 500");
            return response;
        }
    }
}
