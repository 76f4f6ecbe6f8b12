package org.pgregent.operations.events;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.pgregent.admin.model.Event;
import org.pgregent.admin.model.HealthProblem;
import org.pgregent.admin.model.HealthReport;
import org.pgregent.admin.model.OperationKind;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.protocol.Call;
import org.pgregent.config.schema.MaskedSettings;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.model.AgentRestart;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.DynamicPatch;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.Versioned;
import org.pgregent.host.Digest;
import org.pgregent.operations.dispatch.Audit;
import org.pgregent.operations.dispatch.GenerationReport;
import org.pgregent.operations.dispatch.OperationDirectory;

/**
 * Creates this member's events. Several members may record the same event; its ID lets {@link EventLog} keep one.
 * Thread-safe, and no method waits for I/O.
 */
public final class EventRecorder implements Audit {
    private static final int LINE_LENGTH_MAX = 400;
    private static final int DETAILS_LENGTH_MAX = 2000;

    /** The same access is recorded once in this time, because a client that follows a log asks twice a second. */
    private static final Duration ACCESS_PERIOD = Duration.ofMinutes(10);

    /** These operations change nothing that an operator would look for. */
    private static final Set<OperationKind> UNRECORDED =
            Set.of(OperationKind.PLAN, OperationKind.UPGRADE_CHECK, OperationKind.CLEANUP, OperationKind.ANALYZE);

    private final NodeName me;
    private final EventLog log;

    /** Only the HA loop's thread uses this. */
    private ClusterView previous = ClusterView.UNKNOWN;

    public EventRecorder(NodeName me, EventLog log) {
        this.me = me;
        this.log = log;
    }

    /** Records the changes in the DCS, including those that other programs have written. */
    public void onCycle(Cycle cycle) {
        ClusterView cluster = cycle.cluster();
        if (!cluster.reachable()) {
            return;
        }
        if (previous.config().isPresent() && !cluster.config().equals(previous.config())) {
            cluster.config().ifPresent(config -> configChange(previous.dynamicConfig(), config, Optional.empty()));
        }
        if (previous.change().isUnderWay() && !cluster.change().isUnderWay()) {
            new GenerationReport(cluster, cycle.wall())
                    .operation()
                    .ifPresent(ended -> operation(ended, Optional.empty()));
        }
        previous = cluster;
    }

    @Override
    public void operation(OperationStatus status, Optional<String> caller) {
        if (UNRECORDED.contains(status.kind())) {
            return;
        }
        String outcome =
                switch (status.phase()) {
                    case RUNNING -> "has begun";
                    case SUCCEEDED -> "has succeeded";
                    case REFUSED -> "was refused";
                    case FAILED -> "has failed";
                    case CANCELED -> "was canceled";
                    case UNKNOWN -> "has an unknown outcome";
                };
        List<String> details = List.of("See 'regentctl operations --follow " + status.id() + "'.");
        // The events can be read without the password that the results of the other operations need.
        if (!status.isRunning() && OperationDirectory.WITHOUT_PASSWORD.contains(status.kind())) {
            details = status.summary().lines().limit(1).toList();
        }
        Optional<Duration> took = status.isRunning()
                ? Optional.empty()
                : Optional.of(Duration.between(status.started(), status.ended().orElseGet(Instant::now)));
        add(
                status.id(),
                status.started(),
                Event.Category.OPERATION,
                "The " + status.kind().description() + " " + outcome + ".",
                details,
                caller,
                took);
    }

    @Override
    public void request(String request, int httpStatus, Duration took, String caller) {
        add(
                Call.newId(),
                Instant.now().minus(took),
                Event.Category.OPERATION,
                "%s has answered %s with status %d.".formatted(me, request, httpStatus),
                List.of(),
                Optional.of(caller),
                Optional.of(took));
    }

