package org.pgregent.rest;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.pgregent.core.cluster.Json;
import org.pgregent.rest.RestApi.Reply;

/**
 * Tests the validation of switchover and failover requests, and compares the responses with those captured from
 * Patroni.
 */
class HandoverApiTest {

    private FakeClusterOperations operations;
    private HandoverApi api;

    @BeforeEach
    void setUpCluster() throws IOException {
        operations = new FakeClusterOperations("01-three-nodes-store.json");
        operations.answers("n1", Map.of(), false);
        operations.answers("n2", Map.of(), false);
        api = new HandoverApi(operations, Duration.ofSeconds(20));
    }

    private Reply post(String path, String body) throws InterruptedException {
        return api.submit(path, Json.object(body).orElseThrow());
    }

    private static void assertReply(Reply reply, int status, String text) {
        assertThat(reply.status() + " " + reply.body()).isEqualTo(status + " " + text);
    }

    /**
     * Replays switchover and failover requests captured from Patroni and expects Patroni's responses. POSTs without a
     * body are skipped, because ChangeApi rejects them before they reach HandoverApi.
     */
    @Test
    void responsesMatchPatronis() throws IOException, InterruptedException {
        List<?> replies = (List<?>) Json.object(Captured.text("replies-switchover.json"))
                .orElseThrow()
                .get("replies");
        int compared = 0;
        for (Object each : replies) {
            Map<?, ?> reply = (Map<?, ?>) each;
            String request = reply.get("request").toString();
            boolean delete = request.startsWith("DELETE");
            if (!delete && !request.contains("{")) {
                continue;
            }
            operations.set("leader", "n0");
            operations.onWait = second -> operations.set("leader", "n1");
            Reply given = delete
                    ? api.cancel()
                    : post(
                            request.substring("POST /".length(), request.indexOf(' ', 5)),
                            request.substring(request.indexOf('{')));
            assertThat(given.status() + " " + given.body())
                    .as(request)
                    .isEqualTo(reply.get("status") + " " + reply.get("body"));
            compared++;
        }
        assertThat(compared).isGreaterThanOrEqualTo(12);
    }

    @Test
    void refusesInvalidRequestsInPatronisOrder() throws InterruptedException {
        assertReply(
                post("failover", "{\"scheduled_at\":\"x\"}"),
                400,
                "Failover could be performed only to a specific candidate");
        assertReply(
                post("switchover", "{\"scheduled_at\":\"x\"}"),
                400,
                "Switchover could be performed only from a specific leader");
        assertReply(
                post("failover", "{\"candidate\":\"n1\",\"scheduled_at\":\"x\"}"), 400, "Failover can't be scheduled");
        assertReply(
                post("switchover", "{\"leader\":\"n0\",\"candidate\":\"n0\"}"),
                400,
                "Switchover target and source are the same");
        assertThat(operations.failover()).isEmpty();
    }

    @Test
    void inPauseASwitchoverNeedsACandidateAndNoSchedule() throws InterruptedException {
        operations.set("config", "{\"pause\":true}");

        assertReply(
                post("switchover", "{\"leader\":\"n0\",\"scheduled_at\":\"x\"}"),
                400,
                "Can't schedule switchover in the paused state");
        assertReply(
                post("switchover", "{\"leader\":\"n0\"}"),
                400,
                "Switchover is possible only to a specific candidate in a paused state");
        operations.onWait = second -> operations.set("leader", "n1");
        assertReply(
                post("switchover", "{\"leader\":\"n0\",\"member\":\"n1\"}"),
                200,
                "Successfully switched over to \"n1\"");
    }

    @Test
    void theCandidateMustExistAndBeEligible() throws InterruptedException {
        String noCandidates = "switchover is not possible: no good candidates have been found";
        operations.answers.clear();
        assertReply(post("switchover", "{\"leader\":\"n0\",\"candidate\":\"n1\"}"), 412, noCandidates);
        assertThat(operations.queried).containsExactly("n1");
        operations.answers("n1", Map.of("nofailover", true), false);
        assertReply(post("switchover", "{\"leader\":\"n0\"}"), 412, noCandidates);
        operations.answers("n1", Map.of(), true);
        assertReply(post("switchover", "{\"leader\":\"n0\"}"), 412, noCandidates);
        assertReply(
                post("failover", "{\"candidate\":\"n2\"}"),
                412,
                "failover is not possible: no good candidates have been found");
        operations.keys.remove(FakeClusterOperations.BASE + "/members/n1");
        operations.keys.remove(FakeClusterOperations.BASE + "/members/n2");
        assertReply(
                post("switchover", "{\"leader\":\"n0\"}"),
                412,
                "switchover is not possible: cluster does not have members except leader");
        assertReply(post("failover", "{\"candidate\":\"n1\"}"), 412, "candidate does not exists");
        assertThat(operations.failover()).isEmpty();
    }

