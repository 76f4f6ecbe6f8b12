package org.pgregent.pg.process;

import java.time.Duration;
import java.util.Optional;

/** Measures for how long an {@link AuxiliaryProcess} has been seen to wait for one command. Not thread-safe. */
final class CommandTimer {
    private Optional<ProcessHandle> running = Optional.empty();
    private long sinceNanos;

    boolean isOverdue(Optional<ProcessHandle> command, Duration limit) {
        if (!command.equals(running)) {
            running = command;
            sinceNanos = System.nanoTime();
        }
        return running.isPresent() && System.nanoTime() - sinceNanos >= limit.toNanos();
    }
}
