package org.pgregent.core.sim;

import java.util.ArrayList;
import java.util.List;
import java.util.PriorityQueue;

/**
 * The simulator's event queue, ordered by simulated time and then by sequence number.
 *
 * <p>Only one simulated thread runs at a time; the code calls this "holding the baton". When that thread has to wait,
 * it processes the queue itself until the next event wakes a thread. If that is another thread, it hands control to
 * that thread. So a wait costs a context switch only if another thread is next.
 */
final class Scheduler {

    /**
     * The real time (10 minutes) after which the main thread reports a deadlock. The main thread may be blocked for a
     * whole simulation run, so the limit must be far longer than a run takes on a busy machine.
     */
    private static final long STUCK_NANOS = 600_000_000_000L;

    private record Event(long at, long number, Runnable action, SimThread thread, long ticket)
            implements Comparable<Event> {
        @Override
        public int compareTo(Event other) {
            int byTime = Long.compare(at, other.at);
            return byTime != 0 ? byTime : Long.compare(number, other.number);
        }
    }

    /**
     * The scheduler of the current thread. Many simulations run in one JVM, and a thread belongs to one of them at a
     * time.
     */
    private static final ThreadLocal<Scheduler> OF_THIS_THREAD = new ThreadLocal<>();

    private final PriorityQueue<Event> queue = new PriorityQueue<>();
    private final List<SimThread> threads = new ArrayList<>();
    private final SimThread main = new SimThread(this, null, "main", () -> {});
    private Runnable afterEach = () -> {};
    private SimThread current = main;
    private Throwable failure;
    private boolean closing;
    private long now;
    private long number;
    private long events;

    Scheduler() {
        main.adopt(Thread.currentThread());
        OF_THIS_THREAD.set(this);
    }

    /** Associates the calling thread with this simulation. */
    void enter() {
        OF_THIS_THREAD.set(this);
    }

    static void exit() {
        OF_THIS_THREAD.remove();
    }

    /**
     * Fails the simulation because the code under test logged at level ERROR. Lines from outside a simulation are
     * ignored. So are lines from a terminated simulated process: a {@link SimCrash} is unwinding its threads, and a
     * real process could no longer log.
     */
    static void loggedAnError(String line, Throwable thrown) {
        Scheduler scheduler = OF_THIS_THREAD.get();
        if (scheduler == null || (scheduler.current != null && scheduler.current.isKilled())) {
            return;
        }
        StringBuilder text = new StringBuilder(line);
        if (thrown != null) {
            text.append(": ").append(thrown);
            StackTraceElement[] frames = thrown.getStackTrace();
            for (int i = 0; i < Math.min(4, frames.length); i++) {
                text.append("\n    at ").append(frames[i]);
            }
        }
        scheduler.fail(new Violation(Invariant.NO_ERROR_IS_LOGGED, text.toString()));
    }

    long now() {
        return now;
    }

    long events() {
        return events;
    }

    /** Sets a check that runs after every event. */
    void afterEach(Runnable check) {
        afterEach = check;
    }

    /** Returns the running simulated thread. Throws if called from an event callback, which has no thread. */
    SimThread current() {
        if (current == null) {
            throw new IllegalStateException("a blocking call was made from an event callback");
        }
        return current;
    }

    boolean inThread() {
        return current != null;
    }

    void at(long nanos, Runnable action) {
        queue.add(new Event(Math.max(nanos, now), ++number, action, null, 0));
    }

    void after(long nanos, Runnable action) {
        at(now + nanos, action);
    }

    void resume(SimThread thread, long nanos) {
        queue.add(new Event(Math.max(nanos, now), ++number, null, thread, thread.ticket()));
    }

    void begin(SimThread thread) {
        threads.add(thread);
        resume(thread, now);
    }

    /**
     * Runs the simulation until the given time or the first failure. Only the thread that created this scheduler may
     * call it.
     */
    void runUntil(long nanos) {
        main.sleepUntil(nanos);
        rethrow();
    }

    void fail(Throwable reason) {
        if (failure == null) {
            failure = reason;
        }
    }

    private void rethrow() {
        if (failure instanceof Violation violation) {
            throw violation;
        }
        if (failure != null) {
            throw new IllegalStateException("the simulation failed at " + now / 1e9 + "s: " + failure, failure);
        }
    }

    /**
     * Processes queued events until one of them wakes a simulated thread. If that thread is not {@code self}, lets it
     * run and blocks until an event wakes {@code self}.
     */
    void drive(SimThread self) {
        while (true) {
            check();
            if (failure != null) {
                current = main;
                if (self != main) {
                    switchTo(main, self);
                }
                return;
            }
            Event next = queue.poll();
            if (next == null) {
                fail(new IllegalStateException("the event queue is empty"));
                continue;
            }
            now = Math.max(now, next.at);
            events++;
            if (next.thread == null) {
                current = null;
                run(next.action);
            } else if (isDue(next)) {
                current = next.thread;
                if (next.thread != self) {
                    switchTo(next.thread, self);
                }
                return;
            }
        }
    }

    private boolean isDue(Event event) {
        SimThread thread = event.thread;
        if (thread.isFinished() || event.ticket != thread.ticket()) {
            return false;
        }
        if (thread.isKilled()) {
            if (!thread.hasBegun()) {
                thread.endUnbegun();
                threads.remove(thread);
                return false;
            }
            return true;
        }
        SimProcess process = thread.process();
        if (process != null && process.isFrozen()) {
            again(thread, event.ticket, process.frozenUntil());
            process.whenThawedEarly(() -> again(thread, event.ticket, now));
            return false;
        }
        return true;
    }

    /**
     * Schedules another wake-up of the thread. Only the first of several wake-ups takes effect: each carries the
     * thread's wait counter ({@code ticket}), which is incremented when the thread resumes.
     */
    private void again(SimThread thread, long ticket, long nanos) {
        queue.add(new Event(Math.max(nanos, now), ++number, null, thread, ticket));
    }

    private void run(Runnable action) {
        try {
            action.run();
        } catch (Throwable thrown) {
            fail(thrown);
        }
    }

    private void check() {
        if (failure == null && !closing) {
            run(afterEach);
        }
    }

    private void switchTo(SimThread to, SimThread from) {
        to.giveBaton();
        if (from != null) {
            from.awaitBaton(from == main ? STUCK_NANOS : 0);
        }
    }

    /** Removes a finished thread and lets the next thread run. */
    void leave(SimThread thread) {
        threads.remove(thread);
        if (closing) {
            main.giveBaton();
        } else {
            drive(null);
        }
    }

    String stuckThread() {
        return current == null ? "an event" : current.where();
    }

    /** Terminates all simulated threads, so that the next simulation can reuse their platform threads. */
    void close() {
        closing = true;
        for (SimThread thread : List.copyOf(threads)) {
            if (!thread.isFinished()) {
                thread.kill();
                if (thread.hasBegun()) {
                    current = thread;
                    switchTo(thread, main);
                }
            }
        }
        current = main;
        threads.clear();
        queue.clear();
        exit();
    }
}
