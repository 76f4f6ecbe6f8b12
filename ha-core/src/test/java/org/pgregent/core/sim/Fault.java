package org.pgregent.core.sim;

/** The kinds of faults that the simulator can inject. */
enum Fault {
    AGENT_CRASH,
    /**
     * The agent crashes during a call to the DCS, PostgreSQL or the guard, most often during a safety-critical call.
     */
    CRASH_BETWEEN_CALLS,
    POSTGRES_CRASH,
    /**
     * PostgreSQL serves its clients and standbys but not the agent, because no connection is free or the password is
     * wrong.
     */
    POSTGRES_UNRESPONSIVE,
    NODE_CRASH,
    AGENT_FREEZE,
    FREEZE_BETWEEN_CALLS,
    CUT_FROM_DCS,
    CUT_BETWEEN_NODES,
    SLOW_NETWORK,
    DCS_OUTAGE,
    DCS_ELECTION,
    DELAYED_WRITES,
    SLOW_STOP,
    SLOW_PROMOTE,
    /** {@code max_connections} was raised on the primary, and some standbys have not replayed that record yet. */
    MAX_CONNECTIONS_RAISED,
    CLOCK_JUMP,
    DISK_FULL,
    GUARD_KILLED,
    PAUSE,
    CLEAN_RESTART,
    /** An operator requests or cancels a switchover or failover. The request may be invalid. */
    FAILOVER_REQUEST,
    /** An operator restarts PostgreSQL on individual nodes or reinitializes them. */
    RESTART_OR_REINIT,
    /** An operator changes {@code ttl}. The leader moves its key to a new lease. */
    TTL_CHANGED,
    /** The DCS loses all keys and leases. */
    DCS_WIPED,
    /** An operator adds a permanent logical slot, which a consumer then reads, or removes it. */
    LOGICAL_SLOT,
    /** An operator replaces a standby's data directory with that of another cluster. */
    FOREIGN_DATA_DIR,
    /**
     * The agent cannot read the data directory for a while, for example because its permissions changed. PostgreSQL
     * keeps running.
     */
    DATA_DIR_UNREADABLE,
    /** An operator deletes the leader key, most often after the leader's agent died. */
    LEADER_KEY_DELETED,
    /** {@code pre_promote} or {@code before_stop} fails, is slow, or hangs. */
    SCRIPTS,
    /**
     * A transaction on the primary has more than 64 subtransactions. A standby that starts in the middle of that
     * transaction accepts no connections until it has replayed the transaction's end. The simulator often adds a power
     * failure during the transaction.
     */
    SUBTRANSACTIONS,
    /** PostgreSQL crashes, and its recovery takes minutes. */
    LONG_RECOVERY,
    /** All machines lose power. The primary's comes back last, sometimes minutes after the others. */
    POWER_FAILURE,
    /**
     * The agent cannot create threads: it exits whenever it starts a task, even the task that stops PostgreSQL, and is
     * restarted. The guard must then stop PostgreSQL in time.
     */
    NO_THREADS,
    /**
     * The agent, PostgreSQL and the guard are frozen briefly: for less than half of the kill margin, which is the time
     * between the guard's first signal and the lease expiry.
     */
    MACHINE_STALL,
    /** For minutes, the DCS answers every request late, but a renewal takes less than {@code retry_timeout}. */
    SLOW_DCS,
    /** An operator turns the cluster into a standby cluster of another site, and later promotes it again. */
    SITE_MOVE,
    /** A machine returns to an earlier image of its disk. This and the next five faults are in {@link Setbacks}. */
    DISK_RESTORED,
    /** The DCS returns to a snapshot. */
    DCS_RESTORED,
    /** An agent is started with the address of another DCS. */
    SECOND_DCS,
    /** An agent is started with another scope. */
    SCOPE_CHANGED,
    /** The primary is lost, and a standby cannot replay the last WAL that it has received. */
    DAMAGED_WAL,
    /** Writes to the primary's disk hang, while it still answers queries. */
    DISK_HANGS,
    /**
     * The agent, PostgreSQL and the guard are frozen for a long time. No software on that machine can react, so the
     * safety guarantees exclude this fault.
     */
    MACHINE_FREEZE;

    static java.util.Set<Fault> covered() {
        return java.util.EnumSet.complementOf(java.util.EnumSet.of(MACHINE_FREEZE));
    }
}
