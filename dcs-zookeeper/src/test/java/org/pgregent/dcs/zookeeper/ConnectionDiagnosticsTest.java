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

    private static final Finding NOBODY_THERE = new Finding(false, "nobody listens");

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
        ConnectionDiagnostics doctor = new ConnectionDiagnostics(() -> NOBODY_THERE);
        assertThat(doctor.finding()).isEmpty();
        probeUntil(doctor, () -> doctor.finding().isPresent());
        assertThat(doctor.finding()).contains(NOBODY_THERE);
        doctor.connected();
        assertThat(doctor.finding()).isEmpty();
    }

    @Test
    void discardsAProbeThatFinishesAfterReconnection() throws Exception {
        CountDownLatch begun = new CountDownLatch(1);
        Semaphore mayEnd = new Semaphore(0);
        Semaphore over = new Semaphore(0);
        ConnectionDiagnostics doctor = new ConnectionDiagnostics(() -> {
            begun.countDown();
            mayEnd.acquireUninterruptibly();
            over.release();
            return NOBODY_THERE;
        });
        probeUntil(doctor, () -> begun.getCount() == 0);
        doctor.connected();
        mayEnd.release();
        over.acquire();
        // Wait for the second probe to start, which proves that the result of the first probe has been processed.
        probeUntil(doctor, () -> mayEnd.hasQueuedThreads());
        assertThat(doctor.finding()).isEmpty();
        mayEnd.release();
        probeUntil(doctor, () -> doctor.finding().isPresent());
    }

    @Test
    void retriesTheProbeIfNoThreadCanBeStarted() throws Exception {
        AtomicBoolean failed = new AtomicBoolean();
        ConnectionDiagnostics doctor = new ConnectionDiagnostics(() -> NOBODY_THERE, thread -> {
            if (failed.compareAndSet(false, true)) {
                throw new OutOfMemoryError("unable to create native thread");
            }
            thread.start();
        });
        assertThatThrownBy(() -> probeUntil(doctor, failed::get)).isInstanceOf(OutOfMemoryError.class);
        probeUntil(doctor, () -> doctor.finding().isPresent());
    }
}
