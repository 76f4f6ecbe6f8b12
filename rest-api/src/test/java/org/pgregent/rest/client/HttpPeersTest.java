package org.pgregent.rest.client;

import static org.assertj.core.api.Assertions.assertThat;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.pgregent.config.LogCapture;
import org.pgregent.config.RestConfig;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.Peers.Peer;
import org.pgregent.rest.Captured;
import org.pgregent.rest.RestFixture;

class HttpPeersTest {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    /**
     * The request timeout for the test in which one member never finishes its response. It is short because the test
     * waits for it to elapse, but long enough for the healthy member on a busy machine.
     */
    private static final Duration HANGING_PEER_TIMEOUT = Duration.ofSeconds(8);

    private final CountDownLatch testIsOver = new CountDownLatch(1);
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private HttpPeers peers;
    private HttpServer server;

    @BeforeEach
    void startServer() throws IOException {
        peers = new HttpPeers(
                RestFixture.config("127.0.0.1", 1, RestFixture.accessRules(Optional.empty(), false), Optional.empty())
                        .outgoing());
        server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.setExecutor(threads);
        serve("/n0", Captured.text("01-three-nodes-n0-patroni.json"), 200);
        serve("/n1", Captured.text("01-three-nodes-n1-patroni.json"), 503);
        serve("/down", "{\"state\": \"stopped\", \"role\": \"replica\"}", 200);
        serve("/nonsense", "<html>", 200);
        serve("/long", Captured.text("01-three-nodes-n0-patroni.json") + " ".repeat(2 << 20), 200);
        server.createContext("/moved", exchange -> {
            exchange.getResponseHeaders().add("Location", "/n1");
            exchange.sendResponseHeaders(302, -1);
            exchange.close();
        });
        server.createContext("/hangs", exchange -> {
            exchange.sendResponseHeaders(200, 1000);
            exchange.getResponseBody().write('{');
            exchange.getResponseBody().flush();
            await(testIsOver);
        });
        server.start();
    }

