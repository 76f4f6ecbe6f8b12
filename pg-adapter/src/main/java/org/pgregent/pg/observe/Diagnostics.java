package org.pgregent.pg.observe;

import java.sql.ResultSet;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.process.Deadline;
import org.pgregent.pg.replication.WalSenders;
import org.pgregent.pg.sql.LocalSql;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Queries the local server for an operator. Each call logs in, which also proves that the agent's credentials still work. */
public final class Diagnostics {

    private static final Logger LOG = LoggerFactory.getLogger(Diagnostics.class);

    /** The age of the .ready files also reveals an archive_command that hangs, or that the shell does not find. */
    private static final String SERVER = """
            SELECT split_part(current_setting('server_version'), ' ', 1),
                   CASE WHEN current_setting('ssl')::bool THEN current_setting('ssl_cert_file') END,
                   current_setting('recovery_min_apply_delay') <> '0',
                   oldest IS NOT NULL AND last_failed_time > coalesce(last_archived_time, '-infinity'),
                   extract(epoch FROM now() - oldest),
                   (SELECT setting !~* '^(on|true|yes|1|remote_apply)$' FROM pg_file_settings
                    WHERE lower(name) = 'synchronous_commit' ORDER BY seqno DESC LIMIT 1)
            FROM pg_stat_archiver,
                 (SELECT min(modification) AS oldest FROM pg_ls_archive_statusdir()
                  WHERE name LIKE '%.ready'
                    AND current_setting('archive_mode') IN ('always', CASE WHEN NOT pg_is_in_recovery() THEN 'on' END)) ready""";

    /** Since the minor releases of August 2026, a server loads only the output plug-ins that it is told to trust. */
    private static final String UNTRUSTED_PLUGINS = """
            SELECT string_agg(DISTINCT plugin, ', ') FROM pg_replication_slots
            WHERE plugin <> ALL (regexp_split_to_array(current_setting('output_plugin_libraries', true), '[\\s,"]+'))""";

    /** @param archiveDelay the age of the oldest WAL file that waits to be archived */
    public record Server(
            String version,
            Optional<String> certificate,
            boolean delaysReplay,
            boolean archiveFails,
            Duration archiveDelay,
            boolean lowersSynchronousCommit,
            Optional<String> untrustedPlugins) {}

    private final LocalSql sql;

    public Diagnostics(LocalSql sql) {
        this.sql = sql;
    }

    public Server server(Duration timeout) throws PostgresException, InterruptedException {
        return sql.runLong("checking the server", Deadline.in(timeout), statement -> {
            boolean lowered = LocalSql.text(statement, WalSenders.LOWERED) != null;
            Optional<String> plugins = Optional.ofNullable(LocalSql.text(statement, UNTRUSTED_PLUGINS));
            try (ResultSet row = statement.executeQuery(SERVER)) {
                row.next();
                return new Server(
                        row.getString(1),
                        Optional.ofNullable(row.getString(2)),
                        row.getBoolean(3),
                        row.getBoolean(4),
                        Duration.ofSeconds((long) row.getDouble(5)),
                        lowered || row.getBoolean(6),
                        plugins);
            }
        });
    }

    /** Returns the names of the server's parameters in lower case, or an empty list if it cannot be queried. */
    public List<String> parameterNames() {
        try {
            return sql.runLong(
                    "listing the parameters",
                    Deadline.in(Duration.ofSeconds(2)),
                    statement ->
                            List.of(LocalSql.text(statement, "SELECT string_agg(lower(name), ',') FROM pg_settings")
                                    .split(",", -1)));
        } catch (PostgresException e) {
            LOG.info("Cannot check parameter names: {}", e.getMessage());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        return List.of();
    }
}
