package org.pgregent.launcher.demo;

import java.io.IOException;
import java.time.Duration;

public final class Waits {

    private static final Duration FAST_POLL = Duration.ofMillis(25);

    /** The polling interval once a wait has lasted {@link #FAST_POLL_PERIOD}. It is longer, to save CPU time. */
    private static final Duration SLOW_POLL = Duration.ofMillis(100);

    private static final Duration FAST_POLL_PERIOD = Duration.ofSeconds(2);

    private Waits() {}

    public static final class WaitTimeoutException extends DemoException {
        private static final long serialVersionUID = 1;

        WaitTimeoutException(String message) {
            super(message);
        }
    }

    public interface Condition {
        boolean holds() throws DemoException, InterruptedException, IOException;
    }

    /** Returns the nanoTime at which the condition held. On timeout, throws with the tail of each agent's log. */
    public static long until(String what, Duration atMost, LocalCluster cluster, Condition condition)
            throws DemoException, InterruptedException, IOException {
        long began = System.nanoTime();
        long deadline = began + atMost.toNanos();
        while (!condition.holds()) {
            if (System.nanoTime() - deadline > 0) {
                StringBuilder message =
                        new StringBuilder("timed out after " + atMost.toSeconds() + " s waiting for " + what);
                for (DemoNode node : cluster.nodes()) {
                    message.append("\n--- ").append(node.name()).append(":\n").append(cluster.logTail(node, 15));
                }
                throw new WaitTimeoutException(message.toString());
            }
            Thread.sleep((System.nanoTime() - began < FAST_POLL_PERIOD.toNanos() ? FAST_POLL : SLOW_POLL).toMillis());
        }
        return System.nanoTime();
    }
}
