package org.pgregent.rest.metrics;

import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import org.pgregent.core.agent.StatusBoard.Cycle;

/** Counts how often the HA cycle has chosen each action since the agent started. */
public final class DecisionCounts {

    private final Map<String, Long> counts = new ConcurrentHashMap<>();

    public void onCycle(Cycle cycle) {
        counts.merge(cycle.decision().action().getClass().getSimpleName(), 1L, Long::sum);
    }

    public Map<String, Long> counts() {
        return new TreeMap<>(counts);
    }
}
