package org.pgregent.core.sim;

import java.util.concurrent.locks.LockSupport;

/**
 * A simulated thread. It has its own platform thread, because the agent's code may block anywhere, but the
 * {@link Scheduler} lets only one such thread run at a time: the one that holds the baton.
 */
final class SimThread {

    private static final int THROWN_MAX = 10_000;

    private final Scheduler scheduler;
    private final SimProcess process;
    private final String name;
    private final Runnable body;
    private volatile Thread platform;
    private volatile boolean baton;
    private boolean killed;
    private boolean finished;
    private boolean waiting;
    private boolean woken;
    private boolean cancelled;
    private int thrown;
    private long ticket;

    SimThread(Scheduler scheduler, SimProcess process, String name, Runnable body) {
        this.scheduler = scheduler;
        this.process = process;
        this.name = name;
        this.body = body;
    }

    SimProcess process() {
        return process;
    }

    long ticket() {
        return ticket;
    }

    boolean isFinished() {
        return finished;
    }

    boolean isKilled() {
        return killed;
    }

    boolean hasBegun() {
        return platform != null;
    }

    /** Blocks this thread until the given simulated time. */
    void sleepUntil(long nanos) {
        crashIfKilled();
        scheduler.resume(this, nanos);
        scheduler.drive(this);
        ticket++;
        crashIfKilled();
    }

    void sleep(long nanos) {
        sleepUntil(scheduler.now() + nanos);
    }

    /** Blocks until the given time or until {@link #wake}. Returns whether it was woken. */
    boolean awaitUntil(long nanos) {
        crashIfKilled();
        waiting = true;
        woken = false;
        scheduler.resume(this, nanos);
        scheduler.drive(this);
        ticket++;
        waiting = false;
        crashIfKilled();
        return woken;
    }

    /** Makes {@link #awaitUntil} return. Has no effect if the thread is not waiting there. */
    void wake() {
        if (waiting && !woken && !finished) {
            woken = true;
            scheduler.resume(this, scheduler.now());
        }
    }

    /**
     * Simulates {@link Thread#interrupt}: wakes the thread and sets a flag that interruptible simulated calls check.
     */
    void cancel() {
        cancelled = true;
        wake();
    }

    boolean takeCancelled() {
        boolean was = cancelled;
        cancelled = false;
        return was;
    }

    boolean isCancelled() {
        return cancelled;
    }

    void kill() {
        if (!killed && !finished) {
            killed = true;
            scheduler.resume(this, scheduler.now());
        }
    }

    void crashIfKilled() {
        if (killed) {
            if (++thrown > THROWN_MAX) {
                throw new IllegalStateException(name + " keeps running although its process has terminated");
            }
            throw new SimCrash();
        }
    }

    /**
     * Lets this thread run. Only one simulated thread may run at a time, so the caller must then call
     * {@link #awaitBaton} or exit.
     */
    void giveBaton() {
        if (platform == null) {
            SimThreadPool.run(this::runBody, thread -> platform = thread);
        } else {
            baton = true;
            LockSupport.unpark(platform);
        }
    }

    void adopt(Thread current) {
        platform = current;
    }

    void endUnbegun() {
        finished = true;
    }

    /**
     * Blocks until the scheduler lets this thread run. Throws after {@code realNanosMax} of real time, which indicates
     * a deadlock; zero means no limit.
     */
    void awaitBaton(long realNanosMax) {
        long began = System.nanoTime();
        while (!baton) {
            if (realNanosMax == 0) {
                LockSupport.park(this);
            } else {
                LockSupport.parkNanos(this, realNanosMax);
                if (!baton && System.nanoTime() - began > realNanosMax) {
                    throw new IllegalStateException(
                            "the running simulated thread makes no progress: " + scheduler.stuckThread());
                }
            }
            Thread.interrupted();
        }
        baton = false;
    }

    String where() {
        StringBuilder text = new StringBuilder(name);
        if (platform != null) {
            for (StackTraceElement element : platform.getStackTrace()) {
                text.append("\n    at ").append(element);
            }
        }
        return text.toString();
    }

    private void runBody() {
        scheduler.enter();
        try {
            if (!killed) {
                body.run();
            }
        } catch (SimCrash expected) {
            // The simulated process has terminated.
        } catch (Throwable failure) {
            scheduler.fail(failure);
        }
        Thread.interrupted();
        finished = true;
        scheduler.leave(this);
        Scheduler.exit();
    }
}
