package org.pgregent.pg.sql;

import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.pg.process.PgVersions;
import org.postgresql.util.PSQLException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs SQL on the local server, with a new connection for each call. If connecting fails, short calls use the heartbeat
 * connection, which survives a password change, exhausted max_connections and a lock on pg_authid.
 */
public final class LocalSql {

    /** Keeps the statements that follow out of the server log, whatever logging is configured. */
    public static final String WITHOUT_LOGGING = """
            SET log_statement = none; SET log_min_duration_statement = -1; SET log_min_error_statement = panic;
            SET log_min_duration_sample = -1; SET log_transaction_sample_rate = 0;
            SET pg_stat_statements.track_utility = off;
            """;

    private static final Logger LOG = LoggerFactory.getLogger(LocalSql.class);

    private static final Duration SHORT_TIMEOUT = Duration.ofSeconds(10);

    /** Extra waiting time, so that the driver's own timeout fires first with its more specific message. */
    private static final Duration GRACE = Duration.ofSeconds(1);

    /** A short connect timeout for standbys, where a login can block on a catalog lock left by a dead primary. */
    private static final Duration STANDBY_CONNECT_TIMEOUT = Duration.ofSeconds(1);

    private final Connections connections;
    private final Supplier<Optional<Connection>> heartbeat;
    private final BooleanSupplier standby;

    public LocalSql(Connections connections, Supplier<Optional<Connection>> heartbeat, BooleanSupplier standby) {
        this.connections = connections;
        this.heartbeat = heartbeat;
        this.standby = standby;
    }

    public interface Work<T> {
        T with(Statement statement) throws SQLException, InterruptedException, PostgresException;
    }

    public <T> T run(String what, Deadline deadline, Work<T> work) throws PostgresException, InterruptedException {
        return run(what, deadline.atMost(SHORT_TIMEOUT), heartbeat.get(), false, Optional.empty(), work);
    }

    /** Runs a short query on the heartbeat connection if there is one, to save the time of a login. */
    public <T> T query(String what, Deadline deadline, Work<T> work) throws PostgresException, InterruptedException {
        return run(what, deadline.atMost(SHORT_TIMEOUT), heartbeat.get(), true, Optional.empty(), work);
    }

    /** Like {@link #query} on a standby, where a login would delay the promotion, and otherwise like {@link #run}. */
    public <T> T runBeforePromotion(String what, Deadline deadline, Work<T> work)
            throws PostgresException, InterruptedException {
        return standby.getAsBoolean() ? query(what, deadline, work) : run(what, deadline, work);
    }

    /** Runs a long operation, such as a checkpoint, that is limited only by the deadline. */
    public <T> T runLong(String what, Deadline limit, Work<T> work) throws PostgresException, InterruptedException {
        return run(what, limit, Optional.empty(), false, Optional.empty(), work);
    }

    /** Like {@link #runLong}, in the given database. */
    public <T> T runIn(String database, String what, Deadline limit, Work<T> work)
            throws PostgresException, InterruptedException {
        return run(what, limit, Optional.empty(), false, Optional.of(database), work);
    }

