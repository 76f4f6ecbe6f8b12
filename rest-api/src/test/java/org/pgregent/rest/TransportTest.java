package org.pgregent.rest;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.config.LogCapture;
import org.pgregent.config.RestConfig;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.HostPort;

/** Tests the HTTP layer of the REST API over raw sockets. */
@Timeout(120)
class TransportTest {

    private RestFixture fixture;
    private RestConfig config;
    private RestServer server;

    @BeforeEach
    void start() throws IOException, DcsException {
        fixture = new RestFixture();
        config = RestFixture.config("127.0.0.1", 0, RestFixture.accessRules(Optional.empty(), false), Optional.empty());
        server = RestServer.start(config, fixture.api(config));
    }

    @AfterEach
    void stop() {
        server.close();
    }

    private Socket connect() throws IOException {
        return new Socket(InetAddress.getLoopbackAddress(), server.port());
    }

    /** Sends the raw request and returns everything that the server sends until it closes the connection. */
    private String raw(String request) throws IOException {
        try (Socket socket = connect()) {
            socket.getOutputStream().write(request.getBytes(StandardCharsets.ISO_8859_1));
            return new String(socket.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        }
    }

    private String send(String request) throws IOException {
        return raw(request + " HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
    }

    private static String bodyOf(String answer) {
        return answer.substring(answer.indexOf("\r\n\r\n") + 4);
    }

    /**
     * HEAD and OPTIONS return only a status code, without a body. On paths such as /cluster or /metrics, that is the
     * status of the /primary health check.
     */
    @Test
    void headAndOptionsAnswerWithAStatusAlone() throws IOException {
        for (String method : List.of("HEAD", "OPTIONS")) {
            // No HA cycle has run, so this node does not hold the leader key, and all of these paths must return 503.
            for (String path :
                    List.of("/", "/primary", "/liveness", "/readiness", "/patroni", "/cluster", "/metrics")) {
                String answer = send(method + " " + path);
                assertThat(answer).as(method + path).startsWith("HTTP/1.1 503 ").doesNotContain("X-Own");
                assertThat(bodyOf(answer)).isEmpty();
            }
            assertThat(send(method + " /health")).startsWith("HTTP/1.1 200 ");
        }
    }

    @Test
    void anUnsupportedRequestGetsThePageThatPatronictlLooksFor() throws IOException {
        for (String method : List.of("POST", "PUT", "PATCH", "DELETE", "TRACE", "BREW")) {
            String answer = send(method + " /nonsense");
            assertThat(answer)
                    .as(method)
                    .startsWith("HTTP/1.1 501 ")
                    .containsIgnoringCase("Content-Type: text/html;charset=utf-8")
                    .containsIgnoringCase("Connection: close")
                    .doesNotContain("X-Own")
                    .contains("Unsupported method ('" + method + "')")
                    .contains("Server does not support this operation");
        }
    }

    @Test
    void answersSigtermCitusMppAndFailsafeRequests() throws IOException {
        assertThat(send("POST /sigterm")).startsWith("HTTP/1.1 202 ").endsWith("shutdown scheduled");
        String body = " HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: 13\r\n\r\n{\"type\": \"x\"}";
        assertThat(raw("POST /citus" + body)).startsWith("HTTP/1.1 200 ").endsWith("OK");
        assertThat(raw("POST /mpp" + body)).startsWith("HTTP/1.1 200 ").endsWith("OK");
        assertThat(raw("POST /failsafe" + body)).startsWith("HTTP/1.1 502 ");
    }

    @Test
    void aConnectionServesManyRequests() throws IOException {
        String one = "GET /liveness HTTP/1.1\r\nHost: x\r\n";
        String answers = raw((one + "\r\n").repeat(20) + one + "Connection: close\r\n\r\n");
        assertThat(answers.split("HTTP/1.1 200 ", -1)).hasSize(22);
        assertThat(raw("OPTIONS /health HTTP/1.0\r\n\r\n")).startsWith("HTTP/1.1 200 ");
    }

    @Test
    void aHealthCheckMayLackTheLeadingSlash() throws IOException {
        assertThat(raw("OPTIONS OPTIONS/health HTTP/1.0\r\n\r\n")).startsWith("HTTP/1.1 200 ");
    }

    /**
     * A request without a Host header must be accepted, because load balancers send only the headers that the operator
     * has configured.
     */
    @Test
    void aHealthCheckNeedsNoHost() throws IOException {
        assertThat(raw("GET /health HTTP/1.1\r\nConnection: close\r\n\r\n")).startsWith("HTTP/1.1 200 ");
        assertThat(raw("GET /health HTTP/1.1\r\nHost: \r\nConnection: close\r\n\r\n"))
                .startsWith("HTTP/1.1 200 ");
        String one = "OPTIONS /health HTTP/1.1\r\n";
        String answers = raw((one + "\r\n").repeat(3) + one + "Host: x\r\n\r\n" + one + "Connection: close\r\n\r\n");
        assertThat(answers.split("HTTP/1.1 200 ", -1)).hasSize(6);
        String body = "{\"type\": \"x\"}";
        assertThat(raw("POST /mpp HTTP/1.1\r\nConnection: close\r\nContent-Length: " + body.length() + "\r\n\r\n"
                        + body))
                .startsWith("HTTP/1.1 200 ")
                .endsWith("OK");
        assertThat(raw("GET /health HTTP/1.1\r\nHost: x\r\nHost: y\r\n\r\n")).startsWith("HTTP/1.1 400 ");
    }

    /**
     * Requests with an Origin header are rejected: a web page could make a local browser send them from a trusted
     * address.
     */
    @Test
    void aWebPageMayNotChangeAnything() throws IOException {
        String body = "{\"type\": \"x\"}";
        String request =
                "POST /mpp HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: " + body.length() + "\r\n";
        assertThat(raw(request + "Origin: http://somewhere\r\n\r\n" + body)).startsWith("HTTP/1.1 403 ");
        assertThat(raw(request + "\r\n" + body)).startsWith("HTTP/1.1 200 ");
    }

    @Test
    void onlyTheConfiguredOriginMayChangeAnything() throws IOException {
        for (String allowed : List.of("https://dashboard", "*")) {
            server.reconfigure(new RestConfig(
                    config.listen(),
                    config.connect(),
                    config.accessRules(),
                    config.tls(),
                    new RestConfig.Headers(
                            Map.of("Access-Control-Allow-Origin", allowed),
                            Map.of(),
                            config.headers().tokens()),
                    config.outgoing(),
                    config.threads(),
                    config.backlog(),
                    Optional.empty(),
                    config.administration()));
            String request = "POST /sigterm HTTP/1.1\r\nConnection: close\r\nOrigin: %s\r\n\r\n";
            assertThat(raw(request.formatted("https://attacker"))).startsWith("HTTP/1.1 403 ");
            assertThat(raw(request.formatted("https://dashboard")))
                    .startsWith(allowed.equals("*") ? "HTTP/1.1 403 " : "HTTP/1.1 202 ");
        }
    }

    @Test
    void streamsAndSlowReadersDoNotDisplaceHealthChecks() throws IOException {
        List<Socket> attack = new ArrayList<>();
        try (Socket balancer = connect()) {
            for (int i = 0; i < OpenConnections.OPEN_MAX + 150; i++) {
                Socket socket = new Socket();
                attack.add(socket);
                socket.setReceiveBufferSize(1);
                socket.bind(new java.net.InetSocketAddress("127.0.0.77", 0));
                socket.connect(balancer.getRemoteSocketAddress());
                boolean stream = i < RegentApi.TOPOLOGY_LISTENERS_MAX;
                String request = "GET " + (stream ? Route.TOPOLOGY.path : "/metrics") + " HTTP/1.1\r\n\r\n";
                socket.getOutputStream().write(request.repeat(stream ? 1 : 20).getBytes(StandardCharsets.US_ASCII));
                assertThat(socket.getInputStream().read()).isPositive();
            }
            for (int i = 0; i < 40; i++) {
                assertThat(send("GET /health")).startsWith("HTTP/1.1 200 ");
            }
            balancer.getOutputStream().write("OPTIONS /health HTTP/1.0\r\n\r\n".getBytes(StandardCharsets.US_ASCII));
            assertThat(balancer.getInputStream())
                    .asString(StandardCharsets.UTF_8)
                    .startsWith("HTTP/1.1 200 ");
        } finally {
            for (Socket socket : attack) {
                socket.close();
            }
        }
    }

    @Test
    void rejectedLoginsAreLoggedWithARateLimit() throws IOException {
        server.reconfigure(RestFixture.config(
                "127.0.0.1", 0, RestFixture.accessRules(Optional.of("a:b"), false), Optional.empty()));
        try (LogCapture log = new LogCapture()) {
            for (int i = 0; i < 100; i++) {
                assertThat(send("POST /restart")).startsWith("HTTP/1.1 401 ");
            }
            assertThat(log.lines()).filteredOn(line -> line.contains(" 401 ")).hasSizeBetween(1, 20);
        }
    }

    /**
     * A path such as {@code //health} must work, because some clients join {@code http://host:8008/} and
     * {@code /health} without removing a slash.
     */
    @Test
    void collapsesLeadingSlashes() throws IOException {
        assertThat(send("HEAD //health")).startsWith("HTTP/1.1 200 ");
        assertThat(send("HEAD ///health")).startsWith("HTTP/1.1 200 ");
    }

    /**
     * When the REST server is reconfigured, it closes its port and binds it again. This must succeed although connected
     * clients and the acceptor thread keep the port in use briefly after it is closed.
     */
    @Test
    void rebindsToTheSamePort() throws IOException {
        int port = server.port();
        for (int attempt = 1; attempt <= 200; attempt++) {
            try (Socket client = connect()) {
                assertThat(server.reconfigure(listening(port, 50 + attempt)))
                        .as("attempt %d with client %s", attempt, client)
                        .isTrue();
            }
            assertThat(send("HEAD /health")).startsWith("HTTP/1.1 200 ");
        }
    }

    /**
     * When the REST server is reconfigured, it closes its port and must wait until it can bind the port again. A test
     * thread grabs the port for 2.5 s in between, which simulates an acceptor thread that is slow to release it on a
     * busy machine.
     */
    @Test
    void waitsUntilItsPortIsFreeAgain() throws Exception {
        int port = server.port();
        AtomicBoolean held = new AtomicBoolean();
        Thread holder = new Thread(() -> {
            while (!held.get()) {
                try (ServerSocket socket = new ServerSocket(port, 1, InetAddress.getLoopbackAddress())) {
                    held.set(socket.isBound());
                    Thread.sleep(2_500);
                } catch (IOException | InterruptedException stillOpen) {
                    Thread.onSpinWait();
                }
            }
        });
        holder.start();
        for (int attempt = 1; !held.get(); attempt++) {
            assertThat(server.reconfigure(listening(port, 50 + attempt))).isTrue();
        }
        assertThat(send("GET /health")).startsWith("HTTP/1.1 200 ");
        holder.join();
    }

    private RestConfig listening(int port, int backlog) {
        return new RestConfig(
                new HostPort(config.listen().host(), port),
                config.connect(),
                config.accessRules(),
                config.tls(),
                config.headers(),
                config.outgoing(),
                config.threads(),
                backlog,
                Optional.empty(),
                config.administration());
    }

    @Test
    void responsesCarryTheConfiguredHeaders() throws IOException {
        assertThat(send("GET /patroni"))
                .contains("Server: Patroni/4.")
                .contains("X-Own: yes")
                .doesNotContain("X-Safe")
                .contains("Content-Type: application/json");
        assertThat(send("GET /metrics")).contains("Content-Type: text/plain").contains("patroni_primary{");
    }

    @Test
    void longHeadersAndPathsAreRefused() throws IOException {
        assertThat(send("GET /" + "x".repeat(10_000))).startsWith("HTTP/1.1 414 ");
        assertThat(send("GET / HTTP/1.1\r\nX-Long: " + "x".repeat(10_000))).startsWith("HTTP/1.1 4");
    }

    /** The server must disconnect a client that sends one byte every 10 ms and never completes its request. */
    @Test
    void aSlowClientIsDisconnected() throws Exception {
        server.close();
        server = RestServer.start(config, fixture.api(config), Duration.ofMillis(500));
        for (String begin : List.of(
                "GET / HTTP/1.1\r\nX-Slow: ",
                "POST /switchover HTTP/1.1\r\nHost: x\r\nContent-Length: 60000\r\n\r\n{")) {
            try (Socket socket = connect()) {
                socket.getOutputStream().write(begin.getBytes(StandardCharsets.US_ASCII));
                assertThat(writesUntilRefused(socket)).as(begin).isLessThan(2_000);
            }
        }
        // Check that the server still answers normal requests. Retry, because on a busy machine even those may exceed
        // the 500 ms read timeout.
        while (!isHealthy()) {
            Thread.sleep(10);
        }
    }

    private boolean isHealthy() {
        try {
            return send("GET /health").startsWith("HTTP/1.1 200 ");
        } catch (IOException cutOff) {
            return false;
        }
    }

    private static int writesUntilRefused(Socket socket) throws InterruptedException {
        for (int i = 0; i < 5_000; i++) {
            try {
                socket.getOutputStream().write('x');
                Thread.sleep(10);
            } catch (IOException cutOff) {
                return i;
            }
        }
        return Integer.MAX_VALUE;
    }

    @Test
    void movesToANewAddressOnlyIfItCanBind() throws IOException {
        int before = server.port();
        try (Socket taken = new Socket()) {
            taken.bind(new java.net.InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
            RestConfig other =
                    RestFixture.config("127.0.0.1", taken.getLocalPort(), config.accessRules(), Optional.empty());
            assertThat(server.reconfigure(other)).isFalse();
            assertThat(send("GET /health")).startsWith("HTTP/1.1 200 ");
        }
        RestConfig next = RestFixture.config("localhost", 0, config.accessRules(), Optional.empty());
        assertThat(server.reconfigure(next)).isTrue();
        assertThat(server.port()).isNotEqualTo(before);
        assertThat(send("GET /health")).startsWith("HTTP/1.1 200 ");
    }
}
