package org.pgregent.pg.replication;

import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.host.ProcFs;
import org.pgregent.pg.sql.ConfigChanges;
import org.pgregent.pg.sql.LocalSql;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Monitors and terminates WAL senders, the processes that wake commits waiting for a synchronous standby. */
public final class WalSenders {

    private static final Logger LOG = LoggerFactory.getLogger(WalSenders.class);
    private static final Duration POLL = Duration.ofMillis(5);

    /**
     * Lists the WAL senders (and the checkpointer) that must load a new synchronous_standby_names. Each row shows
     * whether the process is in its main loop, and whether its standby has flushed WAL beyond a given LSN. The query
     * avoids the statistics views, which could wait for a lock on pg_authid; see {@link ProbeRow#sql}.
     */
    private static final String PROCESSES_TO_RELOAD = """
            SELECT a.pid, a.backend_type,
                   a.wait_event IN ('WalSenderMain', 'CheckpointerMain', 'CheckpointWriteDelay')
                   OR a.wait_event IS NULL AND r.pid IS NULL AND current_setting('server_version_num')::int < 140000,
                   r.flush_lsn > '%s'
            FROM pg_stat_get_activity(NULL) a LEFT JOIN pg_stat_get_wal_senders() r USING (pid)
            WHERE r.sync_priority > 0 AND NOT pg_is_in_recovery() OR %b AND a.backend_type = 'checkpointer'
            """;

    /**
     * Lists the roles and databases that lower synchronous_commit. The CASE keeps the regular expression away from
     * other settings, whose values may be in another database's encoding and would cause an error.
     */
    public static final String LOWERED = """
            SELECT string_agg(concat_ws(' ', 'role ' || r.rolname, 'database ' || d.datname, c), ', ')
            FROM pg_db_role_setting s CROSS JOIN unnest(s.setconfig) c
                 LEFT JOIN pg_roles r ON r.oid = s.setrole LEFT JOIN pg_database d ON d.oid = s.setdatabase
            WHERE CASE WHEN starts_with(c, 'synchronous_commit=') THEN c !~* '=(on|true|yes|1|remote_apply)$' END
            """;

    private final LocalSql sql;
    private volatile String loggedOverrides = "";

    public WalSenders(LocalSql sql) {
        this.sql = sql;
    }

    /**
     * Waits until the WAL senders, and optionally the checkpointer, have loaded the new synchronous_standby_names. Each
     * sender releases commits by its own copy of the value, and the checkpointer decides whether sessions wait at all.
     *
     * <p>A new session must have shown the value, so the postmaster has sent SIGHUP to all processes. A process then
     * counts as reloaded when it sleeps in its main loop again, or when its standby confirms newer WAL.
     */
    public void awaitStandbyNames(StandbyNames names, boolean checkpointerToo, Deadline deadline)
            throws PostgresException, InterruptedException {
        sql.runBeforePromotion("waiting for synchronous_standby_names", deadline, statement -> {
            String shown = LocalSql.text(statement, "SHOW synchronous_standby_names");
            if (!StandbyNames.parse(shown).equals(names)) {
                throw new PostgresException("synchronous_standby_names is '" + shown + "', not '" + names + "'");
            }
            String end = LocalSql.text(
                    statement, "SELECT CASE WHEN pg_is_in_recovery() THEN '0/0' ELSE pg_current_wal_insert_lsn() END");
            awaitProcesses(statement, PROCESSES_TO_RELOAD.formatted(end, checkpointerToo), deadline);
            if (!end.equals("0/0")) {
                statement.execute(ConfigChanges.TRIGGER_STANDBY_REPLY);
                warnAboutOverrides(statement);
            }
            return null;
        });
    }

    /**
     * Waits until each process has reloaded the configuration, which PostgreSQL does not report. A process cannot sleep
     * in its main loop with a SIGHUP pending, so these observations prove the reload:
     *
     * <ol>
     *   <li>A query shows the process in its main loop.
     *   <li>/proc shows it asleep.
     *   <li>Another query shows it still in that loop.
     * </ol>
     */
    private static void awaitProcesses(Statement statement, String query, Deadline deadline)
            throws SQLException, PostgresException, InterruptedException {
        Set<Integer> done = new HashSet<>();
        Set<Integer> slept = new HashSet<>();
        while (true) {
            List<String> busy = new ArrayList<>();
            try (ResultSet row = statement.executeQuery(query)) {
                while (row.next()) {
                    int pid = row.getInt(1);
                    boolean idle = row.getBoolean(3);
                    if ((slept.remove(pid) && idle) || row.getBoolean(4)) {
                        done.add(pid);
                    } else if (idle
                            && ProcFs.stat(pid)
                                    .filter(process -> process.state() == 'S')
                                    .isPresent()) {
                        slept.add(pid);
                    }
                    if (!done.contains(pid)) {
                        busy.add(row.getString(2) + " " + pid);
                    }
                }
            }
            if (busy.isEmpty()) {
                return;
            }
            deadline.pause(POLL);
            deadline.require(
                    "waiting until " + String.join(", ", busy) + " has read synchronous_standby_names",
                    PostgresException::new);
        }
    }

    /**
     * Warns about roles and databases that lower synchronous_commit. If the query fails, the error is only logged,
     * because ordinary database users could provoke it with their own settings.
     */
    private void warnAboutOverrides(Statement statement) {
        String lowered;
        try {
            lowered = Objects.toString(LocalSql.text(statement, LOWERED), "");
        } catch (SQLException e) {
            LOG.warn("Could not check whether roles or databases lower synchronous_commit: {}", e.getMessage());
            return;
        }
        if (!lowered.isEmpty() && !lowered.equals(loggedOverrides)) {
            LOG.warn(
                    "synchronous_mode does not protect commits with these settings:"
                            + " {}; set synchronous_commit to on there",
                    lowered);
        }
        loggedOverrides = lowered;
    }

    public void terminate(List<Integer> pids, Deadline deadline) throws PostgresException, InterruptedException {
        sql.run(
                "terminating replication connections",
                deadline,
                statement -> LocalSql.text(
                        statement,
                        "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_replication WHERE pid = ANY (ARRAY" + pids
                                + "::int[])"));
    }
}
