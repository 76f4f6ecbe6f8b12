package org.pgregent.core.port;

import java.time.Duration;

/** Runs one long task in the background, concurrently with the agent's thread. */
public interface Tasks {

    Handle run(String name, Runnable body);

    /** Sleeps within a running task. Throws {@link InterruptedException} as soon as the task is cancelled. */
    void pause(Duration time) throws InterruptedException;

    interface Handle {
        /** Interrupts the task without waiting for it to finish. */
        void cancel();
    }
}
