package org.pgregent.rest;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assumptions.assumeThat;

import java.io.IOException;
import java.lang.reflect.Proxy;
import java.net.Inet4Address;
import java.net.InetAddress;
import java.net.NetworkInterface;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.pgregent.config.LogCapture;
import org.pgregent.config.RestConfig;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.cluster.Json;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.testkit.MemoryDcs;

/** Tests the modifying REST endpoints over real HTTP, with an in-memory DCS. */
class RestServerTest {

    private static final Duration TIMEOUT = Duration.ofSeconds(1);
    private static final String START = "{\"loop_wait\": 1, \"maximum_lag_on_failover\":"
            + " 1048576, \"postgresql\": {\"parameters\": {\"max_connections\": 50,"
            + " \"wal_keep_size\": \"64MB\"}, \"use_pg_rewind\": true}, \"retry_timeout\": 3, \"ttl\": 20}";

    private RestFixture fixture;
    private ClusterLayout layout;
    private MemoryDcs dcs;
    private AtomicInteger wakes;
    private final HttpClient http = HttpClient.newHttpClient();
    private Optional<RestServer> server = Optional.empty();

    @BeforeEach
    void setUpCluster() throws IOException, DcsException {
        fixture = new RestFixture();
        layout = fixture.layout;
        dcs = fixture.dcs;
        wakes = fixture.wakes;
        store(layout.config(), START);
    }

    @AfterEach
    void close() {
        server.ifPresent(RestServer::close);
    }

    private void store(String key, String value) throws DcsException {
        fixture.store(key, value);
    }

    private String stored(String key) throws DcsException {
        return dcs.readAll(layout.base(), TIMEOUT)
                .get(key)
                .map(entry -> entry.text())
                .orElse("");
    }

    /**
     * Starts the REST server and returns its port.
     *
     * @param dcs the DCS that modifying requests use
     */
    private int start(String host, Optional<String> credentials, boolean allowAll, Dcs dcs) throws IOException {
        RestConfig config =
                RestFixture.config(host, 0, RestFixture.accessRules(credentials, allowAll), Optional.empty());
        RestServer started = RestServer.start(config, fixture.api(config, dcs));
        server = Optional.of(started);
        return started.port();
    }

    @Test
    void idleConnectionsDoNotBlockARequest() throws Exception {
        RestConfig config =
                RestFixture.config("127.0.0.1", 0, RestFixture.accessRules(Optional.empty(), false), Optional.empty());
        server = Optional.of(RestServer.start(config, fixture.api(config, dcs), Duration.ofHours(1)));
        int port = server.get().port();
        List<Socket> idle = new ArrayList<>();
        try {
            while (idle.size() < 520) {
                idle.add(new Socket(InetAddress.getLoopbackAddress(), port));
            }
            assertThat(send("127.0.0.1", port, "GET /config", "").statusCode()).isEqualTo(200);

            // The server must have answered without closing all idle connections: one of the newer ones is still open,
            // so reading from it times out.
            Socket recent = idle.get(450);
            recent.setSoTimeout(200);
            assertThatThrownBy(() -> recent.getInputStream().read()).isInstanceOf(SocketTimeoutException.class);
        } finally {
            for (Socket socket : idle) {
                socket.close();
            }
        }
    }

    private int start() throws IOException {
        return start("127.0.0.1", Optional.empty(), false, dcs);
    }

    private HttpResponse<String> send(String host, int port, String request, String body, String... headers)
            throws IOException, InterruptedException {
        String[] parts = request.split(" ");
        HttpRequest.Builder builder = HttpRequest.newBuilder(URI.create("http://" + host + ":" + port + parts[1]))
                .timeout(Duration.ofSeconds(60))
                .method(parts[0], body.isEmpty() ? BodyPublishers.noBody() : BodyPublishers.ofString(body));
        if (headers.length > 0) {
            builder.headers(headers);
        }
        return http.send(builder.build(), BodyHandlers.ofString());
    }

