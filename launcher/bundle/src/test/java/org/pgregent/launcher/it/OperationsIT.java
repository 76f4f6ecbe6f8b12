package org.pgregent.launcher.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.launcher.it.SwitchoverIT.request;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Instant;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.launcher.demo.DemoException;
import org.pgregent.launcher.demo.DemoNode;

/** Restarts, reinitialisations and pause by order, one after the other on the same cluster and with writes running. */
@Tag("long")
@Timeout(400)
class OperationsIT {

    static final String STARTED = "SELECT pg_postmaster_start_time()";
    private static final String CANNOT_CONNECT_NOW = "57P03";
    private static ClusterHarness harness;
    private DemoNode leader;
    private DemoNode replica;

    @BeforeAll
    static void threeNodesUnderLoad() throws Exception {
        harness = ClusterHarness.running("operations", 3);
        harness.startWriters();
    }

    @AfterAll
    static void stop() throws IOException {
        if (harness != null) {
            harness.close();
        }
    }

    @BeforeEach
    void allIsWell() throws Exception {
        harness.awaitWhole();
        leader = harness.leader();
        replica = harness.nodesBut(leader).get(0);
        harness.awaitWritesOn(leader, System.nanoTime());
    }

    private static String restart(DemoNode node, String body) throws IOException, InterruptedException {
        return request(node, "POST", "/restart", body);
    }

    static void configure(DemoNode node, String patch) throws IOException, InterruptedException {
        assertThat(request(node, "PATCH", "/config", patch)).startsWith("200 ");
    }

    private static boolean says(DemoNode node, String field) throws InterruptedException {
        return harness.client()
                .document(node, "/patroni")
                .map(status -> status.containsKey(field))
                .orElse(false);
    }

    private static void await(String field, boolean there) throws DemoException, InterruptedException, IOException {
        await(harness, field, there);
    }

    /** Waits until all nodes show this field in their status, or none does. */
    static void await(ClusterHarness harness, String field, boolean there)
            throws DemoException, InterruptedException, IOException {
        for (DemoNode node : harness.nodes()) {
            harness.await(node.name() + (there ? " says " : " no longer says ") + field, () -> harness.client()
                    .document(node, "/patroni")
                    .map(status -> status.containsKey(field) == there)
                    .orElse(false));
        }
    }

    @Test
    void theLeaderIsRestartedAndStaysTheLeader() throws Exception {
        String started = harness.answer(leader, STARTED);
        long asked = System.nanoTime();

        assertThat(restart(leader, "{}")).isEqualTo("200 restarted successfully");

        harness.awaitWritesOn(leader, System.nanoTime());
        System.out.printf(
                "MEASURED restart of the leader: no writes for %.2f s%n",
                SwitchoverIT.longestGap(harness, leader, asked) / 1e9);
        assertThat(harness.leader()).isEqualTo(leader);
        assertThat(harness.answer(leader, STARTED)).isNotEqualTo(started);
        assertThat(SwitchoverIT.missing(harness, leader)).isEmpty();
    }

    @Test
    void onlyThoseThatAreMeantAreRestartedAndNothingIsPendingAfterwards() throws Exception {
        assertThat(restart(leader, "{\"role\": \"replica\"}")).isEqualTo("503 restart conditions are not satisfied");
        assertThat(restart(replica, "{\"restart_pending\": true}"))
                .isEqualTo("503 restart conditions are not satisfied");

        configure(leader, "{\"postgresql\": {\"parameters\": {\"max_connections\": 57}}}");
        await("pending_restart", true);
        for (DemoNode node : harness.nodesBut(leader)) {
            assertThat(restart(node, "{\"restart_pending\": true, \"role\": \"replica\"}"))
                    .isEqualTo("200 restarted successfully");
        }
        assertThat(restart(leader, "{\"restart_pending\": true, \"postgres_version\": \"99.1\"}"))
                .isEqualTo("200 restarted successfully");

        await("pending_restart", false);
        for (DemoNode node : harness.nodes()) {
            assertThat(harness.answer(node, "SHOW max_connections")).isEqualTo("57");
        }
        assertThat(harness.leader()).isEqualTo(leader);
    }

    @Test
    void aRestartIsPlannedTakenBackAndDone() throws Exception {
        String far = "{\"schedule\": \"2037-01-01T00:00:00+00:00\"}";
        assertThat(restart(replica, far)).isEqualTo("202 Restart scheduled");
        assertThat(restart(replica, far)).isEqualTo("409 Another restart is already scheduled");
        harness.await("the plan", () -> says(replica, "scheduled_restart"));
        harness.await(
                "the plan in the store",
                () -> request(leader, "GET", "/cluster", "")
                        .contains(
                                "\"scheduled_restart\": {\"schedule\": \"2037-01-01T00:00:00+00:00\", \"postmaster_start_time\""));
        assertThat(request(replica, "DELETE", "/restart", "")).isEqualTo("200 scheduled restart deleted");
        assertThat(request(replica, "DELETE", "/restart", "")).isEqualTo("404 no restarts are scheduled");

        String started = harness.answer(replica, STARTED);
        // A scheduled action is skipped if it is late by more than one and a half loop_wait.
        // The longer loop_wait gives a slow machine more time.
        configure(leader, "{\"loop_wait\": 8}");
        assertThat(restart(replica, "{\"schedule\": \"" + Instant.now().plusSeconds(10) + "\"}"))
                .isEqualTo("202 Restart scheduled");
        harness.await("the planned restart", () -> harness.query(replica, STARTED)
                .map(now -> !now.equals(started))
                .orElse(false));
        harness.await("the end of the plan", () -> harness.client()
                .document(replica, "/patroni")
                .map(status -> !status.containsKey("scheduled_restart"))
                .orElse(false));
        configure(leader, "{\"loop_wait\": 1}");
    }

