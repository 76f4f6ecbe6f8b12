package org.pgregent.jdbc;

import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import org.postgresql.core.BaseConnection;
import org.postgresql.core.TransactionState;

/** A physical connection to one server. The lock of its {@link LogicalConnection} guards all changes. */
final class Session {

    /** The key of the advisory lock that a session holds to make the leader wait for it in a drain. */
    static final String DRAIN_LOCK = "1919248229, 1";

    private static final Logger LOG = System.getLogger(Session.class.getName());

    final String address;
    final BaseConnection connection;

    /** Whether the session holds the drain lock. */
    volatile boolean locked;

    /** Whether the session was left open in a drain, so the server has probably terminated it. */
    volatile boolean kept;

    /** When the postmaster started, in seconds since 1970. {@link #isStandby} reads it. */
    volatile double serverStart = Double.MAX_VALUE;

    /** The value of {@link Router#failures} when the session was last known to work. */
    int checkedAt;

    Session(String address, BaseConnection connection, int checkedAt) {
        this.address = address;
        this.connection = connection;
        this.checkedAt = checkedAt;
    }

    boolean isClosed() {
        return connection.getQueryExecutor().isClosed();
    }

    /** Returns whether the server last reported an open transaction. The result is kept after the session is closed. */
    boolean inTransaction() {
        return connection.getTransactionState() != TransactionState.IDLE;
    }

    boolean isStandby() throws SQLException {
        try (ResultSet row = connection.execSQLQuery(
                "select pg_catalog.pg_is_in_recovery(), extract(epoch from pg_catalog.pg_postmaster_start_time())")) {
            row.next();
            serverStart = row.getDouble(2);
            return row.getBoolean(1);
        }
    }

    /** Takes or releases the drain lock, without beginning a transaction. */
    void lock(boolean wanted) throws SQLException {
        if (locked != wanted) {
            String function = wanted ? "pg_advisory_lock_shared" : "pg_advisory_unlock_shared";
            connection
                    .execSQLQuery("select pg_catalog." + function + "(" + DRAIN_LOCK + ")")
                    .close();
            locked = wanted;
        }
    }

    /** Closes the socket, which fails any call in progress. Any thread may call this. */
    void abort() {
        connection.getQueryExecutor().abort();
    }

    static void close(Connection connection) {
        try {
            connection.close();
        } catch (SQLException e) {
            LOG.log(Level.DEBUG, "A connection did not close cleanly", e);
        }
    }
}
