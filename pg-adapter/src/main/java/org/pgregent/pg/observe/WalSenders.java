package org.pgregent.pg.observe;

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
import org.pgregent.pg.config.LocalSql;
import org.pgregent.pg.process.Deadline;
import org.pgregent.pg.process.ProcFs;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The processes that acknowledge synchronous commits. */
public final class WalSenders {

    private static final Logger LOG = LoggerFactory.getLogger(WalSenders.class);
    private static final Duration POLL = Duration.ofMillis(5);

    /**
     * Each process that may go by former names: whether it is in its main loop, and whether it has handled an answer since. The
     * statistics views would wait for a lock on pg_authid; see {@link ProbeRow#sql}.
     */
    private static final String DOUBTFUL = """
            SELECT a.pid, a.backend_type,
                   a.wait_event IN ('WalSenderMain', 'CheckpointerMain', 'CheckpointWriteDelay')
                   OR a.wait_event IS NULL AND r.pid IS NULL AND current_setting('server_version_num')::int < 140000,
                   r.flush_lsn > '%s'
            FROM pg_stat_get_activity(NULL) a LEFT JOIN pg_stat_get_wal_senders() r USING (pid)
            WHERE r.sync_priority > 0 AND NOT pg_is_in_recovery() OR %b AND a.backend_type = 'checkpointer'
            """;

    /**
     * A WAL sender releases commits only when its standby answers. If the new standby has all WAL and all clients wait, that is after
     * wal_receiver_status_interval, 10 s. An empty transaction makes it answer now, and does not wait for a standby itself.
     */
    private static final String PROMPT_AN_ANSWER = """
            SELECT set_config('synchronous_commit', 'off', true), txid_current()
            FROM pg_stat_activity WHERE wait_event = 'SyncRep' LIMIT 1
            """;

    private static final String LOWERED = """
            SELECT string_agg(concat_ws(' ', 'role ' || r.rolname, 'database ' || d.datname, c), ', ')
            FROM pg_db_role_setting s CROSS JOIN unnest(s.setconfig) c
                 LEFT JOIN pg_roles r ON r.oid = s.setrole LEFT JOIN pg_database d ON d.oid = s.setdatabase
            WHERE c ~* '^synchronous_commit=(?!(on|true|yes|1|remote_apply)$)'
            """;

    private final LocalSql sql;
    private volatile String toldLowered = "";

    public WalSenders(LocalSql sql) {
        this.sql = sql;
    }

    /**
     * If a new session shows the names, the postmaster has signalled all its processes. A WAL sender releases commits by the names
     * that it has read itself, and the checkpointer tells all sessions whether to wait at all. Each has read them if it sleeps in its
     * main loop again, because the signal woke it. A WAL sender that never sleeps has read them if later WAL was confirmed.
     */
    public void awaitNames(StandbyNames names, boolean checkpointerToo, Deadline deadline)
            throws PostgresException, InterruptedException {
        sql.run("waiting for synchronous_standby_names", deadline, statement -> {
            String shown = LocalSql.text(statement, "SHOW synchronous_standby_names");
            if (!StandbyNames.parse(shown).equals(names)) {
                throw new PostgresException("PostgreSQL has the names '" + shown + "', not '" + names + "'");
            }
            String end = LocalSql.text(
                    statement, "SELECT CASE WHEN pg_is_in_recovery() THEN '0/0' ELSE pg_current_wal_insert_lsn() END");
            awaitProcesses(statement, DOUBTFUL.formatted(end, checkpointerToo), deadline);
            if (!end.equals("0/0")) {
                statement.execute(PROMPT_AN_ANSWER);
                tellOfLowered(statement);
            }
            return null;
        });
    }

    /** The kernel is asked between two looks at the wait event, so that a sleep for another reason does not count. */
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
                    if (slept.remove(pid) && idle || row.getBoolean(4)) {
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
            deadline.require("waiting until " + String.join(", ", busy) + " has read synchronous_standby_names");
        }
    }

    private void tellOfLowered(Statement statement) throws SQLException {
        String lowered = Objects.toString(LocalSql.text(statement, LOWERED), "");
        if (!lowered.isEmpty() && !lowered.equals(toldLowered)) {
            LOG.warn(
                    "synchronous_mode does not protect commits with these settings: {}; set synchronous_commit to on there",
                    lowered);
        }
        toldLowered = lowered;
    }

    public void end(List<Integer> pids, Deadline deadline) throws PostgresException, InterruptedException {
        sql.run(
                "ending replication connections",
                deadline,
                statement -> LocalSql.text(
                        statement,
                        "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_replication WHERE pid = ANY (ARRAY" + pids
                                + "::int[])"));
    }
}
