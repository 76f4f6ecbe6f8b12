package org.pgregent.pg;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.function.Supplier;
import java.util.stream.LongStream;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.config.LocalSql;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.observe.SkippedTimelines;
import org.pgregent.pg.process.ControlData;
import org.pgregent.pg.process.DataFolder;
import org.pgregent.pg.process.Deadline;
import org.pgregent.pg.process.Mark;
import org.pgregent.pg.process.PgProcess;
import org.pgregent.pg.process.ProcFs;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Promotes the server as pg_ctl does, with a file and a signal, which needs no login. pg_ctl itself would signal whichever postmaster
 * runs when it gets to that. A marker file names the postmaster that was signalled, because PostgreSQL does not report a pending
 * promotion, and the agent that requested it may have died since.
 */
final class PgPromotion {

    private static final Logger LOG = LoggerFactory.getLogger(PgPromotion.class);
    private static final Duration POLL = Duration.ofMillis(5);
    private static final Duration REPORT = Duration.ofSeconds(10);

    /** A promotion that nothing holds up has usually ended by then. */
    private static final Duration USUAL = Duration.ofSeconds(2);

    /** PostgreSQL does not report which session is in the way, so this terminates all that are in a transaction. */
    private static final String END_CONFLICTS = """
            SELECT count(pg_terminate_backend(pid)) FROM pg_stat_get_activity(NULL)
             WHERE backend_type = 'client backend' AND xact_start IS NOT NULL AND pid <> pg_backend_pid()
               AND EXISTS (SELECT FROM pg_stat_get_activity(NULL) WHERE backend_type = 'startup'
                              AND (wait_event_type IN ('Lock', 'BufferPin') OR wait_event LIKE 'RecoveryConflict%'))
            """;

    private final Path signalFile;
    private final Mark marker;
    private final PgProcess process;
    private final ControlData controlData;
    private final PgConfigFiles files;
    private final SkippedTimelines skipped;
    private final LocalSql sql;

    /** The same fact as in the marker file, in case that cannot be read. */
    private volatile String signalled = "";

    PgPromotion(
            Path dataDir,
            Mark marker,
            PgProcess process,
            ControlData controlData,
            PgConfigFiles files,
            SkippedTimelines skipped,
            LocalSql sql) {
        this.signalFile = dataDir.resolve("promote");
        this.marker = marker;
        this.process = process;
        this.controlData = controlData;
        this.files = files;
        this.skipped = skipped;
        this.sql = sql;
    }

    /**
     * Returns when the server has left recovery. It first replays all WAL that it has, which may take hours.
     *
     * @param next the timeline to begin, or a later one
     * @param standstill for how long replay may make no progress
     * @param replayed the replay position, if the server reports it
     */
    void run(Timeline next, Duration standstill, Supplier<Optional<Lsn>> replayed)
            throws PostgresException, InterruptedException {
        ProcFs.Stat postmaster = process.postmaster()
                .orElseThrow(() -> new PostgresException("cannot promote: PostgreSQL does not run"));
        Deadline end = Deadline.in(standstill);
        Control control = controlData.read(end);
        if (isPromoted(control)) {
            return;
        }
        signal(
                postmaster,
                new TreeSet<>(LongStream.range(control.timeline().number() + 1, next.number())
                        .boxed()
                        .toList()),
                end);
        // The position is compared at least twice within the time limit.
        Duration interval = standstill.dividedBy(3).compareTo(REPORT) < 0 ? standstill.dividedBy(3) : REPORT;
        String place = "";
        while (!awaitPromotion(
                postmaster, Deadline.in(interval).atMost(place.isEmpty() ? USUAL : interval), standstill)) {
            endConflicts(Deadline.in(interval));
            String now = place(replayed.get(), controlData.read(Deadline.in(standstill)));
            if (!now.equals(place)) {
                end = Deadline.in(standstill);
            } else if (end.hasPassed()) {
                throw new PostgresException("promoting: replay has stood still at " + place + " for "
                        + standstill.toSeconds() + " s, as long as primary_start_timeout allows");
            }
            place = now;
            LOG.info("still promoting: replayed up to {}", place);
        }
        LOG.info("PostgreSQL has been promoted");
    }

    /** Replay waits for conflicting queries during a promotion too: for max_standby_streaming_delay, which may be unlimited. */
    private void endConflicts(Deadline deadline) throws InterruptedException {
        try {
            String count = sql.run(
                    "checking for recovery conflicts", deadline, statement -> LocalSql.text(statement, END_CONFLICTS));
            if (!"0".equals(count)) {
                LOG.warn("Terminated {} sessions, because a recovery conflict held up the promotion", count);
            }
        } catch (PostgresException e) {
            LOG.info("The promotion goes on after an error in {}", e.getMessage());
        }
    }

    /** @param taken the timeline numbers that other nodes have taken */
    private void signal(ProcFs.Stat postmaster, SortedSet<Long> taken, Deadline deadline)
            throws PostgresException, InterruptedException {
        boolean pending = wasAsked();
        marker.write(postmaster.id());
        try {
            skipped.skip(taken);
            writeSignalFile();
        } catch (PostgresException e) {
            // Without the file PostgreSQL stays a standby, and can go on running.
            if (!pending && Files.notExists(signalFile)) {
                skipped.dropUnused();
                marker.set(false);
            }
            throw e;
        }
        signalled = postmaster.id();
        process.signal("USR1", postmaster, deadline);
    }

    private void writeSignalFile() throws PostgresException {
        try {
            Files.write(signalFile, new byte[0]);
        } catch (IOException e) {
            throw new PostgresException("cannot create " + signalFile + ": " + DataFolder.reason(e), e);
        }
    }

    private boolean awaitPromotion(ProcFs.Stat postmaster, Deadline until, Duration patience)
            throws PostgresException, InterruptedException {
        while (ProcFs.isAlive(postmaster)) {
            // PostgreSQL removes standby.signal shortly before it is done. Until then pg_controldata need not run.
            if (!files.isStandby() && isPromoted(controlData.read(Deadline.in(patience)))) {
                return true;
            } else if (until.hasPassed()) {
                return false;
            }
            until.pause(POLL);
        }
        throw new PostgresException(
                "PostgreSQL ended while it was being promoted: " + process.log().lastWords());
    }

    private static boolean isPromoted(Control control) {
        return control.state().equals("in production");
    }

    /** The timeline changes when all WAL is replayed; the work that is left then has no position. */
    private static String place(Optional<Lsn> replayed, Control control) {
        return replayed.or(control::minRecoveryEnd).orElse(Lsn.ZERO) + " on timeline "
                + control.minRecoveryTimeline().orElse(control.timeline());
    }

    /** Whether the running server was signalled, perhaps by an earlier process of this agent. */
    boolean wasAsked() {
        return process.postmaster()
                .map(server -> signalled.equals(server.id()) || marker.has(server.id()))
                .orElse(false);
    }

    /** This postmaster was seen as a primary. Even if it does not answer the next agent, its promotion is no longer pending. */
    void isOver(String postmaster) {
        if (signalled.equals(postmaster)) {
            signalled = "";
        }
        try {
            if (marker.has(postmaster)) {
                marker.set(false);
            }
        } catch (PostgresException e) {
            LOG.warn("{}; the promotion counts as pending whenever PostgreSQL does not answer", e.getMessage());
        }
    }
}
