package org.pgregent.dcs.testkit;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;

/**
 * Races an operation against a rival operation, for many rounds. If both started at once, the same one would nearly
 * always win. So the rival starts earlier after each round that it has lost, and later after each that it has won. This
 * moves the rival toward the moment at which the operation checks its precondition.
 */
final class Race {

    private static final int ROUNDS_MIN = 16;

    /** The minimum duration of a race. A fast DCS thus gets more rounds, because its race window is harder to hit. */
    private static final Duration DURATION_MIN = Duration.ofMillis(200);

    /** A thread needs about this long to wake up. */
    private static final long WAKE_UP_NANOS = 200_000;

    private static final int STEPS_PER_ROUND = 6;

    private final long began = System.nanoTime();
    private final List<Long> durations = new ArrayList<>();
    private long rivalDelayNanos;

    boolean needsAnotherRound() {
        return durations.size() < ROUNDS_MIN || System.nanoTime() - began < DURATION_MIN.toNanos();
    }

    /** Runs one round, and waits for both calls. The operation returns whether it has taken effect. */
    void run(Callable<Boolean> operation, Callable<?> rival) throws Exception {
        AtomicLong start = new AtomicLong();
        CyclicBarrier ready = new CyclicBarrier(2, () -> start.set(System.nanoTime() + WAKE_UP_NANOS));
        CompletableFuture<DcsContractBase.Outcome> rivalNanos = DcsContractBase.inBackground(() -> {
            ready.await();
            long called = waitUntil(start.get() + Math.max(0, rivalDelayNanos));
            rival.call();
            return System.nanoTime() - called;
        });
        ready.await();
        long called = waitUntil(start.get() + Math.max(0, -rivalDelayNanos));
        boolean won = operation.call();
        long ownNanos = System.nanoTime() - called;
        DcsContractBase.Outcome ofRival = DcsContractBase.await(rivalNanos);
        assertThat(ofRival.failure()).as("the failure of the concurrent call").isEmpty();

        durations.add(ownNanos + (Long) ofRival.value().orElseThrow());
        Collections.sort(durations);
        long step = durations.get((durations.size() - 1) / 2) / STEPS_PER_ROUND;
        rivalDelayNanos += won ? -step : step;
    }

    private static long waitUntil(long nanos) {
        LockSupport.parkNanos(nanos - WAKE_UP_NANOS - System.nanoTime());
        while (System.nanoTime() - nanos < 0) {
            Thread.onSpinWait();
        }
        return System.nanoTime();
    }
}
