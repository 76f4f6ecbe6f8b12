package org.pgregent.core.port;

import java.util.Optional;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.Generation;
import org.pgregent.core.model.GenerationView;

/**
 * Prepares and installs the data of a new {@link Generation}. The work runs on a separate thread, because the primary
 * keeps serving clients during most of it.
 */
public interface Generations {
    /** Returns this node's generation and its latest step. Every HA cycle calls this, so it must return quickly. */
    GenerationView observe();

    /**
     * Cancels the running step and starts the given one in the background. The HA loop is woken when the step finishes.
     * A step that has failed is repeated only after a delay.
     */
    void begin(GenerationView.Step step, long change, ClusterView cluster);

    /**
     * Selects the PostgreSQL binaries for the next clone, and prevents that clone from using a backup of an earlier
     * generation.
     */
    void beforeClone(Optional<Generation> generation);
}
