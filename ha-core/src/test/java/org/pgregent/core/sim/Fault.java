package org.pgregent.core.sim;

/** The kinds of faults. */
enum Fault {
    AGENT_CRASH,
    /** The agent crashes during a port call, most often during the calls that matter most. */
    CRASH_BETWEEN_CALLS,
    POSTGRES_CRASH,
    /** PostgreSQL serves its clients and standbys but not the agent: no free connection, or a wrong password. */
    POSTGRES_SILENT,
    NODE_CRASH,
    AGENT_FREEZE,
    FREEZE_BETWEEN_CALLS,
    CUT_FROM_STORE,
    CUT_BETWEEN_NODES,
    SLOW_NETWORK,
    STORE_OUTAGE,
    STORE_ELECTION,
    LATE_WRITES,
    SLOW_STOP,
    SLOW_PROMOTE,
    /** {@code max_connections} was raised on the primary, and some standbys have not replayed that record yet. */
    MORE_CONNECTIONS,
    CLOCK_JUMP,
    DISK_FULL,
    GUARD_KILLED,
    PAUSE,
    CLEAN_RESTART,
    /** An operator orders or cancels a switchover or failover, sensible or not. */
    HAND_OVER,
    /** An operator restarts PostgreSQL on single nodes, or reinitialises them. */
    OPERATIONS,
    /** An operator changes {@code ttl}. The leader moves its key to a new lease. */
    TTL_CHANGED,
    /** The store loses all keys and leases. */
    STORE_WIPED,
    /** An operator sets a mode that this version refuses, and removes it later. */
    LATER_MODE,
    /** An operator replaces a standby's data folder with that of another cluster. */
    FOREIGN_FOLDER,
    /** The agent cannot read the data folder for a while, for example because its permissions changed. PostgreSQL goes on. */
    FOLDER_UNREADABLE,
    /** An operator deletes the leader key, most often after the leader's agent died. */
    LEADER_KEY_DELETED,
    /** {@code pre_promote} or {@code before_stop} fails, is slow, or hangs. */
    SCRIPTS,
    /**
     * A transaction on the primary has more than 64 subtransactions. A standby that starts within its WAL accepts no connections
     * until it has received the end of that transaction. Often the power fails meanwhile.
     */
    SUBTRANSACTIONS,
    /** PostgreSQL crashes, and its recovery takes minutes. */
    LONG_RECOVERY,
    /** All machines lose power. The primary's comes back last, sometimes minutes after the others. */
    POWER_FAILURE,
    /** The agent exits whenever it begins a task, even one that stops PostgreSQL, and is restarted. The guard has to cover that. */
    NO_THREADS,
    /** Agent, PostgreSQL and guard are frozen for less than half of the guard's kill margin. */
    MACHINE_STALL,
    /** For minutes, the DCS answers every request late, but a renewal takes less than {@code retry_timeout}. */
    SLOW_STORE,
    /** Agent, PostgreSQL and guard are frozen for long. No software on that machine can help, so no guarantee covers it. */
    MACHINE_FREEZE;

    static java.util.Set<Fault> covered() {
        return java.util.EnumSet.complementOf(java.util.EnumSet.of(MACHINE_FREEZE));
    }
}
