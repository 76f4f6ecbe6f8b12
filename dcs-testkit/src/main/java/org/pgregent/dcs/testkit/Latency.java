package org.pgregent.dcs.testkit;

import java.util.Arrays;

/** Measures the latency of DCS requests for benchmarks. */
public final class Latency {

    /** One request, or any other operation to measure. */
    public interface Step {
        void run() throws Exception;
    }

    private Latency() {}

    /** Runs the step {@code count} times, and prints the median and the 99th percentile of its duration. */
    public static void measure(String what, int count, Step step) throws Exception {
        long[] nanos = new long[count];
        for (int i = 0; i < count; i++) {
            long start = System.nanoTime();
            step.run();
            nanos[i] = System.nanoTime() - start;
        }
        Arrays.sort(nanos);
        System.out.printf(
                "%s: median %.1f ms, p99 %.1f ms%n", what, nanos[count / 2] / 1e6, nanos[count * 99 / 100] / 1e6);
    }
}
