package org.pgregent.core.decide;

import java.util.List;
import java.util.Optional;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.Now;
import org.pgregent.core.model.Settings;

/** Chooses the action of an HA cycle. This is a pure function: the same input always yields the same decision. */
public final class Decider {

    private final List<Rule> rules;

    /** Takes the rules in order of priority. The first one that applies decides; the last must always apply. */
    public Decider(List<Rule> rules) {
        this.rules = List.copyOf(rules);
    }

    public Decision decide(ClusterView cluster, NodeView node, Settings settings, Now now, Memory memory) {
        Memory updated = Memory.updated(new Situation(cluster, node, settings, now, memory));
        Situation situation = new Situation(cluster, node, settings, now, updated);
        for (Rule rule : rules) {
            Optional<Decision> decision = rule.decide(situation);
            if (decision.isPresent()) {
                return decision.get().by(rule.sentence());
            }
        }
        throw new IllegalStateException("no rule applies to " + situation);
    }
}
