package org.pgregent.core.port;

import java.util.Optional;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.Generation;
import org.pgregent.core.model.GenerationView;

/**
 * Prepares and installs the data of a new {@link Generation}. It has its own thread, because a primary keeps serving
 * during most of that.
 */
public interface Generations {
    /** Returns quickly. Called in every HA cycle. */
    GenerationView observe();

    /**
     * Cancels the running step and starts this one, whose end wakes the HA loop. It does not block, and delays the
     * repetition of a failed step.
     */
    void begin(GenerationView.Step step, long change, ClusterView cluster);

    /** Selects the programs for the next clone, and keeps it from using a backup of an earlier generation. */
    void beforeClone(Optional<Generation> generation);
}
