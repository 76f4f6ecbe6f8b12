package org.pgregent.dcs.testkit;

import java.time.Duration;
import java.util.concurrent.locks.LockSupport;

/**
 * A clock that stops while this process gets no CPU time. It lets tests assert a limit on the duration of a call even
 * if the machine stalls for seconds.
 */
public final class RunningTime {

    private static final long TICK_NANOS = 10_000_000;

    /**
     * The most that this clock advances between two wake-ups of its background thread. If the thread wakes later, the
     * process is assumed to have been stalled, and the excess time is not counted.
     */
    private static final long RUNNING_NANOS = 10 * TICK_NANOS;

    private static long passed;
    private static long counted = System.nanoTime();

    static {
        Thread ticking = new Thread(
                () -> {
                    while (true) {
                        nanos();
                        LockSupport.parkNanos(TICK_NANOS);
                    }
                },
                "running-time");
        ticking.setDaemon(true);
        ticking.start();
    }

    private RunningTime() {}

    public static synchronized long nanos() {
        long now = System.nanoTime();
        passed += Math.min(now - counted, RUNNING_NANOS);
        counted = now;
        return passed;
    }

    public static Duration since(long nanos) {
        return Duration.ofNanos(nanos() - nanos);
    }
}
