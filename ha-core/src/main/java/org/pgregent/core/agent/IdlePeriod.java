package org.pgregent.core.agent;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.port.Clock;

/**
 * Skips the HA cycles of an idle standby, and with them its DCS requests, until {@link Decision#idleUntilNanos}. The
 * node is still checked every loop_wait, and any change ends the period. No decision is ever made on an old read of the
 * DCS.
 */
final class IdlePeriod {

    /** The local check must not use up the time that the next HA cycle has for the lease renewal. */
    private static final Duration CHECK_TIMEOUT = Duration.ofMillis(250);

    private final AtomicBoolean interrupted = new AtomicBoolean();
    private Optional<StatusBoard.Cycle> idleSince = Optional.empty();

    /** Makes the next HA cycle run, because a watched key or the local configuration has changed. Thread-safe. */
    void interrupt() {
        interrupted.set(true);
    }

    /** Begins a period only if the keys have stopped changing, because the member keys and /status are not watched. */
    void after(StatusBoard.Cycle cycle, boolean dcsIsQuiet) {
        idleSince = Optional.of(cycle)
                .filter(last -> dcsIsQuiet && last.decision().idleUntilNanos().isPresent());
    }

    /** Returns how long the HA loop may sleep on, or empty if it must run a cycle now. */
    Optional<Duration> sleep(Clock clock, Function<Duration, NodeView> readNode) {
        if (interrupted.getAndSet(false)) {
            return Optional.empty();
        }
        return idleSince
                .filter(last -> left(last, clock).compareTo(CHECK_TIMEOUT) > 0)
                .filter(last -> readNode.apply(CHECK_TIMEOUT).equals(last.node()))
                .map(last -> Collections.min(
                        List.of(left(last, clock), last.decision().revisitIn())));
    }

    private static Duration left(StatusBoard.Cycle last, Clock clock) {
        return Duration.ofNanos(Math.max(0, last.decision().idleUntilNanos().orElseThrow() - clock.monotonicNanos()));
    }
}
