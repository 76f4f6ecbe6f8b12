package org.pgregent.it;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.stream.LongStream;
import java.util.stream.Stream;

/**
 * Lets the clusters of all test JVMs start one after another, each when the processors have time to spare. A cluster
 * uses up to half a core even while it only waits, so too many clusters would slow each other down until their leases
 * expire.
 */
final class StartQueue {

    private static final double SPARE_CORES = 0.4;
    private static final Duration SAMPLE = Duration.ofMillis(500);

    /** Other programs may keep the machine busy for good. */
    private static final Duration WAIT_MAX = Duration.ofSeconds(120);

    private StartQueue() {}

    /** The next cluster measures the load as soon as this method has returned, so the caller must start at once. */
    @SuppressWarnings("try")
    static void awaitTurn() throws IOException, InterruptedException {
        long began = System.nanoTime();
        try (Permit turn = Permit.take("start", 1)) {
            while (spareCores() < SPARE_CORES && System.nanoTime() - began < WAIT_MAX.toNanos()) {
                Thread.sleep(SAMPLE.toMillis());
            }
        }
    }

    /** Processes with a low priority, such as the simulator, do not count as load. */
    private static double spareCores() throws IOException, InterruptedException {
        long[] before = ticks();
        Thread.sleep(SAMPLE.toMillis());
        long[] after = ticks();
        long niceAndIdle = after[1] - before[1] + after[3] - before[3];
        long all = LongStream.of(after).sum() - LongStream.of(before).sum();
        return Runtime.getRuntime().availableProcessors() * (double) niceAndIdle / Math.max(1, all);
    }

    /** Returns the times of the first line of /proc/stat: user, nice, system, idle, and four others. */
    private static long[] ticks() throws IOException {
        return Stream.of(Files.readAllLines(Path.of("/proc/stat")).get(0).split(" +"))
                .skip(1)
                .limit(8)
                .mapToLong(Long::parseLong)
                .toArray();
    }
}
