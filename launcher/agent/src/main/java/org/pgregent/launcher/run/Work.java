package org.pgregent.launcher.run;

import org.pgregent.launcher.config.ConfigException;

/** What a process, or a thread of one, runs until it is stopped. */
public interface Work {

    /**
     * Runs until stopped; returns the exit code.
     *
     * @param begun called when the configuration is accepted and no other agent is in the way
     */
    int run(Runnable begun) throws ConfigException, InterruptedException;

    /** Asks for the end, from any thread, at any time. Returns at once. */
    void stop();

    /** Reads the configuration again. From any thread. */
    void reload();

    /** After {@link #run}: whether the leader key still named this node at the last look. */
    default boolean keptTheLeaderKey() {
        return false;
    }
}
