package org.pgregent.core.agent;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.model.Now;

/**
 * Finds waits and retries that have made no progress for a minute. A wait is identified by its remedy, because its reason changes
 * with every attempt and other decisions, such as lease renewals, come in between.
 */
final class StallWarnings {

    static final Duration PATIENCE = Duration.ofMinutes(1);

    private record Stall(long firstNanos, long lastNanos, boolean reported) {}

    private final Map<String, Stall> stalls = new HashMap<>();

    /**
     * Returns the warning that is due, once for each stall.
     *
     * @param gap a wait that was not decided again for this long has ended
     */
    Optional<String> after(Decision decision, Now now, Duration gap) {
        stalls.values().removeIf(stall -> now.since(stall.lastNanos()).compareTo(gap) > 0);
        return decision.remedy().flatMap(remedy -> {
            Stall stall = stalls.getOrDefault(remedy, new Stall(now.monotonicNanos(), now.monotonicNanos(), false));
            Duration waited = now.since(stall.firstNanos());
            boolean late = waited.compareTo(PATIENCE) >= 0;
            stalls.put(remedy, new Stall(stall.firstNanos(), now.monotonicNanos(), late));
            return late && !stall.reported()
                    ? Optional.of("No progress for %d s: %s. %s"
                            .formatted(waited.toSeconds(), decision.because().replaceFirst("\\.$", ""), remedy))
                    : Optional.empty();
        });
    }
}
