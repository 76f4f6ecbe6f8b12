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
    /**
     * A restart of PostgreSQL. It runs as a single task, and on standbys too, so its progress is tracked in
     * {@code RestartMemory} instead of a {@link PlannedStop}.
     */
    RESTART(Checkpoint.ATTEMPTED, Drain.REFUSES, 1),
    /** The cluster becomes a standby cluster. There is only the stop, so there is no progress to track. */
    DEMOTION(Checkpoint.NONE, Drain.NONE, 10);

    /** Whether a checkpoint runs while clients are still served, which shortens the shutdown checkpoint. */
    public enum Checkpoint {
        /** If the checkpoint fails, the stop is canceled, because the shutdown checkpoint would fail too. */
        REQUIRED,
        ATTEMPTED,
        /** The checkpoint runs only if clients will be drained, and the stop waits only some seconds for it. */
        ONLY_FOR_A_DRAIN,
        NONE
    }

    /**
     * Whether the stop is refused, or proceeds with a warning, if the clients are not drained within
     * {@code regent.drain_timeout}. {@code NONE} skips the drain.
     */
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
