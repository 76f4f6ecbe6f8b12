package org.pgregent.pg.observe;

import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;
import org.pgregent.core.model.Role;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.process.Deadline;
import org.pgregent.pg.process.PgProcess;
import org.pgregent.pg.process.PgVersions;
import org.pgregent.pg.process.ProcFs;
import org.pgregent.pg.process.ServerProcesses;

/** Waits until a server that was started accepts connections. It need not accept the agent's. */
public final class Opening {

    private static final Duration POLL = Duration.ofMillis(50);

    /** A login may wait for a lock on a catalog, so postmaster.pid is checked at least this often. */
    private static final Duration CHECK = Duration.ofSeconds(2);

    private final PgConfig config;
    private final PgProcess process;
    private final PgProbe probe;

    private volatile boolean wantsFormer;

    public Opening(PgConfig config, PgProcess process, PgProbe probe) {
        this.config = config;
        this.process = process;
        this.probe = probe;
    }

    /**
     * PostgreSQL ended by itself at its last start, perhaps because of a changed configuration. The next start uses the former
     * one. It is a new task, so that the right to be primary is checked again.
     */
    public boolean wantsFormer() {
        return wantsFormer;
    }

    public void await(PgConfigFiles.RunAs role, Deadline deadline) throws PostgresException, InterruptedException {
        int major = PgVersions.ofFolder(config.dataDir());
        Role wanted = role.standby() ? Role.REPLICA : Role.PRIMARY;
        String trouble = "it has not answered yet";
        while (true) {
            Optional<ProcFs.Stat> postmaster = process.postmaster();
            if (postmaster.isEmpty()) {
                wantsFormer = !wantsFormer;
                throw new PostgresException(
                        "PostgreSQL ended while starting: " + process.log().lastWords());
            }
            PgProbe.Answer answer = probe.look(postmaster.get().id(), major, deadline.atMost(CHECK));
            if (Thread.interrupted()) {
                throw new InterruptedException("waiting for PostgreSQL to let clients in");
            }
            // An error alone is not enough: it may come from another server that has taken the port.
            boolean open = answer.outcome() == PgProbe.Outcome.ANSWERED
                    ? answer.row().orElseThrow().role() == wanted
                    : answer.outcome() != PgProbe.Outcome.NOT_OPEN
                            && process.announcedState().equals("ready")
                            && ServerProcesses.pidInFile(config.dataDir())
                                    .equals(OptionalLong.of(postmaster.get().pid()));
            if (open) {
                wantsFormer = false;
                return;
            }
            // The last query has almost no time left, so the one before it tells more.
            if (deadline.hasPassed()) {
                throw new PostgresException("PostgreSQL did not accept connections in time: " + trouble);
            }
            trouble = answer.trouble().orElse("it is not yet a " + wanted);
            deadline.pause(POLL);
        }
    }
}
