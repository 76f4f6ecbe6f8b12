package org.pgregent.operations.events;

import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.pgregent.admin.model.Event;
import org.pgregent.admin.model.HealthCode;
import org.pgregent.admin.model.HealthProblem;
import org.pgregent.admin.model.HealthReport;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.pg.observe.CommitProbe;

/**
 * Records each change of the cluster's health. The leader does that. Without a leader or a quorum, it is the first of
 * the agents that reach each other. Not thread-safe.
 */
final class HealthChanges {
    /** A check costs a login on each node. The HA loop notices the urgent problems, and starts a check earlier. */
    private static final Duration INTERVAL = Duration.ofMinutes(1);

    private static final Duration WHILE_CHANGING = Duration.ofSeconds(5);

    private static final int PROBLEMS_MAX = 20;

    private final NodeName me;
    private final Supplier<HealthReport> health;
    private final EventLog log;
    private final EventRecorder recorder;
    private final Consumer<Event> repeater;
    private boolean differedBefore;
    private boolean hasReported;

    /** @param repeater posts an alert again */
    HealthChanges(
            NodeName me,
            Supplier<HealthReport> health,
            EventLog log,
            EventRecorder recorder,
            Consumer<Event> repeater) {
        this.repeater = repeater;
        this.me = me;
        this.health = health;
        this.log = log;
        this.recorder = recorder;
    }

    /** Returns the time until the next check. */
    Duration check(ClusterView cluster) {
        boolean hasReportingLeader = cluster.reachable()
                && cluster.leaderMember().filter(MemberView::runsPgregent).isPresent();
        if (hasReportingLeader && !cluster.isLeader(me)) {
            differedBefore = false;
            return INTERVAL;
        }
        HealthReport report = health.get();
        Event.Condition condition = conditionOf(report);
        Optional<Event> recorded = log.latest(Event.Category.HEALTH)
                .filter(latest -> latest.health().equals(Optional.of(condition)));
        boolean reports = isReporter(cluster, report);
        boolean differs = reports && recorded.isEmpty();
        if (reports && !hasReported && report.state() != HealthReport.State.OK) {
            // The agent that has recorded this may have exited before its webhook answered.
            recorded.ifPresent(repeater);
        }
        hasReported |= reports;
        // A single check is not enough, because it may fall into a switchover.
        if (differs && differedBefore) {
            recorder.healthChange(report, condition);
        }
        differedBefore = differs && !differedBefore;
        boolean unsettled = differs || !cluster.reachable() || report.state() == HealthReport.State.DOWN;
        return unsettled ? WHILE_CHANGING : INTERVAL;
    }

    /** Without the DCS, the agents may remember different leaders, so the order rests on what they have just found. */
    private boolean isReporter(ClusterView cluster, HealthReport report) {
        if (cluster.reachable() && cluster.isLeader(me)) {
            return true;
        }
        Comparator<Map.Entry<String, HealthReport.NodeHealth>> primaryFirst = Comparator.comparing(
                node -> !node.getValue().postgres().equalsIgnoreCase(CommitProbe.State.COMMITS.name()));
        return report.nodes().entrySet().stream()
                .filter(node -> node.getValue().answers())
                .filter(node -> cluster.member(NodeName.describing(node.getKey()))
                        .map(MemberView::runsPgregent)
                        .orElse(true))
                .min(primaryFirst.thenComparing(Map.Entry::getKey))
                .map(first -> first.getKey().equals(me.value()))
                .orElse(true);
    }

    private static Event.Condition conditionOf(HealthReport report) {
        List<String> problems = report.problems().stream()
                .filter(problem -> problem.severity() != HealthProblem.Severity.NOTICE)
                .map(problem -> problem.code().orElse(HealthCode.UNKNOWN).name().toLowerCase(Locale.ROOT)
                        + problem.about().map(" "::concat).orElse(""))
                .distinct()
                .sorted()
                .limit(PROBLEMS_MAX)
                .toList();
        return new Event.Condition(report.state(), report.status(), problems);
    }
}
