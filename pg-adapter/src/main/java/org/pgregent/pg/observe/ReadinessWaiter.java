package org.pgregent.pg.observe;

import java.time.Duration;
import java.util.Optional;
import org.pgregent.core.model.Role;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.host.ProcFs;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.process.PgProcess;
import org.pgregent.pg.process.PgVersions;

/** Waits until a started server accepts connections, even if it rejects the agent's credentials. */
public final class ReadinessWaiter {

    private static final Duration POLL = Duration.ofMillis(50);

    /** The timeout of one status query. A login can block on a catalog lock; postmaster.pid is then checked instead. */
    private static final Duration CHECK = Duration.ofSeconds(2);

    private final PgConfig config;
    private final PgProcess process;
    private final PgProbe probe;

    private volatile boolean needsPreviousConfig;

    public ReadinessWaiter(PgConfig config, PgProcess process, PgProbe probe) {
        this.config = config;
        this.process = process;
        this.probe = probe;
    }

    /**
     * Whether the next start should use the previous configuration, because PostgreSQL exited during the last start.
     * The retry is left to a later HA cycle, which first checks that this node may still run as primary.
     */
    public boolean needsPreviousConfig() {
        return needsPreviousConfig;
    }

    public void await(PgConfigFiles.RunAs role, Deadline deadline) throws PostgresException, InterruptedException {
        int major = PgVersions.ofDataDirectory(config.dataDir());
        Role wanted = role.standby() ? Role.REPLICA : Role.PRIMARY;
        String lastError = "it has not answered yet";
        while (true) {
            Optional<ProcFs.Stat> postmaster = process.postmaster();
            if (postmaster.isEmpty()) {
                needsPreviousConfig = !needsPreviousConfig;
                throw new PostgresException("PostgreSQL exited during startup: " + process.exitMessages());
            }
            PgProbe.Answer answer = probe.queryStatus(postmaster.get().id(), major, deadline.atMost(CHECK));
            if (Thread.interrupted()) {
                throw new InterruptedException("waiting for PostgreSQL to accept connections");
            }
            // If the query failed, the server counts as ready only if postmaster.pid says "ready", because the error
            // may come from another server that has taken the port.
            boolean open = answer.outcome() == PgProbe.Outcome.ANSWERED
                    ? answer.row().orElseThrow().role() == wanted
                    : answer.outcome() != PgProbe.Outcome.NOT_OPEN
                            && process.hasOpenedPort()
                            && process.announcedState().equals("ready");
            if (open) {
                needsPreviousConfig = false;
                return;
            }
            // Report the previous query's error: the last query had almost no time left, so its error says little.
            if (deadline.hasPassed()) {
                throw new PostgresException("PostgreSQL did not accept connections in time: " + lastError);
            }
            lastError = answer.error().orElse("it is not yet a " + wanted);
            deadline.pause(POLL);
        }
    }
}
