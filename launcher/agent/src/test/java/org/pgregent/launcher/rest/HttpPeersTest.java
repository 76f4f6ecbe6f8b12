package org.pgregent.launcher.rest;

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
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.Peers.Peer;
import org.pgregent.launcher.Logged;
import org.pgregent.launcher.config.RestConfig;

class HttpPeersTest {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    /**
     * If a member hangs, the test waits for this whole time. So it is only as long as a busy machine needs for the others'
     * answers.
     */
    private static final Duration TIMEOUT_OF_WHO_HANGS = Duration.ofSeconds(8);

    private final CountDownLatch testIsOver = new CountDownLatch(1);
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private HttpPeers peers;
    private HttpServer server;

    @BeforeEach
    void startServer() throws IOException {
        peers = new HttpPeers(Served.config("127.0.0.1", 1, Served.rights(Optional.empty(), false), Optional.empty())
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

    private List<PeerAnswer> ask(Peer... whom) throws InterruptedException, ExecutionException, TimeoutException {
        return ask(TIMEOUT, whom);
    }

    private List<PeerAnswer> ask(Duration timeout, Peer... whom)
            throws InterruptedException, ExecutionException, TimeoutException {
        CompletableFuture<List<PeerAnswer>> answers = new CompletableFuture<>();
        peers.ask(List.of(whom), timeout, answers::complete);
        return answers.get(timeout.toSeconds() + 60, TimeUnit.SECONDS);
    }

    private Peer peer(String name, String path) {
        return new Peer(
                new NodeName(name), "http://127.0.0.1:" + server.getAddress().getPort() + path);
    }

    @Test
    void understandsPrimaryAndReplicaWhateverTheStatus()
            throws InterruptedException, ExecutionException, TimeoutException {
        List<PeerAnswer> answers;
        try (Logged logged = new Logged()) {
            answers = ask(
                    peer("n0", "/n0"), peer("n1", "/n1"), new Peer(new NodeName("c"), "http://127.0.0.1:1/patroni"));
            assertThat(logged.lines())
                    .as("what tools look for")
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

    /** The address comes from the store, and another machine may have it by now. */
    @Test
    void noPasswordGoesToTheAddressOfADeadMember() throws Exception {
        List<String> shown = new CopyOnWriteArrayList<>();
        for (String path : List.of("/patroni", "/liveness")) {
            server.createContext(path, exchange -> {
                shown.add(exchange.getRequestMethod()
                        + exchange.getRequestHeaders().get("Authorization"));
                exchange.sendResponseHeaders(200, -1);
                exchange.close();
            });
        }
        RestConfig config =
                Served.config("127.0.0.1", 1, Served.rights(Optional.of("admin:secret"), false), Optional.empty());
        peers = new HttpPeers(config.outgoing());

        ask(peer("n0", "/patroni"));
        peers.isThere(peer("n0", "/patroni").apiUrl());

        assertThat(shown).containsExactly("GETnull", "GETnull");
    }

    /** The JDK's HTTP client refuses this name like {@code pg_1}, but it needs no name server. */
    @Test
    void asksMembersWhoseNameTheClientOfTheJdkRefuses()
            throws InterruptedException, ExecutionException, TimeoutException {
        String url = "http://127.1:" + server.getAddress().getPort() + "/n1";
        assertThat(URI.create(url).getHost()).isNull();

        List<PeerAnswer> answers = ask(
                new Peer(new NodeName("n1"), url), new Peer(new NodeName("n2"), "http://no_such-.invalid:1/patroni"));

        assertThat(answers).extracting(PeerAnswer::reachable).containsExactly(true, false);
        assertThat(peers.isThere(url)).isTrue();
        assertThat(peers.isThere("http://no_such-.invalid:1/patroni")).isFalse();
    }

    @Test
    void noPositionNonsenseRedirectsAndOthersDocumentsAreNoAnswers()
            throws InterruptedException, ExecutionException, TimeoutException {
        List<PeerAnswer> answers = ask(
                peer("a", "/down"),
                peer("b", "/nonsense"),
                peer("n1", "/moved"),
                peer("n2", "/n1"),
                new Peer(new NodeName("c"), "http://127.0.0.1:1/patroni"),
                new Peer(new NodeName("d"), "not an address"));

        assertThat(answers).extracting(PeerAnswer::reachable).containsOnly(false);
        assertThat(answers)
                .as("only one says that its PostgreSQL is down")
                .extracting(PeerAnswer::down)
                .containsExactly(true, false, false, false, false, false);
        assertThat(answers).extracting(a -> a.name().value()).containsExactly("a", "b", "n1", "n2", "c", "d");
    }

    @Test
    void aPeerThatHangsInTheMiddleDoesNotHoldUpTheOthers()
            throws InterruptedException, ExecutionException, TimeoutException {
        List<PeerAnswer> answers = ask(TIMEOUT_OF_WHO_HANGS, peer("n1", "/n1"), peer("h", "/hangs"));

        assertThat(answers).extracting(PeerAnswer::reachable).containsExactly(true, false);
    }

    /** A program that has taken over a member's address could otherwise fill the memory of all agents. */
    @Test
    void theSizeOfAnAnswerIsLimited() throws InterruptedException, ExecutionException, TimeoutException {
        assertThat(ask(peer("n0", "/long"), peer("n1", "/n1")))
                .extracting(PeerAnswer::reachable)
                .containsExactly(false, true);
    }

    @Test
    void anEmptyListOfPeersIsAnsweredAtOnce() throws InterruptedException, ExecutionException, TimeoutException {
        assertThat(ask()).isEmpty();
    }
}
