package org.pgregent.pg.sql;

import java.sql.ResultSet;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicReference;
import org.pgregent.core.model.PostgresView.PendingRestart;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.pg.config.ConfFile;
import org.pgregent.pg.config.GucType;
import org.pgregent.pg.config.SecretMasking;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Queries the running server about the effects of a configuration change. Thread-safe. */
public final class ConfigChanges {

    private static final Logger LOG = LoggerFactory.getLogger(ConfigChanges.class);
    private static final Duration QUERY_TIMEOUT = Duration.ofSeconds(2);

    /** Selects each parameter's value after a reload: its last entry in the files, or the default if it was removed. */
    private static final String SQL = """
            SELECT s.name, s.setting, coalesce(s.unit, ''), s.vartype, s.source,
                   coalesce(f.setting, CASE WHEN s.source = 'configuration file' THEN s.boot_val ELSE s.setting END, '')
              FROM pg_settings s LEFT JOIN
                   (SELECT DISTINCT ON (lower(name)) lower(name) AS name, setting
                      FROM pg_file_settings WHERE name IS NOT NULL ORDER BY lower(name), seqno DESC) f
                   ON f.name = lower(s.name)
             WHERE s.context NOT IN ('internal', 'postmaster')
            """;

    /**
     * Selects the last valid parameter values from the user's configuration files, but only if a file has an error that
     * makes PostgreSQL ignore a reload. Returns the files' valid lines, then the running values from pg_settings; for
     * each name, the last row wins. pg_settings alone would miss the parameters of unloaded libraries and those that
     * this session overrides.
     */
    private static final String LAST_VALID = """
            WITH lines AS (SELECT *, name LIKE '%.%' OR lower(name) IN (SELECT lower(name) FROM pg_settings) AS known
                             FROM pg_file_settings)
            SELECT name, setting
              FROM (SELECT name, setting, sourcefile, seqno FROM lines WHERE known AND error IS NULL
                    UNION ALL SELECT name, reset_val, sourcefile, NULL FROM pg_settings WHERE source = 'configuration file') s
             WHERE sourcefile <> current_setting('config_file') AND sourcefile NOT LIKE '%/postgresql.auto.conf'
               AND EXISTS (SELECT FROM lines WHERE known IS NOT TRUE)
             ORDER BY seqno NULLS LAST
            """;

    /**
     * Flushes some WAL if commits are waiting, so that the standbys reply at once. A WAL sender releases commits only
     * on a reply, which an idle standby sends every 10 s by default. Without the restore point, the transaction would
     * be empty, and its commit record would wait for wal_writer_delay.
     */
    public static final String TRIGGER_STANDBY_REPLY = """
            SELECT set_config('synchronous_commit', 'local', true), txid_current(), pg_create_restore_point('pgregent')
              FROM pg_stat_get_activity(NULL) WHERE wait_event = 'SyncRep' LIMIT 1
            """;

    private final LocalSql sql;
    private final AtomicReference<Map<String, PendingRestart>> loggedPending = new AtomicReference<>(Map.of());

    public ConfigChanges(LocalSql sql) {
        this.sql = sql;
    }

    record Row(String name, String running, GucType type, String source, String target) {}

    /** Logs the parameters that a reload will change. {@code former} has the generated file's previous values. */
    public void logChanges(Map<String, String> former, Deadline deadline) throws InterruptedException {
        try {
            List<Row> rows = sql.query(
                    "querying the parameters that a reload changes", deadline.atMost(QUERY_TIMEOUT), statement -> {
                        List<Row> found = new ArrayList<>();
                        try (ResultSet row = statement.executeQuery(SQL)) {
                            while (row.next()) {
                                found.add(row(row));
                            }
                        }
                        return found;
                    });
            changed(rows, former).forEach(LOG::info);
        } catch (PostgresException e) {
            LOG.info("Could not determine which parameters the reload changes: {}", e.getMessage());
        }
    }

    /**
     * Returns a configuration file with the last valid parameter values, to be included instead of the user's files
     * while those contain an error. Empty if the user's files are valid or the server cannot be queried.
     */
    public Optional<String> lastValidFile(Deadline deadline) throws InterruptedException {
        try {
            return sql.run("reading the parameters in use", deadline.atMost(QUERY_TIMEOUT), statement -> {
                StringBuilder text = new StringBuilder();
                try (ResultSet row = statement.executeQuery(LAST_VALID)) {
                    while (row.next()) {
                        ConfFile.appendLine(text, row.getString(1), row.getString(2));
                    }
                }
                return Optional.of(ConfFile.HEADER + text).filter(file -> !text.isEmpty());
            });
        } catch (PostgresException e) {
            LOG.info(
                    "Cannot query the last valid parameter values to replace the faulty configuration: {}",
                    e.getMessage());
            return Optional.empty();
        }
    }

