package org.pgregent.launcher.run;

import java.time.Duration;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.Settings;
import org.pgregent.core.port.Deadman;
import org.pgregent.core.port.Postgres;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.core.port.PostgresException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Looks after a PostgreSQL that a former process of this agent left running, while the loop has not begun or never will: the
 * store cannot be asked, or this agent refuses to start. A guard that was left armed does what has to be done; without one the
 * lease may be over already.
 */
final class LeftRunning {

    private static final Logger LOG = LoggerFactory.getLogger(LeftRunning.class);
    private static final Duration LOOK = Duration.ofSeconds(3);
    private static final Duration STOP = Duration.ofSeconds(30);

    private final Postgres postgres;
    private final Deadman guard;
    private final OwnServer own;
    private final Settings lastKnown;

    /**
     * @param own no other server is touched
     * @param lastKnown the dynamic configuration as it was seen last, because in pause PostgreSQL is not stopped
     */
    LeftRunning(Postgres postgres, Deadman guard, OwnServer own, Settings lastKnown) {
        this.postgres = postgres;
        this.guard = guard;
        this.own = own;
        this.lastKnown = lastKnown;
    }

    /**
     * For a clean stop before the DCS was reached. The guard of a former agent would kill a server that an operator starts afterwards,
     * so it is ended if it has nothing to guard.
     */
    void endGuardIfStopped() {
        PostgresView server = postgres.observe(LOOK);
        // A data directory that is missing may have been moved while its server runs.
        if (server.isStopped() && server.dataDir() == PostgresView.DataDir.PRESENT && guard.ensure(LOOK)) {
            guard.quit(LOOK);
        }
    }

    void look() throws InterruptedException {
        if (lastKnown.paused()) {
            return;
        }
        PostgresView server = postgres.observe(LOOK);
        if (!own.is(server.postmasterId()) || !(server.mayBeWritable() || postgres.wasAskedToPromote())) {
            return;
        }
        if (!guard.observe().alive() && !guard.ensure(LOOK)) {
            LOG.warn("no guard can be started");
        }
        if (guard.observe().isArmed()) {
            return;
        }
        try {
            LOG.warn(
                    "PostgreSQL may take writes, but no guard has a deadline for it and no agent manages it: stopping it");
            postgres.stop(StopMode.IMMEDIATE, STOP);
        } catch (PostgresException e) {
            LOG.error("PostgreSQL could not be stopped, trying again: {}", e.getMessage());
        }
    }
}
