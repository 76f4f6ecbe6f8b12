package org.pgregent.pg.backup;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.config.BackupSettings;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.process.ArchiveCommand;
import org.pgregent.pg.process.Deadline;
import org.pgregent.pg.process.DiskSpace;
import org.pgregent.pg.sql.Connections;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps a failover from leaving a gap in the WAL archive. PostgreSQL never archives what it has received as a standby, so a
 * standby retains the WAL that the leader has not archived yet, and runs archive_command for it after a promotion.
 *
 * <p>A temporary slot retains that WAL. It ends with this agent's session, so it cannot grow while nobody limits it. Not thread-safe.
 */
final class ArchiveKeeper implements AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(ArchiveKeeper.class);

    private static final Duration QUERY_TIMEOUT = Duration.ofSeconds(10);
    private static final Duration FILE_TIMEOUT = Duration.ofMinutes(2);
    private static final Duration RETRY_INTERVAL = Duration.ofSeconds(15);
    private static final Duration UNUSED_INTERVAL = Duration.ofMinutes(5);

    private static final String STATE = """
            SELECT current_setting('archive_mode') = 'on' AND coalesce(current_setting('archive_library', true), '') = '',
                   current_setting('archive_command'), current_setting('restore_command'), pg_size_bytes(current_setting('wal_segment_size')),
                   pg_is_in_recovery(), CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END - '0/0'""";

    /** The last free slots are left to the members and the users. */
    private static final String RETAIN = """
            SELECT pg_create_physical_replication_slot('pgregent_archive', true, true)
            WHERE (SELECT count(*) + 2 < current_setting('max_replication_slots')::int AND bool_or(slot_name = 'pgregent_archive') IS NOT TRUE
                   FROM pg_replication_slots);
            SELECT pg_replication_slot_advance(slot_name, '%s') FROM pg_replication_slots WHERE active_pid = pg_backend_pid() AND restart_lsn < '%1$s'""";

    private record Server(
            boolean archives,
            String archiveCommand,
            String restoreCommand,
            long segmentBytes,
            boolean standby,
            long end) {}

    private final Supplier<PgConfig> config;
    private final Connections connections;
    private final BackupRecords records;
    private final Set<String> settled = new HashSet<>();
    private volatile Optional<Connection> session = Optional.empty();
    private final Set<String> failedOnce = new HashSet<>();
    private Deadline nextAttempt = Deadline.in(Duration.ZERO);
    private Deadline nextLogin = Deadline.in(Duration.ZERO);
    private List<Object> lastSeen = List.of();
    private volatile int unconfirmed;
    private volatile boolean complete;

    ArchiveKeeper(Supplier<PgConfig> config, Connections connections, BackupRecords records) {
        this.config = config;
        this.connections = connections;
        this.records = records;
    }

    /** Returns the number of files from before the promotion that could not be archived so far. Thread-safe. */
    int unconfirmed() {
        return unconfirmed;
    }

    /** Returns whether this primary has nothing left to archive for its predecessors. Thread-safe. */
    boolean isComplete() {
        return complete;
    }

    void check(Observation seen) throws IOException, InterruptedException {
        // A server that does not archive needs no session, and is asked again when its configuration has changed.
        List<Object> now =
                List.of(seen.postgres().postmasterId(), seen.postgres().configuration());
        boolean changed = !now.equals(lastSeen);
        if (seen.postgres().probe() != PostgresView.Probe.ANSWERED
                || session.isEmpty() && !changed && !nextLogin.hasPassed()) {
            return;
        }
        lastSeen = now;
        nextLogin = Deadline.in(Duration.ZERO);
        try {
            Server server = server();
            if (!server.archives()
                    || server.archiveCommand().equals(BackupSettings.NO_ARCHIVE)
                    || seen.cluster().isStandbyCluster()) {
                if (records.get(BackupRecords.ARCHIVED) > 0
                        && seen.isPrimary()
                        && server.archiveCommand().equals(BackupSettings.NO_ARCHIVE)) {
                    records.raise(BackupRecords.GAP, Instant.now());
                }
                records.set(BackupRecords.ARCHIVED, 0);
                unconfirmed = 0;
                // The reload may not have taken effect yet.
                if (!changed) {
                    nextLogin = Deadline.in(UNUSED_INTERVAL);
                    close();
                }
                return;
            }
            if (server.standby()) {
                complete = false;
                unconfirmed = 0;
                seen.cluster()
                        .leaderMember()
                        .filter(MemberView::reportsPrimary)
                        .ifPresent(leader -> records.set(
                                BackupRecords.ARCHIVED,
                                BackupRecords.of(leader, BackupRecords.ARCHIVED).orElse(0L)));
            }
            retain(server);
            if (!server.standby()
                    && seen.isPrimary()
                    && seen.hasHistory()
                    && !seen.postgres().sync().clientsHeld()) {
                noteBackups();
                if (nextAttempt.hasPassed() && archiveInherited(server, seen)) {
                    records.set(BackupRecords.ARCHIVED, firstUnarchived(server));
                    complete = true;
                }
            }
        } catch (SQLException e) {
            LOG.debug("Cannot retain WAL for the archive; retrying", e);
            close();
        }
    }

    private Server server() throws SQLException {
        if (session.isEmpty()) {
            session = Optional.of(connections.local("Patroni archive", Deadline.in(QUERY_TIMEOUT)));
            // If this agent hangs, the server ends the session and its slot. PostgreSQL 13 lacks the parameter.
            execute("SELECT set_config(name, '10min', false) FROM pg_settings WHERE name = 'idle_session_timeout'");
        }
        try (Statement statement = session.get().createStatement();
                ResultSet row = statement.executeQuery(STATE)) {
            row.next();
            return new Server(
                    row.getBoolean(1),
                    row.getString(2),
                    row.getString(3),
                    row.getLong(4),
                    row.getBoolean(5),
                    row.getLong(6));
        }
    }

    private void execute(String sql) throws SQLException {
        try (Statement statement = session.orElseThrow().createStatement()) {
            statement.execute(sql);
        }
    }

    /** The retained WAL never exceeds half of the space that is still free. */
    private void retain(Server server) throws SQLException, IOException {
        long archived = records.get(BackupRecords.ARCHIVED);
        long oldest = Math.max(
                archived == 0 ? server.end() : archived,
                server.end() - DiskSpace.of(wal()).usable() / 2);
        execute(RETAIN.formatted(new Lsn(Math.min(oldest, server.end()))));
    }

    /** Returns whether nothing is left to do. */
    private boolean archiveInherited(Server server, Observation seen)
            throws IOException, InterruptedException, SQLException {
        // A file in an untrusted repository proves nothing. pgBackRest accepts a duplicate only if it is identical.
        Optional<String> restore = BackupSettings.forbidRestores(seen.settings().dynamic())
                ? Optional.empty()
                : Optional.of(seen.restoreCommand(config.get()).orElse(server.restoreCommand()));
        boolean archiverWorks = Files.exists(wal().resolve("archive_status/%08X.history.done"
                .formatted(seen.postgres().wal().timeline().orElseThrow().number())));
        Timeline first =
                seen.cluster().generation().map(now -> now.start().timeline()).orElse(new Timeline(1));
        List<String> files = inherited(
                seen.postgres().history().stream()
                        .filter(line -> !line.timeline().isBefore(first))
                        .toList(),
                records.get(BackupRecords.ARCHIVED),
                server.segmentBytes());
        settled.retainAll(Set.copyOf(files));
        files.removeAll(settled);
        int failed = 0;
        for (String file : files) {
            if (Files.exists(wal().resolve("archive_status/" + file + ".ready"))
                    || isArchived(file, restore, server, archiverWorks)) {
                settled.add(file);
            } else {
                unconfirmed = Math.max(unconfirmed, ++failed);
            }
            // This also ends the loop if the server has been stopped, after which pg_rewind may change the files.
            retain(server());
        }
        unconfirmed = failed;
        nextAttempt = Deadline.in(failed == 0 ? Duration.ZERO : RETRY_INTERVAL);
        return failed == 0;
    }

    /** Returns false if the file needs another attempt. A failure proves something only while the archive works for other files. */
    private boolean isArchived(String file, Optional<String> restore, Server server, boolean archiverWorks)
            throws IOException, InterruptedException {
        // Many commands fail on a duplicate, and some overwrite it.
        Path fetched = wal().resolve("pgregent.fetched");
        try {
            if (restore.isPresent() && run(restore.get(), file, fetched)) {
                return true;
            }
        } finally {
            Files.deleteIfExists(fetched);
        }
        if (Files.notExists(wal().resolve(file))) {
            if (archiverWorks) {
                LOG.warn(
                        "The former primary may not have archived {}, and this node no longer has it: take a new backup",
                        file);
                records.raise(BackupRecords.GAP, Instant.now());
            }
            return archiverWorks;
        } else if (run(server.archiveCommand(), file, wal().resolve(file))) {
            LOG.info("Archived {}, which the former primary had left behind", file);
            return true;
        } else if (restore.isPresent() && restore.get().isBlank() && hasArchivedAfter(file) && !failedOnce.add(file)) {
            LOG.warn(
                    "archive_command failed for {}, probably because the archive has it. With a restore_command, the agent could confirm that",
                    file);
            return true;
        }
        return false;
    }

    /** Whether PostgreSQL is keeping up with whole segments of a later timeline, which rules out a full or lost archive. */
    private boolean hasArchivedAfter(String file) throws IOException {
        try (Stream<Path> status = Files.list(wal().resolve("archive_status"))) {
            List<String> later = status.map(entry -> entry.getFileName().toString())
                    .filter(name -> name.matches("[0-9A-F]{24}\\.(done|ready)")
                            && name.substring(0, 8).compareTo(file) > 0)
                    .toList();
            return !later.isEmpty() && later.stream().allMatch(name -> name.endsWith(".done"));
        }
    }

    private boolean run(String command, String file, Path path) throws InterruptedException {
        try {
            return !command.isBlank()
                    && ArchiveCommand.run(
                                    command,
                                    config.get().dataDir(),
                                    file,
                                    "pg_wal/" + path.getFileName(),
                                    Deadline.in(FILE_TIMEOUT))
                            .isSuccess();
        } catch (PostgresException e) {
            LOG.warn("Cannot reach the archive for {}: {}", file, e.getMessage());
            return false;
        }
    }

    /**
     * Returns the files of former timelines that a recovery needs from the LSN {@code from} on. A segment in which a timeline
     * ends is incomplete; the next timeline has a copy of it.
     */
    static List<String> inherited(List<PostgresView.HistoryLine> history, long from, long segmentBytes) {
        List<String> files = new ArrayList<>();
        long perId = (1L << 32) / segmentBytes;
        long segment = from / segmentBytes;
        long began = 0;
        for (PostgresView.HistoryLine line : from == 0 ? List.<PostgresView.HistoryLine>of() : history) {
            if (began >= from) {
                files.add("%08X.history".formatted(line.timeline().number()));
            }
            began = line.switchPoint().bytes();
            for (; segment < began / segmentBytes; segment++) {
                files.add("%08X%08X%08X".formatted(line.timeline().number(), segment / perId, segment % perId));
            }
        }
        return files;
    }

    private long firstUnarchived(Server server) throws IOException {
        try (Stream<Path> status = Files.list(wal().resolve("archive_status"))) {
            return status.map(file -> file.getFileName().toString())
                    .filter(name -> name.matches("[0-9A-F]{24}\\.ready"))
                    .mapToLong(name -> (Long.parseLong(name, 8, 16, 16) << 32)
                            + Long.parseLong(name, 16, 24, 16) * server.segmentBytes())
                    .reduce(server.end() - server.end() % server.segmentBytes(), Math::min);
        }
    }

    /** Every tool leaves a backup history file. One with pg_basebackup's default label is taken for the clone of a standby. */
    private void noteBackups() throws IOException {
        if (records.hasGap()) {
            try (DirectoryStream<Path> files = Files.newDirectoryStream(wal(), "*.backup")) {
                for (Path file : files) {
                    if (!Files.readString(file, StandardCharsets.ISO_8859_1)
                            .contains("LABEL: pg_basebackup base backup")) {
                        records.raise(
                                BackupRecords.BACKUP,
                                Files.getLastModifiedTime(file).toInstant());
                    }
                }
            }
        }
    }

    private Path wal() {
        return config.get().dataDir().resolve("pg_wal");
    }

    @Override
    public void close() {
        session.ifPresent(Connections::discard);
        session = Optional.empty();
    }
}
