package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.it.SwitchoverIT.request;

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

/** Tests restart, reinitialize and pause requests, in sequence on one cluster under write load. */
@Tag("operations")
@Timeout(400)
public class OperationsIT {

    static final String START_TIME_QUERY = "SELECT pg_postmaster_start_time()";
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
    void awaitHealthyCluster() throws Exception {
        harness.awaitAllStreaming();
        leader = harness.leader();
        replica = harness.nodesExcept(leader).get(0);
        harness.awaitWritesOn(leader, System.nanoTime());
    }

    private static String restart(DemoNode node, String body) throws IOException, InterruptedException {
        return request(node, "POST", "/restart", body);
    }

    static void configure(DemoNode node, String patch) throws IOException, InterruptedException {
        assertThat(request(node, "PATCH", "/config", patch)).startsWith("200 ");
    }

    private static boolean hasStatusField(DemoNode node, String field) throws InterruptedException {
        return harness.client()
                .document(node, "/patroni")
                .map(status -> status.containsKey(field))
                .orElse(false);
    }

    private static void awaitStatusField(String field, boolean present)
            throws DemoException, InterruptedException, IOException {
        awaitStatusField(harness, field, present);
    }

    /** Waits until the field is present (or absent) in every node's response to {@code GET /patroni}. */
    public static void awaitStatusField(ClusterHarness harness, String field, boolean present)
            throws DemoException, InterruptedException, IOException {
        for (DemoNode node : harness.nodes()) {
            harness.await(
                    node.name() + (present ? " to report " : " to stop reporting ") + field, () -> harness.client()
                            .document(node, "/patroni")
                            .map(status -> status.containsKey(field) == present)
                            .orElse(false));
        }
    }

    @Test
    void theLeaderIsRestartedAndStaysTheLeader() throws Exception {
        String started = harness.awaitValue(leader, START_TIME_QUERY);
        long requested = System.nanoTime();

        assertThat(restart(leader, "{}")).isEqualTo("200 restarted successfully");

        harness.awaitWritesOn(leader, System.nanoTime());
        System.out.printf(
                "MEASURED restart of the leader: no writes for %.2f s%n",
                SwitchoverIT.longestGap(harness, leader, requested) / 1e9);
        assertThat(harness.leader()).isEqualTo(leader);
        assertThat(harness.awaitValue(leader, START_TIME_QUERY)).isNotEqualTo(started);
        assertThat(SwitchoverIT.missingRows(harness, leader)).isEmpty();
    }

    @Test
    void restartHonoursItsConditionsAndClearsPendingRestart() throws Exception {
        assertThat(restart(leader, "{\"role\": \"replica\"}")).isEqualTo("503 restart conditions are not satisfied");
        assertThat(restart(replica, "{\"restart_pending\": true}"))
                .isEqualTo("503 restart conditions are not satisfied");

        configure(leader, "{\"postgresql\": {\"parameters\": {\"max_connections\": 57}}}");
        awaitStatusField("pending_restart", true);
        for (DemoNode node : harness.nodesExcept(leader)) {
            assertThat(restart(node, "{\"restart_pending\": true, \"role\": \"replica\"}"))
                    .isEqualTo("200 restarted successfully");
        }
        assertThat(restart(leader, "{\"restart_pending\": true, \"postgres_version\": \"99.1\"}"))
                .isEqualTo("200 restarted successfully");

        awaitStatusField("pending_restart", false);
        for (DemoNode node : harness.nodes()) {
            assertThat(harness.awaitValue(node, "SHOW max_connections")).isEqualTo("57");
        }
        assertThat(harness.leader()).isEqualTo(leader);
    }

    @Test
    void aRestartIsScheduledCancelledAndPerformed() throws Exception {
        String far = "{\"schedule\": \"2037-01-01T00:00:00+00:00\"}";
        assertThat(restart(replica, far)).isEqualTo("202 Restart scheduled");
        assertThat(restart(replica, far)).isEqualTo("409 Another restart is already scheduled");
        harness.await("the scheduled restart in /patroni", () -> hasStatusField(replica, "scheduled_restart"));
        harness.await("the scheduled restart in the DCS", () -> request(leader, "GET", "/cluster", "")
                .contains("\"scheduled_restart\": {\"schedule\":"
                        + " \"2037-01-01T00:00:00+00:00\", \"postmaster_start_time\""));
        assertThat(request(replica, "DELETE", "/restart", "")).isEqualTo("200 scheduled restart deleted");
        assertThat(request(replica, "DELETE", "/restart", "")).isEqualTo("404 no restarts are scheduled");

        String started = harness.awaitValue(replica, START_TIME_QUERY);
        // Raise loop_wait so that a slow machine does not miss the scheduled restart: the agent skips a scheduled
        // action that is overdue by more than 1.5 times loop_wait.
        configure(leader, "{\"loop_wait\": 8}");
        assertThat(restart(replica, "{\"schedule\": \"" + Instant.now().plusSeconds(10) + "\"}"))
                .isEqualTo("202 Restart scheduled");
        harness.await("the scheduled restart", () -> harness.query(replica, START_TIME_QUERY)
                .map(now -> !now.equals(started))
                .orElse(false));
        harness.await("the scheduled restart to be cleared", () -> harness.client()
                .document(replica, "/patroni")
                .map(status -> !status.containsKey("scheduled_restart"))
                .orElse(false));
        configure(leader, "{\"loop_wait\": 1}");
    }