    private static void await(CountDownLatch latch) {
        try {
            latch.await();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    @AfterEach
    void stopServer() {
        testIsOver.countDown();
        server.stop(0);
        threads.shutdownNow();
    }

    private void serve(String path, String body, int status) {
        server.createContext(path, exchange -> {
            byte[] bytes = body.getBytes(StandardCharsets.UTF_8);
            exchange.sendResponseHeaders(status, bytes.length);
            try (OutputStream out = exchange.getResponseBody()) {
                out.write(bytes);
            }
        });
    }

    private List<PeerAnswer> query(Peer... members) throws InterruptedException, ExecutionException, TimeoutException {
        return query(TIMEOUT, members);
    }

    private List<PeerAnswer> query(Duration timeout, Peer... members)
            throws InterruptedException, ExecutionException, TimeoutException {
        CompletableFuture<List<PeerAnswer>> answers = new CompletableFuture<>();
        peers.query(List.of(members), timeout, answers::complete);
        return answers.get(timeout.toSeconds() + 60, TimeUnit.SECONDS);
    }

    private Peer peer(String name, String path) {
        return new Peer(
                new NodeName(name), "http://127.0.0.1:" + server.getAddress().getPort() + path);
    }

    @Test
    void parsesPrimaryAndStandbyRegardlessOfHttpStatus()
            throws InterruptedException, ExecutionException, TimeoutException {
        List<PeerAnswer> answers;
        try (LogCapture logged = new LogCapture()) {
            answers = query(
                    peer("n0", "/n0"), peer("n1", "/n1"), new Peer(new NodeName("c"), "http://127.0.0.1:1/patroni"));
            assertThat(logged.lines())
                    .as("log lines that monitoring tools match")
                    .anyMatch(line -> line.startsWith("Got response from n0 http://127.0.0.1:") && line.endsWith("}"))
                    .anyMatch(line -> line.startsWith("Request failed to c: GET http://127.0.0.1:1/patroni ("));
        }

        assertThat(answers.get(0).writable()).isTrue();
        assertThat(answers.get(0).position()).contains(new Lsn(83886080));
        assertThat(answers.get(1).reachable()).isTrue();
        assertThat(answers.get(1).writable()).isFalse();
        assertThat(answers.get(1).position()).contains(new Lsn(83886080));
        assertThat(answers.get(1).timeline()).contains(new Timeline(1));
    }

    /**
     * GET requests to other members must not carry the REST API password, because a member's address in the DCS may be
     * stale and belong to another machine by now.
     */
    @Test
    void noPasswordGoesToTheAddressOfADeadMember() throws Exception {
        List<String> received = new CopyOnWriteArrayList<>();
        for (String path : List.of("/patroni", "/liveness")) {
            server.createContext(path, exchange -> {
                received.add(exchange.getRequestMethod()
                        + exchange.getRequestHeaders().get("Authorization"));
                exchange.sendResponseHeaders(200, -1);
                exchange.close();
            });
        }
        RestConfig config = RestFixture.config(
                "127.0.0.1", 1, RestFixture.accessRules(Optional.of("admin:secret"), false), Optional.empty());
        peers = new HttpPeers(config.outgoing());

        query(peer("n0", "/patroni"));
        peers.isListening(peer("n0", "/patroni").apiUrl());

        assertThat(received).containsExactly("GETnull", "GETnull");
    }

    /**
     * A member must be reachable even if the JDK's HTTP client rejects its host name, as it does {@code pg_1}. The test
     * uses {@code 127.1}, which the JDK rejects too but which resolves without DNS.
     */
    @Test
    void queriesMembersWhoseHostNameTheJdkClientRejects()
            throws InterruptedException, ExecutionException, TimeoutException {
        String url = "http://127.1:" + server.getAddress().getPort() + "/n1";
        assertThat(URI.create(url).getHost()).isNull();

        List<PeerAnswer> answers = query(
                new Peer(new NodeName("n1"), url), new Peer(new NodeName("n2"), "http://no_such-.invalid:1/patroni"));

        assertThat(answers).extracting(PeerAnswer::reachable).containsExactly(true, false);
        assertThat(peers.isListening(url)).isTrue();
        assertThat(peers.isListening("http://no_such-.invalid:1/patroni")).isFalse();
    }

    @Test
    void invalidResponsesCountAsUnreachable() throws InterruptedException, ExecutionException, TimeoutException {
        List<PeerAnswer> answers = query(
                peer("a", "/down"),
                peer("b", "/nonsense"),
                peer("n1", "/moved"),
                peer("n2", "/n1"),
                new Peer(new NodeName("c"), "http://127.0.0.1:1/patroni"),
                new Peer(new NodeName("d"), "not an address"));

        assertThat(answers).extracting(PeerAnswer::reachable).containsOnly(false);
        assertThat(answers)
                .as("only the first member reports PostgreSQL as down")
                .extracting(PeerAnswer::down)
                .containsExactly(true, false, false, false, false, false);
        assertThat(answers).extracting(a -> a.name().value()).containsExactly("a", "b", "n1", "n2", "c", "d");
    }

    @Test
    void aPeerThatHangsMidResponseDoesNotBlockTheOthers()
            throws InterruptedException, ExecutionException, TimeoutException {
        List<PeerAnswer> answers = query(HANGING_PEER_TIMEOUT, peer("n1", "/n1"), peer("h", "/hangs"));

        assertThat(answers).extracting(PeerAnswer::reachable).containsExactly(true, false);
    }

    /**
     * A member that sends an oversized response must count as unreachable. Without a size limit, a program that took
     * over a member's address could exhaust the memory of all agents.
     */
    @Test
    void theResponseSizeIsLimited() throws InterruptedException, ExecutionException, TimeoutException {
        assertThat(query(peer("n0", "/long"), peer("n1", "/n1")))
                .extracting(PeerAnswer::reachable)
                .containsExactly(false, true);
    }

    @Test
    void anEmptyListOfPeersIsAnsweredAtOnce() throws InterruptedException, ExecutionException, TimeoutException {
        assertThat(query()).isEmpty();
    }
}
