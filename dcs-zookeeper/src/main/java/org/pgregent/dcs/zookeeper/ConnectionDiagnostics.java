package org.pgregent.dcs.zookeeper;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.Supplier;

/** Probes unreachable ZooKeeper servers to find out why, because the client library only logs the cause. */
final class ConnectionDiagnostics {

    /** A probe's explanation of a connection failure; {@code permanent} if a setting or certificate must change. */
    record Finding(boolean permanent, String text) {}

    private static final Duration PROBE_INTERVAL = Duration.ofSeconds(2);
    private static final Duration INITIAL_DELAY = Duration.ofMillis(300);

    private final Supplier<Finding> probe;
    private final Consumer<Thread> starter;
    private final AtomicBoolean busy = new AtomicBoolean();
    private Optional<Finding> finding = Optional.empty();
    /** Counts successful connections, so that the result of a probe from before the latest one is discarded. */
    private long connections;

    private long dueNanos;

    /** {@code probe} may block, because it is called on a separate thread. */
    ConnectionDiagnostics(Supplier<Finding> probe) {
        this(probe, Thread::start);
    }

    /** Tests pass a {@code starter} to simulate a failure to create the probe thread. */
    ConnectionDiagnostics(Supplier<Finding> probe, Consumer<Thread> starter) {
        this.probe = probe;
        this.starter = starter;
        dueNanos = System.nanoTime() + INITIAL_DELAY.toNanos();
    }

    synchronized Optional<Finding> finding() {
        return finding;
    }

    synchronized void connected() {
        connections++;
        finding = Optional.empty();
        dueNanos = System.nanoTime() + INITIAL_DELAY.toNanos();
    }

    /** Starts a probe on a separate thread if one is due. Called periodically while there is no connection. */
    void probeIfDue() {
        long connectionsAtStart;
        synchronized (this) {
            if (System.nanoTime() - dueNanos < 0 || !busy.compareAndSet(false, true)) {
                return;
            }
            connectionsAtStart = connections;
        }
        Thread thread = new Thread(
                () -> {
                    try {
                        recordFinding(connectionsAtStart, probe.get());
                    } finally {
                        busy.set(false);
                    }
                },
                "zookeeper-diagnostics");
        thread.setDaemon(true);
        try {
            starter.accept(thread);
        } catch (Error e) {
            busy.set(false);
            throw e;
        }
    }

    private synchronized void recordFinding(long connectionsAtStart, Finding found) {
        if (connectionsAtStart == connections) {
            finding = Optional.of(found);
            dueNanos = System.nanoTime() + PROBE_INTERVAL.toNanos();
        }
    }
}