    private String answer(int port, String request, String body) throws IOException, InterruptedException {
        HttpResponse<String> response = send("127.0.0.1", port, request, body);
        return response.statusCode() + " " + response.body();
    }

    private int status(int port, String request, String body) throws IOException, InterruptedException {
        return send("127.0.0.1", port, request, body).statusCode();
    }

    private static List<Map<?, ?>> captured(String file) throws IOException {
        return ((List<?>) Json.object(Captured.text(file)).orElseThrow().get("replies"))
                .stream().<Map<?, ?>>map(reply -> (Map<?, ?>) reply).toList();
    }

    @Test
    void theStartLogsPatronisLine() throws Exception {
        try (LogCapture log = new LogCapture()) {
            start();
            assertThat(log.lines()).contains("REST API thread_pool_size = 5");
        }
    }

    @Test
    void patchResponsesMatchPatronis() throws Exception {
        int port = start();
        int expectedWakes = 0;
        for (Map<?, ?> reply : captured("replies-config.json")) {
            String request = reply.get("request").toString();
            HttpResponse<String> response =
                    send("127.0.0.1", port, "PATCH /config", request.substring(request.indexOf('{')));

            assertThat(response.statusCode()).as(request).isEqualTo(reply.get("status"));
            assertThat(response.body()).as(request).isEqualTo(reply.get("body"));
            assertThat(response.headers().firstValue("Content-Type")).hasValue("application/json");
            assertThat(response.headers().firstValue("X-Own")).hasValue("yes");
            assertThat(Json.object(stored(layout.config()))).isEqualTo(Json.object(response.body()));
            assertThat(answer(port, "GET /config", "")).isEqualTo("200 " + response.body());
            assertThat(wakes).as(request).hasValue(++expectedWakes);
        }
        assertThat(expectedWakes).isGreaterThanOrEqualTo(6);
    }

    /**
     * The response to GET /config is cached for one second. Otherwise anyone could put load on the DCS: the endpoint
     * needs no authentication, and with ZooKeeper each read causes a commit.
     */
    @Test
    void cachesDcsReadsForOneSecondUnlessChangedThroughTheApi() throws Exception {
        fixture.clock.stoppedAt = Optional.of(1L);
        int port = start();
        assertThat(answer(port, "GET /config", "")).contains("\"ttl\": 20");
        store(layout.config(), "{\"ttl\": 30}");
        assertThat(answer(port, "GET /config", "")).contains("\"ttl\": 20");
        fixture.clock.stoppedAt = Optional.of(1L + Duration.ofSeconds(1).toNanos());
        assertThat(answer(port, "GET /config", "")).contains("\"ttl\": 30");
        assertThat(status(port, "PATCH /config", "{\"ttl\": 40}")).isEqualTo(200);
        assertThat(answer(port, "GET /config", "")).contains("\"ttl\": 40");
    }

    @Test
    void theConfigurationIsReplaced() throws Exception {
        int port = start();
        assertThat(answer(port, "PUT /config", "{\"ttl\":25,\"own\":null}"))
                .isEqualTo("200 {\"ttl\": 25, \"own\": null}");
        assertThat(Json.object(stored(layout.config())).orElseThrow()).containsEntry("ttl", 25);
        assertThat(wakes).hasValue(0);
        dcs.delete(layout.config(), Expect.anything(), TIMEOUT);
        assertThat(status(port, "GET /config", "")).isEqualTo(502);
        assertThat(status(port, "PATCH /config", "{\"ttl\": 20}")).isEqualTo(503);
        assertThat(answer(port, "PUT /config", "{\"ttl\": 20}")).isEqualTo("200 {\"ttl\": 20}");
        assertThat(answer(port, "GET /config", "")).isEqualTo("200 {\"ttl\": 20}");
    }

