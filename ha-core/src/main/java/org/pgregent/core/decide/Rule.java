package org.pgregent.core.decide;

import java.util.Optional;
import java.util.function.Function;

/** One HA rule. {@code applies} returns its decision, if any; {@code inPause} enables it in maintenance mode. */
public record Rule(String sentence, boolean inPause, Function<Situation, Optional<Decision>> applies) {

    public static Rule rule(String sentence, Function<Situation, Optional<Decision>> applies) {
        return new Rule(sentence, true, applies);
    }

    /** Returns a copy of this rule that is skipped in maintenance mode, where the operator acts manually instead. */
    public Rule notInPause() {
        return new Rule(sentence, false, applies);
    }

    /** Adds advice for the operator to all decisions of this rule, for rules that can wait or retry forever. */
    public Rule withRemedy(String text) {
        return new Rule(sentence, inPause, s -> applies.apply(s).map(decision -> decision.withRemedy(text)));
    }

    Optional<Decision> decide(Situation s) {
        return inPause || !s.paused() ? applies.apply(s) : Optional.empty();
    }
}
