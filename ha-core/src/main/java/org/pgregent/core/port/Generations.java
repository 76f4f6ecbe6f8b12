package org.pgregent.core.port;

import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.Generation;
import org.pgregent.core.model.GenerationView;

/** Prepares and installs the data of a new {@link Generation}. It has its own thread, because a primary keeps serving during most of that. */
public interface Generations {
    /** Returns quickly. Called in every HA cycle. */
    GenerationView observe();

    /** Cancels the running step and starts this one, whose end wakes the HA loop. It does not block, and delays the repetition of a failed step. */
    void begin(GenerationView.Step step, long change, ClusterView cluster);

    /** Selects the programs with which an empty data directory is cloned. */
    void beforeClone(Generation generation);

    /** Records the generation in a new clone, which may come from a backup of an earlier one. */
    void afterClone(Generation generation) throws PostgresException;
}
