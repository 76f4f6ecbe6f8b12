package org.pgregent.core.agent;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.model.Now;
import org.pgregent.core.model.Timeline;

/**
 * Warns when the agent has waited or retried for a minute without progress. A wait is identified across HA cycles by
 * the remedy text of its {@code Decision}, because the reason text changes with every attempt.
 */
final class StallWarnings {

    static final Duration STALL_THRESHOLD = Duration.ofMinutes(1);

    private record Stall(long firstNanos, long lastNanos, boolean reported) {}

    private final Map<String, Stall> stalls = new HashMap<>();
    private Optional<Timeline> lastTimeline = Optional.empty();

    /** When each of the decisions' own warnings last occurred. */
    private final Map<String, Long> warnings = new HashMap<>();

    /** Returns the decision's own warning, unless an earlier decision had it at most {@code gap} ago. */
    Optional<String> firstWarning(Decision decision, Now now, Duration gap) {
        warnings.values().removeIf(last -> now.since(last).compareTo(gap) > 0);
        return decision.warning().filter(text -> warnings.put(text, now.monotonicNanos()) == null);
    }

    /**
     * Warns once if decisions with the same remedy recur for a minute, with no break longer than {@code gap}. A new
     * timeline is progress, so that the waits of consecutive switchovers do not add up.
     */
    Optional<String> after(Decision decision, Optional<Timeline> timeline, Now now, Duration gap) {
        boolean promoted = !timeline.equals(lastTimeline);
        lastTimeline = timeline;
        stalls.values()
                .removeIf(stall -> promoted || now.since(stall.lastNanos()).compareTo(gap) > 0);
        return decision.remedy().flatMap(remedy -> {
            Stall stall = stalls.getOrDefault(remedy, new Stall(now.monotonicNanos(), now.monotonicNanos(), false));
            Duration waited = now.since(stall.firstNanos());
            boolean late = waited.compareTo(STALL_THRESHOLD) >= 0;
            stalls.put(remedy, new Stall(stall.firstNanos(), now.monotonicNanos(), late));
            return late && !stall.reported()
                    ? Optional.of("No progress for %d s: %s. %s"
                            .formatted(waited.toSeconds(), decision.because().replaceFirst("\\.$", ""), remedy))
                    : Optional.empty();
        });
    }
}
