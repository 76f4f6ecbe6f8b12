package org.pgregent.core.stop;

/** The reasons to stop a healthy primary, and how they differ. */
public enum Purpose {
    SWITCHOVER(Checkpoint.REQUIRED, Drain.REFUSES, 10),
    FAILOVER(Checkpoint.ATTEMPTED, Drain.NONE, 1),
    AGENT_SHUTDOWN(Checkpoint.ONLY_FOR_A_DRAIN, Drain.WARNS, 4),
    /**
     * A restore or an upgrade. The primary starts again in {@link Phase#TAKE_BACK}, with the old or the new data.
     */
    NEW_GENERATION(Checkpoint.ONLY_FOR_A_DRAIN, Drain.REFUSES, 1),
    /** One task stops and starts PostgreSQL, also on a standby, so {@code RestartMemory} tracks its progress. */
    RESTART(Checkpoint.ATTEMPTED, Drain.REFUSES, 1),
    /** The cluster becomes a standby cluster. There is only the stop, so there is no progress to track. */
    DEMOTION(Checkpoint.NONE, Drain.NONE, 10);

    /** Whether a checkpoint runs while clients are still served, which shortens the shutdown checkpoint. */
    public enum Checkpoint {
        /** Its failure cancels the stop, because the shutdown checkpoint would fail too. */
        REQUIRED,
        ATTEMPTED,
        /** It runs only if clients will be held, and is awaited only for some seconds. */
        ONLY_FOR_A_DRAIN,
        NONE
    }

    /** What happens if clients are still in the way after {@code regent.drain_timeout}. */
    public enum Drain {
        REFUSES,
        WARNS,
        NONE
    }

    private final Checkpoint checkpoint;
    private final Drain drain;
    private final int stopAttempts;

    Purpose(Checkpoint checkpoint, Drain drain, int stopAttempts) {
        this.checkpoint = checkpoint;
        this.drain = drain;
        this.stopAttempts = stopAttempts;
    }

    public Checkpoint checkpoint() {
        return checkpoint;
    }

    public Drain drain() {
        return drain;
    }

    /** Returns how many attempts of one minute each PostgreSQL gets for a clean shutdown. */
    public int stopAttempts() {
        return stopAttempts;
    }

    /** Whether the /failover key asks for this stop. */
    public boolean isRequested() {
        return this == SWITCHOVER || this == FAILOVER;
    }
}
