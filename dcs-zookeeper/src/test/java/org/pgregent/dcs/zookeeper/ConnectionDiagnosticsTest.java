package org.pgregent.dcs.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.dcs.zookeeper.ConnectionDiagnostics.Finding;

@Timeout(60)
class ConnectionDiagnosticsTest {

    private static final Finding PORT_CLOSED = new Finding(false, "nobody listens");

    /** Triggers the diagnostics repeatedly, as the client's heartbeat does, until the condition holds. */
    private static void probeUntil(ConnectionDiagnostics diagnostics, BooleanSupplier condition)
            throws InterruptedException {
        while (!condition.getAsBoolean()) {
            diagnostics.probeIfDue();
            TimeUnit.MILLISECONDS.sleep(10);
        }
    }

    @Test
    void keepsTheFindingUntilTheClientConnects() throws Exception {
        ConnectionDiagnostics diagnostics = new ConnectionDiagnostics(() -> PORT_CLOSED);
        assertThat(diagnostics.finding()).isEmpty();
        probeUntil(diagnostics, () -> diagnostics.finding().isPresent());
        assertThat(diagnostics.finding()).contains(PORT_CLOSED);
        diagnostics.connected();
        assertThat(diagnostics.finding()).isEmpty();
    }

    @Test
    void discardsAProbeThatFinishesAfterReconnection() throws Exception {
        CountDownLatch started = new CountDownLatch(1);
        Semaphore mayFinish = new Semaphore(0);
        Semaphore finished = new Semaphore(0);
        ConnectionDiagnostics diagnostics = new ConnectionDiagnostics(() -> {
            started.countDown();
            mayFinish.acquireUninterruptibly();
            finished.release();
            return PORT_CLOSED;
        });
        probeUntil(diagnostics, () -> started.getCount() == 0);
        diagnostics.connected();
        mayFinish.release();
        finished.acquire();
        // Wait for the second probe to start, which proves that the result of the first probe has been processed.
        probeUntil(diagnostics, () -> mayFinish.hasQueuedThreads());
        assertThat(diagnostics.finding()).isEmpty();
        mayFinish.release();
        probeUntil(diagnostics, () -> diagnostics.finding().isPresent());
    }

    @Test
    void retriesTheProbeIfNoThreadCanBeStarted() throws Exception {
        AtomicBoolean failed = new AtomicBoolean();
        ConnectionDiagnostics diagnostics = new ConnectionDiagnostics(() -> PORT_CLOSED, thread -> {
            if (failed.compareAndSet(false, true)) {
                throw new OutOfMemoryError("unable to create native thread");
            }
            thread.start();
        });
        assertThatThrownBy(() -> probeUntil(diagnostics, failed::get)).isInstanceOf(OutOfMemoryError.class);
        probeUntil(diagnostics, () -> diagnostics.finding().isPresent());
    }
}
