package org.pgregent.rest;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.model.PostgresView.PendingRestart;
import org.pgregent.core.model.PostgresView.Process;
import org.pgregent.core.model.PostgresView.Wal;
import org.pgregent.core.model.RestartPlan;
import org.pgregent.core.model.RestartRequest;
import org.pgregent.core.model.Role;
import org.pgregent.core.model.Timeline;
import org.pgregent.operations.health.FailsafeStatus;
import org.pgregent.rest.status.NodeStatus;
import org.pgregent.rest.status.SyncStatus;

class StatusJsonTest {

    @Test
    void aPrimaryMatchesPatronisResponse() throws IOException {
        assertThat(Json.spaced(StatusJson.of(Statuses.primary())))
                .isEqualTo(Captured.text("01-three-nodes-n0-patroni.json"));
    }

    @Test
    void reportsALogBacklog() {
        assertThat(StatusJson.of(Statuses.primary(), new LogBacklog(2, 0)))
                .doesNotContainKeys("logger_queue_size", "logger_records_lost");
        assertThat(StatusJson.of(Statuses.primary(), new LogBacklog(3, 7)))
                .containsEntry("logger_queue_size", 3)
                .containsEntry("logger_records_lost", 7);
    }

    @Test
    void aStandbyMatchesPatronisResponse() throws IOException {
        assertThat(Json.spaced(StatusJson.of(Statuses.replica())))
                .isEqualTo(Captured.text("01-three-nodes-n1-patroni.json"));
    }

    @Test
    void aStandbyWithPendingRestartMatchesPatronisResponse() throws IOException {
        Lsn position = new Lsn(83887112);
        Wal wal = new Wal(
                Optional.empty(),
                Optional.of(position),
                Optional.of(position),
                Optional.of(new Timeline(2)),
                Optional.of(Instant.parse("2026-11-21T03:29:17.976788Z")),
                false,
                Optional.of(position));
        PostgresView postgres = Statuses.postgres(
                Role.REPLICA,
                wal,
                "2026-11-21T03:28:14.430807Z",
                List.of(),
                Map.of("max_connections", new PendingRestart("50", "60")));

        String json = Json.spaced(StatusJson.of(Statuses.replica("n2", postgres, Map.of())));

        assertThat(json.replaceAll("\"dcs_last_seen\": \\d+", "\"dcs_last_seen\": 1795231791"))
                .isEqualTo(Captured.text("08-after-switchover-n2-patroni.json"));
    }

    @Test
    void aStoppedServerReportsNoPosition() {
        NodeStatus stopped = new NodeStatus(
                "bench",
                new NodeName("n0"),
                Map.of(),
                Map.of(),
                PostgresView.of(DataDir.EMPTY, Process.STOPPED),
                "stopped",
                Role.UNINITIALIZED,
                false,
                false,
                true,
                true,
                0,
                Lsn.ZERO,
                1_048_576,
                true,
                false,
                Optional.empty(),
                SyncStatus.NONE,
                FailsafeStatus.OFF,
                false);

        assertThat(StatusJson.of(stopped)).doesNotContainKey("watchdog_failed");
        assertThat(Json.spaced(StatusJson.of(stopped)))
                .isEqualTo("{\"state\": \"stopped\", \"role\":"
                        + " \"uninitialized\", \"pause\": true, \"cluster_unlocked\": true,"
                        + " \"dcs_last_seen\": 0, \"patroni\": {\"version\":"
                        + " \"4.1.5\", \"scope\": \"bench\", \"name\": \"n0\"}}");
    }

    @Test
    void wholeSecondsHaveNoFraction() {
        assertThat(StatusJson.time(Instant.parse("2026-11-21T03:00:00Z"))).isEqualTo("2026-11-21 03:00:00+00:00");
    }

    @Test
    void aScheduledRestartComesLastAsInPatroni() {
        NodeStatus planned = replica(
                false,
                Optional.of(
                        new RestartPlan("2037-01-01T00:00:00+00:00", RestartRequest.ANY, Optional.of(Instant.EPOCH))));

        assertThat(Json.spaced(StatusJson.of(planned)))
                .endsWith("\"patroni\": {\"version\": \"4.1.5\", \"scope\": \"bench\", \"name\": \"n1\"},"
                        + " \"scheduled_restart\": {\"schedule\": \"2037-01-01T00:00:00+00:00\"}}");
    }

    /**
     * A node whose guard (the process that kills PostgreSQL when the lease expires) is not running cannot become
     * leader. It must report watchdog_failed so that other nodes ignore it in a leader election.
     */
    @Test
    void aNodeWithoutAGuardReportsWatchdogFailed() {
        NodeStatus unguarded = replica(true, Optional.empty());

        assertThat(StatusJson.of(unguarded)).containsEntry("watchdog_failed", true);
    }

    private static NodeStatus replica(boolean unguarded, Optional<RestartPlan> planned) {
        NodeStatus p = Statuses.replica();
        return new NodeStatus(
                p.scope(),
                p.name(),
                p.tags(),
                p.publishedTags(),
                p.postgres(),
                p.state(),
                p.role(),
                p.lock(),
                p.dcsFresh(),
                p.paused(),
                p.unlocked(),
                p.dcsLastSeen(),
                p.optime(),
                p.maximumLag(),
                p.alive(),
                unguarded,
                planned,
                SyncStatus.NONE,
                FailsafeStatus.OFF,
                false);
    }
}
