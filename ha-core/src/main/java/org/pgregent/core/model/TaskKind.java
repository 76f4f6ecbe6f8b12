package org.pgregent.core.model;

public enum TaskKind {
    INITDB("initializing a new cluster"),
    START_PRIMARY("starting as primary"),
    START_REPLICA("starting as a secondary"),
    RESTART_PRIMARY("restart"),
    RESTART_REPLICA("restart"),
    FOLLOW("changing primary_conninfo"),
    APPLY_CONFIGURATION("applying the configuration"),
    SET_STANDBY_NAMES("setting synchronous_standby_names"),
    AWAIT_STANDBY_NAMES("waiting until all processes use synchronous_standby_names"),
    ADMIT_CLIENTS("admitting clients"),
    TERMINATE_SENDERS("terminating replication connections"),
    RECORD_CAUGHT_UP("recording that the cloned standby has caught up"),
    FETCH_SLOTS("copy_logical_slots"),
    STOP("stopping PostgreSQL"),
    PRE_PROMOTE("promote"),
    PROMOTE("promote"),
    CLONE("bootstrap from leader"),
    REINITIALIZE("reinitialize"),
    CHECK_DIVERGENCE("comparing timelines with the leader"),
    CHECK_COMMITS("looking for commits that the leader lacks"),
    PROBE_UPSTREAM("testing the connection to another PostgreSQL server"),
    REWIND("running pg_rewind"),
    CHECKPOINT("checkpoint"),
    CRASH_RECOVERY("doing crash recovery in a single user mode"),
    RENAME_DATA("renaming the data directory"),
    REMOVE_DATA("removing the data directory");

    private final String description;

    TaskKind(String description) {
        this.description = description;
    }

    public String description() {
        return description;
    }

    /** Whether this task works on the data directory without accepting clients, so no client can write. */
    public boolean acceptsNoClients() {
        return switch (this) {
            case INITDB, CLONE, REINITIALIZE, REWIND, CRASH_RECOVERY, RENAME_DATA, REMOVE_DATA -> true;
            default -> false;
        };
    }

    /** Whether PostgreSQL may accept writes during this task or as its result. */
    public boolean makesWritable() {
        return this == START_PRIMARY || this == RESTART_PRIMARY || this == PROMOTE;
    }

    /** Whether PostgreSQL keeps running in its current role during this task. */
    public boolean keepsPostgresRunning() {
        return switch (this) {
            case CHECKPOINT,
                    CHECK_DIVERGENCE,
                    CHECK_COMMITS,
                    PROBE_UPSTREAM,
                    FOLLOW,
                    APPLY_CONFIGURATION,
                    FETCH_SLOTS -> true;
            default -> isOfSynchronousMode();
        };
    }

    /** Whether this task manages synchronous replication. Commits may be blocked until such a task completes. */
    public boolean isOfSynchronousMode() {
        return switch (this) {
            case SET_STANDBY_NAMES, AWAIT_STANDBY_NAMES, ADMIT_CLIENTS, TERMINATE_SENDERS, RECORD_CAUGHT_UP -> true;
            default -> false;
        };
    }

    public boolean restarts() {
        return this == RESTART_PRIMARY || this == RESTART_REPLICA;
    }
}