    @Test
    void reinitializesAStandbyButNotTheLeader() throws Exception {
        Path marker = Files.writeString(replica.dataDir().resolve("not-in-a-fresh-copy"), "");
        assertThat(request(leader, "POST", "/reinitialize", "{\"force\": true}"))
                .isEqualTo("503 I am the leader, can not reinitialize");

        assertThat(request(replica, "POST", "/reinitialize", "{}")).isEqualTo("200 reinitialize started");

        harness.await("the old data directory to be removed", () -> !Files.exists(marker));
        harness.awaitAllStreaming();
        assertThat(harness.leader()).isEqualTo(leader);
        harness.await("all rows on the reinitialized standby", () -> SwitchoverIT.missingRows(harness, replica)
                .isEmpty());
    }

    @Test
    void inPauseRestartAndReinitializeKeepTheLeader() throws Exception {
        configure(leader, "{\"pause\": true}");
        awaitStatusField("pause", true);
        assertThat(restart(leader, "{\"schedule\": \"2037-01-01T00:00:00+00:00\"}"))
                .isEqualTo("500 Can't schedule restart in the paused state");

        assertThat(restart(leader, "{}")).isEqualTo("200 restarted successfully");
        assertThat(restart(replica, "{}")).isEqualTo("200 restarted successfully");
        harness.killPostgres(replica);
        harness.await("a restart request to start the stopped standby in maintenance mode", () -> restart(replica, "{}")
                .equals("200 restarted successfully"));
        Path marker = Files.writeString(replica.dataDir().resolve("not-in-a-fresh-copy"), "");
        assertThat(request(replica, "POST", "/reinitialize", "{\"from_leader\": true}"))
                .isEqualTo("200 reinitialize started");

        harness.await("the old data directory to be removed", () -> !Files.exists(marker));
        harness.awaitAllStreaming();
        harness.awaitWritesOn(leader, System.nanoTime());
        assertThat(harness.leader()).isEqualTo(leader);
        configure(leader, "{\"pause\": null}");
        awaitStatusField("pause", false);
        harness.awaitAllStreaming();
        assertThat(harness.leader()).isEqualTo(leader);
    }

    /**
     * An invalid setting keeps the leader's PostgreSQL from starting again after a restart request, so another node
     * must take over without losing a row.
     */
    @Test
    void aFailedRestartOfTheLeaderCausesAFailover() throws Exception {
        harness.allowLostTail("an asynchronous primary is replaced");
        Path auto = leader.dataDir().resolve("postgresql.auto.conf");
        String before = Files.readString(auto);
        long requested = System.nanoTime();
        Files.writeString(auto, "work_mem = 'nonsense'\n", StandardOpenOption.APPEND);

        assertThat(restart(leader, "{}")).isEqualTo("503 restart failed");

        DemoNode next = harness.awaitLeaderOtherThan(leader);
        harness.awaitWritesOn(next, requested);
        Files.writeString(auto, before);
        harness.awaitAllStreaming();
        assertThat(SwitchoverIT.missingRows(harness, harness.leader())).isEmpty();
    }

    /**
     * The agent is frozen in the middle of a restart until its lease has expired and another node is the leader. When
     * it resumes, it must not start PostgreSQL as primary.
     */
    @Test
    void aLeaseThatExpiresDuringARestartCausesNoSplitBrain() throws Exception {
        harness.allowLostTail("an asynchronous primary is replaced");
        try (Connection idle = harness.login(leader)) {
            freeze(idle);
            freezeAgentDuringRestart();
        }
    }

    /**
     * Freezes an idle backend to delay a fast shutdown. A writing backend is unsuitable: if frozen in the middle of a
     * WAL record, it would also block the checkpoint.
     */
    private static void freeze(Connection idle) throws SQLException, IOException, InterruptedException {
        try (Statement statement = idle.createStatement();
                ResultSet row = statement.executeQuery("SELECT pg_backend_pid()")) {
            assertThat(row.next()).isTrue();
            ClusterHarness.signal("STOP", row.getLong(1));
        }
    }

    /**
     * Returns whether the leader rejects connections with SQLSTATE 57P03. Unlike a timeout, this proves that the
     * shutdown has begun.
     */
    private boolean refusesLogins() {
        try {
            harness.client().connect(leader).close();
            return false;
        } catch (SQLException refused) {
            return CANNOT_CONNECT_NOW.equals(refused.getSQLState());
        }
    }

    private void freezeAgentDuringRestart() throws Exception {
        CompletableFuture<String> response = CompletableFuture.supplyAsync(() -> {
            try {
                return restart(leader, "{}");
            } catch (IOException | InterruptedException e) {
                return e.toString();
            }
        });
        harness.await("the shutdown to begin", this::refusesLogins);
        long frozen = System.nanoTime();
        harness.freezeAgent(leader);
        DemoNode next;
        try {
            next = harness.awaitLeaderOtherThan(leader);
            harness.awaitWritesOn(next, frozen);
        } finally {
            harness.thawAgent(leader);
        }

        assertThat(response.get(ClusterHarness.WAIT_TIMEOUT.toSeconds(), TimeUnit.SECONDS))
                .isEqualTo("503 restart failed");
        harness.awaitAllStreaming();
        assertThat(harness.leader()).isEqualTo(next);
        assertThat(harness.writer(leader).firstAfter(frozen)).isEmpty();
    }
}
