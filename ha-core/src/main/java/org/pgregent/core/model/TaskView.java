package org.pgregent.core.model;

import java.util.Optional;

/** The running background task, or the outcome of the last one. A node runs at most one task at a time. */
public record TaskView(
        long id,
        TaskKind kind,
        Phase phase,
        long startedNanos,
        Optional<Long> endedNanos,
        Optional<String> failure,
        Optional<Divergence> divergence) {

    public enum Phase {
        RUNNING,
        DONE,
        FAILED,
        CANCELLED
    }

    public enum Divergence {
        NONE,
        DIVERGED,
        /** The check was inconclusive. The task's failure message gives the reason. */
        UNKNOWN
    }

    public boolean isRunning() {
        return phase == Phase.RUNNING;
    }
}
