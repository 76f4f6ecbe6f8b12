package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.core.cluster.Json;
import org.pgregent.dcs.testkit.TestCertificates;
import org.pgregent.host.tls.ReloadingTls;
import org.pgregent.host.tls.TlsFiles;
import org.pgregent.launcher.demo.DemoNode;

/**
 * Switches the REST API of running agents to TLS, then kills the leader. The remaining agents must query each other
 * over TLS for the leader election, and must report how long the failover took.
 */
@Tag("rest")
@Timeout(600)
class RestIT {

    private HttpClient https;

    private HttpResponse<String> get(DemoNode node, String path) throws IOException, InterruptedException {
        return get(node, path, ClusterHarness.WAIT_TIMEOUT);
    }

    private HttpResponse<String> get(DemoNode node, String path, Duration atMost)
            throws IOException, InterruptedException {
        URI uri = URI.create("https://127.0.0.1:" + node.restPort() + path);
        return https.send(HttpRequest.newBuilder(uri).timeout(atMost).build(), BodyHandlers.ofString());
    }

    private boolean returnsOk(DemoNode node, String path) throws InterruptedException {
        try {
            return get(node, path, Duration.ofSeconds(10)).statusCode() == 200;
        } catch (IOException notYet) {
            return false;
        }
    }

    private static double sample(String metrics, String name) {
        return metrics.lines()
                .filter(line -> line.startsWith(name + "{"))
                .mapToDouble(line -> Double.parseDouble(line.substring(line.lastIndexOf(' ') + 1)))
                .findFirst()
                .orElse(Double.NaN);
    }

    @Test
    void failsOverWithTlsBetweenMembers() throws Exception {
        try (ClusterHarness harness = ClusterHarness.running("rest-tls", 3)) {
            enableTls(harness);
            DemoNode old = leader(harness, harness.nodes());
            harness.await(
                    "HTTPS URLs for all members in /cluster",
                    () -> get(old, "/cluster").body().split("https://", -1).length == 4);

            String metrics = get(old, "/metrics").body();
            assertThat(sample(metrics, "pgregent_lease_remaining_seconds"))
                    .isBetween(0.1, (double) ClusterHarness.SHORT_TTL.ttl());
            assertThat(sample(metrics, "pgregent_guard_armed")).isEqualTo(1);
            assertThat(sample(metrics, "pgregent_cycle_duration_seconds_count")).isPositive();
            assertThat(sample(metrics, "pgregent_dcs_request_duration_seconds_count"))
                    .isPositive();

            harness.killAgentAndPostgres(old);
            DemoNode next = leader(harness, harness.nodesExcept(old));
            harness.await(
                    "the failover timings",
                    () -> get(next, "/regent/explain").body().contains("last_failover"));
            Map<String, Object> explained =
                    Json.object(get(next, "/regent/explain").body()).orElseThrow();
            assertThat((Map<?, ?>) explained.get("last_failover"))
                    .extracting("from", "to")
                    .containsExactly(old.name(), next.name());
            assertThat(get(next, "/metrics").body()).contains("phase=\"without_leader\"", "phase=\"promote\"");

            harness.start(old);
            harness.await("the old leader as a replica", () -> returnsOk(old, "/replica"));
        }
    }

    private DemoNode leader(ClusterHarness harness, List<DemoNode> among) throws Exception {
        AtomicReference<DemoNode> leader = new AtomicReference<>();
        harness.await("a leader", () -> {
            for (DemoNode node : among) {
                if (returnsOk(node, "/leader")) {
                    leader.set(node);
                }
            }
            return leader.get() != null;
        });
        return leader.get();
    }

    /**
     * Enables TLS with required client certificates. The agents then reject any client without one, including other
     * members.
     */
    private void enableTls(ClusterHarness harness) throws Exception {
        TestCertificates ca = TestCertificates.in(harness.cluster().directory().resolve("tls"));
        for (DemoNode node : harness.nodes()) {
            TestCertificates.Issued issued = ca.issue(node.name(), "IP:127.0.0.1");
            Files.setOwner(issued.key(), Files.getOwner(node.directory()));
            String certificate = issued.certificate().toString();
            String key = issued.key().toString();
            harness.edit(node, config -> {
                Map<String, Object> restapi = ClusterHarness.section(config, "restapi");
                restapi.putAll(Map.of(
                        "certfile",
                        certificate,
                        "keyfile",
                        key,
                        "cafile",
                        ca.ca().toString()));
                restapi.put("verify_client", "required");
                config.put("ctl", Map.of("certfile", certificate, "keyfile", key));
                return config;
            });
        }
        for (DemoNode node : harness.nodes()) {
            harness.signalAgent(node, "HUP");
        }
        TestCertificates.Issued own = ca.issue("client");
        https = HttpClient.newBuilder()
                .sslContext(ReloadingTls.of(new TlsFiles(
                                Optional.of(ca.ca()),
                                Optional.of(own.certificate()),
                                Optional.of(own.key()),
                                Optional.empty(),
                                true))
                        .context())
                .build();
        for (DemoNode node : harness.nodes()) {
            harness.await(node.name() + " over TLS", () -> returnsOk(node, "/health"));
        }
    }
}
