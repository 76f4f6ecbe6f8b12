package org.pgregent.core.sim;

import java.time.Duration;
import java.util.Optional;
import java.util.function.Consumer;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.agent.PendingRequests;
import org.pgregent.core.agent.Ports;
import org.pgregent.core.decide.Action;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeRequest;
import org.pgregent.core.model.RecoveryReport;
import org.pgregent.core.model.Tags;
import org.pgregent.core.port.Failsafe;

/**
 * The agent on a simulated node: either the production agent or {@link ToyAgent}, which is used to test the simulator.
 */
interface SimAgent {

    Duration step();

    void requestShutdown();

    /** Submits an operator's request, such as a restart, to this node. */
    default void submit(NodeRequest request, Consumer<PendingRequests.Answer> onAnswer) {}

    /**
     * Handles {@code POST /failsafe}. If this node accepts the caller as primary, returns the time for which it
     * promises not to be promoted.
     */
    default Optional<Duration> accept(Failsafe.Call call) {
        return Optional.empty();
    }

    /** Returns the WAL position that the last HA cycle observed. */
    default Optional<Lsn> position() {
        return Optional.empty();
    }

    /**
     * Returns whether the last HA cycle found that this node cannot become leader because the /failsafe key does not
     * list it.
     */
    default boolean isOutsideFailsafe() {
        return false;
    }

    /** Handles {@code GET /regent/recovery}. */
    default Optional<RecoveryReport> recoveryReport() {
        return Optional.empty();
    }

    /** Returns the reason why the agent exited, or empty while it runs. */
    Optional<String> exitReason();

    /** Returns the reason for the agent's last decision. */
    String reason();

    /** Returns the description of the decision rule that chose the agent's last action. */
    default Optional<String> rule() {
        return Optional.empty();
    }

    /** Returns the action of the agent's last decision. */
    default String action() {
        return "";
    }

    /** Returns whether the agent's last decision was to release the leader key for a successor. */
    default boolean handsOver() {
        return false;
    }

    /** Returns whether the agent is shutting down while another member could become leader. */
    default boolean shutsDownWithSuccessor() {
        return false;
    }

    /**
     * Returns the action of the last decision if neither fencing nor an operator forced it: the node is the leader, has
     * a valid lease and a running guard process, and has no operator request.
     */
    default Optional<Action> voluntaryAction() {
        return Optional.empty();
    }

    /** Creates a node's agent. It is called again for each restart. */
    interface Factory {
        SimAgent make(LocalNode local, Ports ports);
    }

    /** Returns the tags of the last HA cycle, which the REST API reports. */
    default Optional<Tags> tags() {
        return Optional.empty();
    }
}
