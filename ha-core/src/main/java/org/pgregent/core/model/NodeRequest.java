package org.pgregent.core.model;

/** An operator's request to this particular node. Requests to the whole cluster are kept in the DCS instead. */
public sealed interface NodeRequest {

    record Restart(RestartRequest request) implements NodeRequest {}

    record PlanRestart(String at, RestartRequest request) implements NodeRequest {}

    record CancelRestart() implements NodeRequest {}

    /** A reinit. {@code force} may cancel a running task, and {@code fromLeader} overrides the clonefrom tag. */
    record Reinitialize(boolean force, boolean fromLeader) implements NodeRequest {}

    /** An operator's request that awaits its response. IDs are unique only within one agent process. */
    record Submitted(long id, NodeRequest request) {}
}