    @Test
    void aConcurrentChangeIsKept() throws Exception {
        Dcs concurrentWriter = beforeWriting(() -> store(layout.config(), "{\"ttl\": 40}"));
        assertThat(status(
                        start("127.0.0.1", Optional.empty(), false, concurrentWriter),
                        "PATCH /config",
                        "{\"ttl\": 50}"))
                .isEqualTo(409);
        assertThat(stored(layout.config())).isEqualTo("{\"ttl\": 40}");
    }

    @Test
    void reportsDcsFailures() throws Exception {
        Dcs gone = beforeWriting(() -> {
            throw new DcsUnavailableException("gone");
        });
        int port = start("127.0.0.1", Optional.empty(), false, gone);
        assertThat(status(port, "PATCH /config", "{\"ttl\": 50}")).isEqualTo(503);
        assertThat(status(port, "PUT /config", "{\"ttl\": 50}")).isEqualTo(502);
        assertThat(answer(port, "POST /switchover", "{\"leader\": \"n0\", \"scheduled_at\": \"2037-01-01T00:00Z\"}"))
                .isEqualTo("503 failed to write failover key into DCS");
    }

    /** An action that runs before each DCS write. */
    private interface BeforeWrite {
        void run() throws DcsException;
    }

    private Dcs beforeWriting(BeforeWrite hook) {
        return (Dcs) Proxy.newProxyInstance(
                Dcs.class.getClassLoader(), new Class<?>[] {Dcs.class}, (proxy, method, arguments) -> {
                    if (method.getName().equals("put")) {
                        hook.run();
                    }
                    return method.invoke(dcs, arguments);
                });
    }

    /**
     * Replays switchover and failover requests captured from Patroni and expects the same responses. POSTs that
     * succeeded in Patroni are skipped, because this test has no running member that could be promoted.
     */
    @Test
    void rejectsSwitchoversAndFailoversLikePatroni() throws Exception {
        int port = start();
        int compared = 0;
        for (Map<?, ?> reply : captured("replies-switchover.json")) {
            String request = reply.get("request").toString();
            if (reply.get("status").equals(200) && request.startsWith("POST")) {
                continue;
            }
            int brace = request.indexOf('{');
            String[] parts = request.split(" ", 3);
            HttpResponse<String> response =
                    send("127.0.0.1", port, parts[0] + " " + parts[1], brace < 0 ? "" : request.substring(brace));
            // Patroni answered 411 because the captured POST had no Content-Length. Java's HTTP client always sends
            // Content-Length: 0 for an empty POST, so expect 400 here. Another test covers the missing header.
            if (reply.get("status").equals(411)) {
                assertThat(response.statusCode()).isEqualTo(400);
                continue;
            }
            assertThat(response.statusCode() + " " + response.body())
                    .as(request)
                    .isEqualTo(reply.get("status") + " " + reply.get("body"));
            compared++;
        }
        assertThat(compared).isGreaterThanOrEqualTo(11);
        assertThat(answer(port, "POST /switchover", "{\"leader\": \"n0\", \"candidate\": \"n1\"}"))
                .isEqualTo("412 switchover is not possible: no good candidates have been found");
        assertThat(answer(port, "POST /failover", "{\"candidate\": \"n1\"}"))
                .isEqualTo("412 failover is not possible: no good candidates have been found");
    }

    @Test
    void aBodyMustBeAnObjectAndNotTooLong() throws Exception {
        int port = start();
        for (String request : List.of("PATCH /config", "PUT /config", "POST /switchover", "POST /failover")) {
            for (String body :
                    List.of("{}", "[]", "[{}]", "null", "5", "\"x\"", "not json", "{\"ttl\":", "{\"a\":NaN}")) {
                assertThat(status(port, request, body)).as(request + body).isEqualTo(400);
            }
            assertThat(status(port, request, "{\"a\": \"" + "x".repeat(70_000) + "\"}"))
                    .as(request)
                    .isEqualTo(413);
            assertThat(sendWithoutContentLength(port, request)).as(request).startsWith("HTTP/1.1 411 ");
        }
        assertThat(stored(layout.config())).isEqualTo(START);
        assertThat(stored(layout.failover())).isEmpty();
        assertThat(wakes).hasValue(0);
    }

