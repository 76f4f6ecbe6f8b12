package org.pgregent.pg.replication;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.pg.process.ArchiveCommand;
import org.pgregent.pg.process.Commands;
import org.pgregent.pg.sql.LocalSql;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Archives the dummy history files of the timeline IDs that a promotion skipped, because archive recovery stops looking
 * for newer timelines at the first missing file. After a jump from timeline 1 to 4, the files are archived in the order
 * 4, 3, 2, so that recovery never takes a dummy for the latest timeline. The agent does this itself, because
 * PostgreSQL's archiver would retry forever if the archive had a different file of the same name.
 */
public final class HistoryArchiver implements AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(HistoryArchiver.class);
    private static final Duration PAUSE = Duration.ofSeconds(2);
    private static final Duration RETRY_TIMEOUT = Duration.ofHours(1);
    private static final Duration QUERY_TIMEOUT = Duration.ofSeconds(10);
    private static final Duration FILE_TIMEOUT = Duration.ofMinutes(1);

    /**
     * Matches the archive_command that {@code regentctl backup} sets. Such a server has no restore_command, so the
     * command that fetches a file is derived from this match.
     */
    private static final Pattern PGBACKREST_PUSH = Pattern.compile("(pgbackrest '?--config=.*) archive-push %p");

    private static final int PGBACKREST_NOT_FOUND = 1;

    /** Selects the timeline, archive_command and restore_command. Returns no row on a standby or without archiving. */
    private static final String SETTINGS = "SELECT concat_ws(E'\\n', (pg_control_checkpoint()).timeline_id,"
            + " current_setting('archive_command'), current_setting('restore_command'))"
            + " WHERE NOT pg_is_in_recovery() AND current_setting('archive_mode') <> 'off'"
            + " AND coalesce(current_setting('archive_library', true), '') = ''";

    private final Path dataDir;
    private final SkippedTimelines skipped;
    private final LocalSql sql;
    private Optional<Thread> thread = Optional.empty();

    public HistoryArchiver(Path dataDir, SkippedTimelines skipped, LocalSql sql) {
        this.dataDir = dataDir;
        this.skipped = skipped;
        this.sql = sql;
    }

    /** Starts archiving in the background: after a promotion, and at agent startup to finish interrupted work. */
    public synchronized void start() {
        close();
        Thread next = new Thread(this::run, "archiving history files");
        next.setDaemon(true);
        next.start();
        thread = Optional.of(next);
    }

    @Override
    public synchronized void close() {
        thread.ifPresent(Thread::interrupt);
    }

    private void run() {
        Deadline deadline = Deadline.in(RETRY_TIMEOUT);
        try {
            while (!archive() && !deadline.hasPassed()) {
                deadline.pause(PAUSE);
            }
        } catch (InterruptedException e) {
            LOG.debug("Archiving of timeline history files was interrupted", e);
        }
    }

    /** Tries once to archive the dummy history files. Returns false if the caller should try again. */
    private boolean archive() throws InterruptedException {
        try {
            List<String> names = skipped.notArchived();
            if (names.isEmpty()) {
                return true;
            }
            String answer =
                    sql.run("reading archive_command", Deadline.in(QUERY_TIMEOUT), s -> LocalSql.text(s, SETTINGS));
            if (answer == null) {
                return true;
            }
            String[] settings = answer.split("\n", 3);
            boolean own = skipped.isArchived(SkippedTimelines.name(Long.parseLong(settings[0])));
            if (!own || settings[1].isBlank()) {
                return false;
            }
            for (String name : names) {
                if (!isInArchive(name, settings[1], settings[2]) && !run(settings[1], name, "pg_wal/" + name)) {
                    LOG.warn(
                            "archive_command failed for {}. If the archive lacks this file, a recovery from it needs"
                                    + " recovery_target_timeline = '{}' to reach the present timeline",
                            name,
                            settings[0]);
                    return true;
                }
                skipped.markArchived(name);
            }
            return true;
        } catch (IOException | PostgresException e) {
            LOG.debug("Could not archive the timeline history files", e);
            return false;
        }
    }

    /** Checks whether the archive has the file, because archive_command might overwrite it, as pgBackRest does. */
    private boolean isInArchive(String name, String archiveCommand, String restoreCommand)
            throws IOException, PostgresException, InterruptedException {
        String copy = "pg_wal/" + name + ".asked";
        try {
            Matcher pgBackRest = PGBACKREST_PUSH.matcher(archiveCommand);
            if (pgBackRest.matches()) {
                String get = pgBackRest.group(1) + " archive-get %f %p";
                Commands.Result result = ArchiveCommand.run(get, dataDir, name, copy, Deadline.in(FILE_TIMEOUT));
                return result.exitCode() != PGBACKREST_NOT_FOUND
                        && result.orThrow().isSuccess();
            }
            return !restoreCommand.isBlank() && run(restoreCommand, name, copy);
        } finally {
            Files.deleteIfExists(dataDir.resolve(copy));
        }
    }

    private boolean run(String command, String name, String path) throws PostgresException, InterruptedException {
        return ArchiveCommand.run(command, dataDir, name, path, Deadline.in(FILE_TIMEOUT))
                .isSuccess();
    }
}
