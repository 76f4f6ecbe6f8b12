package org.pgregent.operations.health;

import java.util.List;
import java.util.Optional;
import org.pgregent.admin.model.HealthCode;
import org.pgregent.core.model.NodeName;

/** Finds what differs between the nodes, and would therefore change with a failover. It does no I/O. */
record NodeDifferences(Survey survey) {
    List<Finding> findings() {
        return webhooks().stream().toList();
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
