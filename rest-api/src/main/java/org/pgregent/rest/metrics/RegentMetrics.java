package org.pgregent.rest.metrics;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import org.pgregent.admin.model.HealthProblem;
import org.pgregent.core.agent.Agent;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.SyncState;
import org.pgregent.operations.backup.BackupRecords;
import org.pgregent.operations.health.Finding;
import org.pgregent.rest.metrics.LeaderChangeTimings.Kind;
import org.pgregent.rest.metrics.LeaderChangeTimings.LeaderChange;
import org.pgregent.rest.metrics.Meters.Meter;

/** Writes the {@code pgregent_*} metrics, which Patroni does not have. */
public final class RegentMetrics {

    public record Source(
            Optional<Cycle> cycle,
            long nowNanos,
            Map<String, Long> decisions,
            Map<Kind, LeaderChange> leaderChanges,
            Meters meters,
            int listeners,
            List<Finding> findings) {}

    private RegentMetrics() {}

    public static void write(MetricsText text, Source source) {
        text.metric("pgregent_build_info", "gauge", "Version of pgregent running on this node.")
                .sample("pgregent_build_info", "version", Agent.OWN_VERSION, "1");
        backups(text, source.cycle().flatMap(cycle -> cycle.cluster()
                .member(cycle.node().name())));
        text.metric("pgregent_decisions_total", "counter", "Decisions since the agent started, by action.");
        source.decisions()
                .forEach((action, count) ->
                        text.sample("pgregent_decisions_total", "action", action, Long.toString(count)));
        loop(text, source.meters().cycles());
        dcsRequests(text, source.meters());
        text.gauge(
                "pgregent_lease_remaining_seconds",
                "Time until PostgreSQL would have to be stopped if the lease were not renewed, 0 without a lease.",
                MetricsText.seconds(source.cycle()
                        .map(cycle -> cycle.node().lease().writeRight().leftAt(source.nowNanos()))
                        .orElse(Duration.ZERO)));
        text.gauge(
                "pgregent_guard_armed",
                "Value is 1 if the guard has a deadline at which it kills PostgreSQL, 0 otherwise.",
                source.cycle().map(cycle -> cycle.node().guard().isArmed()).orElse(false));
        SyncState sync =
                source.cycle().map(cycle -> cycle.node().postgres().sync()).orElse(SyncState.NONE);
        text.gauge(
                "pgregent_sync_required_standbys",
                "Standbys that must confirm each commit of this node.",
                sync.names().count());
        text.gauge(
                "pgregent_sync_waiting_commits",
                "Number of commits waiting for a synchronous standby.",
                sync.waitingCommits());
        for (Kind kind : Kind.values()) {
            leaderChange(
                    text,
                    kind.label(),
                    Optional.ofNullable(source.leaderChanges().get(kind)));
        }
        text.gauge("pgregent_event_listeners", "Open connections to the event stream.", source.listeners());
        String health = "pgregent_health";
        text.metric(health, "gauge", "Result of each health check on this node: 0 ok, 1 warning, 2 critical.");
        for (Finding.Check check : Finding.Check.values()) {
            int severity = source.findings().stream()
                    .filter(finding -> finding.check() == check && finding.severity() != HealthProblem.Severity.NOTICE)
                    .mapToInt(finding -> finding.critical() ? 2 : 1)
                    .max()
                    .orElse(0);
            text.sample(health, "check", check.label(), Integer.toString(severity));
        }
    }

    private static void loop(MetricsText text, Meter cycles) {
        text.metric("pgregent_cycle_duration_seconds", "summary", "Duration of HA cycles.")
                .sample("pgregent_cycle_duration_seconds_sum", MetricsText.seconds(cycles.total()))
                .sample("pgregent_cycle_duration_seconds_count", Long.toString(cycles.count()));
        text.gauge(
                "pgregent_last_cycle_duration_seconds",
                "Duration of the last HA cycle.",
                MetricsText.seconds(cycles.last()));
    }

    private static void dcsRequests(MetricsText text, Meters meters) {
        Map<String, Meter> requests = new LinkedHashMap<>();
        requests.put("read", meters.reads());
        requests.put("write", meters.writes());
        requests.put("lease", meters.leases());
        String durations = "pgregent_dcs_request_duration_seconds";
        text.metric(durations, "summary", "Duration of DCS requests, including errors and timeouts.");
        requests.forEach((request, meter) -> text.sample(
                        durations + "_sum", "request", request, MetricsText.seconds(meter.total()))
                .sample(durations + "_count", "request", request, Long.toString(meter.count())));
        Map<String, Duration> last = new LinkedHashMap<>();
        requests.forEach((request, meter) -> last.put(request, meter.last()));
        text.gauges("pgregent_dcs_last_request_duration_seconds", "Duration of the last DCS request.", "request", last);
        String failures = "pgregent_dcs_request_failures_total";
        text.metric(failures, "counter", "Number of DCS requests that failed or timed out.");
        requests.forEach(
                (request, meter) -> text.sample(failures, "request", request, Long.toString(meter.failures())));
    }

    private static void leaderChange(MetricsText text, String kind, Optional<LeaderChange> last) {
        text.gauges(
                "pgregent_" + kind + "_phase_seconds",
                "Duration of each phase of the last " + kind + ", as observed by this node.",
                "phase",
                last.map(LeaderChange::phases).orElse(Map.of()));
        text.gauge(
                "pgregent_" + kind + "_timestamp_seconds",
                "Epoch timestamp of the start of the last " + kind + " observed by this node, 0 if none.",
                last.map(t -> MetricsText.epoch(t.began())).orElse("0"));
    }

    private static void backups(MetricsText text, Optional<MemberView> own) {
        Function<String, String> time = name ->
                own.flatMap(member -> BackupRecords.of(member, name)).orElse(0L).toString();
        text.gauge(
                "pgregent_backup_timestamp_seconds",
                "Epoch timestamp of the end of the latest backup, or 0.",
                time.apply(BackupRecords.BACKUP));
        text.gauge(
                "pgregent_archive_gap_timestamp_seconds",
                "Epoch timestamp of the last gap in the WAL archive, or 0.",
                time.apply(BackupRecords.GAP));
        text.gauge(
                "pgregent_drill_passed_timestamp_seconds",
                "Epoch timestamp of the last restore drill that has passed, or 0.",
                time.apply(BackupRecords.DRILL_PASSED));
        text.gauge(
                "pgregent_drill_failed_timestamp_seconds",
                "Epoch timestamp of the last restore drill that has failed, or 0.",
                time.apply(BackupRecords.DRILL_FAILED));
    }
}
