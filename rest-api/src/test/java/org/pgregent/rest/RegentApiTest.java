package org.pgregent.rest;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeSet;
import java.util.function.BooleanSupplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.config.RestConfig;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.ClusterView;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.operations.health.Cycles;

/** Tests the endpoints under {@code /regent} and the {@code pgregent_*} metrics. */
@Timeout(120)
class RegentApiTest {

    private FakeClusterOperations operations;
    private RestFixture fixture;
    private RestApi api;
    private RestServer server;

    @BeforeEach
    void startServerAndPublishACycle() throws IOException, DcsException {
        operations = new FakeClusterOperations("01-three-nodes-store.json");
        fixture = new RestFixture();
        RestConfig config =
                RestFixture.config("127.0.0.1", 0, RestFixture.accessRules(Optional.empty(), false), Optional.empty());
        api = fixture.api(config);
        server = RestServer.start(config, api);
        publishCycle(0);
    }

    @AfterEach
    void stop() {
        server.close();
    }

    private void publishCycle(int millis) {
        ClusterView cluster = operations.read().orElseThrow();
        fixture.publishCycle(Cycles.at(millis, "n0", cluster, Statuses.primary().postgres(), Optional.empty()));
    }

    private String get(String path) throws IOException, InterruptedException {
        return HttpClient.newHttpClient()
                .send(
                        HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + server.port() + path))
                                .build(),
                        BodyHandlers.ofString())
                .body();
    }

    private static List<?> list(Object value) {
        return (List<?>) value;
    }

    @Test
    void aDecisionIsExplained() throws Exception {
        operations.set("members/n2", "{\"state\": \"stopped\", \"role\": \"replica\"}");
        publishCycle(100);
        Map<String, Object> explained = Json.object(get("/regent/explain")).orElseThrow();

        assertThat((Map<?, ?>) explained.get("decision"))
                .extracting("because", "rule")
                .containsExactly("no action", "rule");
        assertThat((Map<?, ?>) explained.get("inputs"))
                .extracting("leader", "pause")
                .containsExactly("n0", false);
        assertThat(explained.get("lease_remaining_seconds")).hasToString("0.0");
        assertThat(list(explained.get("candidates")))
                .extracting(member -> ((Map<?, ?>) member).get("eligible") + ": " + ((Map<?, ?>) member).get("because"))
                .containsExactly(
                        "false: it is the leader",
                        "true: it has all WAL up to the leader's last published position",
                        "false: its PostgreSQL is stopped");
        assertThat(list(Json.object(get("/regent/decisions")).orElseThrow().get("decisions")))
                .hasSize(1);
        assertThat(get("/regent/nonsense")).contains("/regent/explain");
    }

    @Test
    void onlyABrowserIsSentToTheStatusPage() throws Exception {
        HttpRequest.Builder root = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + server.port() + "/"))
                .header("Accept", "text/html, image/gif, image/jpeg, */*; q=0.2");
        HttpClient client = HttpClient.newBuilder()
                .followRedirects(HttpClient.Redirect.NORMAL)
                .build();

        assertThat(client.send(root.build(), BodyHandlers.ofString()).body()).contains("\"role\"");
        var page = client.send(root.header("Upgrade-Insecure-Requests", "1").build(), BodyHandlers.ofString());
        assertThat(page.uri()).hasPath("/regent/");
        assertThat(page.body()).startsWith("<!DOCTYPE html>");
        assertThat(page.headers().firstValue("Content-Security-Policy")).isPresent();
    }

    @Test
    void theDataOfTheStatusPageIsClosedToOtherHosts() throws Exception {
        Caller stranger = new Caller(InetAddress.getByName("192.0.2.1"), Optional.empty(), false);
        for (String path : List.of(Route.HEALTH.path, Route.PAGE_DATA.path)) {
            assertThat(api.answer("GET", path, Map.of(), stranger).status())
                    .as(path)
                    .isEqualTo(403);
        }
        assertThat(api.answer("GET", Route.PAGE_DATA.path, Map.of(), stranger).body())
                .contains("restapi.authentication");
    }

    private Socket listen() throws IOException {
        return listen(Route.EVENTS.path);
    }

    private Socket listen(String path) throws IOException {
        return listen(path, InetAddress.getLoopbackAddress());
    }

    private Socket listen(String path, InetAddress from) throws IOException {
        Socket socket = new Socket(InetAddress.getLoopbackAddress(), server.port(), from, 0);
        socket.getOutputStream()
                .write(("GET " + path + " HTTP/1.1\r\nHost: x\r\n\r\n").getBytes(StandardCharsets.UTF_8));
        return socket;
    }

    private static String readUntil(BufferedReader events, String start) throws IOException {
        String line = events.readLine();
        while (!line.startsWith(start)) {
            line = events.readLine();
        }
        return line;
    }

    private static void await(BooleanSupplier condition) throws InterruptedException {
        for (int i = 0; i < 6_000 && !condition.getAsBoolean(); i++) {
            Thread.sleep(10);
        }
        assertThat(condition.getAsBoolean()).isTrue();
    }

    @Test
    void streamsChangesImmediately() throws Exception {
        try (Socket socket = listen();
                BufferedReader events =
                        new BufferedReader(new InputStreamReader(socket.getInputStream(), StandardCharsets.UTF_8))) {
            assertThat(readUntil(events, "HTTP/")).contains("200");
            assertThat(readUntil(events, "Content-Type")).endsWith("text/event-stream");
            readUntil(events, "event: node");
            assertThat(readUntil(events, "data: ")).contains("\"role\": \"primary\"");
            readUntil(events, "event: cluster");
            assertThat(readUntil(events, "data: ")).contains("\"leader\": \"n0\"");
            publishCycle(100);
            operations.set("leader", "n1");
            publishCycle(200);
            // Of the two HA cycles published above, the first changed nothing and must send no event. The next event
            // must therefore be the leader change to n1.
            readUntil(events, "event: ");
            assertThat(readUntil(events, "data: ")).contains("\"leader\": \"n1\"");
        }
    }

    @Test
    void theTopologyStreamReportsAddressesAndTheLeader() throws Exception {
        try (Socket socket = listen(Route.TOPOLOGY.path);
                BufferedReader events =
                        new BufferedReader(new InputStreamReader(socket.getInputStream(), StandardCharsets.UTF_8))) {
            assertThat(readUntil(events, "data: "))
                    .contains("\"name\": \"n0\", \"role\": \"leader\"", "\"port\"", "\"draining\": false")
                    .doesNotContain("lsn", "postgres://");
            operations.set("leader", "n1");
            publishCycle(200);
            assertThat(readUntil(events, "data: ")).contains("\"name\": \"n1\", \"role\": \"leader\"");
        }
    }

    @Test
    void topologyStreamsLeaveConnectionsForOtherRequests() throws Exception {
        List<Socket> sockets = new ArrayList<>();
        try {
            for (int i = 1; i <= RegentApi.TOPOLOGY_LISTENERS_MAX; i++) {
                sockets.add(listen(Route.TOPOLOGY.path));
                assertThat(sockets.get(i - 1).getInputStream().read()).isPositive();
            }
            assertANewListenerDisplacesTheOldest(Route.TOPOLOGY.path, sockets);
            assertThat(get("/patroni")).contains("\"role\"");
        } finally {
            for (Socket socket : sockets) {
                socket.close();
            }
        }
    }

    private void assertANewListenerDisplacesTheOldest(String path, List<Socket> sockets) throws IOException {
        try (Socket sameSource = listen(path)) {
            assertThat(sameSource.getInputStream().readNBytes(12)).asString().isEqualTo("HTTP/1.1 503");
        }
        Socket newest = listen(path, InetAddress.getByName("127.0.0.2"));
        sockets.add(newest);
        assertThat(newest.getInputStream().readNBytes(12)).asString().isEqualTo("HTTP/1.1 200");
        sockets.get(0).getInputStream().transferTo(OutputStream.nullOutputStream());
    }

    @Test
    void theNumberOfEventStreamsIsLimited() throws Exception {
        List<Socket> sockets = new ArrayList<>();
        try {
            for (int i = 0; i < RegentApi.EVENT_LISTENERS_MAX; i++) {
                sockets.add(listen());
                assertThat(sockets.get(i).getInputStream().read()).isPositive();
            }
            await(() -> api.regentApi().events().listeners() == RegentApi.EVENT_LISTENERS_MAX);
            assertANewListenerDisplacesTheOldest(Route.EVENTS.path, sockets);
            assertThat(get("/metrics")).contains("pgregent_event_listeners{scope=\"bench\",name=\"n0\"} 32\n");
        } finally {
            for (Socket socket : sockets) {
                socket.close();
            }
        }
    }

    /**
     * The server must drop an event stream whose client never reads. The test publishes events until the socket buffers
     * are full and the stream's queue in the server overflows.
     */
    @Test
    void anEventStreamThatIsNotReadIsClosed() throws Exception {
        try (Socket stalled = listen()) {
            await(() -> api.regentApi().events().listeners() == 1);
            String payload = "x".repeat(1 << 20);
            for (int i = 0; i < 200; i++) {
                Map<String, String> event = Map.of("test", i + payload);
                api.regentApi().events().publish(() -> event);
            }
            await(() -> api.regentApi().events().listeners() == 0);
            assertThat(stalled.isClosed()).isFalse();
        }
    }

    /**
     * A query for a metric or a health check that does not exist returns nothing, so an alert on it would never fire.
     */
    @ParameterizedTest
    @ValueSource(
            strings = {
                "examples/monitoring/grafana-dashboard.json",
                "examples/monitoring/pgregent-alerts.yml",
                "docs/monitoring.md"
            })
    void monitoringUsesOnlyExportedMetrics(String file) throws Exception {
        String metrics = get("/metrics");
        TreeSet<String> known = new TreeSet<>();
        Matcher type = Pattern.compile("(?m)^# TYPE (\\w+) (\\w+)$").matcher(metrics);
        while (type.find()) {
            boolean summary = type.group(2).equals("summary");
            known.addAll(summary ? List.of(type.group(1) + "_sum", type.group(1) + "_count") : List.of(type.group(1)));
        }
        String text = Files.readString(Path.of("..", file));
        assertThat(matches("\\b((?:patroni|pgregent)_\\w+)", text)).isNotEmpty().isSubsetOf(known);
        assertThat(matches("(?:check[=!~]+\"|runbook.md#)([\\w|]+)", text))
                .isSubsetOf(matches("check=\"(\\w+)", metrics));
    }

    /** Returns the first group of each match, split into its alternatives. */
    private static List<String> matches(String regex, String text) {
        return Pattern.compile(regex)
                .matcher(text)
                .results()
                .flatMap(found -> Stream.of(found.group(1).split("\\|")))
                .toList();
    }
}
