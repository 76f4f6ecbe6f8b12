package org.pgregent.core.port;

import java.time.Duration;
import org.pgregent.core.model.GuardView;

/**
 * The agent's interface to the guard: a separate process that kills all PostgreSQL processes of this data directory
 * shortly before a deadline, even if the agent is dead, frozen or out of memory. While armed, the guard also holds the
 * hardware watchdog, if there is one. Only the agent's thread may call these methods.
 */
public interface Guard {

    /** Returns the guard's current state without blocking. */
    GuardView observe();

    /** Starts a guard, or reconnects to the previous agent's and keeps its deadline. True if the guard responds. */
    boolean ensure(Duration timeout);

    /**
     * Sets the guard's deadline, even to an earlier time; it kills PostgreSQL {@code killMargin} before that. Returns
     * true once the guard has acknowledged; from then on, no PostgreSQL process can commit after the deadline.
     */
    boolean arm(long deadlineNanos, Duration killMargin, Duration timeout);

    /**
     * Clears the guard's deadline, so that it will not kill PostgreSQL, and returns true once it has acknowledged. Call
     * this only if PostgreSQL is stopped or a standby, or in maintenance mode.
     */
    boolean disarm(Duration timeout);

    void quit(Duration timeout);
}
