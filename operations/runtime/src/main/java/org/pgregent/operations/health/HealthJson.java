package org.pgregent.operations.health;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.dcs.spi.Dcs;

/** Builds the response to {@code GET /regent/health}. It does no I/O. */
final class HealthJson {

    private HealthJson() {}

    /** @param degradedFor for how long the cluster is known to have had a problem */
    static Map<String, Object> of(Survey survey, List<Finding> findings, Optional<Duration> degradedFor) {
        Optional<Finding> first = findings.stream()
                .filter(finding -> finding.severity() != Finding.Severity.NOTICE)
                .findFirst();
        boolean down = survey.serving().isEmpty();
        String primary = Finding.list(survey.serving(), "and") + " is the "
                + (survey.cluster().isStandbyCluster() ? "standby leader" : "primary");
        Map<String, Object> json = new LinkedHashMap<>();
        json.put("state", down ? "DOWN" : first.isPresent() ? "DEGRADED" : "OK");
        json.put(
                "summary",
                first.map(cause -> "%s. %s. %s"
                                .formatted(
                                        down
                                                ? withoutWrites(survey)
                                                : primary + ", but there "
                                                        + degradedFor
                                                                .map(time ->
                                                                        "has been a problem for " + Finding.time(time))
                                                                .orElse("is a problem"),
                                        cause.problem(),
                                        cause.remedy()))
                        .orElseGet(() -> primary + standbys(survey)));
        json.put("forecast", forecast(survey, down));
        json.put(
                "status",
                first.map(cause -> cause.critical() ? "critical" : "warning").orElse("ok"));
        json.put("problems", findings.stream().map(Finding::toJson).toList());
        json.put("nodes", nodes(survey));
        json.put("dcs_servers", survey.dcs().size());
        json.put(
                "dcs_serving", survey.dcs().stream().filter(Dcs.Server::serving).count());
        json.put("reported_by", survey.me().value());
        return json;
    }

    private static String forecast(Survey survey, boolean down) {
        if (!survey.expired().isEmpty()) {
            return "Until the renewal, only the connections that are open keep working, and a failover may be impossible";
        }
        return down ? Outage.of(survey).forecast() : Forecast.of(survey).sentence(survey);
    }

    /** Returns the response of a node that {@code regent recover} has removed. */
    static Map<String, Object> ofRemovedNode(NodeName name, Finding removal) {
        Map<String, Object> json = new LinkedHashMap<>();
        json.put("state", "DOWN");
        json.put("summary", removal.problem() + ". " + removal.remedy());
        json.put("forecast", name + " stays stopped and keeps its data, which may have commits that the cluster lacks");
        json.put("status", "critical");
        json.put("problems", List.of(removal.toJson()));
        json.put("nodes", Map.of());
        json.put("dcs_servers", 0);
        json.put("dcs_serving", 0);
        json.put("reported_by", name.value());
        return json;
    }

    /** A primary that runs knows best, because its standbys also receive the WAL of commits that never return. */
    private static String withoutWrites(Survey survey) {
        if (survey.leader()
                .filter(name -> survey.has(name, NodeReport.Fact.DISK_FULL))
                .isPresent()) {
            // Some transactions may still commit, so the time of the last one says nothing.
            return "writes fail";
        }
        Optional<Long> seconds = survey.leader()
                .map(survey.reports()::get)
                .flatMap(report -> report.number(NodeReport.WITHOUT_COMMIT))
                .or(() -> survey.reports().values().stream()
                        .flatMap(report -> report.number(NodeReport.WITHOUT_COMMIT).stream())
                        .min(Long::compare));
        return survey.cluster().isStandbyCluster()
                ? "no node follows the source"
                : seconds.map(time -> "no node has accepted writes for " + Finding.time(Duration.ofSeconds(time)))
                        .orElse("no node accepts writes");
    }

    private static String standbys(Survey survey) {
        List<NodeName> names = survey.cluster().members().stream()
                .filter(Survey::streams)
                .map(MemberView::name)
                .filter(name -> !survey.serving().contains(name))
                .toList();
        return names.isEmpty()
                ? ""
                : ", and " + Finding.list(names, "and") + (names.size() == 1 ? " is" : " are") + " streaming";
    }

    private static Map<String, Object> nodes(Survey survey) {
        Map<String, Object> nodes = new TreeMap<>();
        for (NodeName name : survey.members().keySet()) {
            Map<String, Object> node = new TreeMap<>();
            Optional.ofNullable(survey.reports().get(name)).ifPresent(report -> {
                node.putAll(report.details());
                node.keySet().retainAll(Set.of(NodeReport.DISK_FREE, NodeReport.POOLER_PORT, NodeReport.BACKUP));
                report.postgres().ifPresent(version -> node.put("version", version));
            });
            node.put("answers", !survey.silent().contains(name));
            node.put("postgres", survey.state(name).name().toLowerCase(Locale.ROOT));
            nodes.put(name.value(), node);
        }
        return nodes;
    }
}
