package org.pgregent.pg.config;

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
import org.pgregent.pg.process.Deadline;
import org.postgresql.util.PSQLException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs statements on this node's own server, each piece of work on a new connection. If no login is possible, short work uses the
 * heartbeat connection, which outlasts a changed password, a full connection table and a lock on pg_authid.
 */
public final class LocalSql {

    private static final Logger LOG = LoggerFactory.getLogger(LocalSql.class);

    /** No statement here takes longer on a server that is well. */
    private static final Duration SHORT = Duration.ofSeconds(10);

    /** The driver's own limits should end a call first, with a better message. */
    private static final Duration GRACE = Duration.ofSeconds(1);

    /** The limit for a login on a standby, whose locks may be those of a dead primary. */
    private static final Duration LOGIN = Duration.ofSeconds(1);

    private final Connections connections;
    private final Supplier<Optional<Connection>> heartbeat;
    private final BooleanSupplier standby;

    public LocalSql(Connections connections, Supplier<Optional<Connection>> heartbeat, BooleanSupplier standby) {
        this.connections = connections;
        this.heartbeat = heartbeat;
        this.standby = standby;
    }

    /** Something to do with a connection. */
    public interface Work<T> {
        T with(Statement statement) throws SQLException, InterruptedException, PostgresException;
    }

    public <T> T run(String what, Deadline deadline, Work<T> work) throws PostgresException, InterruptedException {
        return run(what, deadline.atMost(SHORT), heartbeat.get(), work);
    }

    /** For what may take as long as the deadline says, such as a checkpoint. */
    public <T> T runLong(String what, Deadline limit, Work<T> work) throws PostgresException, InterruptedException {
        return run(what, limit, Optional.empty(), work);
    }

    private <T> T run(String what, Deadline limit, Optional<Connection> spare, Work<T> work)
            throws PostgresException, InterruptedException {
        if (Thread.interrupted()) {
            throw new InterruptedException(what);
        }
        // A blocked read does not hear an interrupt, so it happens on another thread, and the waiting thread cuts the
        // connection.
        AtomicReference<Connection> open = new AtomicReference<>();
        FutureTask<T> task = new FutureTask<>(() -> {
            Connection opened;
            boolean impatient = spare.isPresent() && standby.getAsBoolean();
            try {
                opened = connections.local("Patroni", impatient ? limit.atMost(LOGIN) : limit, limit);
            } catch (SQLException noLogin) {
                // Callers rely on the postmaster having passed on an earlier SIGHUP. An error from the server proves
                // that. A standby needs no proof, because its postmaster also passes on the later signal to promote.
                boolean answered = noLogin instanceof PSQLException error && error.getServerErrorMessage() != null;
                if (spare.isEmpty() || !(answered || impatient) || Thread.interrupted()) {
                    throw noLogin;
                }
                LOG.debug("{}: using the heartbeat connection", what, noLogin);
                try (Statement statement = spare.get().createStatement()) {
                    return work.with(statement);
                }
            }
            try (Connection connection = opened) {
                open.set(connection);
                if (Thread.interrupted()) {
                    // Cut while it was still connecting, which hears no interrupt.
                    throw new InterruptedException(what);
                }
                Connections.limit(connection, limit);
                try (Statement statement = connection.createStatement()) {
                    return work.with(statement);
                }
            }
        });
        Thread thread = new Thread(task, what);
        thread.setDaemon(true);
        try {
            thread.start();
        } catch (OutOfMemoryError noThread) {
            throw new PostgresException(
                    what + ": no thread can be started; raise TasksMax or the limit on processes", noThread);
        }
        try {
            return task.get(limit.leftMillis() + GRACE.toMillis(), TimeUnit.MILLISECONDS);
        } catch (InterruptedException e) {
            cut(open, task);
            throw e;
        } catch (TimeoutException e) {
            cut(open, task);
            throw new PostgresException(what + ": PostgreSQL did not answer in time", e);
        } catch (ExecutionException e) {
            throw failure(what, e.getCause());
        }
    }

    /** Does nothing if no login is possible. A checkpoint that the agent requests only saves time later. */
    public void checkpoint(Deadline deadline) throws PostgresException, InterruptedException {
        AtomicBoolean loggedIn = new AtomicBoolean();
        try {
            runLong("writing a checkpoint", deadline, statement -> {
                loggedIn.set(true);
                return statement.execute("CHECKPOINT");
            });
        } catch (PostgresException e) {
            if (loggedIn.get()) {
                throw e;
            }
            LOG.warn("The checkpoint is left to PostgreSQL, because the agent cannot log in: {}", e.getMessage());
        }
    }

    /** First the flag, then the connection: a thread that opens one in between sees the flag. */
    private static void cut(AtomicReference<Connection> open, FutureTask<?> task) throws PostgresException {
        task.cancel(true);
        Connection connection = open.get();
        if (connection != null) {
            try {
                connection.abort(Runnable::run);
            } catch (SQLException e) {
                throw Connections.failure("cutting a connection", e);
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

    /** The first column of the first row; null if that is NULL or there is no row. */
    public static String text(Statement statement, String sql) throws SQLException {
        try (ResultSet rows = statement.executeQuery(sql)) {
            return rows.next() ? rows.getString(1) : null;
        }
    }
}
