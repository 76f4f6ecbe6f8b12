package org.pgregent.it;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.SerializationFeature;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.ServiceLoader;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsProvider;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.launcher.demo.DemoException;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;
import org.pgregent.launcher.demo.Waits;

/**
 * The cluster tests that every external DCS must pass: the agents write the same keys as Patroni, patronictl can read
 * them, the cluster survives the loss of its primary, and a DCS outage causes no split brain. The timers are the
 * shortest that Patroni accepts.
 */
@Timeout(900)
abstract class DcsClusterContract {

    static final LocalCluster.Timers TIMERS = new LocalCluster.Timers(20, 1, 3);
    private static final String SYSTEM_ID = "SELECT system_identifier FROM pg_control_system()";
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final ObjectMapper SORTED =
            new ObjectMapper().configure(SerializationFeature.ORDER_MAP_ENTRIES_BY_KEYS, true);

    @TempDir
    Path tempDir;

    abstract ExternalDcs open(Path directory) throws Exception;

    ClusterHarness cluster(ExternalDcs externalDcs) throws Exception {
        // Use the settings of the recorded Patroni cluster, so that the output of show-config can be compared.
        return ClusterHarness.create(externalDcs.section() + "-life", 3, TIMERS)
                .withDcs(externalDcs.section(), externalDcs.settings())
                .withDynamic("maximum_lag_on_failover", 1048576)
                .withDynamic(
                        "postgresql",
                        Map.of(
                                "use_pg_rewind",
                                true,
                                "parameters",
                                Map.of("max_connections", 50, "wal_keep_size", "64MB")))
                .started();
    }

    @Test
    void matchesPatroniAndSurvivesFailoversAndDcsOutages() throws Exception {
        try (ExternalDcs externalDcs = open(tempDir);
                ClusterHarness harness = cluster(externalDcs)) {
            PatroniCtl ctl = new PatroniCtl(tempDir.resolve("ctl"), "demo", externalDcs);
            DemoNode first = harness.leader();
            assertDcsKeysMatchPatroni(harness, externalDcs, first);
            assertCtlOutputMatchesPatroni(harness, ctl, first);

            harness.startWriters();
            harness.allowLostTail("an asynchronous primary is killed");
            harness.await("acknowledgements", () -> harness.writer(first).acks().size() >= 50);
            harness.killAgentAndPostgres(first);
            DemoNode second = harness.awaitLeaderOtherThan(first);
            harness.await(
                    "a write on " + second.name(),
                    () -> harness.writer(second).last().isPresent());
            harness.assertNoSplitBrain(first, second);
            harness.start(first);
            harness.awaitAllStreaming();
            awaitCtlOutput(
                    normalize(captured("08-after-switchover-history"), "n1", "n0", "n2"),
                    harness,
                    ctl,
                    "history",
                    second);

            assertThat(harness.terminate(second)).isZero();
            DemoNode third = harness.awaitLeaderOtherThan(second);
            long after = harness.writer(second).last().orElseThrow().nanos();
            harness.awaitWritesOn(third, after);
            harness.start(second);
            harness.awaitAllStreaming();
            assertThat(ctl.run("list", "-f", "tsv").lines()).hasSize(4);

            checkManagementCommands(harness, ctl);
            survivesDcsOutages(harness, externalDcs);
        }
    }

