package org.pgregent.core.agent;

import java.time.Duration;
import java.util.Optional;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;
import org.pgregent.core.model.TaskView.Divergence;
import org.pgregent.core.model.TaskView.Phase;
import org.pgregent.core.port.Clock;
import org.pgregent.core.port.PostgresException;
import org.pgregent.core.port.Tasks;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs one long task at a time in the background and reports its state. Starting a task cancels the running one. */
final class TaskRunner {

    private static final Logger LOG = LoggerFactory.getLogger(TaskRunner.class);

    interface Body {
        /** Runs the task. Only a timeline divergence check returns a result; other tasks return empty. */
        Optional<Divergence> run() throws PostgresException, InterruptedException;
    }

    private record Waiting(TaskKind kind, Body body) {}

    private final Tasks tasks;
    private final Clock clock;
    private final Runnable waker;
    private long count;
    private Optional<TaskView> view = Optional.empty();
    private Tasks.Handle handle;
    private boolean running;
    private Waiting waiting;

    /** An error that a retry would not fix, such as a class that cannot be loaded. It terminates the agent. */
    private Error fatal;

    TaskRunner(Tasks tasks, Clock clock, Runnable waker) {
        this.tasks = tasks;
        this.clock = clock;
        this.waker = waker;
    }

    synchronized Optional<TaskView> view() {
        if (fatal != null) {
            throw fatal;
        }
        return view;
    }

    /** Starts the task. If another task is running, it is cancelled, and the new task begins after it has finished. */
    synchronized void start(TaskKind kind, Body body) {
        view = Optional.of(new TaskView(
                ++count,
                kind,
                Phase.RUNNING,
                clock.monotonicNanos(),
                Optional.empty(),
                Optional.empty(),
                Optional.empty()));
        if (running) {
            waiting = new Waiting(kind, body);
            handle.cancel();
        } else {
            begin(kind, body);
        }
    }

    synchronized void cancel() {
        waiting = null;
        if (running) {
            handle.cancel();
        }
    }

    void pause(Duration time) throws InterruptedException {
        tasks.pause(time);
    }

    private void begin(TaskKind kind, Body body) {
        running = true;
        long id = count;
        handle = tasks.run(kind.name(), () -> run(id, kind, body));
    }

    private void run(long id, TaskKind kind, Body body) {
        try {
            finish(id, kind, Phase.DONE, Optional.empty(), body.run());
        } catch (PostgresException e) {
            LOG.warn("Task '{}' failed: {}", kind.description(), e.getMessage());
            finish(id, kind, Phase.FAILED, Optional.ofNullable(e.getMessage()), Optional.empty());
        } catch (InterruptedException e) {
            // The task was cancelled and is over, so the interrupt flag need not be restored.
            LOG.info("Task '{}' was cancelled", kind.description());
            finish(id, kind, Phase.CANCELLED, Optional.of("cancelled"), Optional.empty());
        } catch (LinkageError e) {
            terminateAgent(e);
        } catch (RuntimeException | Error e) {
            // Catch Error too: if a task died without reporting its result, the agent would wait for it forever.
            LOG.error("Task '{}' failed unexpectedly", kind.description(), e);
            finish(id, kind, Phase.FAILED, Optional.of(e.toString()), Optional.empty());
        }
    }

    private void terminateAgent(Error cause) {
        synchronized (this) {
            fatal = cause;
        }
        waker.run();
    }

    private void finish(
            long id, TaskKind kind, Phase phase, Optional<String> failure, Optional<Divergence> divergence) {
        synchronized (this) {
            running = false;
            if (waiting != null) {
                Waiting next = waiting;
                waiting = null;
                try {
                    begin(next.kind(), next.body());
                } catch (OutOfMemoryError noThread) {
                    terminateAgent(noThread);
                }
            } else {
                view = Optional.of(new TaskView(
                        id,
                        kind,
                        phase,
                        view.map(TaskView::startedNanos).orElse(clock.monotonicNanos()),
                        Optional.of(clock.monotonicNanos()),
                        failure,
                        divergence));
            }
        }
        waker.run();
    }
}
