package org.pgregent.core.decide;

import java.util.Optional;
import org.pgregent.core.model.RestartPlan;
import org.pgregent.core.model.RestartRequest;

/** The PostgreSQL restarts that an operator requested: the one in progress and the one scheduled for later. */
public record RestartMemory(Optional<Restarting> underWay, Optional<RestartPlan> planned) implements Memory.Part {

    static final RestartMemory NONE = new RestartMemory(Optional.empty(), Optional.empty());

    /**
     * A restart in progress. {@code requestId} is empty for a scheduled restart. {@code stopping} is false during the
     * preliminary checkpoint, which shortens the shutdown checkpoint.
     */
    public record Restarting(Optional<Long> requestId, RestartRequest request, boolean stopping) {}
}