    /** Returns when the postmaster last loaded its configuration, as seen by a new session. */
    public String lastReloadTime(Deadline deadline) throws PostgresException, InterruptedException {
        return sql.run(
                "querying the time of the last reload",
                deadline,
                statement -> LocalSql.text(statement, "SELECT pg_conf_load_time()"));
    }

    /** Returns the names that a new session has, and lets those standbys confirm the commits that are waiting. */
    public StandbyNames loadedStandbyNames(Deadline deadline) throws PostgresException, InterruptedException {
        return sql.run("querying synchronous_standby_names", deadline, statement -> {
            statement.execute(TRIGGER_STANDBY_REPLY);
            return StandbyNames.parse(LocalSql.text(statement, "SHOW synchronous_standby_names"));
        });
    }

    /** Returns the names that the heartbeat session has, which saves a login. */
    public StandbyNames standbyNamesOfOpenSession(Deadline deadline) throws PostgresException, InterruptedException {
        return sql.query(
                "querying synchronous_standby_names",
                deadline,
                statement -> StandbyNames.parse(LocalSql.text(statement, "SHOW synchronous_standby_names")));
    }

    /** Whether the server can parse pg_hba.conf. If it cannot, it keeps its current rules. */
    public boolean isHbaValid(Deadline deadline) throws InterruptedException {
        try {
            List<String> errors = sql.run("reading pg_hba.conf", deadline.atMost(QUERY_TIMEOUT), statement -> {
                List<String> found = new ArrayList<>();
                try (ResultSet row = statement.executeQuery(
                        "SELECT line_number, error FROM pg_hba_file_rules WHERE error IS NOT NULL")) {
                    while (row.next()) {
                        found.add("line " + row.getInt(1) + ": " + row.getString(2));
                    }
                }
                return found;
            });
            if (!errors.isEmpty()) {
                LOG.warn(
                        "PostgreSQL rejected the new pg_hba.conf and keeps its previous rules; correct"
                                + " postgresql.pg_hba: {}",
                        String.join("; ", errors));
            }
            return errors.isEmpty();
        } catch (PostgresException e) {
            LOG.info("Could not check whether pg_hba.conf is valid: {}", e.getMessage());
            return false;
        }
    }

    private static Row row(ResultSet row) throws SQLException {
        return new Row(
                row.getString(1),
                row.getString(2),
                new GucType(row.getString(4), row.getString(3)),
                row.getString(5),
                row.getString(6));
    }

    static List<String> changed(List<Row> rows, Map<String, String> former) {
        Map<String, String> before = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
        before.putAll(former);
        List<String> lines = new ArrayList<>();
        for (Row row : rows) {
            // pg_settings does not show the server-wide value if this session overrides it, or if archive_command
            // appears as "(disabled)". In those cases, compare with the value that was in the configuration file.
            boolean hidden = List.of("client", "session", "user", "database", "database user", "interactive")
                            .contains(row.source())
                    || row.running().equals("(disabled)");
            Optional<String> running =
                    hidden ? Optional.ofNullable(before.get(row.name())) : Optional.of(row.running());
            if (running.isPresent() && !row.type().isSame(running.get(), row.target())) {
                lines.add(line(
                        row.name(), row.type().human(running.get()), row.type().human(row.target())));
            }
        }
        return lines;
    }

    /** Logs the parameters that newly require a restart, whether the agent or an operator changed them. */
    public void logPendingRestart(Map<String, PendingRestart> pending) {
        Map<String, PendingRestart> before = loggedPending.getAndSet(pending);
        pending.forEach((name, change) -> {
            if (!change.equals(before.get(name))) {
                LOG.info("{} (restart might be required)", line(name, change.oldValue(), change.newValue()));
            }
        });
    }

    private static String line(String name, String running, String target) {
        return "Changed " + name + " from '" + SecretMasking.mask(name, running) + "' to '"
                + SecretMasking.mask(name, target) + "'";
    }
}
