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
import org.pgregent.host.Deadline;
import org.pgregent.host.ProcFs;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.process.ControlData;
import org.pgregent.pg.process.DataDirectory;
import org.pgregent.pg.process.MarkerFile;
import org.pgregent.pg.process.PgProcess;
import org.pgregent.pg.replication.SkippedTimelines;
import org.pgregent.pg.sql.LocalSql;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Promotes the server with a file and a signal, which needs no connection. pg_ctl is not used, because it would signal
 * whichever postmaster runs by then. A marker file names the signalled postmaster, because PostgreSQL does not report a
 * pending promotion, and the agent that requested it may have died since.
 */
final class PgPromotion {

    private static final Logger LOG = LoggerFactory.getLogger(PgPromotion.class);
    private static final Duration POLL = Duration.ofMillis(5);
    private static final Duration REPORT = Duration.ofSeconds(10);

    private static final Duration USUAL_DURATION = Duration.ofSeconds(2);

    /**
     * Terminates all open transactions if a recovery conflict blocks replay, because the culprit is unknown. PostgreSQL
     * 19 calls the wait for a buffer pin BufferCleanup.
     */
    private static final String END_CONFLICTS = """
            SELECT count(pg_terminate_backend(pid)) FROM pg_stat_get_activity(NULL)
             WHERE backend_type = 'client backend' AND xact_start IS NOT NULL AND pid <> pg_backend_pid()
               AND EXISTS (SELECT FROM pg_stat_get_activity(NULL) WHERE backend_type = 'startup'
                              AND (wait_event_type IN ('Lock', 'BufferPin') OR wait_event = 'BufferCleanup'
                                   OR wait_event LIKE 'RecoveryConflict%'))
            """;

    private final Path signalFile;
    private final MarkerFile marker;
    private final PgProcess process;
    private final ControlData controlData;
    private final PgConfigFiles files;
    private final SkippedTimelines skipped;
    private final LocalSql sql;

    /** The id of the postmaster that was signalled. Duplicates the marker file, in case that is unreadable. */
    private volatile String signalled = "";

    PgPromotion(
            Path dataDir,
            MarkerFile marker,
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
     * Promotes the server to timeline {@code next} or higher, and waits until it has replayed all available WAL, which
     * may take hours. Fails if replay makes no progress for {@code standstill}.
     */
    void run(Timeline next, Duration stallTimeout, Supplier<Optional<Lsn>> replayed)
            throws PostgresException, InterruptedException {
        ProcFs.Stat postmaster = process.postmaster()
                .orElseThrow(() -> new PostgresException("cannot promote: PostgreSQL is not running"));
        Deadline deadline = Deadline.in(stallTimeout);
        Control control = controlData.read(deadline);
        if (isPromoted(control)) {
            return;
        }
        signal(
                postmaster,
                new TreeSet<>(LongStream.range(control.timeline().number() + 1, next.number())
                        .boxed()
                        .toList()),
                deadline);
        // Choose the polling interval so that replay progress is checked at least twice before the timeout expires.
        Duration interval = stallTimeout.dividedBy(3).compareTo(REPORT) < 0 ? stallTimeout.dividedBy(3) : REPORT;
        String progress = "";
        while (!awaitPromotion(
                postmaster,
                Deadline.in(interval).atMost(progress.isEmpty() ? USUAL_DURATION : interval),
                stallTimeout)) {
            terminateConflictingSessions(Deadline.in(interval));
            String now = describeProgress(replayed.get(), controlData.read(Deadline.in(stallTimeout)));
            if (!now.equals(progress)) {
                deadline = Deadline.in(stallTimeout);
            } else if (deadline.hasPassed()) {
                throw new PostgresException("promotion timed out: WAL replay has been stuck at " + progress + " for "
                        + stallTimeout.toSeconds() + " s (primary_start_timeout)");
            }
            progress = now;
            LOG.info("Promotion is still in progress; WAL is replayed up to {}", progress);
        }
        LOG.info("PostgreSQL has been promoted");
    }

    /**
     * Terminates sessions that block WAL replay. Even during a promotion, replay waits for conflicting queries for
     * max_standby_streaming_delay, which may be unlimited.
     */
    private void terminateConflictingSessions(Deadline deadline) throws InterruptedException {
        try {
            String count = sql.run(
                    "checking for recovery conflicts", deadline, statement -> LocalSql.text(statement, END_CONFLICTS));
            if (!"0".equals(count)) {
                LOG.warn("Terminated {} sessions, because a recovery conflict held up the promotion", count);
            }
        } catch (PostgresException e) {
            LOG.info("Cannot check for sessions that block the promotion; it continues: {}", e.getMessage());
        }
    }

    /** Signals the postmaster to promote, skipping the timelines that other nodes have already {@code taken}. */
    private void signal(ProcFs.Stat postmaster, SortedSet<Long> taken, Deadline deadline)
            throws PostgresException, InterruptedException {
        boolean pending = wasRequested();
        marker.write(postmaster.id());
        try {
            skipped.skip(taken);
            writeSignalFile();
        } catch (PostgresException e) {
            // Without the promote file PostgreSQL stays a standby, so undo the preparations.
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
            throw new PostgresException("cannot create " + signalFile + ": " + DataDirectory.reason(e), e);
        }
    }

    private boolean awaitPromotion(ProcFs.Stat postmaster, Deadline until, Duration timeout)
            throws PostgresException, InterruptedException {
        while (ProcFs.isAlive(postmaster)) {
            // Run pg_controldata only once standby.signal is gone: until then, the promotion cannot have finished.
            if (!files.isStandby() && isPromoted(controlData.read(Deadline.in(timeout)))) {
                return true;
            } else if (until.hasPassed()) {
                return false;
            }
            until.pause(POLL);
        }
        throw new PostgresException("PostgreSQL exited during the promotion: " + process.exitMessages());
    }

    private static boolean isPromoted(Control control) {
        return control.state().equals("in production");
    }

    /** Returns the replay LSN and the timeline, so that a timeline switch at the same LSN counts as progress. */
    private static String describeProgress(Optional<Lsn> replayed, Control control) {
        return replayed.or(control::minRecoveryEnd).orElse(Lsn.ZERO) + " on timeline "
                + control.minRecoveryTimeline().orElse(control.timeline());
    }

    /** Whether this agent, or one before a restart, has signalled the running postmaster to promote. */
    boolean wasRequested() {
        return process.postmaster()
                .map(server -> signalled.equals(server.id()) || marker.has(server.id()))
                .orElse(false);
    }

    /**
     * Deletes the record of a pending promotion once that postmaster has been seen running as primary. Otherwise a
     * restarted agent would consider the promotion still pending whenever the server does not respond.
     */
    void markCompleted(String postmaster) {
        if (signalled.equals(postmaster)) {
            signalled = "";
        }
        try {
            if (marker.has(postmaster)) {
                marker.set(false);
            }
        } catch (PostgresException e) {
            LOG.warn("Cannot delete the marker file of the completed promotion; will retry: {}", e.getMessage());
        }
    }
}
