package org.pgregent.it.kubernetes;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.pgregent.it.kubernetes.RowWriter.Ack;

/**
 * A write workload that detects data loss and split brain with two kinds of writers. The "clients" insert rows that
 * must never be lost. The "probes" try to insert on every current or former pod address, to detect a second primary.
 * The probes commit asynchronously, because a second primary would have no synchronous standby to confirm their
 * commits.
 */
final class Workload implements AutoCloseable {

    private final Pods pods;
    private final Map<String, RowWriter> clients = new ConcurrentHashMap<>();
    private final Map<String, RowWriter> probes = new ConcurrentHashMap<>();
    private final Thread finder;

    /** Starts the workload. Clients connect through the Service or, if it is headless, to every pod. */
    Workload(Pods pods) throws Exception {
        this.pods = pods;
        pods.awaitHealthy();
        pods.sql(RowWriter.TABLE);
        String service = pods.service();
        finder = new Thread(() -> findPods(service), "pod-finder");
        finder.setDaemon(true);
        finder.start();
        awaitWrite();
    }

    private void findPods(String service) {
        try {
            while (true) {
                try {
                    for (String pod : pods.addresses().values()) {
                        probes.computeIfAbsent(pod, address -> new RowWriter(pods, address, false));
                        clients.computeIfAbsent(
                                service.equals("None") ? pod : service, address -> new RowWriter(pods, address, true));
                    }
                } catch (IOException apiIsAway) {
                    // The API server is down; keep writing to the addresses already known.
                }
                Thread.sleep(2000);
            }
        } catch (InterruptedException closed) {
            clients.values().forEach(RowWriter::close);
            probes.values().forEach(RowWriter::close);
        }
    }

    void awaitWrite() throws IOException, InterruptedException {
        long now = System.nanoTime();
        pods.node().await("a write", () -> acks(clients).anyMatch(ack -> ack.sent() - now > 0));
    }

    /** Returns the number of distinct postmaster processes that have acknowledged client writes. */
    long primaries() {
        return acks(clients).map(Ack::server).distinct().count();
    }

    /**
     * Waits until the cluster is healthy, then asserts that no acknowledged row is missing and that no two servers
     * accepted writes at the same time.
     */
    void verify() throws Exception {
        pods.awaitHealthy();
        awaitWrite();
        Set<String> lost = acks(clients).map(Ack::row).collect(Collectors.toCollection(HashSet::new));
        pods.sql("select id from acks").forEach(lost::remove);
        assertThat(lost).as("acknowledged rows that are lost").isEmpty();

        List<Ack> all = Stream.concat(acks(clients), acks(probes))
                .sorted(Comparator.comparingLong(Ack::answered))
                .toList();
        Map<String, Long> began = new HashMap<>();
        all.forEach(ack -> began.putIfAbsent(ack.server(), ack.answered()));
        began.forEach((server, first) -> assertThat(all)
                .filteredOn(ack -> began.getOrDefault(ack.server(), first) - first < 0 && ack.sent() - first > 0)
                .as("writes of former primaries after the first one of " + server)
                .isEmpty());
    }

    private static Stream<Ack> acks(Map<String, RowWriter> writers) {
        return writers.values().stream().flatMap(writer -> writer.acks().stream());
    }

    @Override
    public void close() {
        finder.interrupt();
    }
}