    @Override
    public void configChange(DynamicConfig before, Versioned<DynamicConfig> after, Optional<String> caller) {
        List<String> differences = MaskedSettings.differences(settingsIn(before), settingsIn(after.value()));
        if (!differences.isEmpty()) {
            add(
                    keyOf(after),
                    Instant.now(),
                    Event.Category.CONFIG,
                    "The configuration was changed.",
                    differences,
                    caller,
                    Optional.empty());
        }
    }

    /** Names the caller of a change, unless it has one. Returns false if this member has not seen the change yet. */
    boolean attribute(Versioned<DynamicConfig> written, Optional<String> caller) {
        Optional<Event> change = log.find(idOf(Event.Category.CONFIG, keyOf(written)));
        change.ifPresent(event -> log.add(EventLog.withCaller(event, caller)));
        return change.isPresent();
    }

    /** The steps of a restart of the agents are not settings. */
    private static Map<String, Object> settingsIn(DynamicConfig config) {
        return DynamicPatch.applied(config, AgentRestart.end()).document();
    }

    /** The version alone would not do, because it begins again in a new DCS. */
    private static String keyOf(Versioned<DynamicConfig> config) {
        return config.version() + MaskedSettings.lines(config.value().document());
    }

    @Override
    public void access(String what, Optional<String> caller) {
        Instant now = Instant.now();
        String summary = "The " + what + " was fetched from " + me + ".";
        add(
                summary + caller + now.getEpochSecond() / ACCESS_PERIOD.toSeconds(),
                now,
                Event.Category.ACCESS,
                summary,
                List.of(),
                caller,
                Optional.empty());
    }

    public void leaderChange(String summary, List<String> details, Optional<Duration> took) {
        add(Call.newId(), Instant.now(), Event.Category.LEADER, summary, details, Optional.empty(), took);
    }

    void healthChange(HealthReport report, Event.Condition condition) {
        // The latest of these events is the present health, even if another member's clock is ahead.
        Instant now = Instant.now();
        Instant time = log.latest(Event.Category.HEALTH)
                .map(last -> last.time().plusMillis(1))
                .filter(now::isBefore)
                .orElse(now);
        List<String> details = new ArrayList<>(List.of(report.forecast() + "."));
        // The headline has the first problem.
        report.problems().stream()
                .skip(1)
                .filter(problem -> problem.severity() != HealthProblem.Severity.NOTICE)
                .forEach(problem -> details.add(problem.problem() + "."));
        log.add(new Event(
                Call.newId(),
                time,
                Event.Category.HEALTH,
                me.value(),
                bounded(report.headline()),
                bounded(details),
                Optional.empty(),
                Optional.empty(),
                Optional.of(condition)));
    }

    private void add(
            String key,
            Instant time,
            Event.Category category,
            String summary,
            List<String> details,
            Optional<String> caller,
            Optional<Duration> took) {
        log.add(new Event(
                idOf(category, key),
                time,
                category,
                me.value(),
                bounded(summary),
                bounded(details),
                caller.map(EventRecorder::bounded),
                took.map(Duration::toMillis),
                Optional.empty()));
    }

    private static String idOf(Event.Category category, String key) {
        return Digest.of(Stream.of(category.name(), key)).substring(0, 16);
    }

    private static String bounded(String text) {
        String line = text.length() > LINE_LENGTH_MAX ? text.substring(0, LINE_LENGTH_MAX) + " ..." : text;
        return Redaction.ofMessage(line.replaceAll("\\p{Cc}", " "));
    }

    private static List<String> bounded(List<String> lines) {
        List<String> kept = new ArrayList<>();
        int length = 0;
        while (kept.size() < lines.size() && length < DETAILS_LENGTH_MAX) {
            String line = bounded(lines.get(kept.size()));
            kept.add(line);
            length += line.length();
        }
        if (kept.size() < lines.size()) {
            kept.add("(" + (lines.size() - kept.size()) + " more)");
        }
        return kept;
    }
}