    @Test
    void aReplicaGetsAFreshCopyAndTheLeaderKeepsItsData() throws Exception {
        Path marker = Files.writeString(replica.dataDir().resolve("not-in-a-fresh-copy"), "");
        assertThat(request(leader, "POST", "/reinitialize", "{\"force\": true}"))
                .isEqualTo("503 I am the leader, can not reinitialize");

        assertThat(request(replica, "POST", "/reinitialize", "{}")).isEqualTo("200 reinitialize started");

        harness.await("the old folder to be gone", () -> !Files.exists(marker));
        harness.awaitWhole();
        assertThat(harness.leader()).isEqualTo(leader);
        harness.await("all rows in the copy", () -> SwitchoverIT.missing(harness, replica)
                .isEmpty());
    }

    @Test
    void inPauseRestartAndReinitializeKeepTheLeader() throws Exception {
        configure(leader, "{\"pause\": true}");
        await("pause", true);
        assertThat(restart(leader, "{\"schedule\": \"2037-01-01T00:00:00+00:00\"}"))
                .isEqualTo("500 Can't schedule restart in the paused state");

        assertThat(restart(leader, "{}")).isEqualTo("200 restarted successfully");
        assertThat(restart(replica, "{}")).isEqualTo("200 restarted successfully");
        harness.killPostgres(replica);
        harness.await("a replica that was down comes up, for nobody else starts it now", () -> restart(replica, "{}")
                .equals("200 restarted successfully"));
        Path marker = Files.writeString(replica.dataDir().resolve("not-in-a-fresh-copy"), "");
        assertThat(request(replica, "POST", "/reinitialize", "{\"from_leader\": true}"))
                .isEqualTo("200 reinitialize started");

        harness.await("the old folder to be gone", () -> !Files.exists(marker));
        harness.awaitWhole();
        harness.awaitWritesOn(leader, System.nanoTime());
        assertThat(harness.leader()).isEqualTo(leader);
        configure(leader, "{\"pause\": null}");
        await("pause", false);
        harness.awaitWhole();
        assertThat(harness.leader()).isEqualTo(leader);
    }

    /** The restarted PostgreSQL refuses to start with its configuration. */
    @Test
    void aLeaderThatDoesNotComeUpAgainLetsAnotherLead() throws Exception {
        Path auto = leader.dataDir().resolve("postgresql.auto.conf");
        String before = Files.readString(auto);
        long asked = System.nanoTime();
        Files.writeString(auto, "work_mem = 'nonsense'\n", StandardOpenOption.APPEND);

        assertThat(restart(leader, "{}")).isEqualTo("503 restart failed");

        DemoNode next = harness.awaitLeaderOtherThan(leader);
        harness.awaitWritesOn(next, asked);
        Files.writeString(auto, before);
        harness.awaitWhole();
        assertThat(SwitchoverIT.missing(harness, harness.leader())).isEmpty();
    }

    /**
     * The agent is frozen during a restart until its lease has ended and another node leads. Then it goes on and is about to
     * start PostgreSQL as primary.
     */
    @Test
    void aRestartThatOversleepsItsLeaseMakesNoSecondPrimary() throws Exception {
        try (Connection idle = harness.login(leader)) {
            freeze(idle);
            oversleepARestart();
        }
    }

    /**
     * Freezes an idle backend, which delays a fast shutdown. A backend that writes is not suitable: frozen in the middle of a WAL
     * record it would block the checkpoint as well.
     */
    private static void freeze(Connection idle) throws SQLException, IOException, InterruptedException {
        try (Statement statement = idle.createStatement();
                ResultSet row = statement.executeQuery("SELECT pg_backend_pid()")) {
            assertThat(row.next()).isTrue();
            ClusterHarness.signal("STOP", row.getLong(1));
        }
    }

    /** Whether the server refuses new connections because it shuts down. A missing answer would not show that. */
    private boolean refusesLogins() {
        try {
            harness.client().connect(leader).close();
            return false;
        } catch (SQLException refused) {
            return CANNOT_CONNECT_NOW.equals(refused.getSQLState());
        }
    }

    private void oversleepARestart() throws Exception {
        CompletableFuture<String> answer = CompletableFuture.supplyAsync(() -> {
            try {
                return restart(leader, "{}");
            } catch (IOException | InterruptedException e) {
                return e.toString();
            }
        });
        harness.await("the stop", this::refusesLogins);
        long asleep = System.nanoTime();
        harness.freezeAgent(leader);
        DemoNode next;
        try {
            next = harness.awaitLeaderOtherThan(leader);
            harness.awaitWritesOn(next, asleep);
        } finally {
            harness.thawAgent(leader);
        }

        assertThat(answer.get(ClusterHarness.PATIENCE.toSeconds(), TimeUnit.SECONDS))
                .isEqualTo("503 restart failed");
        harness.awaitWhole();
        assertThat(harness.leader()).isEqualTo(next);
        assertThat(harness.writer(leader).firstAfter(asleep)).isEmpty();
    }
}
