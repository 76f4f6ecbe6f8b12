package org.pgregent.rest;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.agent.Agent;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.decide.Announcement;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.SyncState;
import org.pgregent.core.model.SyncView;
import org.pgregent.core.model.Timeline;
import org.pgregent.operations.health.FailsafeStatus;
import org.pgregent.operations.health.Finding;
import org.pgregent.rest.metrics.LeaderChangeTimings.Kind;
import org.pgregent.rest.metrics.LeaderChangeTimings.LeaderChange;
import org.pgregent.rest.status.NodeStatus;

/** Builds the response to {@code GET /regent/explain}: the last decision, its inputs and earlier decisions. */
final class ExplainJson {

    private static final double MILLIS = 1000.0;

    private ExplainJson() {}

    static Map<String, Object> of(
            NodeStatus node,
            Optional<Cycle> cycle,
            List<StatusBoard.Change> changes,
            Map<Kind, LeaderChange> leaderChanges,
            List<Finding> findings,
            long nowNanos) {
        Map<String, Object> json = new LinkedHashMap<>();
        json.put("name", node.name().value());
        json.put("version", Agent.OWN_VERSION);
        json.put("state", node.state());
        json.put("role", node.role().patroniName());
        json.put("leads", node.lock());
        cycle.ifPresent(last -> {
            json.put("decision", decision(last));
            json.put("inputs", inputs(last));
            json.put("candidates", CandidatesJson.of(last, node.postgres()));
            json.put(
                    "lease_remaining_seconds",
                    last.node().lease().writeRight().leftAt(nowNanos).toMillis() / MILLIS);
            last.cluster().error().ifPresent(error -> json.put("dcs_error", error));
            last.node().postgres().error().ifPresent(error -> json.put("postgres_error", error));
            last.node().lease().error().ifPresent(error -> json.put("lease_error", error));
            last.node()
                    .runningTask()
                    .ifPresent(task -> json.put("task", task.kind().name()));
            last.cluster()
                    .bindingSync(last.settings())
                    .ifPresent(key -> json.put(
                            "synchronous", synchronous(key, node.postgres().sync())));
            json.put("guard_armed", last.node().guard().isArmed());
            if (last.settings().failsafeMode()) {
                json.put("failsafe", FailsafeStatus.explained(last, nowNanos));
            }
        });
        leaderChanges.forEach((kind, change) -> json.put("last_" + kind.label(), leaderChange(change)));
        if (!findings.isEmpty()) {
            json.put("problems", findings.stream().map(Finding::problem).toList());
        }
        json.put("changes", changes(changes));
        return json;
    }

    private static Map<String, Object> synchronous(SyncView key, SyncState state) {
        Map<String, Object> json = key.fields();
        json.put("commits_wait_for", state.names().toString());
        json.put("waiting_commits", state.waitingCommits());
        json.put(
                "not_streaming",
                state.names().standbys().stream()
                        .filter(name -> state.senders().stream()
                                .noneMatch(sender -> sender.name().equalsIgnoreCase(name)))
                        .toList());
        json.put("clients_refused", state.clientsHeld());
        json.put("new_clone", state.newClone());
        return json;
    }

    private static Map<String, Object> decision(Cycle cycle) {
        Map<String, Object> json = new LinkedHashMap<>();
        json.put("action", cycle.decision().action().getClass().getSimpleName());
        json.put("because", cycle.decision().because());
        json.put("rule", cycle.decision().rule());
        json.put("at", StatusJson.time(cycle.wall()));
        Announcement announced = Announcement.after(cycle.decision(), true, cycle.node(), cycle.settings());
        announced.role().ifPresent(role -> json.put("announced_role", role.patroniName()));
        json.put("announced_tags", announced.tags().all());
        json.put("revisit_in_ms", cycle.decision().revisitIn().toMillis());
        return json;
    }

    private static Map<String, Object> inputs(Cycle cycle) {
        PostgresView postgres = cycle.node().postgres();
        Map<String, Object> json = new LinkedHashMap<>();
        json.put("dcs_reachable", cycle.cluster().reachable());
        json.put(
                "leader",
                cycle.cluster().leader().map(leader -> leader.name().value()).orElse(null));
        json.put("pause", cycle.settings().paused());
        json.put("ttl", cycle.settings().ttl().toSeconds());
        json.put("postgres", postgres.process().name().toLowerCase(java.util.Locale.ROOT));
        postgres.wal().timeline().map(Timeline::number).ifPresent(number -> json.put("timeline", number));
        postgres.wal().position().map(Lsn::toString).ifPresent(position -> json.put("position", position));
        cycle.cluster().optime().map(Lsn::toString).ifPresent(optime -> json.put("leader_position", optime));
        cycle.cluster().failover().filter(request -> !request.value().isEmpty()).ifPresent(request -> {
            Map<String, Object> requested = new LinkedHashMap<>();
            request.value().leader().ifPresent(name -> requested.put("leader", name));
            request.value().candidate().ifPresent(name -> requested.put("candidate", name));
            request.value().scheduledAt().ifPresent(time -> requested.put("scheduled_at", time));
            json.put("requested", requested);
        });
        return json;
    }

    private static Map<String, Object> leaderChange(LeaderChange change) {
        Map<String, Object> json = new LinkedHashMap<>();
        json.put("from", change.from());
        json.put("to", change.to());
        json.put("at", StatusJson.time(change.began()));
        json.put("seconds", change.total().toMillis() / MILLIS);
        json.put("phases", change.secondsByPhase());
        return json;
    }

    static List<Map<String, Object>> changes(List<StatusBoard.Change> changes) {
        return changes.stream().map(ExplainJson::change).toList();
    }

    private static Map<String, Object> change(StatusBoard.Change change) {
        Map<String, Object> json = new LinkedHashMap<>();
        json.put("at", StatusJson.time(change.wall()));
        json.put("action", change.action());
        json.put("because", change.because());
        json.put("rule", change.rule());
        return json;
    }
}
