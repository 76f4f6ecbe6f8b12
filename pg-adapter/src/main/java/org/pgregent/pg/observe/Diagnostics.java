package org.pgregent.pg.observe;

import java.nio.file.Path;
import java.sql.ResultSet;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.host.tls.CertificateDates;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.observe.CommitProbe.State;
import org.pgregent.pg.process.ServerLog;
import org.pgregent.pg.replication.WalSenders;
import org.pgregent.pg.sql.LocalSql;
import org.postgresql.util.PSQLException;

/** Queries the local server for an operator. Its methods may block. */
public final class Diagnostics {

    /** The age of the .ready files also reveals an archive_command that hangs, or that the shell does not find. */
    private static final String SERVER = """
            SELECT split_part(current_setting('server_version'), ' ', 1),
                   CASE WHEN current_setting('ssl')::bool THEN current_setting('ssl_cert_file') END,
                   current_setting('recovery_min_apply_delay') <> '0',
                   oldest IS NOT NULL AND last_failed_time > coalesce(last_archived_time, '-infinity'),
                   extract(epoch FROM now() - oldest),
                   (SELECT setting !~* '^(on|true|yes|1|remote_apply)$' FROM pg_file_settings
                    WHERE lower(name) = 'synchronous_commit' ORDER BY seqno DESC LIMIT 1),
                   current_setting('archive_mode') <> 'off' AND current_setting('archive_command') <> 'true',
                   (SELECT max(greatest(age(datfrozenxid), mxid_age(datminmxid))) FROM pg_database),
                   (SELECT string_agg(coalesce(datname, 'all databases'), ', ')
                    FROM pg_db_role_setting CROSS JOIN unnest(setconfig) c LEFT JOIN pg_database d ON d.oid = setdatabase
                    WHERE setrole = 0 AND CASE WHEN starts_with(c, 'default_transaction_read_only=') THEN c ~* '=(on|t|y|1)' END),
                   EXISTS (SELECT FROM pg_hba_file_rules WHERE error IS NOT NULL)
            FROM pg_stat_archiver,
                 (SELECT min(modification) AS oldest FROM pg_ls_archive_statusdir()
                  WHERE name LIKE '%.ready'
                    AND current_setting('archive_mode') IN ('always', CASE WHEN NOT pg_is_in_recovery() THEN 'on' END)) ready""";

    /** Since the minor releases of August 2026, a server loads only the output plug-ins that it is told to trust. */
    private static final String UNTRUSTED_PLUGINS = """
            SELECT string_agg(DISTINCT plugin, ', ') FROM pg_replication_slots
            WHERE plugin <> ALL (regexp_split_to_array(current_setting('output_plugin_libraries', true), '[\\s,"]+'))""";

    /** Lists the ALTER SYSTEM settings. Their values may be secret, so it returns only 12 bits of each value's hash. */
    private static final String ALTERED = """
            SELECT lower(name), hashtext(setting) & 4095 FROM pg_file_settings WHERE sourcefile LIKE '%/postgresql.auto.conf' AND name IS NOT NULL""";

    /**
     * @param archiveDelay the age of the oldest WAL file that waits to be archived
     * @param xidAge the age of the oldest transaction or multixact ID that is not frozen
     * @param altered a digest of each value that ALTER SYSTEM has set
     */
    public record Server(
            String version,
            Optional<String> certificate,
            boolean delaysReplay,
            boolean archiveFails,
            Duration archiveDelay,
            boolean lowersSynchronousCommit,
            Optional<String> untrustedPlugins,
            boolean archives,
            long xidAge,
            Map<String, String> altered,
            Optional<String> readOnlyDatabases,
            boolean hasInvalidRules) {}

    private final LocalSql sql;

    private final PgConfigFiles files;
    private final ServerLog log;
    private final TimelineCheck others;

    public Diagnostics(LocalSql sql, PgConfigFiles files, ServerLog log, TimelineCheck others) {
        this.files = files;
        this.log = log;
        this.others = others;
        this.sql = sql;
    }

