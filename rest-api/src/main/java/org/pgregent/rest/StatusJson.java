package org.pgregent.rest;

import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.cluster.MemberFields;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.SyncSettings;
import org.pgregent.core.model.SystemId;
import org.pgregent.core.model.Timeline;
import org.pgregent.rest.status.NodeStatus;
import org.pgregent.rest.status.SyncStatus;

/** Builds the node status JSON of {@code GET /patroni}, with the fields in Patroni's order. Has no side effects. */
final class StatusJson {

    /** As in Patroni, logger_queue_size is reported only if more log lines than this are queued. */
    private static final int LOG_QUEUE_THRESHOLD = 2;

    private StatusJson() {}

    static Map<String, Object> of(NodeStatus node) {
        PostgresView pg = node.postgres();
        Map<String, Object> json = new LinkedHashMap<>();
        json.put("state", node.state());
        if (node.answersSql()) {
            pg.postmasterStart().ifPresent(start -> json.put("postmaster_start_time", time(start)));
        }
        json.put("role", node.role().patroniName());
        if (node.answersSql()) {
            pg.serverVersion().ifPresent(version -> json.put("server_version", version));
            json.put("xlog", xlog(node));
            if (node.sync().voterIn() != SyncSettings.Mode.OFF) {
                json.put(node.sync().voterIn().standbyRole(), true);
            }
            json.put("timeline", pg.wal().timeline().map(Timeline::number).orElse(null));
            if (!pg.isPrimary()) {
                pg.replicationState().ifPresent(state -> json.put("replication_state", state));
            }
            if (!pg.replicas().isEmpty()) {
                json.put("replication", replication(pg));
            }
        }
        if (node.paused()) {
            json.put("pause", true);
        }
        if (node.unlocked()) {
            json.put("cluster_unlocked", true);
        }
        if (node.sync().abstains()) {
            json.put(SyncStatus.ABSTAINS, true);
        }
        pg.sync().obstacle().ifPresent(why -> json.put(SyncStatus.OBSTACLE, why));
        if (node.unguarded() || node.sync().abstains() || pg.sync().obstacle().isPresent()) {
            // Report watchdog_failed, so that Patroni members ignore this node's WAL position in a leader election.
            json.put("watchdog_failed", true);
        }
        if (node.failsafe().active()) {
            json.put("failsafe_mode_is_active", true);
        }
        json.put("dcs_last_seen", node.dcsLastSeen());
        if (!node.publishedTags().isEmpty()) {
            json.put("tags", node.publishedTags());
        }
        pg.systemId().map(SystemId::toString).ifPresent(id -> json.put("database_system_identifier", id));
        if (!pg.pendingRestart().isEmpty()) {
            json.put("pending_restart", true);
            json.put("pending_restart_reason", pendingRestart(pg));
        }
        Map<String, Object> agent = new LinkedHashMap<>();
        agent.put("version", ClusterLayout.CONTRACT_VERSION);
        agent.put("scope", node.scope());
        agent.put("name", node.name().value());
        json.put("patroni", agent);
        node.plannedRestart().ifPresent(plan -> {
            Map<String, Object> restart = new LinkedHashMap<>();
            restart.put("schedule", plan.at());
            restart.putAll(plan.request().fields());
            json.put("scheduled_restart", restart);
        });
        return json;
    }

    static Map<String, Object> of(NodeStatus node, LogBacklog log) {
        Map<String, Object> json = of(node);
        if (log.waiting() > LOG_QUEUE_THRESHOLD) {
            json.put("logger_queue_size", log.waiting());
        }
        if (log.lost() > 0) {
            json.put("logger_records_lost", log.lost());
        }
        return json;
    }

    private static Map<String, Object> xlog(NodeStatus node) {
        PostgresView pg = node.postgres();
        Map<String, Object> xlog = new LinkedHashMap<>();
        if (pg.isPrimary()) {
            xlog.put("location", pg.wal().written().map(Lsn::bytes).orElse(0L));
        } else {
            xlog.put("received_location", node.received().bytes());
            xlog.put("replayed_location", node.replayed().bytes());
            xlog.put(
                    "replayed_timestamp",
                    pg.wal().replayTimestamp().map(StatusJson::time).orElse(null));
            xlog.put("paused", pg.wal().replayPaused());
        }
        return xlog;
    }

    private static List<Map<String, Object>> replication(PostgresView pg) {
        List<Map<String, Object>> rows = new ArrayList<>();
        for (PostgresView.Replica replica : pg.replicas()) {
            Map<String, Object> row = new LinkedHashMap<>();
            row.put("usename", replica.user());
            row.put("application_name", replica.applicationName());
            row.put("client_addr", replica.clientAddress());
            row.put("state", replica.state());
            row.put("sync_state", replica.syncState());
            row.put("sync_priority", replica.syncPriority());
            rows.add(row);
        }
        return rows;
    }

    private static Map<String, Object> pendingRestart(PostgresView pg) {
        Map<String, Object> reasons = new LinkedHashMap<>();
        pg.pendingRestart().entrySet().stream()
                .sorted(Map.Entry.comparingByKey())
                .forEach(entry -> {
                    Map<String, Object> values = new LinkedHashMap<>();
                    values.put("old_value", entry.getValue().oldValue());
                    values.put("new_value", entry.getValue().newValue());
                    reasons.put(entry.getKey(), values);
                });
        return reasons;
    }

    static String time(Instant instant) {
        return MemberFields.time(instant);
    }
}
