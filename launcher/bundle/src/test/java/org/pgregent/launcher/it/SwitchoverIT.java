package org.pgregent.launcher.it;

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
import org.pgregent.launcher.demo.DemoException;
import org.pgregent.launcher.demo.DemoNode;

/** Orders switchovers and failovers over REST, on real processes and with writes running. */
@Tag("long")
@Timeout(900)
class SwitchoverIT {

    private static final Pattern SILENT =
            Pattern.compile("no healthy members found.* not reachable|within \\d+ s no member could show");

    private static final int TRIES_MAX = 3;

    /**
     * Repeats a request that fails because the store does not answer: the quorum runs inside the agents, and when one of them is
     * frozen it may need a moment.
     */
    static String request(DemoNode node, String method, String path, String body)
            throws IOException, InterruptedException {
        long end = System.nanoTime() + ClusterHarness.PATIENCE.toNanos();
        while (true) {
            // Uses a new connection each time.
            // The agent may just have closed a kept one, and Java does not repeat a POST.
            HttpResponse<String> response = HttpClient.newHttpClient()
                    .send(
                            HttpRequest.newBuilder(URI.create(node.url(path)))
                                    .timeout(ClusterHarness.PATIENCE)
                                    .method(method, BodyPublishers.ofString(body))
                                    .build(),
                            BodyHandlers.ofString());
            String answer = response.statusCode() + " " + response.body();
            if (!answer.startsWith("503 the store did not ") || System.nanoTime() - end > 0) {
                return answer;
            }
            Thread.sleep(100);
        }
    }

    /** Orders another leader, over REST or by a command, and returns the answer. */
    interface Order {
        String give() throws IOException, InterruptedException;
    }

    /**
     * Repeats the order at most twice if no candidate was found. A member that does not answer within two seconds is no
     * candidate, and on a busy machine that can happen to any member.
     */
    static String whenHeard(Order order) throws IOException, InterruptedException {
        String answer = order.give();
        for (int tries = 1; tries < TRIES_MAX && answer.contains("no good candidates have been found"); tries++) {
            answer = order.give();
        }
        return answer;
    }

    /** The same, but also repeats the order if the leader took the hand-over back because a member stopped answering. */
    static String handOver(ClusterHarness harness, Order order) throws IOException, InterruptedException {
        long before = silences(harness);
        String answer = whenHeard(order);
        for (int tries = 1; tries < TRIES_MAX && answer.contains("over failed"); tries++) {
            long now = silences(harness);
            if (now == before) {
                break;
            }
            before = now;
            answer = whenHeard(order);
        }
        return answer;
    }

    static String handOver(ClusterHarness harness, DemoNode node, String path, String body)
            throws IOException, InterruptedException {
        return handOver(harness, () -> request(node, "POST", path, body));
    }

    private static long silences(ClusterHarness harness) throws IOException {
        long found = 0;
        for (DemoNode node : harness.nodes()) {
            found += SILENT.matcher(harness.logOf(node)).results().count();
        }
        return found;
    }

    static String order(DemoNode leader, DemoNode candidate) {
        return "{\"leader\": \"%s\", \"candidate\": \"%s\"}".formatted(leader.name(), candidate.name());
    }

