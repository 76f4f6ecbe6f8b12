package org.pgregent.launcher.run;

import java.time.Duration;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.Settings;
import org.pgregent.core.port.Guard;
import org.pgregent.core.port.Postgres;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.core.port.PostgresException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Supervises a primary that the previous agent left running, until the HA loop starts. Nothing renews its lease, so the
 * primary is stopped, unless the guard (a separate fencing process) will kill it when the lease expires.
 */
final class UnmanagedServerCheck {

    private static final Logger LOG = LoggerFactory.getLogger(UnmanagedServerCheck.class);
    private static final Duration CHECK_TIMEOUT = Duration.ofSeconds(3);
    private static final Duration STOP_TIMEOUT = Duration.ofSeconds(30);

    private final Postgres postgres;
    private final Guard guard;
    private final ManagedPostmaster managed;
    private final Settings lastKnown;

    /** The check stops only the postmaster recorded in {@code managed}, and does nothing in maintenance mode. */
    UnmanagedServerCheck(Postgres postgres, Guard guard, ManagedPostmaster managed, Settings lastKnown) {
        this.postgres = postgres;
        this.guard = guard;
        this.managed = managed;
        this.lastKnown = lastKnown;
    }

    /**
     * Terminates the previous agent's guard (fencing) process if PostgreSQL is stopped; otherwise the guard would kill
     * a server that an operator starts later. Called on a clean shutdown before the DCS was reached.
     */
    void stopGuardIfServerStopped() {
        PostgresView server = postgres.observe(CHECK_TIMEOUT);
        // Require the data directory to exist: a missing one may have been moved while its server is still running.
        if (server.isStopped() && server.dataDir() == PostgresView.DataDir.PRESENT && guard.ensure(CHECK_TIMEOUT)) {
            guard.quit(CHECK_TIMEOUT);
        }
    }

    void stopIfUnguarded() throws InterruptedException {
        if (lastKnown.paused()) {
            return;
        }
        PostgresView server = postgres.observe(CHECK_TIMEOUT);
        if (!managed.matches(server.postmasterId()) || !(server.mayBeWritable() || postgres.isPromotionRequested())) {
            return;
        }
        if (!guard.observe().alive() && !guard.ensure(CHECK_TIMEOUT)) {
            LOG.warn("Cannot start a guard process for the PostgreSQL that the previous agent left running");
        }
        if (guard.observe().isArmed()) {
            return;
        }
        try {
            LOG.warn("Stopping PostgreSQL, because it may accept writes while"
                    + " neither an agent nor an armed guard supervises it");
            postgres.stop(StopMode.IMMEDIATE, STOP_TIMEOUT);
        } catch (PostgresException e) {
            LOG.error("PostgreSQL could not be stopped; will retry: {}", e.getMessage());
        }
    }
}
