package org.pgregent.launcher.rest;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.agent.Agent;
import org.pgregent.core.agent.StatusBoard.Pass;
import org.pgregent.core.model.SyncState;
import org.pgregent.launcher.rest.Meters.Meter;
import org.pgregent.launcher.rest.Turnovers.Kind;
import org.pgregent.launcher.rest.Turnovers.Turnover;

/** Metrics of this program's own. */
final class OwnMetrics {

    /** @param listeners to events */
    record Source(
            Optional<Pass> pass,
            long nowNanos,
            Map<String, Long> decisions,
            Map<Kind, Turnover> turnovers,
            Meters meters,
            int listeners) {}

    private OwnMetrics() {}

    static void write(MetricsText text, Source source) {
        text.metric("pgregent_build_info", "gauge", "The version of pgregent that runs here.")
                .sample("pgregent_build_info", "version", Agent.OWN_VERSION, "1");
        text.metric("pgregent_decisions_total", "counter", "Decisions since the agent started, by action.");
        source.decisions()
                .forEach((action, count) ->
                        text.sample("pgregent_decisions_total", "action", action, Long.toString(count)));
        loop(text, source.meters().passes());
        store(text, source.meters());
        text.gauge(
                "pgregent_lease_remaining_seconds",
                "Time until PostgreSQL would have to be stopped if the lease were not renewed, 0 without a lease.",
                MetricsText.seconds(source.pass()
                        .map(pass -> pass.node().lease().writeRight().leftAt(source.nowNanos()))
                        .orElse(Duration.ZERO)));
        text.gauge(
                "pgregent_guard_armed",
                "Value is 1 if the guard has a deadline at which it ends PostgreSQL, 0 otherwise.",
                source.pass().map(pass -> pass.node().guard().isArmed()).orElse(false));
        SyncState sync =
                source.pass().map(pass -> pass.node().postgres().sync()).orElse(SyncState.NONE);
        text.gauge(
                "pgregent_sync_required_standbys",
                "Standbys that must confirm each commit of this node.",
                sync.names().count());
        text.gauge(
                "pgregent_sync_waiting_commits", "Commits that wait for a synchronous standby.", sync.waitingCommits());
        for (Kind kind : Kind.values()) {
            turnover(text, kind.word(), Optional.ofNullable(source.turnovers().get(kind)));
        }
        text.gauge("pgregent_event_listeners", "Open connections to the event stream.", source.listeners());
    }

    private static void loop(MetricsText text, Meter passes) {
        text.metric("pgregent_pass_duration_seconds", "summary", "Time the passes of the agent's loop took.")
                .sample("pgregent_pass_duration_seconds_sum", MetricsText.seconds(passes.total()))
                .sample("pgregent_pass_duration_seconds_count", Long.toString(passes.count()));
        text.gauge(
                "pgregent_last_pass_duration_seconds",
                "Time the last pass of the agent's loop took.",
                MetricsText.seconds(passes.last()));
    }

    private static void store(MetricsText text, Meters meters) {
        Map<String, Meter> requests = new LinkedHashMap<>();
        requests.put("read", meters.reads());
        requests.put("write", meters.writes());
        requests.put("lease", meters.leases());
        String durations = "pgregent_store_request_duration_seconds";
        text.metric(durations, "summary", "Time the store's answers took, errors and timeouts included.");
        requests.forEach((request, meter) -> text.sample(
                        durations + "_sum", "request", request, MetricsText.seconds(meter.total()))
                .sample(durations + "_count", "request", request, Long.toString(meter.count())));
        Map<String, Duration> last = new LinkedHashMap<>();
        requests.forEach((request, meter) -> last.put(request, meter.last()));
        text.gauges(
                "pgregent_store_last_request_duration_seconds", "Time the store's last answer took.", "request", last);
        String failures = "pgregent_store_request_failures_total";
        text.metric(failures, "counter", "Requests that the store did not answer, or refused.");
        requests.forEach(
                (request, meter) -> text.sample(failures, "request", request, Long.toString(meter.failures())));
    }

    private static void turnover(MetricsText text, String kind, Optional<Turnover> last) {
        text.gauges(
                "pgregent_" + kind + "_phase_seconds",
                "Time each phase of the last " + kind + " took, as this node saw it.",
                "phase",
                last.map(Turnover::phases).orElse(Map.of()));
        text.gauge(
                "pgregent_" + kind + "_timestamp_seconds",
                "When the last " + kind + " began that this node saw, in seconds since 1970, 0 if none.",
                last.map(t -> MetricsText.epoch(t.began())).orElse("0"));
    }
}
