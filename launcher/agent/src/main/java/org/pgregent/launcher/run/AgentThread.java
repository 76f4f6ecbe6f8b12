package org.pgregent.launcher.run;

import java.time.Duration;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs HA cycles until the agent terminates. Between cycles it sleeps for the time that the last cycle returned, or
 * until woken.
 */
final class AgentThread {

    private static final Logger LOG = LoggerFactory.getLogger(AgentThread.class);

    private final Supplier<Duration> step;
    private final Supplier<Optional<Integer>> exitCode;
    private final Waker waker;
    private final Consumer<Throwable> fault;

    /** {@code step} runs one HA cycle and returns the time to sleep; {@code fault} handles its exceptions. */
    AgentThread(Supplier<Duration> step, Supplier<Optional<Integer>> exitCode, Waker waker, Consumer<Throwable> fault) {
        this.step = step;
        this.exitCode = exitCode;
        this.waker = waker;
        this.fault = fault;
    }

    int run() {
        try {
            while (exitCode.get().isEmpty()) {
                Duration pause = step.get();
                if (exitCode.get().isEmpty()) {
                    waker.await(pause);
                }
            }
            return exitCode.get().get();
        } catch (InterruptedException e) {
            LOG.error("The agent thread was interrupted; exiting with code 1");
            Thread.currentThread().interrupt();
            return 1;
        } catch (RuntimeException | Error failure) {
            fault.accept(failure);
            return 1;
        }
    }
}
