package org.pgregent.operations.health;

import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.pgregent.admin.model.HealthProblem;
import org.pgregent.admin.model.HealthReport;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.host.Quantities;

/** Builds the response to {@code GET /regent/health}. It does no I/O. */
final class HealthReports {

    private HealthReports() {}

    /** @param degradedFor for how long the cluster is known to have had a problem */
    static HealthReport of(Survey survey, List<Finding> findings, Optional<Duration> degradedFor) {
        Optional<Finding> first = findings.stream()
                .filter(finding -> finding.severity() != HealthProblem.Severity.NOTICE)
                .findFirst();
        boolean down = survey.serving().isEmpty();
        String primary = Finding.list(survey.serving(), "and") + " is the "
                + (survey.cluster().isStandbyCluster() ? "standby leader" : "primary");
        HealthReport.State state = first.isPresent() ? HealthReport.State.DEGRADED : HealthReport.State.OK;
        String summary = primary + standbys(survey);
        HealthReport.Status status = HealthReport.Status.OK;
        if (first.isPresent()) {
            String since = degradedFor
                    .map(time -> "has been a problem for " + Quantities.time(time))
                    .orElse("is a problem");
            String situation = down ? withoutWrites(survey) : primary + ", but there " + since;
            summary = situation + ". " + first.get().problem() + ". "
                    + first.get().remedy();
            status = first.get().critical() ? HealthReport.Status.CRITICAL : HealthReport.Status.WARNING;
        }
        return new HealthReport(
                down ? HealthReport.State.DOWN : state,
                summary,
                forecast(survey, down),
                status,
                findings.stream().map(Finding::published).toList(),
                nodes(survey),
                survey.dcs().size(),
                (int) survey.dcs().stream().filter(Dcs.Server::serving).count(),
                Optional.of(survey.me().value()));
    }

    private static String forecast(Survey survey, boolean down) {
        if (!survey.expired().isEmpty()) {
            return "Until the renewal, only the connections that are open keep working,"
                    + " and a failover may be impossible";
        }
        return down ? Outage.of(survey).forecast() : Forecast.of(survey).sentence(survey);
    }

    /** Returns the response of a node that {@code regent recover} has removed. */
    static HealthReport ofRemovedNode(NodeName name, Finding removal) {
        return HealthReport.of(
                HealthReport.State.DOWN,
                removal.published(),
                name + " stays stopped and keeps its data, which may have commits that the cluster lacks",
                Optional.of(name.value()));
    }

    /**
     * Describes for how long the cluster has accepted no writes. The primary's report is preferred, because standbys
     * also receive the WAL of commits that never complete.
     */
    private static String withoutWrites(Survey survey) {
        Optional<NodeName> leader = survey.leader();
        if (leader.isPresent() && survey.has(leader.get(), NodeReport.Fact.DISK_FULL)) {
            // Some transactions may still commit, so the time of the last one says nothing.
            return "writes fail";
        }
        if (survey.cluster().isStandbyCluster()) {
            return "no node follows the source";
        }
        Optional<Long> seconds = leader.map(survey.reports()::get)
                .flatMap(report -> report.number(NodeReport.WITHOUT_COMMIT))
                .or(() -> survey.reports().values().stream()
                        .flatMap(report -> report.number(NodeReport.WITHOUT_COMMIT).stream())
                        .min(Long::compare));
        return seconds.map(time -> "no node has accepted writes for " + Quantities.time(Duration.ofSeconds(time)))
                .orElse("no node accepts writes");
    }

    private static String standbys(Survey survey) {
        List<NodeName> names = survey.cluster().members().stream()
                .filter(Survey::streams)
                .map(MemberView::name)
                .filter(name -> !survey.serving().contains(name))
                .toList();
        if (names.isEmpty()) {
            return "";
        }
        return ", and " + Finding.list(names, "and") + (names.size() == 1 ? " is" : " are") + " streaming";
    }

    private static Map<String, HealthReport.NodeHealth> nodes(Survey survey) {
        Map<String, HealthReport.NodeHealth> nodes = new TreeMap<>();
        for (NodeName name : survey.members().keySet()) {
            Optional<NodeReport> report = Optional.ofNullable(survey.reports().get(name));
            nodes.put(
                    name.value(),
                    new HealthReport.NodeHealth(
                            !survey.silent().contains(name),
                            survey.state(name).name().toLowerCase(Locale.ROOT),
                            report.flatMap(NodeReport::postgres),
                            report.flatMap(own -> own.number(NodeReport.DISK_FREE)),
                            report.flatMap(own -> own.number(NodeReport.POOLER_PORT)),
                            report.flatMap(own -> own.text(NodeReport.BACKUP)),
                            report.map(own -> own.versions(NodeReport.EXTENSIONS))
                                    .orElse(Map.of())));
        }
        return nodes;
    }
}
