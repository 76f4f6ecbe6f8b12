package org.pgregent.operations.health;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import org.pgregent.host.ProcessorLoad;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs a check on request, at most once at a time, and on a thread of its own, because a failing disk can block it
 * forever.
 */
final class BackgroundCheck<T> {

    private static final Logger LOG = LoggerFactory.getLogger(BackgroundCheck.class);

    static final Duration TIMEOUT = Duration.ofMillis(2500);

    static final Executor THREADS = work -> {
        Thread thread = new Thread(work, "health-checks");
        thread.setDaemon(true);
        thread.start();
    };

    interface Work<T> {
        T run() throws InterruptedException;
    }

    private final Work<T> work;
    private final T unfinished;
    private volatile Optional<T> last = Optional.empty();
    private Optional<CompletableFuture<T>> run = Optional.empty();
    private long startNanos;

    /** @param unfinished the result if the work fails or exceeds {@link #TIMEOUT} */
    BackgroundCheck(Work<T> work, T unfinished) {
        this.work = work;
        this.unfinished = unfinished;
    }

    /** Starts the check, unless it is running or has started within {@code ageMax}. */
    synchronized CompletableFuture<T> result(Duration ageMax) {
        boolean outdated = run.isPresent() && run.get().isDone() && System.nanoTime() - startNanos > ageMax.toNanos();
        if (run.isEmpty() || outdated) {
            startNanos = System.nanoTime();
            run = Optional.of(CompletableFuture.supplyAsync(this::check, THREADS));
        }
        return run.get()
                .copy()
                .completeOnTimeout(
                        unfinished,
                        ProcessorLoad.stretch(TIMEOUT).toNanos() - (System.nanoTime() - startNanos),
                        TimeUnit.NANOSECONDS)
                .whenComplete((result, failure) -> last = Optional.ofNullable(result));
    }

    /** Like {@link #result}, but returns the previous result instead of waiting. */
    Optional<T> known(Duration ageMax) {
        CompletableFuture<T> next = result(ageMax);
        return next.isDone() ? Optional.of(next.join()) : last;
    }

    private T check() {
        try {
            return work.run();
        } catch (InterruptedException | RuntimeException e) {
            LOG.warn("A health check failed", e);
            return unfinished;
        }
    }
}
