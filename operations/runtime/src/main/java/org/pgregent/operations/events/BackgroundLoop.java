package org.pgregent.operations.events;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.pgregent.host.Deadline;
import org.pgregent.host.net.OwnThreads;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Repeats some work on a thread of its own, so that the work cannot delay the HA loop. Thread-safe. */
final class BackgroundLoop {
    private static final Logger LOG = LoggerFactory.getLogger(BackgroundLoop.class);
    private static final Duration AFTER_DEFECT = Duration.ofMinutes(1);

    interface Work {
        /** Returns the time until the next run. */
        Duration run() throws InterruptedException;
    }

    private final String name;
    private final Duration delay;
    private final Work work;
    private final Semaphore wakeups = new Semaphore(0);
    private Optional<Thread> thread = Optional.empty();
    private volatile boolean stopped;

    /** @param delay the time from a wake-up to the work, which leaves the processors to a leader change */
    BackgroundLoop(String name, Duration delay, Work work) {
        this.name = name;
        this.delay = delay;
        this.work = work;
    }

    synchronized void start() {
        if (thread.isEmpty()) {
            thread = Optional.of(OwnThreads.start(name, this::repeat));
        }
    }

    void wake() {
        wakeups.release();
    }

    synchronized void stop() {
        stopped = true;
        thread.ifPresent(Thread::interrupt);
    }

    private void repeat() {
        try {
            while (!stopped) {
                Deadline.never().pause(delay);
                wakeups.drainPermits();
                wakeups.tryAcquire(runOnce().minus(delay).toMillis(), TimeUnit.MILLISECONDS);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private Duration runOnce() throws InterruptedException {
        try {
            return work.run();
        } catch (RuntimeException e) {
            LOG.error("The thread {} has failed because of a defect of the agent; it tries again later", name, e);
            return AFTER_DEFECT;
        } catch (OutOfMemoryError e) {
            // An application that embeds the agent has filled the heap, so there is no memory for a message.
            return AFTER_DEFECT;
        }
    }
}
