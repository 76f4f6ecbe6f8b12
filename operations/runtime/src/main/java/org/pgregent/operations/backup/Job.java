package org.pgregent.operations.backup;

import java.io.IOException;
import java.time.Instant;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.pgregent.core.port.PostgresException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A backup, a restore or a rehearsal on a thread of its own. It goes on when the operator's terminal is closed. Thread-safe. */
public final class Job {

    private static final Logger LOG = LoggerFactory.getLogger(Job.class);

    public interface Work {
        /** Returns a sentence on the result. */
        String run(Consumer<String> progress) throws PostgresException, IOException, InterruptedException;
    }

    private record State(String name, String phase, String text, Instant at) {
        State(String name, String phase, String text) {
            this(name, phase, text, Instant.now());
        }
    }

    private Optional<Thread> thread = Optional.empty();
    private volatile State state = new State("", "idle", "");

    /** Does nothing if the same work is running, so that a repeated command shows its progress. */
    public synchronized Map<String, Object> start(String name, Work work) throws PostgresException {
        if (!isRunning()) {
            state = new State(name, "running", "Starting");
            thread = Optional.of(new Thread(() -> run(name, work), "backup-job"));
            thread.get().setDaemon(true);
            thread.get().start();
        } else if (!state.name().equals(name)) {
            throw new PostgresException("the " + state.name() + " is running (" + state.text() + "): wait for it"
                    + (state.name().startsWith("restore") ? ", or cancel it with 'regentctl restore --discard'" : ""));
        }
        return toJson();
    }

    private void run(String name, Work work) {
        LOG.info("Starting the {}", name);
        try {
            String result = work.run(progress -> state = new State(name, "running", progress));
            LOG.info("{}", result);
            state = new State(name, "done", result);
        } catch (PostgresException | IOException | InterruptedException | RuntimeException e) {
            state = new State(
                    name,
                    e instanceof InterruptedException ? "canceled" : "failed",
                    e instanceof InterruptedException
                            ? "it was canceled"
                            : e instanceof PostgresException ? String.valueOf(e.getMessage()) : e.toString());
            LOG.warn("The {} has failed: {}", name, state.text());
        }
    }

    synchronized boolean isRunning() {
        // A caller that has seen the result may come back before the thread has exited.
        return state.phase().equals("running") && thread.filter(Thread::isAlive).isPresent();
    }

    public synchronized void cancel() {
        thread.ifPresent(Thread::interrupt);
    }

    /** Cancels the work if its name matches, and waits a while for its end. */
    void stop(Predicate<String> name) throws InterruptedException {
        Optional<Thread> running;
        synchronized (this) {
            running = thread.filter(any -> name.test(state.name()));
        }
        if (running.isPresent()) {
            running.get().interrupt();
            running.get().join(30_000);
        }
    }

    /** Returns the error of the last work, unless that was before the given time. */
    Optional<String> failureAfter(Optional<Instant> time) {
        return Optional.of(state)
                .filter(last -> last.phase().equals("failed")
                        && time.filter(last.at()::isBefore).isEmpty())
                .map(State::text);
    }

    public Map<String, Object> toJson() {
        State now = state;
        return Map.of("name", now.name(), "phase", now.phase(), "text", now.text());
    }
}
