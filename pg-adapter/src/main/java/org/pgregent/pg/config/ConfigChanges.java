package org.pgregent.pg.config;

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
import org.pgregent.pg.process.Deadline;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Tells what a changed configuration means to the running server. Safe for use by many threads. */
public final class ConfigChanges {

    private static final Logger LOG = LoggerFactory.getLogger(ConfigChanges.class);
    private static final Duration PATIENCE = Duration.ofSeconds(2);

    /** What would hold after a reload: the files' last word, and where they are silent again, the default. */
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
     * No rows unless a file has an error that makes the server ignore a reload. The valid lines come first, because pg_settings lacks
     * the parameters of libraries that are not loaded, and hides those that this session has set. The values in use override them.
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

    private final LocalSql sql;
    private final AtomicReference<Map<String, PendingRestart>> told = new AtomicReference<>(Map.of());

    public ConfigChanges(LocalSql sql) {
        this.sql = sql;
    }

    /** @param target what the files say */
    record Row(String name, String running, GucType type, String source, String target) {}

    /**
     * Logs what a reload is going to change. Whatever keeps it from knowing that is no reason not to reload.
     *
     * @param former what the generated file said before
     */
    public void tell(Map<String, String> former, Deadline deadline) throws InterruptedException {
        try {
            List<Row> rows = sql.run("looking at what a reload changes", deadline.atMost(PATIENCE), statement -> {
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
            LOG.info("PostgreSQL does not tell what its new configuration changes: {}", e.getMessage());
        }
    }

    /**
     * The text of a file that can stand in for the user's files while these have a syntax error or an unknown parameter. Empty if they
     * have none, or if the server cannot be asked.
     */
    Optional<String> lastValidFile(Deadline deadline) throws InterruptedException {
        try {
            return sql.run("reading the parameters in use", deadline.atMost(PATIENCE), statement -> {
                StringBuilder text = new StringBuilder();
                try (ResultSet row = statement.executeQuery(LAST_VALID)) {
                    while (row.next()) {
                        ConfFile.appendLine(text, row.getString(1), row.getString(2));
                    }
                }
                return Optional.of(ConfFile.HEADER + text).filter(file -> !text.isEmpty());
            });
        } catch (PostgresException e) {
            LOG.info("Could not read the parameters in use: {}", e.getMessage());
            return Optional.empty();
        }
    }

    /** When the postmaster last read its files, as a new session tells. */
    public String lastRead(Deadline deadline) throws PostgresException, InterruptedException {
        return sql.run(
                "asking for the last reload",
                deadline,
                statement -> LocalSql.text(statement, "SELECT pg_conf_load_time()"));
    }

    /** After a reload. */
    public void requireNames(StandbyNames names, Deadline deadline) throws PostgresException, InterruptedException {
        String shown = sql.run(
                "asking for synchronous_standby_names",
                deadline,
                statement -> LocalSql.text(statement, "SHOW synchronous_standby_names"));
        if (!StandbyNames.parse(shown).equals(names)) {
            throw new PostgresException("PostgreSQL keeps the names '" + shown
                    + "' after a reload: look for errors in pg_file_settings, and on its command line");
        }
    }

    /** Whether the server can read its pg_hba.conf; if not, that is logged, and it goes on with the rules it has. */
    public boolean takesRules(Deadline deadline) throws InterruptedException {
        try {
            List<String> errors = sql.run("reading pg_hba.conf", deadline.atMost(PATIENCE), statement -> {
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
                        "PostgreSQL does not take its new pg_hba.conf and goes on with the rules it has; correct"
                                + " postgresql.pg_hba: {}",
                        String.join("; ", errors));
            }
            return errors.isEmpty();
        } catch (PostgresException e) {
            LOG.info("PostgreSQL does not tell whether it can read pg_hba.conf: {}", e.getMessage());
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
            // What this very session has set for itself hides what the others have; and archive_command hides itself.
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

    /** Logs which parameters wait for a restart since the last look, whether the agent or a person changed them. */
    public void tellPending(Map<String, PendingRestart> pending) {
        Map<String, PendingRestart> before = told.getAndSet(pending);
        pending.forEach((name, change) -> {
            if (!change.equals(before.get(name))) {
                LOG.info("{} (restart might be required)", line(name, change.oldValue(), change.newValue()));
            }
        });
    }

    private static String line(String name, String running, String target) {
        return "Changed " + name + " from '" + Confidential.shown(name, running) + "' to '"
                + Confidential.shown(name, target) + "'";
    }
}
