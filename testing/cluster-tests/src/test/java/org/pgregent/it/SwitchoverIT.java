package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.time.Instant;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.pgregent.launcher.demo.DemoException;
import org.pgregent.launcher.demo.DemoNode;

/** Tests switchovers and failovers requested through the REST API, with real processes under write load. */
@Tag("switchover")
@Tag("slots")
@Execution(ExecutionMode.CONCURRENT)
@Timeout(900)
public class SwitchoverIT {

    private static final Pattern UNREACHABLE_MEMBER =
            Pattern.compile("no healthy members found.* not reachable|no member confirmed within \\d+ s");

    private static final int MAX_ATTEMPTS = 3;

    /**
     * Sends a REST request and returns the status code and body. Retries while the agent reports that the DCS did not
     * respond. Freezing an agent also freezes its embedded ZooKeeper server, and the quorum may need a moment to
     * recover.
     */
    public static String request(DemoNode node, String method, String path, String body)
            throws IOException, InterruptedException {
        long end = System.nanoTime() + ClusterHarness.WAIT_TIMEOUT.toNanos();
        while (true) {
            // Use a new connection each time: the agent may have just closed a keep-alive connection, and HttpClient
            // does not retry a POST.
            HttpResponse<String> response = HttpClient.newHttpClient()
                    .send(
                            HttpRequest.newBuilder(URI.create(node.url(path)))
                                    .timeout(ClusterHarness.WAIT_TIMEOUT)
                                    .method(method, BodyPublishers.ofString(body))
                                    .build(),
                            BodyHandlers.ofString());
            String result = response.statusCode() + " " + response.body();
            if (!result.startsWith("503 the DCS did not ") || System.nanoTime() - end > 0) {
                return result;
            }
            Thread.sleep(100);
        }
    }

    /** Requests a switchover or failover, through the REST API or a ctl command, and returns the response. */
    interface HandoverRequest {
        String send() throws IOException, InterruptedException;
    }

    /**
     * Sends the request, and retries up to twice if no candidate was found. A member that does not respond within two
     * seconds is not a candidate, which can happen to any member on a busy machine.
     */
    static String retryIfNoCandidate(HandoverRequest handover) throws IOException, InterruptedException {
        String result = handover.send();
        for (int tries = 1; tries < MAX_ATTEMPTS && result.contains("no good candidates have been found"); tries++) {
            reportRepetition(result);
            result = handover.send();
        }
        return result;
    }

    /**
     * Sends a switchover or failover request and returns the response. Retries if no candidate was found, as
     * {@link #retryIfNoCandidate} does, and also if the leader cancelled the operation because a member stopped
     * responding.
     */
    static String requestHandover(ClusterHarness harness, HandoverRequest handover)
            throws IOException, InterruptedException {
        long before = countUnreachableMessages(harness);
        String result = retryIfNoCandidate(handover);
        for (int tries = 1; tries < MAX_ATTEMPTS && result.contains("over failed"); tries++) {
            long now = countUnreachableMessages(harness);
            if (now == before) {
                break;
            }
            before = now;
            reportRepetition(result);
            result = retryIfNoCandidate(handover);
        }
        return result;
    }

    static String requestHandover(ClusterHarness harness, DemoNode node, String path, String body)
            throws IOException, InterruptedException {
        return requestHandover(harness, () -> request(node, "POST", path, body));
    }

    /**
     * bin/test counts these lines in its summary, so that a switchover that often needs a second attempt is noticed.
     */
    static void reportRepetition(String answer) {
        System.out.println(
                "REPEATED: a switchover or failover, after: " + answer.strip().replaceAll("(?s).*\n", ""));
    }

    private static long countUnreachableMessages(ClusterHarness harness) throws IOException {
        long found = 0;
        for (DemoNode node : harness.nodes()) {
            found += UNREACHABLE_MEMBER.matcher(harness.logOf(node)).results().count();
        }
        return found;
    }

    static String switchoverBody(DemoNode leader, DemoNode candidate) {
        return "{\"leader\": \"%s\", \"candidate\": \"%s\"}".formatted(leader.name(), candidate.name());
    }

