package org.pgregent.operations.events;

import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.function.Supplier;
import org.pgregent.admin.model.Event;
import org.pgregent.admin.model.HealthCode;
import org.pgregent.admin.model.HealthProblem;
import org.pgregent.admin.model.HealthReport;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;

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
    private boolean differedBefore;

    HealthChanges(NodeName me, Supplier<HealthReport> health, EventLog log, EventRecorder recorder) {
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
        boolean differs = isReporter(cluster, report)
                && !log.latest(Event.Category.HEALTH).flatMap(Event::health).equals(Optional.of(condition));
        // A single check is not enough, because it may fall into a switchover.
        if (differs && differedBefore) {
            recorder.healthChange(report, condition);
        }
        differedBefore = differs && !differedBefore;
        boolean unsettled = differs || !cluster.reachable() || report.state() == HealthReport.State.DOWN;
        return unsettled ? WHILE_CHANGING : INTERVAL;
    }

    private boolean isReporter(ClusterView cluster, HealthReport report) {
        Comparator<NodeName> leaderFirst = Comparator.comparing((NodeName name) -> !cluster.isLeader(name))
                .thenComparing(Comparator.naturalOrder());
        return report.nodes().entrySet().stream()
                .filter(node -> node.getValue().answers())
                .map(node -> NodeName.describing(node.getKey()))
                .filter(name ->
                        cluster.member(name).map(MemberView::runsPgregent).orElse(false))
                .noneMatch(name -> leaderFirst.compare(name, me) < 0);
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
