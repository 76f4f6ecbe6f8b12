package org.pgregent.operations.backup;

import java.nio.file.Path;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.Optional;
import org.pgregent.pg.config.PgConfig;

/**
 * The local server's WAL positions and archive settings.
 *
 * @param archives whether archive_mode is "on" (not "always") and no archive_library is set
 * @param end the position up to which it has written or replayed WAL
 * @param retainedFrom the oldest position that wal_keep_size or a slot retains, apart from the archive's own slot
 */
record ArchivingServer(
        boolean archives,
        String archiveCommand,
        String restoreCommand,
        WalDirectory wal,
        boolean standby,
        long end,
        long retainedFrom) {

    private static final String QUERY = """
            SELECT current_setting('archive_mode') = 'on'
                     AND coalesce(current_setting('archive_library', true), '') = '',
                   current_setting('archive_command'), current_setting('restore_command'),
                   pg_size_bytes(current_setting('wal_segment_size')), pg_is_in_recovery(), wal_end,
                   least(wal_end - pg_size_bytes(current_setting('wal_keep_size')),
                         (SELECT min(restart_lsn - '0/0') FROM pg_get_replication_slots()
                          WHERE slot_name <> 'pgregent_archive'))
            FROM (SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn()
                              ELSE pg_current_wal_flush_lsn() END - '0/0' AS wal_end) server""";

    static ArchivingServer read(Connection session, Path dataDir) throws SQLException {
        try (Statement statement = session.createStatement();
                ResultSet row = statement.executeQuery(QUERY)) {
            row.next();
            return new ArchivingServer(
                    row.getBoolean(1),
                    row.getString(2),
                    row.getString(3),
                    new WalDirectory(dataDir.resolve("pg_wal"), row.getLong(4)),
                    row.getBoolean(5),
                    row.getLong(6),
                    row.getLong(7));
        }
    }

    /** Whether archive_command is the one that {@code regentctl backup} has set. ALTER SYSTEM can override it. */
    boolean usesOwnRepository(Observation seen, PgConfig config) {
        Optional<String> own = seen.backup().map(settings -> settings.command(config, "archive-push %p"));
        return own.equals(Optional.of(archiveCommand));
    }
}
