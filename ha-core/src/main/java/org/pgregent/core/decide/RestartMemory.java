package org.pgregent.core.decide;

import java.time.Duration;
import java.util.Optional;
import org.pgregent.core.model.RestartPlan;

/**
 * Restarts that a person ordered.
 *
 * @param underWay the one that is under way
 * @param planned the one that was ordered for a later time
 */
public record RestartMemory(Optional<Restarting> underWay, Optional<RestartPlan> planned) implements Memory.Part {

    static final RestartMemory NONE = new RestartMemory(Optional.empty(), Optional.empty());

    /**
     * A restart under way.
     *
     * @param order whose answer waits for its end; empty for a scheduled one
     * @param timeout for coming up again; empty for the usual one
     * @param stopping false while only a checkpoint is written, so that the one of the stop is short
     */
    public record Restarting(Optional<Long> order, Optional<Duration> timeout, boolean stopping) {}
}
