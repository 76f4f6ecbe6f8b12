package org.pgregent.core.sim;

import java.time.Duration;
import java.util.Optional;
import java.util.function.Consumer;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.agent.OrderBoard;
import org.pgregent.core.agent.Ports;
import org.pgregent.core.decide.Action;
import org.pgregent.core.model.NodeOrder;
import org.pgregent.core.port.Failsafe;

/** The agent on a simulated node: the real one, or {@link ToyAgent}, which tests the simulator. */
interface SimAgent {

    Duration step();

    void requestShutdown();

    /** An operator orders something for this node. */
    default void order(NodeOrder order, Consumer<OrderBoard.Answer> asker) {}

    /** {@code POST /failsafe}: for how long this node is bound, if it accepts. */
    default Optional<Duration> accept(Failsafe.Call call) {
        return Optional.empty();
    }

    /** Whether its last pass found that the failsafe key keeps it from leading. */
    default boolean isOutsideFailsafe() {
        return false;
    }

    /** Why the agent ended; empty while it runs. */
    Optional<String> ended();

    /** The reason of its last decision. */
    String sentence();

    /** The sentence of the rule that decided last. */
    default Optional<String> rule() {
        return Optional.empty();
    }

    /** The action of its last decision. */
    default String action() {
        return "";
    }

    /** Whether its last decision was to release the leader key for its successor. */
    default boolean handsOver() {
        return false;
    }

    /** Whether it was asked to end while another member could lead. */
    default boolean endsAmongOthers() {
        return false;
    }

    /** The action of its last decision, if it led with a valid lease and a guard, and no operator had asked for anything. */
    default Optional<Action> voluntaryAction() {
        return Optional.empty();
    }

    /** Makes a node's agent. A new one is made for each start. */
    interface Maker {
        SimAgent make(LocalNode local, Ports ports);
    }
}
