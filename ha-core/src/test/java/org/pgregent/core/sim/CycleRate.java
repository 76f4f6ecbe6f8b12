package org.pgregent.core.sim;

/**
 * Detects an agent whose HA cycles follow each other without a pause, which would keep a processor and the DCS busy.
 */
final class CycleRate {

    private static final int WINDOW_SECONDS = 10;
    private static final int CYCLES_MAX = 300;

    private long windowBegan;
    private int cycles;

    void count(SimNode node, String reason) {
        long now = node.cluster().scheduler().now();
        if (now - windowBegan > WINDOW_SECONDS * 1_000_000_000L) {
            windowBegan = now;
            cycles = 0;
        }
        if (++cycles > CYCLES_MAX) {
            throw new Violation(
                    Invariant.NO_BUSY_LOOP,
                    "%s ran %d HA cycles within %d s, the last because: %s"
                            .formatted(node.name(), cycles, WINDOW_SECONDS, reason));
        }
    }
}
