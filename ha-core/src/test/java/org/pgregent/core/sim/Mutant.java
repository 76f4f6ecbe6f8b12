package org.pgregent.core.sim;

import java.util.function.BiFunction;
import java.util.function.Consumer;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.agent.Ports;

/**
 * A deliberate bug in the agent's ports (its interfaces to the DCS, PostgreSQL and so on), in the simulated machines,
 * or in the agent's rules. The simulation must detect it through the named invariant; if it does not, an invariant or a
 * fault is missing. Production code has no switch for any mutant.
 *
 * @param name the name for the {@code --mutant} option
 * @param invariant the invariant that must detect the bug in at least one seed; others may detect it in other seeds
 * @param description a short description of the bug
 * @param ports wraps the agent's ports
 * @param world modifies the machines or the DCS before the run
 * @param agents creates the agent
 */
record Mutant(
        String name,
        String invariant,
        String description,
        BiFunction<SimNode, Ports, Ports> ports,
        Consumer<SimCluster> world,
        BiFunction<LocalNode, Ports, SimAgent> agents) {

    static final Mutant NONE = new Mutant("none", "", "no bug", (node, ports) -> ports, cluster -> {}, RealAgent::new);

    /**
     * Returns whether the run detected this deliberate bug, that is, violated the expected invariant. For
     * {@link #NONE}, any violation counts.
     */
    boolean isFoundIn(Simulation.Result result) {
        return result.violation()
                .filter(violation ->
                        invariant.isEmpty() || violation.invariant().equals(invariant))
                .isPresent();
    }

    static Mutant ports(String name, String invariant, String description, BiFunction<SimNode, Ports, Ports> ports) {
        return new Mutant(name, invariant, description, ports, NONE.world, NONE.agents);
    }

    static Mutant world(String name, String invariant, String description, Consumer<SimCluster> world) {
        return new Mutant(name, invariant, description, NONE.ports, world, NONE.agents);
    }

    static Mutant agent(
            String name, String invariant, String description, BiFunction<LocalNode, Ports, SimAgent> agents) {
        return new Mutant(name, invariant, description, NONE.ports, NONE.world, agents);
    }
}
