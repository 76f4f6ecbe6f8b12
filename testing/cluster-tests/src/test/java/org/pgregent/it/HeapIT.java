package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.regex.Pattern;
import javax.net.SocketFactory;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.dcs.etcd.EtcdServer;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.testkit.TestCertificates;
import org.pgregent.host.Jvm;
import org.pgregent.host.tls.ReloadingTls;
import org.pgregent.host.tls.TlsFiles;
import org.pgregent.launcher.demo.DemoNode;

/** Tests that the agent's heap of 96 MB is enough. An agent that runs out of it exits. */
@Tag("release")
@Tag("process")
@Tag("rest")
@Timeout(1200)
class HeapIT {

    private static final long MB = 1 << 20;
    private static final int CONNECTIONS = 500;
    private static final Duration TIMEOUT = ClusterHarness.WAIT_TIMEOUT;

    /** At the default loop_wait of 10 s, a day has 8,640 HA cycles. */
    private static final int CYCLES = 8_640;

    @Test
    void theHeapDoesNotGrowDuringADayOfCycles() throws Exception {
        try (EtcdServer etcd = EtcdServer.start();
                ClusterHarness harness = SyncSteps.inMode(
                                ClusterHarness.create("heap", 2, ClusterHarness.LONG_TTL), "on")
                        .withDcs("etcd3", etcd.section())
                        .started();
                Dcs dcs = DcsClients.of("etcd", "etcd3", etcd.section(), harness.cluster())) {
            runCycles(harness, dcs, 1000);
            List<Long> before = new ArrayList<>();
            for (DemoNode node : harness.nodes()) {
                before.add(liveHeap(harness, node));
            }

            runCycles(harness, dcs, 1000 + CYCLES);

            for (DemoNode node : harness.nodes()) {
                long first = before.remove(0);
                long last = liveHeap(harness, node);
                System.out.printf(
                        "MEASURED live heap: %d kB, and %d kB after %d cycles%n", first >> 10, last >> 10, CYCLES);
                assertThat(last).as("the live heap of " + node.name()).isLessThan(first + MB / 2);
            }
        }
    }

    /** Rewrites a key that the agents watch, which starts an HA cycle, until each has run that many. */
    private static void runCycles(ClusterHarness harness, Dcs dcs, int total) throws Exception {
        String base = "/service/" + harness.configuration(harness.leader()).get("scope");
        String key = base + "/initialize";
        byte[] value = dcs.readAll(base, TIMEOUT).entries().get(key).text().getBytes(StandardCharsets.UTF_8);
        for (DemoNode node : harness.nodes()) {
            while (number(
                            "pgregent_cycle_duration_seconds_count\\S*",
                            SwitchoverIT.request(node, "GET", "/metrics", ""))
                    < total) {
                for (int write = 0; write < 200; write++) {
                    dcs.put(key, value, Expect.anything(), Optional.empty(), TIMEOUT);
                    Thread.sleep(5);
                }
            }
        }
    }

    @Test
    void fiveHundredTlsClientsWithLargeHeadersDoNotExhaustTheHeap() throws Exception {
        ExecutorService clients = Executors.newFixedThreadPool(CONNECTIONS);
        Queue<Socket> sockets = new ConcurrentLinkedQueue<>();
        try (ClusterHarness harness =
                ClusterHarness.create("heap-tls", 1, ClusterHarness.LONG_TTL).started()) {
            DemoNode node = harness.leader();
            Optional<Long> postmaster = harness.postmasterPid(node);
            SocketFactory tls = enableTls(harness, node);
            harness.await("the REST API to use TLS", () -> isAnswered(tls, node, "/primary", sockets));

            Callable<Boolean> scrape = () -> isAnswered(tls, node, "/metrics", sockets);
            int answered = 0;
            for (Future<Boolean> answer : clients.invokeAll(Collections.nCopies(CONNECTIONS, scrape))) {
                answered += answer.get() ? 1 : 0;
            }
            // The agent closes the longest idle connections above 400, and those whose handshake takes too long. How
            // many that affects depends on the machine's speed, so these clients connect again, one at a time.
            for (int client = answered; client < CONNECTIONS; client++) {
                assertThat(scrape.call()).isTrue();
            }
            long heap = liveHeap(harness, node);

            System.out.printf("MEASURED live heap: %d kB; %d clients were answered at once%n", heap >> 10, answered);
            assertThat(heap).isLessThan(48 * MB);
            assertThat(isAnswered(tls, node, "/primary", sockets)).isTrue();
            assertThat(harness.postmasterPid(node)).isEqualTo(postmaster);
        } finally {
            clients.shutdownNow();
            for (Socket socket : sockets) {
                socket.close();
            }
        }
    }

    private static SocketFactory enableTls(ClusterHarness harness, DemoNode node) throws Exception {
        TestCertificates ca = TestCertificates.in(harness.cluster().directory().resolve("tls"));
        TestCertificates.Issued issued = ca.issue(node.name(), "IP:127.0.0.1");
        Files.setOwner(issued.key(), Files.getOwner(node.directory()));
        harness.edit(node, config -> {
            ClusterHarness.section(config, "restapi")
                    .putAll(Map.of(
                            "certfile",
                            issued.certificate().toString(),
                            "keyfile",
                            issued.key().toString()));
            return config;
        });
        harness.signalAgent(node, "HUP");
        return ReloadingTls.of(
                        new TlsFiles(Optional.of(ca.ca()), Optional.empty(), Optional.empty(), Optional.empty(), true))
                .context()
                .getSocketFactory();
    }

    /** Sends a request on a new connection, which is added to {@code open}. Returns whether the status is 200. */
    private static boolean isAnswered(SocketFactory tls, DemoNode node, String path, Queue<Socket> open) {
        try {
            Socket socket = tls.createSocket("127.0.0.1", node.restPort());
            open.add(socket);
            socket.setSoTimeout((int) TIMEOUT.toMillis());
            socket.getOutputStream()
                    .write("GET %s HTTP/1.1\r\nHost: 127.0.0.1\r\nCookie: %s\r\n\r\n"
                            .formatted(path, "x".repeat(7000))
                            .getBytes(StandardCharsets.UTF_8));
            return "HTTP/1.1 200 OK"
                    .equals(new BufferedReader(new InputStreamReader(socket.getInputStream(), StandardCharsets.UTF_8))
                            .readLine());
        } catch (IOException closed) {
            return false;
        }
    }

    /** Returns the bytes of the objects that survive a full garbage collection. */
    private static long liveHeap(ClusterHarness harness, DemoNode node) throws IOException {
        String pid = Long.toString(harness.cluster().agent(node).orElseThrow().pid());
        Process jcmd = new ProcessBuilder(Jvm.java().resolveSibling("jcmd").toString(), pid, "GC.class_histogram")
                .redirectErrorStream(true)
                .start();
        return number("Total +\\d+", new String(jcmd.getInputStream().readAllBytes(), StandardCharsets.UTF_8));
    }

    private static long number(String label, String text) {
        return Pattern.compile("(?m)^" + label + " +(\\d+)")
                .matcher(text)
                .results()
                .map(match -> Long.parseLong(match.group(1)))
                .findFirst()
                .orElseThrow(() -> new AssertionError("no line matches " + label + " in " + text));
    }
}
