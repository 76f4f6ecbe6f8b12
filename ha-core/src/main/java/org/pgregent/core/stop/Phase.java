package org.pgregent.core.stop;

/** The steps of a planned stop, in sequence. A stop that is rolled back ends with {@link #TAKE_BACK}. */
public enum Phase {
    /** The leader tests a connection to the address that the candidate has published. */
    CONNECT,
    CHECKPOINT,
    /** New transactions wait, and running ones finish. */
    DRAIN,
    STOP,
    /** PostgreSQL has stopped, and the leader verifies that its successor has received all WAL. */
    CONFIRM,
    /** The leader key was not released, and PostgreSQL is started as primary again. */
    TAKE_BACK;

    public boolean isBefore(Phase other) {
        return compareTo(other) < 0;
    }
}
