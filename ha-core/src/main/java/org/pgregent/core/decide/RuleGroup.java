package org.pgregent.core.decide;

import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Stream;

/** A group of rules that share the precondition {@code when}, which {@code title} describes. */
public record RuleGroup(String title, Predicate<Situation> when, List<Rule> rules) {

    public static RuleGroup ruleGroup(String title, Predicate<Situation> when, Rule... rules) {
        return new RuleGroup(title, when, List.of(rules));
    }

    public Stream<Rule> rulesWithPrecondition() {
        return rules.stream()
                .map(rule -> new Rule(
                        rule.sentence(),
                        rule.inPause(),
                        s -> when.test(s) ? rule.applies().apply(s) : Optional.empty()));
    }
}
