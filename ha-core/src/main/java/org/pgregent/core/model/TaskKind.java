package org.pgregent.core.model;

/** The kinds of long work, each with the words an operator sees. */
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
    END_SENDERS("ending replication connections"),
    NOTE_CAUGHT_UP("noting that the copy has caught up"),
    STOP("stopping PostgreSQL"),
    /** A command of the users' may forbid the promotion that comes next. */
    PRE_PROMOTE("promote"),
    PROMOTE("promote"),
    CLONE("bootstrap from leader"),
    REINITIALIZE("reinitialize"),
    CHECK_DIVERGENCE("comparing timelines with the leader"),
    ASK_UPSTREAM("asking whether the primary is still there"),
    REWIND("running pg_rewind"),
    CHECKPOINT("checkpoint"),
    CRASH_RECOVERY("doing crash recovery in a single user mode"),
    SET_ASIDE("setting the data directory aside"),
    REMOVE_DATA("removing the data directory");

    private final String words;

    TaskKind(String words) {
        this.words = words;
    }

    public String words() {
        return words;
    }

    /** Whether the data folder is worked on by a program that lets no client in, so that what runs there takes no writes. */
    public boolean letsNobodyIn() {
        return switch (this) {
            case INITDB, CLONE, REINITIALIZE, REWIND, CRASH_RECOVERY, SET_ASIDE, REMOVE_DATA -> true;
            default -> false;
        };
    }

    /** Whether PostgreSQL may take writes while, or because, this task runs. */
    public boolean makesWritable() {
        return this == START_PRIMARY || this == RESTART_PRIMARY || this == PROMOTE;
    }

    /** Passes beside a PostgreSQL that goes on as it is. */
    public boolean leavesItRunning() {
        return switch (this) {
            case CHECKPOINT, CHECK_DIVERGENCE, ASK_UPSTREAM, FOLLOW, APPLY_CONFIGURATION -> true;
            default -> isOfSynchronousMode();
        };
    }

    /** Commits may wait for such a task. */
    public boolean isOfSynchronousMode() {
        return switch (this) {
            case SET_STANDBY_NAMES, AWAIT_STANDBY_NAMES, ADMIT_CLIENTS, END_SENDERS, NOTE_CAUGHT_UP -> true;
            default -> false;
        };
    }

    /** PostgreSQL goes down to come up again as what it was. */
    public boolean restarts() {
        return this == RESTART_PRIMARY || this == RESTART_REPLICA;
    }
}
