package org.pgregent.config;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.config.schema.Problem;
import org.pgregent.config.schema.SchemaCheck;
import org.pgregent.core.agent.StatusBoard;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Warns about keys in the dynamic configuration that are ignored. A warning is not repeated while its key stays
 * unchanged.
 */
public final class ClusterConfigHints {

    private static final Logger LOG = LoggerFactory.getLogger(ClusterConfigHints.class);

    private Optional<Map<String, Object>> seen = Optional.empty();
    private List<String> logged = List.of();

    public void onCycle(StatusBoard.Cycle cycle) {
        cycle.cluster()
                .config()
                .ifPresent(config -> logNewWarnings(config.value().document()));
    }

    List<String> logNewWarnings(Map<String, Object> document) {
        if (seen.equals(Optional.of(document))) {
            return List.of();
        }
        seen = Optional.of(document);
        List<String> lines = SchemaCheck.ignoredInDynamic(document).stream()
                .map(Problem::line)
                .toList();
        List<String> newWarnings =
                lines.stream().filter(line -> !logged.contains(line)).toList();
        logged = lines;
        newWarnings.forEach(LOG::warn);
        return newWarnings;
    }
}
