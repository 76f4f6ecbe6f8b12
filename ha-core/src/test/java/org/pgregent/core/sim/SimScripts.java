package org.pgregent.core.sim;

import java.time.Duration;
import java.util.function.BooleanSupplier;
import org.pgregent.core.model.Callback;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.port.PostgresException;
import org.pgregent.core.port.Scripts;

/** Simulates the user's scripts and callbacks. While faults are injected, some scripts are slow, fail or hang. */
final class SimScripts extends SimPort implements Scripts {

    private static final long MILLI = 1_000_000L;
    private static final long POLL = 50 * MILLI;
    private static final long FOR_EVER = 1_000_000 * MILLI;

    SimScripts(SimNode node, SimProcess process) {
        super(node, process);
    }

    @Override
    public void runCallback(PostgresSettings settings, Callback callback) {
        requireAlive();
        cluster.trace()
                .add(
                        node.name(),
                        "callback: " + callback.event().key() + " "
                                + callback.role().patroniName());
    }

    @Override
    public void runPrePromote(PostgresSettings settings, Duration timeout)
            throws PostgresException, InterruptedException {
        if (settings.command("pre_promote").isEmpty()) {
            return;
        }
        SimThread thread = enter("pre_promote", 30 * MILLI);
        long end = scheduler.now() + timeout.toNanos();
        work(thread, () -> scheduler.now() >= end);
        boolean fails = cluster.faults().isOn() && random.nextInt(3) == 0;
        if (fails || scheduler.now() >= end) {
            cluster.trace().add(node.name(), "pre_promote forbids the promotion");
            node.promotionRefused();
            cluster.liveness().disturbed();
            throw new PostgresException("pre_promote failed");
        }
        cluster.ledger().promotionAllowed(node);
    }

    @Override
    public void beforeStop(PostgresSettings settings, BooleanSupplier abort) throws InterruptedException {
        if (settings.command("before_stop").isPresent() && !abort.getAsBoolean()) {
            work(enter("before_stop", 30 * MILLI), abort);
        }
    }

    private void work(SimThread thread, BooleanSupplier shouldStop) throws InterruptedException {
        long takes =
                random.nextInt(5) == 0 ? FOR_EVER : random.nextLong(random.nextBoolean() ? 300 * MILLI : 8000 * MILLI);
        long done = scheduler.now() + takes;
        while (scheduler.now() < done && cluster.faults().isOn() && !shouldStop.getAsBoolean()) {
            cluster.liveness().disturbed();
            thread.awaitUntil(scheduler.now() + POLL);
            if (thread.takeCancelled()) {
                throw new InterruptedException();
            }
        }
    }
}