    @Test
    void inSynchronousModeTheCandidateMustBeSynchronous() throws InterruptedException {
        operations.set("config", "{\"synchronous_mode\":true}");
        assertReply(
                post("switchover", "{\"leader\":\"n0\",\"candidate\":\"n1\"}"),
                412,
                "candidate name does not match with sync_standby");
        assertReply(
                post("switchover", "{\"leader\":\"n0\"}"),
                412,
                "switchover is not possible: can not find sync_standby");
        operations.set("sync", "{\"leader\":\"n0\",\"quorum\":0,\"sync_standby\":\"n2,n3\"}");
        operations.onWait = second -> operations.set("leader", "n2");
        assertReply(post("switchover", "{\"leader\":\"n0\"}"), 200, "Successfully switched over to \"n2\"");
        assertThat(operations.queried).containsExactly("n2");
    }

    @Test
    void aFailoverThatNamesTheLeaderIsASwitchover() throws InterruptedException {
        operations.onWait = second -> operations.set("leader", "n2");

        assertReply(
                post("failover", "{\"leader\":\"n0\",\"candidate\":\"n1\"}"),
                200,
                "Switched over to \"n2\" instead of \"n1\"");
        assertThat(operations.failover()).isEqualTo("{\"leader\":\"n0\",\"member\":\"n1\"}");
        assertThat(operations.wakeUps).isEqualTo(1);
    }

    @Test
    void withoutALeaderOnlyAFailoverIsPossible() throws InterruptedException {
        operations.keys.remove(FakeClusterOperations.BASE + "/leader");
        assertReply(post("switchover", "{\"leader\":\"n0\"}"), 412, "leader name does not match");
        operations.onWait = second -> {
            if (second == 3) {
                operations.set("leader", "n1");
            }
        };
        assertReply(post("failover", "{\"candidate\":\"n1\"}"), 200, "Successfully failed over to \"n1\"");
        assertThat(operations.failover()).isEqualTo("{\"member\":\"n1\"}");
    }

    @Test
    void reportsTheOutcome() throws InterruptedException {
        operations.onWait = second -> operations.set("failover", "{}");
        assertReply(post("switchover", "{\"leader\":\"n0\"}"), 503, "Switchover failed");
        assertReply(post("failover", "{\"candidate\":\"n1\"}"), 503, "Failover failed");
        operations.refusal = Optional.of("member n1 lags");
        assertReply(post("switchover", "{\"leader\":\"n0\"}"), 503, "Switchover failed: member n1 lags");
        operations.onWait = second -> operations.dcsAvailable = second % 2 == 0;
        operations.seconds = 0;
        assertReply(
                post("switchover", "{\"leader\":\"n0\"}"),
                503,
                "Switchover status unknown after 20 seconds; operation may still be in progress");
        assertThat(operations.seconds).isEqualTo(20);
        operations.dcsAvailable = true;
        operations.onWait = second -> operations.keys.remove(FakeClusterOperations.BASE + "/leader");
        assertReply(
                post("failover", "{\"candidate\":\"n1\"}"),
                503,
                "Failover status unknown after 20 seconds; operation may still be in progress");
    }

    @Test
    void reportsDcsFailures() throws InterruptedException {
        operations.dcsWritable = false;
        assertReply(post("switchover", "{\"leader\":\"n0\"}"), 503, "failed to write failover key into DCS");
        operations.dcsAvailable = false;
        assertReply(post("switchover", "{\"leader\":\"n0\"}"), 503, "the DCS did not answer");
        assertReply(api.cancel(), 503, "the DCS did not answer");
    }

    @Test
    void aScheduledSwitchoverKeepsItsTimeZoneAndCanBeCancelled() throws InterruptedException {
        assertReply(
                post("switchover", "{\"leader\":\"nosuch\",\"scheduled_at\":\"2037-01-01 02:00 +02\"}"),
                202,
                "Switchover scheduled");
        assertThat(operations.failover())
                .isEqualTo("{\"leader\":\"nosuch\",\"scheduled_at\":\"2037-01-01T02:00:00+02:00\"}");
        operations.changedConcurrently = true;
        assertThat(api.cancel().status()).isEqualTo(409);
        operations.changedConcurrently = false;
        assertReply(api.cancel(), 200, "scheduled switchover deleted");
        assertReply(api.cancel(), 404, "no switchover is scheduled");
    }

    @Test
    void malformedRequestsAreRejectedAndWriteNothing() throws InterruptedException {
        for (String malformed : List.of(
                "{\"leader\":5}",
                "{\"leader\":[\"n0\"]}",
                "{\"leader\":{\"a\":1}}",
                "{\"leader\":\"n0/..\",\"candidate\":\"../x\"}",
                "{\"leader\":\"n0\\n2026 forged line\"}",
                "{\"leader\":null,\"candidate\":null}",
                "{\"leader\":\"n0\",\"scheduled_at\":{}}",
                "{\"leader\":true}")) {
            for (String path : List.of("switchover", "failover")) {
                assertThat(post(path, malformed).status()).as(path + malformed).isBetween(400, 422);
            }
        }
        assertThat(Optional.of(operations.failover())).contains("");
    }
}
