package org.pgregent.core.sim;

/**
 * The hardware watchdog of a machine. Its timer keeps running while the machine is frozen. It is disabled unless a test
 * sets {@link #present}.
 */
final class SimWatchdog {

    private final SimNode node;
    private long epoch;

    boolean present;
    int resets;

    SimWatchdog(SimNode node) {
        this.node = node;
    }

    /**
     * Schedules a reset of the machine at {@code trueNanos}, replacing any reset scheduled earlier. This models the
     * latest moment at which the watchdog can fire; a real device may reset a frozen machine sooner.
     */
    void resetAt(long trueNanos) {
        if (!present) {
            return;
        }
        long then = ++epoch;
        node.cluster().scheduler().at(trueNanos, () -> {
            if (epoch == then) {
                resets++;
                node.crashMachine();
            }
        });
    }

    void stop() {
        epoch++;
    }
}
