package org.pgregent.example.table;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.Driver;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.Properties;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsUnavailableException;

/** Opens JDBC connections, creates the schema if it is missing, and converts SQL errors to {@link DcsException}. */
record SessionFactory(String section, String url, Properties properties) {

    private static final Driver DRIVER = new org.postgresql.Driver();

    /**
     * The session settings. statement_timeout keeps an abandoned statement from waiting forever or taking effect much
     * later.
     */
    private static final String OPTIONS =
            "-c search_path=pgregent_store -c statement_timeout=5s -c synchronous_commit=on"
                    + " -c default_transaction_isolation=read\\ committed -c client_min_messages=error";

    /** The SQLSTATE classes of permanent errors: invalid value, password, database, schema, privilege or name. */
    private static final String PERMANENT_STATES = "(22|28|3D|3F|42).*";

    /**
     * The SQLSTATEs after which the statement may still have committed: a missing SQLSTATE (null), connection failure
     * (08), server shutdown (57P) and internal error (XX).
     */
    private static final String INDETERMINATE_STATES = "(null|08|57P|XX).*";

    /**
     * Opens a connection. Calls the driver directly, because DriverManager does not find drivers in a plug-in's class
     * loader.
     */
    Connection open(Duration within) throws SQLException {
        Properties all = new Properties();
        all.putAll(properties);
        all.setProperty("options", OPTIONS);
        all.setProperty("targetServerType", "primary");
        all.setProperty("connectTimeout", Long.toString(within.toSeconds() + 1));
        all.setProperty("socketTimeout", Long.toString(within.toSeconds() + 1));
        Connection session = DRIVER.connect(url, all);
        try (Statement statement = session.createStatement()) {
            prepare(statement);
            return session;
        } catch (IOException | SQLException e) {
            abort(session);
            throw e instanceof SQLException sql ? sql : new SQLException("store.sql cannot be read from the jar", e);
        }
    }

    private static void prepare(Statement statement) throws SQLException, IOException {
        try (ResultSet row = statement.executeQuery("SELECT to_regproc('write') IS NULL, current_setting('fsync')")) {
            row.next();
            if (row.getString(2).equals("off")) {
                throw new SQLException("fsync is off, so a server crash could lose leases; set fsync = on", "22023");
            }
            if (!row.getBoolean(1)) {
                return;
            }
        }
        try (InputStream script = SessionFactory.class.getResourceAsStream("store.sql")) {
            statement.execute(new String(script.readAllBytes(), StandardCharsets.UTF_8));
        }
    }

    /** Aborts a connection immediately, even if another thread is blocked on it. */
    static void abort(Connection session) {
        try {
            session.abort(Runnable::run);
        } catch (SQLException e) {
            throw new IllegalStateException("could not abort the JDBC connection", e);
        }
    }

    /**
     * Converts a failure to a {@link DcsException}; {@code sent} is true if the statement may have reached the server.
     */
    DcsException toDcsException(Throwable e, boolean sent) {
        String what =
                section + ".url " + url + ": " + String.valueOf(e.getMessage()).replaceAll("\\s+", " ");
        String state = e instanceof SQLException sql ? String.valueOf(sql.getSQLState()) : "null";
        if (state.matches(PERMANENT_STATES)) {
            return new DcsRefusedException(
                    what + "; check the " + section + " section and the database user's privileges", e);
        }
        boolean undecided = sent && state.matches(INDETERMINATE_STATES);
        return undecided ? new DcsIndeterminateException(what, e) : new DcsUnavailableException(what, e);
    }
}