    /** With a candidate, without one, as a failover, and scheduled. No acknowledged row may be missing in the end. */
    @Test
    void handsOverWithoutLosingARow() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("switchover", 3, ClusterHarness.LASTING)
                .withDynamic("slots", Map.of("barman", Map.of("type", "physical")))
                .withDynamic("ignore_slots", List.of(Map.of("name", "left")))
                .withDynamic("postgresql", Map.of("use_pg_rewind", true, "parameters", Map.of("wal_level", "logical")))
                .started()) {
            DemoNode first = harness.leader();
            DemoNode second = harness.nodesBut(first).get(0);
            harness.startWriters();
            harness.await("acknowledgements", () -> harness.writer(first).acks().size() >= 100);
            takesItBackWhenTheCandidateDoesNotGetTheLastRecord(harness, first, second);

            harness.answer(first, "SELECT pg_create_logical_replication_slot('left', 'pgoutput')");

            long asked = System.nanoTime();
            assertThat(handOver(harness, second, "/switchover", order(first, second)))
                    .isEqualTo("200 Successfully switched over to \"%s\"".formatted(second.name()));
            measure(harness, "with candidate", first, second, asked);
            harness.awaitWhole();
            assertThat(harness.logOf(first)).doesNotContain("running pg_rewind");
            slotsAreAsConfigured(harness, first, second);

            asked = System.nanoTime();
            String anybody = handOver(harness, second, "/switchover", "{\"leader\": \"" + second.name() + "\"}");
            DemoNode third = harness.awaitLeaderOtherThan(second);
            assertThat(anybody).isEqualTo("200 Successfully switched over to \"%s\"".formatted(third.name()));
            measure(harness, "without candidate", second, third, asked);
            harness.awaitWhole();

            DemoNode fourth = harness.nodesBut(third).get(0);
            asked = System.nanoTime();
            assertThat(handOver(harness, third, "/failover", "{\"candidate\": \"" + fourth.name() + "\"}"))
                    .isEqualTo("200 Successfully failed over to \"%s\"".formatted(fourth.name()));
            measure(harness, "failover with a healthy leader", third, fourth, asked);
            harness.awaitWhole();

            DemoNode fifth = harness.nodesBut(fourth).get(1);
            asked = System.nanoTime();
            schedule(harness, fourth, fifth);
            measure(harness, "scheduled", fourth, fifth, asked);
            harness.awaitWhole();

            assertThat(missing(harness, fifth)).isEmpty();
            harness.awaitInLog(fourth, "Manual scheduled switchover at");
            handsOverInPause(harness, fifth);
        }
    }

    /**
     * Every node has Barman's slot, and it advances with the leader's. The former leader has a logical slot left; it is dropped
     * once {@code ignore_slots} no longer matches it.
     */
    private static void slotsAreAsConfigured(ClusterHarness harness, DemoNode former, DemoNode leader)
            throws DemoException, InterruptedException, IOException {
        String position = harness.answer(
                leader, "SELECT end_lsn FROM pg_replication_slot_advance('barman', pg_current_wal_flush_lsn())");
        for (DemoNode replica : harness.nodesBut(leader)) {
            harness.await("barman's slot to move on " + replica.name(), () -> harness.query(
                            replica,
                            "SELECT restart_lsn >= '%s' FROM pg_replication_slots WHERE slot_name = 'barman'"
                                    .formatted(position))
                    .equals(Optional.of("t")));
        }
        String isLeft = "SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'left'";
        assertThat(harness.answer(former, isLeft)).isEqualTo("1");

        OperationsIT.configure(leader, "{\"ignore_slots\": null}");

        harness.await("the former leader to drop its logical slot", () -> harness.query(former, isLeft)
                .equals(Optional.of("0")));
    }

    private void schedule(ClusterHarness harness, DemoNode from, DemoNode to)
            throws IOException, InterruptedException, DemoException {
        String later = "{\"leader\": \"%s\", \"candidate\": \"%s\", \"scheduled_at\": \"%s\"}";
        String far = later.formatted(from.name(), to.name(), "2037-01-01T00:00:00+00:00");
        assertThat(request(from, "POST", "/switchover", far)).isEqualTo("202 Switchover scheduled");
        harness.await("the plan in the store", () -> harness.client()
                .document(to, "/cluster")
                .map(cluster -> cluster.containsKey("scheduled_switchover"))
                .orElse(false));
        assertThat(request(to, "DELETE", "/switchover", "")).isEqualTo("200 scheduled switchover deleted");
        assertThat(request(to, "DELETE", "/switchover", "")).isEqualTo("404 no switchover is scheduled");
        // A scheduled switchover is skipped if it is late by more than one and a half loop_wait.
        // The longer loop_wait gives a slow machine more time.
        assertThat(request(from, "PATCH", "/config", "{\"loop_wait\": 10}")).startsWith("200 ");
        String soon = later.formatted(from.name(), to.name(), Instant.now().plusSeconds(10));
        assertThat(request(from, "POST", "/switchover", soon)).isEqualTo("202 Switchover scheduled");
        assertThat(harness.awaitLeaderOtherThan(from)).isEqualTo(to);
        assertThat(request(to, "PATCH", "/config", "{\"loop_wait\": 1}")).startsWith("200 ");
    }

    /** @param asked a moment before the order; earlier writes on the next leader are ignored */
    private static void measure(ClusterHarness harness, String what, DemoNode old, DemoNode next, long asked)
            throws DemoException, InterruptedException, IOException {
        harness.awaitWritesOn(next, asked);
        System.out.printf(
                "MEASURED switchover: %s: no writes for %.2f s%n",
                what, harness.assertOneAfterTheOther(old, next, asked) / 1e9);
    }

    /** The rows that were acknowledged and are missing on this node. */
    static Set<String> missing(ClusterHarness harness, DemoNode leader)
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
        String all = harness.answer(leader, "SELECT string_agg(node || ':' || number, ',') FROM acks");
        acknowledged.removeAll(List.of(all.split(",")));
        return acknowledged;
    }

    /**
     * The candidate answers with a position but receives no more WAL. No other node may be promoted, and the leader must go on.
     */
    private void takesItBackWhenTheCandidateDoesNotGetTheLastRecord(
            ClusterHarness harness, DemoNode leader, DemoNode candidate) throws Exception {
        long receiver = Long.parseLong(harness.answer(candidate, "SELECT pid FROM pg_stat_wal_receiver"));

        ClusterHarness.signal("STOP", receiver);
        String answer;
        long asked = System.nanoTime();
        try {
            answer = whenHeard(() -> request(leader, "POST", "/switchover", order(leader, candidate)));
            harness.awaitWritesOn(leader, System.nanoTime());
        } finally {
            ClusterHarness.signal("CONT", receiver);
        }

        assertThat(answer).startsWith("503 Switchover failed: taking the hand-over back");
        assertThat(harness.leader()).isEqualTo(leader);
        harness.awaitInLog(leader, "taking the hand-over back");
        System.out.printf(
                "MEASURED switchover: taken back: no writes for %.2f s%n", longestGap(harness, leader, asked) / 1e9);
        harness.awaitWhole();
        assertThat(harness.writer(candidate).acks()).isEmpty();
        assertThat(missing(harness, leader)).isEmpty();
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
    void refusesWhatCannotBeDone() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("switchover-refused", 3, ClusterHarness.LASTING)
                .started()) {
            DemoNode leader = harness.leader();
            DemoNode replica = harness.nodesBut(leader).get(0);
            harness.startWriters();
            harness.await(
                    "acknowledgements", () -> harness.writer(leader).acks().size() >= 20);

            assertThat(request(leader, "POST", "/switchover", order(leader, leader)))
                    .isEqualTo("400 Switchover target and source are the same");
            assertThat(request(leader, "POST", "/switchover", order(replica, leader)))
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
                assertThat(request(leader, "POST", "/switchover", order(leader, replica)))
                        .isEqualTo("412 switchover is not possible: no good candidates have been found");
            } finally {
                harness.thawAgent(replica);
            }
            bar(harness, replica);
            assertThat(request(leader, "POST", "/switchover", order(leader, replica)))
                    .isEqualTo("412 switchover is not possible: no good candidates have been found");

            assertThat(harness.leader()).isEqualTo(leader);
            harness.awaitWritesOn(leader, System.nanoTime());
            assertThat(harness.nodesBut(leader))
                    .allSatisfy(node -> assertThat(harness.writer(node).acks()).isEmpty());
            anAgentThatEndsKeepsTheKeyForItsReturnWhenNobodyHasAll(harness, leader, replica);
        }
    }

    private static void bar(ClusterHarness harness, DemoNode replica)
            throws IOException, InterruptedException, DemoException {
        assertThat(harness.terminate(replica)).isZero();
        harness.edit(replica, config -> {
            config.put("tags", Map.of("nofailover", true));
            return config;
        });
        harness.start(replica);
        harness.awaitWhole();
    }

    /**
     * No member shows that it has received the leader's last WAL. The leader key is not deleted then, and the leader goes on when
     * its agent is back.
     *
     * @param barred runs a server of the store's quorum, but may not lead
     */
    private static void anAgentThatEndsKeepsTheKeyForItsReturnWhenNobodyHasAll(
            ClusterHarness harness, DemoNode leader, DemoNode barred) throws Exception {
        DemoNode silent = harness.nodesBut(leader).stream()
                .filter(node -> !node.equals(barred))
                .findFirst()
                .orElseThrow();
        harness.await("acknowledgements", () -> harness.writer(leader).acks().size() >= 100);

        harness.freezeAgent(silent);
        try {
            assertThat(harness.terminate(leader)).isZero();
        } finally {
            harness.thawAgent(silent);
        }
        assertThat(harness.logOf(leader)).contains("Leader key is not deleted");
        harness.start(leader);

        harness.awaitWhole();
        harness.awaitWritesOn(harness.leader(), System.nanoTime());
        assertThat(missing(harness, harness.leader())).isEmpty();
    }

    /** In pause an order names the next leader. The old leader comes back as a replica, and no other node is promoted. */
    private void handsOverInPause(ClusterHarness harness, DemoNode old) throws Exception {
        DemoNode next = harness.nodesBut(old).get(0);
        assertThat(request(old, "PATCH", "/config", "{\"pause\": true}")).startsWith("200 ");
        for (DemoNode node : harness.nodes()) {
            harness.await(node.name() + " in pause", () -> harness.client()
                    .document(node, "/patroni")
                    .map(status -> status.containsKey("pause"))
                    .orElse(false));
        }

        assertThat(request(old, "POST", "/switchover", "{\"leader\": \"" + old.name() + "\"}"))
                .isEqualTo("400 Switchover is possible only to a specific candidate in a paused state");
        long asked = System.nanoTime();
        assertThat(handOver(harness, old, "/switchover", order(old, next)))
                .isEqualTo("200 Successfully switched over to \"%s\"".formatted(next.name()));

        harness.awaitLeaderOtherThan(old);
        measure(harness, "in pause", old, next, asked);
        harness.awaitWhole();
        assertThat(missing(harness, next)).isEmpty();
        assertThat(request(next, "PATCH", "/config", "{\"pause\": null}")).startsWith("200 ");
        harness.awaitWritesOn(next, System.nanoTime());
        harness.awaitWhole();
    }
}
