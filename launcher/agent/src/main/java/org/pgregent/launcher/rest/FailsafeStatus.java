package org.pgregent.launcher.rest;

import java.util.LinkedHashMap;
import java.util.Map;
import org.pgregent.core.agent.StatusBoard.Pass;

/**
 * Failsafe mode as the REST interface shows it.
 *
 * @param member the failsafe key names this node
 * @param leads this primary writes because all members have accepted it
 * @param bound this node has accepted a primary
 */
public record FailsafeStatus(boolean enabled, boolean member, boolean leads, boolean bound) {

    static final FailsafeStatus OFF = new FailsafeStatus(false, false, false, false);

    static FailsafeStatus of(Pass pass, long nowNanos) {
        return new FailsafeStatus(
                pass.settings().failsafeMode(),
                pass.cluster().failsafeMap().names(pass.node().name()),
                !pass.failsafeRight().isOverAt(nowNanos)
                        && !pass.decision().memory().fencing().mustStop(),
                pass.node().failsafe().acceptances().stream().anyMatch(a -> a.untilNanos() - nowNanos > 0));
    }

    boolean active() {
        return leads || bound;
    }

    /** For {@code GET /regent/explain}. */
    static Map<String, Object> explained(Pass pass, long nowNanos) {
        Map<String, Object> json = new LinkedHashMap<>();
        json.put("members", pass.cluster().failsafeMap().apiUrls().keySet());
        pass.decision().memory().fencing().failsafe().outage().ifPresent(outage -> {
            json.put("remaining_seconds", outage.right().leftAt(nowNanos).toSeconds());
            json.put("not_accepted_by", outage.missing());
        });
        json.put(
                "bound_to",
                pass.node().failsafe().acceptances().stream()
                        .map(a -> a.primary().value())
                        .toList());
        return json;
    }
}
