package org.pgregent.operations.health;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.pgregent.admin.model.HealthCode;
import org.pgregent.core.model.NodeName;

/** Finds what differs between the nodes, and would therefore change with a failover. It does no I/O. */
record NodeDifferences(Survey survey) {
    private static final int NAMED_MAX = 5;

    List<Finding> findings() {
        List<Finding> findings = new ArrayList<>();
        difference(report -> report.text(NodeReport.ARCHITECTURE))
                .ifPresent(which -> findings.add(Finding.warning(
                        HealthCode.ARCHITECTURES_DIFFER,
                        "The processor architectures differ, which can corrupt indexes: " + which,
                        "Replace the odd machine")));
        differences(NodeReport.COLLATIONS)
                .ifPresent(which -> findings.add(Finding.warning(
                        HealthCode.COLLATIONS_DIFFER,
                        "The nodes may sort text differently, so a failover can corrupt indexes: " + which,
                        "Give all nodes the same release of the operating system"
                                + " and the same locales, or see 'platform' in runbook.md")));
        differences(NodeReport.EXTENSIONS)
                .ifPresent(which -> findings.add(Finding.warning(
                        HealthCode.EXTENSIONS_DIFFER,
                        "The files of extensions differ, so queries can fail after a failover: " + which,
                        "Install the same packages on all nodes")));
        webhooks().ifPresent(findings::add);
        return findings;
    }

    private Optional<String> differences(String detail) {
        List<String> texts = survey.reports().values().stream()
                .flatMap(report -> report.versions(detail).keySet().stream())
                .distinct()
                .sorted()
                .flatMap(name -> difference(
                        report -> Optional.ofNullable(report.versions(detail).get(name)))
                        .map(which -> name + " is " + which)
                        .stream())
                .limit(NAMED_MAX)
                .toList();
        return texts.isEmpty() ? Optional.empty() : Optional.of(String.join("; ", texts));
    }

    /**
     * Returns, for example, "2.36 on n1 and n2, but 2.41 on n3". A node without a value does not count, because it may
     * not have replayed the object yet.
     */
    private Optional<String> difference(Function<NodeReport, Optional<String>> property) {
        Map<String, List<NodeName>> nodes = new TreeMap<>();
        survey.reports().forEach((name, report) -> property.apply(report)
                .ifPresent(value ->
                        nodes.computeIfAbsent(value, any -> new ArrayList<>()).add(name)));
        if (nodes.size() < 2) {
            return Optional.empty();
        }
        return Optional.of(nodes.entrySet().stream()
                .map(group -> group.getKey() + " on " + Finding.list(group.getValue(), "and"))
                .collect(Collectors.joining(", but ")));
    }

    private Optional<Finding> webhooks() {
        List<NodeName> without = nodesWith(NodeReport.Fact.LACKS_WEBHOOK);
        if (without.isEmpty() || nodesWith(NodeReport.Fact.HAS_WEBHOOK).isEmpty()) {
            return Optional.empty();
        }
        return Optional.of(Finding.warning(
                HealthCode.WEBHOOK_MISSING,
                "No alert would be sent after a failover to " + Finding.list(without, "or"),
                "Set regent.webhook on every node, and reload"));
    }

    private List<NodeName> nodesWith(NodeReport.Fact fact) {
        return survey.reports().keySet().stream()
                .filter(name -> survey.has(name, fact))
                .toList();
    }
}
