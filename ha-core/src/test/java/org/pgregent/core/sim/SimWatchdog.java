package org.pgregent.core.sim;

/** The hardware watchdog of a machine. Its timer runs while the machine is frozen. Only tests that ask for one have it. */
final class SimWatchdog {

    private final SimNode node;
    private long epoch;

    boolean present;
    int resets;

    SimWatchdog(SimNode node) {
        this.node = node;
    }

    /** The latest moment that the guard's keepalives allow; a real device may reset a frozen machine sooner. */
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
