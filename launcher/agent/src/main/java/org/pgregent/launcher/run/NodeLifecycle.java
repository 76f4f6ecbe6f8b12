package org.pgregent.launcher.run;

import org.pgregent.config.schema.ConfigException;

/** A service that runs until it is stopped: either a regular node or a witness. */
public interface NodeLifecycle {

    /** Runs until stopped and returns the exit code. Calls {@code onStarted} once the state directory is locked. */
    int run(Runnable onStarted) throws ConfigException, InterruptedException;

    /** Requests a shutdown without waiting for it. Any thread may call this at any time. */
    void stop();

    /** Reloads the configuration. Any thread may call this. */
    void reload();

    /** Returns, after {@link #run} has finished, whether this node still held the leader key in its last HA cycle. */
    default boolean keptTheLeaderKey() {
        return false;
    }
}
