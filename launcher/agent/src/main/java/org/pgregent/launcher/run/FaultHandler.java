package org.pgregent.launcher.run;

import java.time.Duration;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.pgregent.core.port.Guard;
import org.pgregent.core.port.Postgres;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.core.port.PostgresException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Handles a fatal internal error. Stops a writable PostgreSQL, unless the cluster is paused or the guard process will
 * kill it when the lease expires. The next agent adopts a PostgreSQL that keeps running.
 */
final class FaultHandler implements Consumer<Throwable> {

    private static final Logger LOG = LoggerFactory.getLogger(FaultHandler.class);

    private static final Duration CHECK_TIMEOUT = Duration.ofSeconds(2);

    private final Postgres postgres;
    private final Guard guard;
    private final BooleanSupplier paused;
    private final BooleanSupplier fenced;

    /** {@code fenced} is true if the HA cycle has decided that PostgreSQL must stop accepting writes at once. */
    FaultHandler(Postgres postgres, Guard guard, BooleanSupplier paused, BooleanSupplier fenced) {
        this.postgres = postgres;
        this.guard = guard;
        this.paused = paused;
        this.fenced = fenced;
    }

    @Override
    public void accept(Throwable failure) {
        try {
            LOG.error("The agent exits after an internal error and must be started again", failure);
        } finally {
            stopIfUnguarded();
        }
    }

    /** Returns whether a guard process, possibly the previous agent's, will kill PostgreSQL on lease expiry. */
    private boolean isGuarded() {
        if (guard.observe().isArmed()) {
            return true;
        }
        return guard.ensure(CHECK_TIMEOUT) && guard.observe().isArmed();
    }

    private void stopIfUnguarded() {
        try {
            if (!paused.getAsBoolean()
                    && (fenced.getAsBoolean() || !isGuarded())
                    && (postgres.observe(CHECK_TIMEOUT).mayBeWritable() || postgres.isPromotionRequested())) {
                LOG.error("Stopping PostgreSQL, because it may be writable and no guard would stop it in time");
                postgres.stop(StopMode.IMMEDIATE, Duration.ofSeconds(30));
            }
        } catch (PostgresException e) {
            LOG.error("PostgreSQL could not be stopped; stop it manually: {}", e.getMessage());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
