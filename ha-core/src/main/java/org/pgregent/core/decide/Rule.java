package org.pgregent.core.decide;

import java.util.Optional;
import java.util.function.Function;

/**
 * One sentence of the rule book, and the function that tells whether and how it applies.
 *
 * @param inPause whether it is asked in pause, too
 */
public record Rule(String sentence, boolean inPause, Function<Situation, Optional<Decision>> applies) {

    public static Rule rule(String sentence, Function<Situation, Optional<Decision>> applies) {
        return new Rule(sentence, true, applies);
    }

    /** In pause a person does by hand what this rule would do. */
    public Rule notInPause() {
        return new Rule(sentence, false, applies);
    }

    /** Gives a {@linkplain Decision#remedy remedy} to all decisions of a rule that can wait or retry indefinitely. */
    public Rule withRemedy(String text) {
        return new Rule(sentence, inPause, s -> applies.apply(s).map(decision -> decision.withRemedy(text)));
    }

    Optional<Decision> decide(Situation s) {
        return inPause || !s.paused() ? applies.apply(s) : Optional.empty();
    }
}