    /** Reads the server's state over a new connection, which also proves that the agent's credentials still work. */
    public Server server(Duration timeout) throws PostgresException, InterruptedException {
        return sql.runLong("checking the server", Deadline.in(timeout), statement -> {
            boolean lowered = LocalSql.text(statement, WalSenders.LOWERED) != null;
            Optional<String> plugins = Optional.ofNullable(LocalSql.text(statement, UNTRUSTED_PLUGINS));
            Map<String, String> altered = new TreeMap<>();
            try (ResultSet row = statement.executeQuery(ALTERED)) {
                while (row.next()) {
                    altered.put(row.getString(1), row.getString(2));
                }
            }
            try (ResultSet row = statement.executeQuery(SERVER)) {
                row.next();
                return new Server(
                        row.getString(1),
                        Optional.ofNullable(row.getString(2)),
                        row.getBoolean(3),
                        row.getBoolean(4),
                        Duration.ofSeconds((long) row.getDouble(5)),
                        lowered || row.getBoolean(6),
                        plugins,
                        row.getBoolean(7),
                        row.getLong(8),
                        altered,
                        Optional.ofNullable(row.getString(9)),
                        row.getBoolean(10));
            }
        });
    }

    /**
     * Checks whether the server can commit. If the server rejects the agent's connection, the answer is derived from
     * {@code last}, the most recent observation.
     */
    public CommitProbe.Result commits(Optional<PostgresView> last, Duration timeout) throws InterruptedException {
        try {
            CommitProbe.Result result = CommitProbe.run(
                    sql, !files.synchronousCommit().matches("(?i)off|local|false|no|0"), Deadline.in(timeout));
            boolean held = result.state() == State.COMMITS
                    && last.filter(seen -> seen.sync().clientsHeld()).isPresent();
            return held ? new CommitProbe.Result(State.WAITS_FOR_STANDBY) : result;
        } catch (PostgresException e) {
            return new CommitProbe.Result(
                    isRejection(e) && last.filter(seen -> !seen.isStopped()).isPresent()
                            ? files.isStandby() ? State.STANDBY : State.COMMITS
                            : last.filter(seen -> seen.process() == PostgresView.Process.RUNNING)
                                            .isPresent()
                                    ? State.HANGS
                                    : State.STOPPED);
        }
    }

    /**
     * Returns whether the error comes from a running server: a rejected login, no free connection, or an expired
     * certificate. SQLSTATE class 57 does not count, because it means that the server is starting, stopping or slow.
     */
    private static boolean isRejection(PostgresException e) {
        if (CertificateDates.rejectedIn(e).isPresent()) {
            return true;
        }
        return e.getCause() instanceof PSQLException error
                && error.getServerErrorMessage() != null
                && !String.valueOf(error.getSQLState()).startsWith("57");
    }

    /**
     * Asks another member's server for its role, which is all that can be known without its agent. Empty if it rejects
     * the login.
     */
    public Optional<State> stateOf(Upstream other, Duration timeout) {
        try {
            return Optional.of(
                    others.identify(other, Deadline.in(timeout)).inRecovery() ? State.STANDBY : State.COMMITS);
        } catch (PostgresException e) {
            return isRejection(e) ? Optional.empty() : Optional.of(State.STOPPED);
        }
    }

    /** Returns whether the local server receives new WAL from that server within half of the timeout. */
    public boolean receivesWalFrom(Upstream sender, Duration timeout) {
        return WalArrival.isSeen(sql, sender, timeout);
    }

    /** Returns the server from which the local one streams, named after its host. */
    public Optional<Upstream> walSender(Duration timeout) {
        return WalArrival.sender(sql, files.config().database(), timeout);
    }

    /** Reads the collations and extensions, which costs a login to each database. */
    public Dependencies dependencies() throws PostgresException, InterruptedException {
        return Dependencies.read(sql);
    }

    /** Returns a sentence for each setting that the agent has dropped or corrected. */
    public List<String> ignoredSettings() {
        return files.warnings();
    }

    public Path logFile() {
        return log.currentFile();
    }
}