    private static String sendWithoutContentLength(int port, String request) throws IOException {
        try (Socket socket = new Socket(InetAddress.getLoopbackAddress(), port)) {
            socket.getOutputStream()
                    .write((request + " HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
                            .getBytes(StandardCharsets.US_ASCII));
            return new String(socket.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        }
    }

    private static String[] basic(String userAndPassword) {
        return new String[] {
            "Authorization",
            "Basic " + Base64.getEncoder().encodeToString(userAndPassword.getBytes(StandardCharsets.UTF_8))
        };
    }

    @Test
    void changingTheConfigurationNeedsTheConfiguredPassword() throws Exception {
        int port = start("127.0.0.1", Optional.of("admin:geheim"), true, dcs);
        for (String request : List.of("PATCH /config", "PUT /config", "POST /switchover", "POST /failover")) {
            HttpResponse<String> none = send("127.0.0.1", port, request, "{\"ttl\": 40}");
            assertThat(none.statusCode() + " " + none.body()).isEqualTo("401 no auth header received");
            assertThat(none.headers().firstValue("WWW-Authenticate")).hasValue("Basic realm=\"Patroni\"");
            HttpResponse<String> wrong = send("127.0.0.1", port, request, "{\"ttl\": 40}", basic("admin:x"));
            assertThat(wrong.statusCode() + " " + wrong.body()).isEqualTo("401 not authenticated");
        }
        assertThat(stored(layout.config())).isEqualTo(START);
        assertThat(send("127.0.0.1", port, "GET /config", "").statusCode()).isEqualTo(200);
        assertThat(send("127.0.0.1", port, "PATCH /config", "{\"ttl\": 40}", basic("admin:geheim"))
                        .statusCode())
                .isEqualTo(200);
        assertThat(stored(layout.config())).contains("40");
    }

    /**
     * A client whose address is neither loopback nor a member's may read but gets 403 for changes, even if it claims a
     * loopback address in a header such as X-Forwarded-For.
     */
    @Test
    void aNonMemberCanReadButNotChange() throws Exception {
        Optional<String> own = ownAddress();
        assumeThat(own).as("an address of this machine that is not loopback").isPresent();
        int port = start("0.0.0.0", Optional.empty(), false, dcs);
        String[] spoofed = {"X-Forwarded-For", "127.0.0.1", "Forwarded", "for=127.0.0.1", "X-Real-IP", "::1"};
        for (String request :
                List.of("PATCH /config", "PUT /config", "POST /switchover", "POST /failover", "DELETE /switchover")) {
            for (String[] headers : List.of(new String[0], spoofed, basic("a:b"))) {
                HttpResponse<String> response =
                        send(own.get(), port, request, "{\"leader\": \"n0\", \"ttl\": 40}", headers);
                assertThat(response.statusCode() + " " + response.body())
                        .as(request)
                        .isEqualTo("403 Access is denied");
            }
        }
        assertThat(stored(layout.config())).isEqualTo(START);
        assertThat(stored(layout.failover())).isEmpty();
        assertThat(send(own.get(), port, "GET /config", "").body()).isEqualTo(START);
        assertThat(answer(port, "PATCH /config", "{\"ttl\": 40}")).startsWith("200 ");
    }

    private static Optional<String> ownAddress() throws IOException {
        return Collections.list(NetworkInterface.getNetworkInterfaces()).stream()
                .flatMap(each -> Collections.list(each.getInetAddresses()).stream())
                .filter(address -> address instanceof Inet4Address && !address.isLoopbackAddress())
                .map(InetAddress::getHostAddress)
                .findFirst();
    }
}