    private void assertDcsKeysMatchPatroni(ClusterHarness harness, ExternalDcs externalDcs, DemoNode leader)
            throws Exception {
        Map<String, String> expected = new LinkedHashMap<>();
        JsonNode captured = JSON.readTree(captured("01-three-nodes-store.json"));
        for (Map.Entry<String, JsonNode> key : captured.properties()) {
            expected.put(
                    normalize(key.getKey(), "n0", "n1", "n2"),
                    normalizeValue(key.getKey(), key.getValue().asText(), "n0", "n1", "n2"));
        }
        List<String> others =
                harness.nodesExcept(leader).stream().map(DemoNode::name).toList();
        Map<String, String> last = new LinkedHashMap<>();
        try (Dcs dcs = connect(externalDcs, tempDir.resolve("onlooker"))) {
            settle(harness, "the DCS keys and values to match Patroni's", () -> {
                try {
                    DcsSnapshot all = dcs.readAll("/service/demo", Duration.ofSeconds(20));
                    Map<String, String> found = new LinkedHashMap<>();
                    for (Map.Entry<String, DcsSnapshot.Entry> entry :
                            all.entries().entrySet()) {
                        String key = entry.getKey();
                        String value = entry.getValue().text();
                        // Skip the /history key: pgregent writes it for the first leader already, Patroni only after
                        // the first leader change.
                        if (!key.endsWith("/history")) {
                            found.put(
                                    normalize(key, leader.name(), others.get(0), others.get(1)),
                                    normalizeValue(key, value, leader.name(), others.get(0), others.get(1)));
                        }
                    }
                    last.clear();
                    last.putAll(found);
                    return found.equals(expected);
                } catch (DcsException e) {
                    throw new IOException(e);
                }
            });
            assertThat(last).isEqualTo(expected);
            DcsSnapshot all = dcs.readAll("/service/demo", Duration.ofSeconds(20));
            assertThat(all.get("/service/demo/leader").orElseThrow().leaseId()).isPresent();
            assertThat(all.get("/service/demo/initialize").orElseThrow().text())
                    .isEqualTo(harness.awaitValue(leader, SYSTEM_ID));
        }
    }

    /**
     * Waits for the condition, but ignores a timeout: the caller's next assertion shows the actual difference, which is
     * more informative.
     */
    private static void settle(ClusterHarness harness, String what, Waits.Condition condition) throws Exception {
        try {
            Waits.until(what, Duration.ofSeconds(60), harness.cluster(), condition);
        } catch (DemoException timeout) {
            return;
        }
    }

    static Dcs connect(ExternalDcs externalDcs, Path stateDir) throws Exception {
        DcsProvider provider = ServiceLoader.load(DcsProvider.class).stream()
                .map(ServiceLoader.Provider::get)
                .filter(p -> p.name().equals(externalDcs.provider()))
                .findFirst()
                .orElseThrow();
        return provider.connect(new DcsConfig(
                externalDcs.section(),
                externalDcs.settings(),
                "onlooker",
                Files.createDirectories(stateDir),
                Duration.ofSeconds(20)));
    }

    private static void assertCtlOutputMatchesPatroni(ClusterHarness harness, PatroniCtl ctl, DemoNode leader)
            throws Exception {
        for (String command : List.of("list", "topology", "history", "show-config")) {
            awaitCtlOutput(
                    normalize(captured("01-three-nodes-" + command), "n0", "n1", "n2"), harness, ctl, command, leader);
        }
    }

    private static void awaitCtlOutput(
            String expected, ClusterHarness harness, PatroniCtl ctl, String command, DemoNode leader) throws Exception {
        String[] last = new String[1];
        settle(harness, "patronictl " + command + " to match the recorded output", () -> {
            last[0] = normalize(harness, leader, ctl.run(command));
            return last[0].equals(expected);
        });
        assertThat(last[0]).isEqualTo(expected);
    }

    /**
     * Tests the patronictl commands that change the cluster, such as pause and switchover. Does nothing by default:
     * these commands go through the REST API and do not depend on the DCS, so only the etcd subclass tests them.
     */
    void checkManagementCommands(ClusterHarness harness, PatroniCtl ctl) throws Exception {}

