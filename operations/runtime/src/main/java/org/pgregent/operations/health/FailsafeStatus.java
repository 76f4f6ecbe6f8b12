package org.pgregent.operations.health;

import java.util.LinkedHashMap;
import java.util.Map;
import org.pgregent.core.agent.StatusBoard.Cycle;

/**
 * The state of failsafe mode as reported by the REST API.
 *
 * @param member whether the /failsafe key lists this node
 * @param leads whether this node remains primary because all members accepted its failsafe request
 * @param bound whether this node has accepted a primary's failsafe request that has not yet expired
 */
public record FailsafeStatus(boolean enabled, boolean member, boolean leads, boolean bound) {

    public static final FailsafeStatus OFF = new FailsafeStatus(false, false, false, false);

    public static FailsafeStatus of(Cycle cycle, long nowNanos) {
        return new FailsafeStatus(
                cycle.settings().failsafeMode(),
                cycle.cluster().failsafeMap().names(cycle.node().name()),
                !cycle.failsafeRight().isOverAt(nowNanos)
                        && !cycle.decision().memory().fencing().mustStop(),
                cycle.node().failsafe().acceptances().stream().anyMatch(a -> a.untilNanos() - nowNanos > 0));
    }

    public boolean active() {
        return leads || bound;
    }

    /** Builds the "failsafe" section of {@code GET /regent/explain}. */
    public static Map<String, Object> explained(Cycle cycle, long nowNanos) {
        Map<String, Object> json = new LinkedHashMap<>();
        json.put("members", cycle.cluster().failsafeMap().apiUrls().keySet());
        cycle.decision().memory().fencing().failsafe().outage().ifPresent(outage -> {
            json.put("remaining_seconds", outage.right().leftAt(nowNanos).toSeconds());
            json.put("not_accepted_by", outage.missing());
        });
        json.put(
                "bound_to",
                cycle.node().failsafe().acceptances().stream()
                        .map(a -> a.primary().value())
                        .toList());
        return json;
    }
}
