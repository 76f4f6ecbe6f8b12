package org.pgregent.launcher.it;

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
 * Runs a whole cluster on an external store. It writes the same keys as Patroni, patronictl can read them, the cluster survives
 * the loss of its primary, and an outage of the store leads to no second primary. The timers are the shortest that Patroni
 * accepts.
 */
@Timeout(900)
abstract class StoreClusterContract {

    static final LocalCluster.Timers TIMERS = new LocalCluster.Timers(20, 1, 3);
    private static final String SYSTEM_ID = "SELECT system_identifier FROM pg_control_system()";
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final ObjectMapper SORTED =
            new ObjectMapper().configure(SerializationFeature.ORDER_MAP_ENTRIES_BY_KEYS, true);

    @TempDir
    Path folder;

    abstract ExternalStore open(Path folder) throws Exception;

    ClusterHarness cluster(ExternalStore store) throws Exception {
        // The same settings as in the captured cluster, so that the output of show-config must be equal.
        return ClusterHarness.create(store.section() + "-life", 3, TIMERS)
                .withStore(store.section(), store.settings())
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
    void aWholeLife() throws Exception {
        try (ExternalStore store = open(folder);
                ClusterHarness harness = cluster(store)) {
            PatroniCtl ctl = new PatroniCtl(folder.resolve("ctl"), "demo", store);
            DemoNode first = harness.leader();
            theStoreHoldsWhatPatroniWouldWrite(harness, store, first);
            thePictureIsAsCaptured(harness, ctl, first);

            harness.startWriters();
            harness.await("acknowledgements", () -> harness.writer(first).acks().size() >= 50);
            harness.killAgentAndPostgres(first);
            DemoNode second = harness.awaitLeaderOtherThan(first);
            harness.await(
                    "a write on " + second.name(),
                    () -> harness.writer(second).last().isPresent());
            harness.assertOneAfterTheOther(first, second);
            harness.start(first);
            harness.awaitWhole();
            settlesAs(
                    shape(captured("08-after-switchover-history"), "n1", "n0", "n2"), harness, ctl, "history", second);

            assertThat(harness.terminate(second)).isZero();
            DemoNode third = harness.awaitLeaderOtherThan(second);
            long after = harness.writer(second).last().orElseThrow().nanos();
            harness.awaitWritesOn(third, after);
            harness.start(second);
            harness.awaitWhole();
            assertThat(ctl.run("list", "-f", "tsv").lines()).hasSize(4);

            byHand(harness, ctl);
            theStoreGoesAwayAndComesBack(harness, store);
        }
    }

    private void theStoreHoldsWhatPatroniWouldWrite(ClusterHarness harness, ExternalStore store, DemoNode leader)
            throws Exception {
        Map<String, String> expected = new LinkedHashMap<>();
        JsonNode captured = JSON.readTree(captured("01-three-nodes-store.json"));
        for (Map.Entry<String, JsonNode> key : captured.properties()) {
            expected.put(
                    shape(key.getKey(), "n0", "n1", "n2"),
                    valueShape(key.getKey(), key.getValue().asText(), "n0", "n1", "n2"));
        }
        List<String> others =
                harness.nodesBut(leader).stream().map(DemoNode::name).toList();
        Map<String, String> last = new LinkedHashMap<>();
        try (Dcs dcs = connect(store, folder.resolve("onlooker"))) {
            settle(harness, "the keys and values that Patroni would have written", () -> {
                try {
                    DcsSnapshot all = dcs.readAll("/service/demo", Duration.ofSeconds(20));
                    Map<String, String> found = new LinkedHashMap<>();
                    for (Map.Entry<String, DcsSnapshot.Entry> entry :
                            all.entries().entrySet()) {
                        String key = entry.getKey();
                        String value = entry.getValue().text();
                        // This agent writes the key from the first leader on, Patroni only after the first switch.
                        if (!key.endsWith("/history")) {
                            found.put(
                                    shape(key, leader.name(), others.get(0), others.get(1)),
                                    valueShape(key, value, leader.name(), others.get(0), others.get(1)));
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
                    .isEqualTo(harness.answer(leader, SYSTEM_ID));
        }
    }

    /**
     * Waits until positions and states are as expected. If they are not in time, the caller compares them, and that shows more
     * than a timeout.
     */
    private static void settle(ClusterHarness harness, String what, Waits.Condition condition) throws Exception {
        try {
            Waits.until(what, Duration.ofSeconds(60), harness.cluster(), condition);
        } catch (DemoException inVain) {
            return;
        }
    }

    static Dcs connect(ExternalStore store, Path stateDir) throws Exception {
        DcsProvider provider = ServiceLoader.load(DcsProvider.class).stream()
                .map(ServiceLoader.Provider::get)
                .filter(p -> p.name().equals(store.provider()))
                .findFirst()
                .orElseThrow();
        return provider.connect(new DcsConfig(
                store.section(),
                store.settings(),
                "onlooker",
                Files.createDirectories(stateDir),
                Duration.ofSeconds(20)));
    }

    private static void thePictureIsAsCaptured(ClusterHarness harness, PatroniCtl ctl, DemoNode leader)
            throws Exception {
        for (String command : List.of("list", "topology", "history", "show-config")) {
            settlesAs(shape(captured("01-three-nodes-" + command), "n0", "n1", "n2"), harness, ctl, command, leader);
        }
    }

    private static void settlesAs(
            String expected, ClusterHarness harness, PatroniCtl ctl, String command, DemoNode leader) throws Exception {
        String[] last = new String[1];
        settle(harness, "patronictl " + command + " as captured", () -> {
            last[0] = shape(harness, leader, ctl.run(command));
            return last[0].equals(expected);
        });
        assertThat(last[0]).isEqualTo(expected);
    }

    /** Commands of patronictl that change the cluster. Overridden for one store only, because they go over REST. */
    void byHand(ClusterHarness harness, PatroniCtl ctl) throws Exception {}

    private static void theStoreGoesAwayAndComesBack(ClusterHarness harness, ExternalStore store) throws Exception {
        DemoNode leader = harness.leader();
        harness.awaitWritesOn(leader, System.nanoTime());

        // Normally the store is back before the lease ends.
        // If a slow machine needs longer, the primary must stop in time.
        long restarted = System.nanoTime();
        store.restart();
        DemoNode holder = writing(harness, System.nanoTime() + TimeUnit.SECONDS.toNanos(20));
        System.out.printf(
                "MEASURED %s restarted: %s%n",
                store.section(), holder.equals(leader) ? "the primary went on" : "another node leads");
        if (!holder.equals(leader)) {
            harness.assertOneAfterTheOther(leader, holder, restarted);
        }
        for (DemoNode node : harness.nodesBut(holder)) {
            assertThat(node.equals(leader)
                            || harness.writer(node).firstAfter(restarted).isEmpty())
                    .as("no third node takes writes, such as " + node.name())
                    .isTrue();
        }
        harness.awaitWhole();

        store.freeze();
        // Counts from here, because a lease may still be renewed while the servers are being frozen.
        long frozen = System.nanoTime();
        TimeUnit.SECONDS.sleep(20);
        harness.await("nobody takes writes", () -> harness.nodes().stream()
                .noneMatch(node -> harness.isInRecovery(node).equals(Optional.of(false))));
        assertThat(harness.writer(holder).last().orElseThrow().sent())
                .as("when the last acknowledged write was sent, against the end of the lease")
                .isLessThan(frozen + TimeUnit.SECONDS.toNanos(20));
        store.thaw();
        writing(harness, System.nanoTime());
        harness.awaitWhole();
    }

    /** The node that gets a write acknowledged after this moment. */
    private static DemoNode writing(ClusterHarness harness, long since) throws Exception {
        DemoNode[] found = new DemoNode[1];
        harness.await("somebody takes writes", () -> harness.nodes().stream()
                .filter(node -> harness.writer(node).firstAfter(since).isPresent())
                .findFirst()
                .map(node -> found[0] = node)
                .isPresent());
        return found[0];
    }

    private static String captured(String name) throws IOException {
        String file = name.contains(".") ? name : name + ".txt";
        try (InputStream in = StoreClusterContract.class.getResourceAsStream("/captured/" + file)) {
            return new String(Objects.requireNonNull(in, file).readAllBytes(), UTF_8);
        }
    }

    private static String shape(ClusterHarness harness, DemoNode leader, String text) {
        List<DemoNode> others = harness.nodesBut(leader);
        return shape(text, leader.name(), others.get(0).name(), others.get(1).name());
    }

    /** Numbers in table cells, such as WAL positions, differ in each run. */
    private static String shape(String text, String leader, String one, String other) {
        return Shapes.table(text, List.of(leader, one, other)).replaceAll("\\| \\d+ (?=\\|)", "| N ");
    }

    /**
     * Leaves only what must be equal in any two clusters. Removed are numbers, names, this agent's additional member field (its
     * version), and the order of entries where the writer has none (the document in config, the slots in status).
     */
    private static String valueShape(String key, String value, String leader, String one, String other)
            throws IOException {
        if (key.endsWith("/config")) {
            return SORTED.writeValueAsString(JSON.readValue(value, TreeMap.class));
        }
        String shape = shape(value.replaceAll(",\"regent_version\":\"[^\"]+\"", ""), leader, one, other)
                .replaceAll("\\d+", "N");
        if (key.endsWith("/status")) {
            List<String> words = new ArrayList<>(List.of(shape.split("[{},\\[\\]]+")));
            words.sort(null);
            return String.join(",", words);
        }
        return shape;
    }
}