    /**
     * Performs a switchover with and without a candidate, a manual failover and a scheduled switchover. No acknowledged
     * row may be lost.
     */
    @Test
    void switchesAndFailsOverWithoutLosingARow() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("switchover", 3, ClusterHarness.LONG_TTL)
                .withDynamic("slots", Map.of("barman", Map.of("type", "physical")))
                .withDynamic("ignore_slots", List.of(Map.of("name", "left")))
                .withDynamic("postgresql", Map.of("use_pg_rewind", true, "parameters", Map.of("wal_level", "logical")))
                .started()) {
            DemoNode first = harness.leader();
            DemoNode second = harness.nodesExcept(first).get(0);
            harness.startWriters();
            harness.await("acknowledgements", () -> harness.writer(first).acks().size() >= 100);
            rollsBackIfTheCandidateMissesTheLastWalRecord(harness, first, second);

            harness.awaitValue(first, "SELECT pg_create_logical_replication_slot('left', 'pgoutput')");

            long requested = System.nanoTime();
            assertThat(requestHandover(harness, second, "/switchover", switchoverBody(first, second)))
                    .isEqualTo("200 Successfully switched over to \"%s\"".formatted(second.name()));
            measure(harness, "with candidate", first, second, requested);
            harness.awaitAllStreaming();
            assertThat(harness.logOf(first)).doesNotContain("running pg_rewind");
            slotsAreAsConfigured(harness, first, second);

            requested = System.nanoTime();
            String withoutCandidate =
                    requestHandover(harness, second, "/switchover", "{\"leader\": \"" + second.name() + "\"}");
            DemoNode third = harness.awaitLeaderOtherThan(second);
            assertThat(withoutCandidate).isEqualTo("200 Successfully switched over to \"%s\"".formatted(third.name()));
            measure(harness, "without candidate", second, third, requested);
            harness.awaitAllStreaming();

            DemoNode fourth = harness.nodesExcept(third).get(0);
            requested = System.nanoTime();
            assertThat(requestHandover(harness, third, "/failover", "{\"candidate\": \"" + fourth.name() + "\"}"))
                    .isEqualTo("200 Successfully failed over to \"%s\"".formatted(fourth.name()));
            measure(harness, "failover with a healthy leader", third, fourth, requested);
            harness.awaitAllStreaming();

            DemoNode fifth = harness.nodesExcept(fourth).get(1);
            requested = System.nanoTime();
            schedule(harness, fourth, fifth);
            measure(harness, "scheduled", fourth, fifth, requested);
            harness.awaitAllStreaming();

            assertThat(missingRows(harness, fifth)).isEmpty();
            harness.awaitInLog(fourth, "Manual scheduled switchover at");
            switchesOverInPause(harness, fifth);
        }
    }

    /**
     * Checks the replication slots after a switchover. The permanent slot "barman" must advance on every standby when
     * it advances on the leader. The former leader must drop its logical slot "left" once {@code ignore_slots} no
     * longer protects it.
     */
    private static void slotsAreAsConfigured(ClusterHarness harness, DemoNode former, DemoNode leader)
            throws DemoException, InterruptedException, IOException {
        String position = harness.awaitValue(
                leader, "SELECT end_lsn FROM pg_replication_slot_advance('barman', pg_current_wal_flush_lsn())");
        for (DemoNode replica : harness.nodesExcept(leader)) {
            harness.await("the slot barman to advance on " + replica.name(), () -> harness.query(
                            replica,
                            "SELECT restart_lsn >= '%s' FROM pg_replication_slots WHERE slot_name = 'barman'"
                                    .formatted(position))
                    .equals(Optional.of("t")));
        }
        String countSlot = "SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'left'";
        assertThat(harness.awaitValue(former, countSlot)).isEqualTo("1");

        OperationsIT.configure(leader, "{\"ignore_slots\": null}");

        harness.await("the former leader to drop its logical slot", () -> harness.query(former, countSlot)
                .equals(Optional.of("0")));
    }

    private void schedule(ClusterHarness harness, DemoNode from, DemoNode to)
            throws IOException, InterruptedException, DemoException {
        String later = "{\"leader\": \"%s\", \"candidate\": \"%s\", \"scheduled_at\": \"%s\"}";
        String far = later.formatted(from.name(), to.name(), "2037-01-01T00:00:00+00:00");
        assertThat(request(from, "POST", "/switchover", far)).isEqualTo("202 Switchover scheduled");
        harness.await("the scheduled switchover in the DCS", () -> harness.client()
                .document(to, "/cluster")
                .map(cluster -> cluster.containsKey("scheduled_switchover"))
                .orElse(false));
        assertThat(request(to, "DELETE", "/switchover", "")).isEqualTo("200 scheduled switchover deleted");
        assertThat(request(to, "DELETE", "/switchover", "")).isEqualTo("404 no switchover is scheduled");
        // Raise loop_wait so that a slow machine does not miss the scheduled switchover: the agent skips a switchover
        // that is overdue by more than 1.5 times loop_wait.
        assertThat(request(from, "PATCH", "/config", "{\"loop_wait\": 10}")).startsWith("200 ");
        String soon = later.formatted(from.name(), to.name(), Instant.now().plusSeconds(10));
        assertThat(request(from, "POST", "/switchover", soon)).isEqualTo("202 Switchover scheduled");
        assertThat(harness.awaitLeaderOtherThan(from)).isEqualTo(to);
        assertThat(request(to, "PATCH", "/config", "{\"loop_wait\": 1}")).startsWith("200 ");
    }

    /**
     * Waits for writes on the new leader, asserts that there was no split brain, and prints the write downtime.
     *
     * @param requested a {@code nanoTime} before the request; earlier writes on the new leader are ignored
     */
    private static void measure(ClusterHarness harness, String what, DemoNode old, DemoNode next, long requested)
            throws DemoException, InterruptedException, IOException {
        harness.awaitWritesOn(next, requested);
        System.out.printf(
                "MEASURED switchover: %s: no writes for %.2f s%n",
                what, harness.assertNoSplitBrain(old, next, requested) / 1e9);
    }

    /** Returns the rows that were acknowledged to any writer but are missing on the given node. */
    static Set<String> missingRows(ClusterHarness harness, DemoNode leader)
            throws DemoException, InterruptedException, IOException {
        TreeMap<String, Long> upTo = new TreeMap<>();
        Set<String> acknowledged = new HashSet<>();
        for (DemoNode node : harness.nodes()) {
            for (DirectWriter.Ack ack : harness.writer(node).acks()) {
                acknowledged.add(ack.node() + ":" + ack.number());
                upTo.merge(ack.node(), ack.number(), Math::max);
            }
        }
        assertThat(acknowledged).hasSizeGreaterThan(100);
        String all = harness.awaitValue(leader, "SELECT string_agg(node || ':' || number, ',') FROM acks");
        acknowledged.removeAll(List.of(all.split(",")));
        return acknowledged;
    }

    /**
     * The candidate reports its WAL position but receives no more WAL. The switchover must be rolled back: no standby
     * is promoted, and the leader resumes.
     */
    private void rollsBackIfTheCandidateMissesTheLastWalRecord(
            ClusterHarness harness, DemoNode leader, DemoNode candidate) throws Exception {
        long receiver = Long.parseLong(harness.awaitValue(candidate, "SELECT pid FROM pg_stat_wal_receiver"));

        ClusterHarness.signal("STOP", receiver);
        String result;
        long requested = System.nanoTime();
        try {
            result =
                    retryIfNoCandidate(() -> request(leader, "POST", "/switchover", switchoverBody(leader, candidate)));
            harness.awaitWritesOn(leader, System.nanoTime());
        } finally {
            ClusterHarness.signal("CONT", receiver);
        }

        assertThat(result).startsWith("503 Switchover failed: rolling back the handover");
        assertThat(harness.leader()).isEqualTo(leader);
        harness.awaitInLog(leader, "rolling back the handover");
        System.out.printf(
                "MEASURED switchover: taken back: no writes for %.2f s%n",
                longestGap(harness, leader, requested) / 1e9);
        harness.awaitAllStreaming();
        assertThat(harness.writer(candidate).acks()).isEmpty();
        assertThat(missingRows(harness, leader)).isEmpty();
    }

    static long longestGap(ClusterHarness harness, DemoNode node, long after) {
        long longest = 0;
        long before = 0;
        for (DirectWriter.Ack ack : harness.writer(node).acks()) {
            if (before != 0 && ack.nanos() > after) {
                longest = Math.max(longest, ack.nanos() - before);
            }
            before = ack.nanos();
        }
        return longest;
    }

    @Test
    void rejectsInvalidRequests() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("switchover-refused", 3, ClusterHarness.LONG_TTL)
                .started()) {
            DemoNode leader = harness.leader();
            DemoNode replica = harness.nodesExcept(leader).get(0);
            harness.startWriters();
            harness.await(
                    "acknowledgements", () -> harness.writer(leader).acks().size() >= 20);

            assertThat(request(leader, "POST", "/switchover", switchoverBody(leader, leader)))
                    .isEqualTo("400 Switchover target and source are the same");
            assertThat(request(leader, "POST", "/switchover", switchoverBody(replica, leader)))
                    .isEqualTo("412 leader name does not match");
            assertThat(request(leader, "POST", "/failover", "{\"candidate\": \"nobody\"}"))
                    .isEqualTo("412 candidate does not exists");
            assertThat(request(leader, "POST", "/switchover", "{}")).startsWith("400 ");
            assertThat(request(leader, "POST", "/switchover", "not json")).startsWith("400 ");
            assertThat(request(leader, "POST", "/switchover", "x".repeat(100_000)))
                    .startsWith("413 ");
            assertThat(request(leader, "POST", "/nonsense", "{}")).startsWith("501 ");
            harness.freezeAgent(replica);
            try {
                assertThat(request(leader, "POST", "/switchover", switchoverBody(leader, replica)))
                        .isEqualTo("412 switchover is not possible: no good candidates have been found");
            } finally {
                harness.thawAgent(replica);
            }
            restartWithNofailover(harness, replica);
            assertThat(request(leader, "POST", "/switchover", switchoverBody(leader, replica)))
                    .isEqualTo("412 switchover is not possible: no good candidates have been found");

            assertThat(harness.leader()).isEqualTo(leader);
            harness.awaitWritesOn(leader, System.nanoTime());
            assertThat(harness.nodesExcept(leader))
                    .allSatisfy(node -> assertThat(harness.writer(node).acks()).isEmpty());
            shutdownKeepsTheLeaderKeyIfNoStandbyHasAllWal(harness, leader, replica);
        }
    }

    private static void restartWithNofailover(ClusterHarness harness, DemoNode replica)
            throws IOException, InterruptedException, DemoException {
        assertThat(harness.terminate(replica)).isZero();
        harness.edit(replica, config -> {
            config.put("tags", Map.of("nofailover", true));
            return config;
        });
        harness.start(replica);
        harness.awaitAllStreaming();
    }

    /**
     * Stops the leader's agent while no standby is ready to take over: one standby's agent is frozen, and the other
     * standby is tagged nofailover. The leader's agent must not delete the leader key, so that its node can resume as
     * leader after a restart.
     *
     * @param nofailover the standby that is tagged nofailover; its agent is not frozen, because the embedded ZooKeeper
     *     quorum needs it
     */
    private static void shutdownKeepsTheLeaderKeyIfNoStandbyHasAllWal(
            ClusterHarness harness, DemoNode leader, DemoNode nofailover) throws Exception {
        DemoNode frozen = harness.nodesExcept(leader).stream()
                .filter(node -> !node.equals(nofailover))
                .findFirst()
                .orElseThrow();
        harness.await("acknowledgements", () -> harness.writer(leader).acks().size() >= 100);

        harness.freezeAgent(frozen);
        try {
            assertThat(harness.terminate(leader)).isZero();
        } finally {
            harness.thawAgent(frozen);
        }
        assertThat(harness.logOf(leader)).contains("Leader key is not deleted");
        harness.start(leader);

        harness.awaitAllStreaming();
        harness.awaitWritesOn(harness.leader(), System.nanoTime());
        assertThat(missingRows(harness, harness.leader())).isEmpty();
    }

    /**
     * In maintenance mode a switchover must name its candidate. The old leader rejoins as a standby, and no other node
     * is promoted.
     */
    private void switchesOverInPause(ClusterHarness harness, DemoNode old) throws Exception {
        DemoNode next = harness.nodesExcept(old).get(0);
        assertThat(request(old, "PATCH", "/config", "{\"pause\": true}")).startsWith("200 ");
        for (DemoNode node : harness.nodes()) {
            harness.await(node.name() + " to report maintenance mode", () -> harness.client()
                    .document(node, "/patroni")
                    .map(status -> status.containsKey("pause"))
                    .orElse(false));
        }

        assertThat(request(old, "POST", "/switchover", "{\"leader\": \"" + old.name() + "\"}"))
                .isEqualTo("400 Switchover is possible only to a specific candidate in a paused state");
        long requested = System.nanoTime();
        assertThat(requestHandover(harness, old, "/switchover", switchoverBody(old, next)))
                .isEqualTo("200 Successfully switched over to \"%s\"".formatted(next.name()));

        harness.awaitLeaderOtherThan(old);
        measure(harness, "in pause", old, next, requested);
        harness.awaitAllStreaming();
        assertThat(missingRows(harness, next)).isEmpty();
        assertThat(request(next, "PATCH", "/config", "{\"pause\": null}")).startsWith("200 ");
        harness.awaitWritesOn(next, System.nanoTime());
        harness.awaitAllStreaming();
    }
}
