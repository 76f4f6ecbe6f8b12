package org.pgregent.core.decide;

import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.util.Optional;

/**
 * What to do, why, what to remember, and when to look again at the latest.
 *
 * @param because one sentence for the operator; some of them are words that tools look for
 * @param rule the rule that decided, for traces and explanations
 * @param remedy what the operator can do; it is logged as a warning if decisions with this remedy go on for a minute
 */
public record Decision(
        Action action, String because, Memory memory, Duration revisitIn, String rule, Optional<String> remedy) {

    public Decision {
        requireNonNull(action, "action");
        requireNonNull(memory, "memory");
        if (because.isEmpty()) {
            throw new IllegalArgumentException("every decision says why");
        }
        if (revisitIn.isNegative()) {
            throw new IllegalArgumentException("revisitIn is negative: " + revisitIn);
        }
    }

    public Decision(Action action, String because, Memory memory, Duration revisitIn, String rule) {
        this(action, because, memory, revisitIn, rule, Optional.empty());
    }

    /** Adds a remedy, in full sentences. A decision keeps the first remedy that it was given, which is the most specific. */
    public Decision withRemedy(String text) {
        return new Decision(action, because, memory, revisitIn, rule, remedy.or(() -> Optional.of(text)));
    }

    Decision by(String ruleName) {
        return new Decision(action, because, memory, revisitIn, ruleName, remedy);
    }
}
