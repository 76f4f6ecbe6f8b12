package org.pgregent.operations.backup;

import java.time.Duration;
import java.util.UUID;
import java.util.function.Consumer;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.protocol.PeerEndpoints.ArchiveBacklog;
import org.pgregent.admin.protocol.PeerEndpoints.RestorePoint;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.pg.process.PgVersions;
import org.pgregent.pg.sql.LocalSql;

/** The primary's part in waiting until its WAL is in the repository. The methods block. */
record RestorePoints(LocalSql sql, Repository repository, ArchiveKeeper archive) {
    private static final Duration TIMEOUT = Duration.ofSeconds(30);
    private static final Duration STALL_LIMIT = Duration.ofMinutes(1);
    private static final Duration REPORT_INTERVAL = Duration.ofSeconds(10);

    /** Counts the WAL files that are still to be archived. */
    interface Backlog {
        int count() throws AdminException, PostgresException, InterruptedException;
    }

    /** This also commits a transaction, because a recovery to a time stops only at the next commit. */
    RestorePoint create() throws PostgresException, InterruptedException {
        String name = "pgregent-" + UUID.randomUUID();
        return sql.runLong("creating a restore point", Deadline.in(TIMEOUT), statement -> {
            statement.execute("SELECT txid_current(), pg_create_restore_point('" + name + "')");
            // The position is that of the next segment if another session has just switched.
            // PostgreSQL 13 cannot subtract from it, but its pg_walfile_name chooses the earlier segment by itself.
            int major = statement.getConnection().getMetaData().getDatabaseMajorVersion();
            String position = PgVersions.LSN_ARITHMETIC.isIn(major) ? "pg_switch_wal() - 1" : "pg_switch_wal()";
            return new RestorePoint(name, LocalSql.text(statement, "SELECT pg_walfile_name(" + position + ")"));
        });
    }

    ArchiveBacklog backlog(RestorePoint point) throws PostgresException, InterruptedException {
        String query =
                "SELECT count(*) FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready' AND left(name, 24) <= '"
                        + point.segment() + "' COLLATE \"C\"";
        int own = Integer.parseInt(sql.runLong(
                "listing the unarchived WAL", Deadline.in(TIMEOUT), statement -> LocalSql.text(statement, query)));
        if (own == 0 && !repository.hasSegment(point.segment())) {
            throw new PostgresException("the WAL segment " + point.segment()
                    + " has not reached the repository: see 'regentctl health', and check archive_command");
        }
        return new ArchiveBacklog(own, archive.inheritedBacklog());
    }

    /** Waits for as long as the backlog shrinks. */
    static void await(Backlog backlog, Consumer<String> progress)
            throws AdminException, PostgresException, InterruptedException {
        Deadline stalled = Deadline.in(STALL_LIMIT);
        Deadline nextReport = Deadline.in(REPORT_INTERVAL);
        Duration interval = Duration.ofMillis(300);
        int last = 0;
        for (int files = backlog.count(); files > 0; files = backlog.count()) {
            if (files < last) {
                stalled = Deadline.in(STALL_LIMIT);
            }
            last = files;
            if (nextReport.hasPassed()) {
                progress.accept("WAL files that wait for the archiver: " + files);
                nextReport = Deadline.in(REPORT_INTERVAL);
                interval = Duration.ofSeconds(3);
            }
            if (!stalled.awaitNextAttempt(interval)) {
                throw new PostgresException("no WAL was archived for a minute, although " + files
                        + " files are waiting: see 'regentctl health'");
            }
        }
    }
}
