package org.pgregent.core.decide;

import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.util.Optional;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.PoolerPlan;
import org.pgregent.core.model.Settings;

/**
 * The result of one HA cycle. {@code revisitIn} is the maximum delay until the next cycle.
 *
 * @param because the reason as one sentence for the operator; external tools match on some of these texts
 * @param remedy advice for the operator; it is logged as a warning if decisions with this remedy persist for a minute
 * @param warning a line that is logged as a warning at once, but only once for as long as decisions repeat it
 * @param idleUntilNanos until when further HA cycles are needed only if the node's state or a watched key changes
 */
public record Decision(
        Action action,
        String because,
        Memory memory,
        Duration revisitIn,
        String rule,
        Optional<String> remedy,
        Optional<String> warning,
        Optional<Long> idleUntilNanos) {

    public Decision {
        requireNonNull(action, "action");
        requireNonNull(memory, "memory");
        if (because.isEmpty()) {
            throw new IllegalArgumentException("the reason of a decision must not be empty");
        }
        if (revisitIn.isNegative()) {
            throw new IllegalArgumentException("revisitIn is negative: " + revisitIn);
        }
    }

    public Decision(Action action, String because, Memory memory, Duration revisitIn, String rule) {
        this(action, because, memory, revisitIn, rule, Optional.empty(), Optional.empty(), Optional.empty());
    }

    /** Adds advice for the operator, in full sentences, unless the decision already has more specific advice. */
    public Decision withRemedy(String text) {
        return new Decision(
                action, because, memory, revisitIn, rule, remedy.or(() -> Optional.of(text)), warning, idleUntilNanos);
    }

    public Decision withWarning(String text) {
        return new Decision(action, because, memory, revisitIn, rule, remedy, Optional.of(text), idleUntilNanos);
    }

    public Decision idleUntil(Optional<Long> nanos) {
        return new Decision(action, because, memory, revisitIn, rule, remedy, warning, nanos);
    }

    /**
     * Returns the state that this node's poolers should have, or empty to leave them as they are. An agent that exits
     * starts no pause: it could not end it, and the other agents may have finished this drain already.
     */
    public Optional<PoolerPlan> poolerPlan(ClusterView cluster, Settings settings) {
        return Optional.of(PoolerPlan.of(cluster, settings, memory.drain().held()))
                .filter(plan -> !(action instanceof Action.Exit) || plan.drain().isEmpty());
    }

    /**
     * Returns whether the next HA cycle reuses this cycle's cluster state instead of reading the DCS. It does so while
     * the members are queried and the DCS is slow, because their answers would be outdated after another read.
     *
     * @param reused whether this cycle has itself reused the previous cycle's state
     */
    public boolean keepsRead(NodeView node, boolean reused, boolean dcsIsSlow) {
        return reused
                ? action instanceof Action.Wait && node.peers().pending()
                : action instanceof Action.ProbeMembers && dcsIsSlow;
    }

    Decision by(String ruleName) {
        return new Decision(action, because, memory, revisitIn, ruleName, remedy, warning, idleUntilNanos);
    }
}
