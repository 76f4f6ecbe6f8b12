package org.pgregent.launcher.run;

import java.time.Duration;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.pgregent.core.port.Deadman;
import org.pgregent.core.port.Postgres;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.core.port.PostgresException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Handles a fault that ends the agent. PostgreSQL keeps running if the guard is armed, as after {@code kill -9}, and the next agent takes
 * it over. Without an armed guard, a writable PostgreSQL is stopped. A standby is left alone, and so is everything in pause.
 */
final class FaultHandler implements Consumer<Throwable> {

    private static final Logger LOG = LoggerFactory.getLogger(FaultHandler.class);

    private static final Duration CHECK = Duration.ofSeconds(2);

    private final Postgres postgres;
    private final Deadman guard;
    private final BooleanSupplier paused;
    private final BooleanSupplier fenced;

    /** @param fenced whether PostgreSQL has lost its right to write, which can happen before the guard's deadline */
    FaultHandler(Postgres postgres, Deadman guard, BooleanSupplier paused, BooleanSupplier fenced) {
        this.postgres = postgres;
        this.guard = guard;
        this.paused = paused;
        this.fenced = fenced;
    }

    @Override
    public void accept(Throwable broken) {
        try {
            LOG.error("The agent exits after an internal error and must be started again", broken);
        } finally {
            stopIfUnguarded();
        }
    }

    /** Before the first pass, the guard of the previous agent has not been taken over yet. */
    private boolean isGuarded() {
        return guard.observe().isArmed()
                || guard.ensure(CHECK) && guard.observe().isArmed();
    }

    private void stopIfUnguarded() {
        try {
            if (!paused.getAsBoolean()
                    && (fenced.getAsBoolean() || !isGuarded())
                    && (postgres.observe(CHECK).mayBeWritable() || postgres.wasAskedToPromote())) {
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
