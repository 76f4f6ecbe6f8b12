package org.pgregent.core.agent;

import java.util.List;
import java.util.Optional;
import org.pgregent.core.decide.Rule;

/** Builds agents that each lack one safety check, so that the simulator can show that the check is needed. */
public final class MutantAgents {

    private MutantAgents() {}

    public static Agent withRules(LocalNode local, Ports ports, List<Rule> rules) {
        return new Agent(local, ports, rules, LastMomentCheck::rightAndGuard);
    }

    /**
     * Returns a deliberately faulty agent that restarts a primary without {@link LastMomentCheck}, the check that the
     * lease is still valid just before PostgreSQL becomes writable. Other starts and promotions are still checked.
     */
    public static Agent restartingWithoutTheLastMomentCheck(LocalNode local, Ports ports, List<Rule> rules) {
        return new Agent(
                local,
                ports,
                rules,
                (right, guard, now) -> StackWalker.getInstance()
                                .walk(frames ->
                                        frames.anyMatch(f -> f.getMethodName().equals("restartPrimary")))
                        ? Optional.empty()
                        : LastMomentCheck.rightAndGuard(right, guard, now));
    }

    public static Agent withoutTheLastMomentCheck(LocalNode local, Ports ports, List<Rule> rules) {
        return new Agent(local, ports, rules, (right, guard, now) -> Optional.empty());
    }
}