    private <T> T run(
            String what,
            Deadline limit,
            Optional<Connection> fallback,
            boolean preferFallback,
            Optional<String> database,
            Work<T> work)
            throws PostgresException, InterruptedException {
        if (Thread.interrupted()) {
            throw new InterruptedException(what);
        }
        // Socket reads ignore interrupts, so query on another thread. An interrupted caller aborts the connection.
        AtomicReference<Connection> open = new AtomicReference<>();
        FutureTask<T> task = new FutureTask<>(() -> {
            if (preferFallback && fallback.isPresent()) {
                return runOn(fallback.get(), work);
            }
            Connection opened;
            boolean standbyFallback = fallback.isPresent() && standby.getAsBoolean();
            try {
                opened = connections.local(
                        "Patroni", database, standbyFallback ? limit.atMost(STANDBY_CONNECT_TIMEOUT) : limit, limit);
            } catch (SQLException noLogin) {
                // The heartbeat session must not run this with settings from before the last reload. If the server
                // refused the login, the postmaster is responsive and has forwarded the SIGHUP to that session. A
                // standby may always use the session, because it handles the SIGHUP before any promotion.
                boolean refusedByServer =
                        noLogin instanceof PSQLException error && error.getServerErrorMessage() != null;
                if (fallback.isEmpty() || !(refusedByServer || standbyFallback) || Thread.interrupted()) {
                    throw noLogin;
                }
                LOG.debug("Cannot connect for {}; using the heartbeat connection", what, noLogin);
                return runOn(fallback.get(), work);
            }
            try (Connection connection = opened) {
                open.set(connection);
                if (Thread.interrupted()) {
                    // Connecting cannot be interrupted, so check now whether the caller canceled in the meantime.
                    throw new InterruptedException(what);
                }
                Connections.limit(connection, limit);
                return runOn(connection, work);
            }
        });
        Thread thread = new Thread(task, what);
        thread.setDaemon(true);
        try {
            thread.start();
        } catch (OutOfMemoryError noThread) {
            throw new PostgresException(
                    what + ": cannot start a thread; raise TasksMax or the limit on processes", noThread);
        }
        try {
            return task.get(limit.leftMillis() + GRACE.toMillis(), TimeUnit.MILLISECONDS);
        } catch (InterruptedException e) {
            cancel(open, task);
            throw e;
        } catch (TimeoutException e) {
            cancel(open, task);
            throw new PostgresException(what + ": PostgreSQL did not answer in time", e);
        } catch (ExecutionException e) {
            throw failure(what, e.getCause());
        }
    }

    private static <T> T runOn(Connection connection, Work<T> work)
            throws SQLException, InterruptedException, PostgresException {
        try (Statement statement = connection.createStatement()) {
            return work.with(statement);
        }
    }

    /** Runs CHECKPOINT, or only warns if the agent cannot connect. These checkpoints are merely an optimization. */
    public void checkpoint(Deadline deadline) throws PostgresException, InterruptedException {
        AtomicBoolean loggedIn = new AtomicBoolean();
        try {
            runLong("writing a checkpoint", deadline, statement -> {
                loggedIn.set(true);
                int major = statement.getConnection().getMetaData().getDatabaseMajorVersion();
                // Flush unlogged tables too, if this version can. That shortens the shutdown checkpoint, during which
                // clients have to wait.
                return statement.execute(
                        PgVersions.CHECKPOINT_FLUSH_UNLOGGED.isIn(major)
                                ? "CHECKPOINT (FLUSH_UNLOGGED)"
                                : "CHECKPOINT");
            });
        } catch (PostgresException e) {
            if (loggedIn.get()) {
                throw e;
            }
            LOG.warn("Skipping CHECKPOINT, because the agent cannot connect to PostgreSQL: {}", e.getMessage());
        }
    }

    /** Cancels a query. Interrupts before aborting, so that a task that connects between the two steps also stops. */
    private static void cancel(AtomicReference<Connection> open, FutureTask<?> task) throws PostgresException {
        task.cancel(true);
        Connection connection = open.get();
        if (connection != null) {
            try {
                connection.abort(Runnable::run);
            } catch (SQLException e) {
                throw Connections.failure("aborting a connection", e);
            }
        }
    }

    private static PostgresException failure(String what, Throwable cause) throws InterruptedException {
        if (cause instanceof SQLException sql) {
            return Connections.failure(what, sql);
        } else if (cause instanceof PostgresException known) {
            return known;
        } else if (cause instanceof InterruptedException) {
            throw new InterruptedException(what);
        }
        return new PostgresException(what + ": " + cause, cause);
    }

    /** Returns the first column of the first row; null if it is NULL or there is no row. */
    public static String text(Statement statement, String sql) throws SQLException {
        try (ResultSet rows = statement.executeQuery(sql)) {
            return rows.next() ? rows.getString(1) : null;
        }
    }
}
