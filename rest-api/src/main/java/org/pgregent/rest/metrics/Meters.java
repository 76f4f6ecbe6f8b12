package org.pgregent.rest.metrics;

import java.time.Duration;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.LongAdder;

/** Counters and timers for HA cycles and DCS requests since the agent started. Thread-safe. */
public final class Meters {

    public static final class Meter {
        private final LongAdder count = new LongAdder();
        private final LongAdder failures = new LongAdder();
        private final LongAdder nanos = new LongAdder();
        private final AtomicLong last = new AtomicLong();

        /** Records an operation that started at the given {@link System#nanoTime}. */
        public void done(long startedNanos) {
            long took = System.nanoTime() - startedNanos;
            count.increment();
            nanos.add(took);
            last.set(took);
        }

        /** Counts a failure. The caller must call {@link #done} as well. */
        public void failed() {
            failures.increment();
        }

        long count() {
            return count.sum();
        }

        long failures() {
            return failures.sum();
        }

        Duration total() {
            return Duration.ofNanos(nanos.sum());
        }

        Duration last() {
            return Duration.ofNanos(last.get());
        }
    }

    private final Meter cycles = new Meter();
    private final Meter reads = new Meter();
    private final Meter writes = new Meter();
    private final Meter leases = new Meter();

    public Meter cycles() {
        return cycles;
    }

    public Meter reads() {
        return reads;
    }

    public Meter writes() {
        return writes;
    }

    public Meter leases() {
        return leases;
    }
}