    private static void survivesDcsOutages(ClusterHarness harness, ExternalDcs externalDcs) throws Exception {
        DemoNode leader = harness.leader();
        harness.awaitWritesOn(leader, System.nanoTime());

        // Restart the DCS servers. Normally they are back before the leader's lease expires, and the primary keeps
        // running. On a slow machine the lease may expire; the old primary must then stop accepting writes before
        // another node is promoted.
        long restarted = System.nanoTime();
        harness.noteFault(leader);
        externalDcs.restart();
        DemoNode holder = awaitWritableNode(harness, System.nanoTime() + TimeUnit.SECONDS.toNanos(20));
        System.out.printf(
                "MEASURED %s restarted: %s%n",
                externalDcs.section(), holder.equals(leader) ? "the primary went on" : "another node leads");
        if (!holder.equals(leader)) {
            harness.assertNoSplitBrain(leader, holder, restarted);
        }
        for (DemoNode node : harness.nodesExcept(holder)) {
            assertThat(node.equals(leader)
                            || harness.writer(node).firstAfter(restarted).isEmpty())
                    .as("no writes were accepted by the uninvolved node " + node.name())
                    .isTrue();
        }
        harness.awaitAllStreaming();

        harness.noteFault(holder);
        externalDcs.freeze();
        // Record the time only after all DCS servers are frozen. Until then the leader may still renew its lease, so
        // only from now on is the lease certain to expire within one ttl.
        long frozen = System.nanoTime();
        TimeUnit.SECONDS.sleep(20);
        harness.await("all nodes to stop accepting writes", () -> harness.nodes().stream()
                .noneMatch(node -> harness.isInRecovery(node).equals(Optional.of(false))));
        assertThat(harness.writer(holder).last().orElseThrow().sent())
                .as("the send time of the last acknowledged write, compared with the lease expiry")
                .isLessThan(frozen + TimeUnit.SECONDS.toNanos(20));
        externalDcs.thaw();
        awaitWritableNode(harness, System.nanoTime());
        harness.awaitAllStreaming();
    }

    /** Waits until some node acknowledges a write after the given {@code nanoTime}, and returns that node. */
    private static DemoNode awaitWritableNode(ClusterHarness harness, long since) throws Exception {
        DemoNode[] found = new DemoNode[1];
        harness.await("a node to accept writes", () -> harness.nodes().stream()
                .filter(node -> harness.writer(node).firstAfter(since).isPresent())
                .findFirst()
                .map(node -> found[0] = node)
                .isPresent());
        return found[0];
    }

    private static String captured(String name) throws IOException {
        String file = name.contains(".") ? name : name + ".txt";
        try (InputStream in = DcsClusterContract.class.getResourceAsStream("/captured/" + file)) {
            return new String(Objects.requireNonNull(in, file).readAllBytes(), UTF_8);
        }
    }

    private static String normalize(ClusterHarness harness, DemoNode leader, String text) {
        List<DemoNode> others = harness.nodesExcept(leader);
        return normalize(
                text, leader.name(), others.get(0).name(), others.get(1).name());
    }

    /** Normalizes a table and also masks numeric cells, such as WAL positions, which differ in each run. */
    private static String normalize(String text, String leader, String one, String other) {
        return OutputNormalizer.table(text, List.of(leader, one, other)).replaceAll("\\| \\d+ (?=\\|)", "| N ");
    }

    /**
     * Normalizes a DCS value so that any two clusters compare equal. It masks numbers and node names, removes
     * pgregent's additional fields, and sorts entries whose order is unspecified (in /config and
     * /status).
     */
    private static String normalizeValue(String key, String value, String leader, String one, String other)
            throws IOException {
        if (key.endsWith("/config")) {
            return SORTED.writeValueAsString(JSON.readValue(value, TreeMap.class));
        }
        String shape = normalize(
                        value.replaceAll(
                                ",\"regent_version\":\"[^\"]+\"|,\"regent_floors\":\\{(?:[^{}]|\\{[^{}]*})*}", ""),
                        leader,
                        one,
                        other)
                .replaceAll("\\d+", "N");
        if (key.endsWith("/status")) {
            List<String> tokens = new ArrayList<>(List.of(shape.split("[{},\\[\\]]+")));
            tokens.sort(null);
            return String.join(",", tokens);
        }
        return shape;
    }
}
