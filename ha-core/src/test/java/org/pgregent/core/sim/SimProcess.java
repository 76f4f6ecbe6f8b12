package org.pgregent.core.sim;

import java.util.ArrayList;
import java.util.List;

/** A simulated agent process, from its start to its exit. All its threads freeze and terminate together. */
final class SimProcess {

    private final Scheduler scheduler;
    private final String name;
    private final List<SimThread> threads = new ArrayList<>();
    private final List<Runnable> delayed = new ArrayList<>();
    private boolean alive = true;
    private long frozenFrom;
    private long frozenUntil;

    SimProcess(Scheduler scheduler, String name) {
        this.scheduler = scheduler;
        this.name = name;
    }

    String name() {
        return name;
    }

    boolean isAlive() {
        return alive;
    }

    boolean isFrozen() {
        return alive && frozenUntil - scheduler.now() > 0;
    }

    long frozenUntil() {
        return frozenUntil;
    }

    /** Returns how long the process was frozen after the given time, counting only its latest freeze. */
    long frozenNanosSince(long nanos) {
        return Math.max(0, Math.min(frozenUntil, scheduler.now()) - Math.max(frozenFrom, nanos));
    }

    void freezeUntil(long nanos) {
        if (!isFrozen()) {
            frozenFrom = scheduler.now();
            delayed.clear();
        }
        frozenUntil = Math.max(frozenUntil, nanos);
    }

    /** Resumes the process early and runs the actions that the freeze has delayed. */
    void thaw() {
        boolean early = isFrozen();
        frozenUntil = scheduler.now();
        if (early) {
            delayed.forEach(Runnable::run);
        }
        delayed.clear();
    }

    /** Registers an action to run if {@link #thaw} resumes the process early. */
    void whenThawedEarly(Runnable action) {
        delayed.add(action);
    }

    SimThread start(String thread, Runnable body) {
        SimThread started = new SimThread(scheduler, this, name + "/" + thread, body);
        threads.removeIf(SimThread::isFinished);
        threads.add(started);
        scheduler.begin(started);
        return started;
    }

    /** Terminates the process. Its threads unwind at the current simulated time, before any other event. */
    void terminate() {
        if (alive) {
            alive = false;
            threads.forEach(SimThread::kill);
        }
    }

    /**
     * Delivers an external event, such as a watch notification or a response. The event is dropped if the process has
     * terminated, and delayed while it is frozen.
     */
    void deliver(long delayNanos, Runnable event) {
        scheduler.after(delayNanos, () -> {
            if (isFrozen()) {
                deliver(frozenUntil - scheduler.now(), event);
            } else if (alive) {
                event.run();
            }
        });
    }
}
