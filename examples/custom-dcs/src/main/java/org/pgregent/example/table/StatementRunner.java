package org.pgregent.example.table;

import static java.util.Objects.requireNonNullElse;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsUnavailableException;

/**
 * Runs SQL statements with a deadline. JDBC cannot enforce one, so each statement runs on a worker thread and its
 * connection is aborted on timeout.
 */
final class StatementRunner {

    interface RowMapper<T> {
        T of(ResultSet row) throws SQLException;
    }

    private final SessionFactory sessions;
    private final ConcurrentLinkedDeque<Connection> idle = new ConcurrentLinkedDeque<>();
    private final ExecutorService threads = Executors.newCachedThreadPool(StatementRunner::thread);
    volatile boolean closed;

    StatementRunner(SessionFactory sessions) {
        this.sessions = sessions;
    }

    static Thread thread(Runnable work) {
        Thread thread = new Thread(work, "postgres-table");
        thread.setDaemon(true);
        return thread;
    }

    /** Runs a query within the timeout and returns all rows of the result. */
    <T> List<T> query(Duration timeout, String sql, RowMapper<T> reader, Object... arguments) throws DcsException {
        long end = System.nanoTime() + timeout.toNanos();
        Connection session = session(timeout, end);
        try {
            List<T> rows = await(() -> rows(session, sql, reader, arguments), end, true);
            returnToPool(session);
            return rows;
        } catch (DcsException e) {
            SessionFactory.abort(session);
            throw e;
        }
    }

    /**
     * Returns an idle connection or opens a new one. A connection that opens after the deadline is kept for the next
     * call.
     */
    private Connection session(Duration timeout, long end) throws DcsException {
        for (Connection session = idle.poll(); !closed; session = idle.poll()) {
            if (session != null) {
                return session;
            }
            await(() -> returnToPool(sessions.open(timeout)), end, false);
        }
        throw new DcsUnavailableException("the DCS connection was closed");
    }

    private <T> T await(Callable<T> work, long end, boolean sent) throws DcsException {
        try {
            return threads.submit(work).get(end - System.nanoTime(), TimeUnit.NANOSECONDS);
        } catch (ExecutionException e) {
            throw sessions.toDcsException(requireNonNullElse(e.getCause(), e), sent);
        } catch (TimeoutException e) {
            throw sessions.toDcsException(new SQLException("the server did not respond before the timeout", e), sent);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new DcsIndeterminateException("interrupted while waiting for the DCS", e);
        }
    }

    private static <T> List<T> rows(Connection session, String sql, RowMapper<T> reader, Object[] arguments)
            throws SQLException {
        List<T> rows = new ArrayList<>();
        try (PreparedStatement statement = session.prepareStatement(sql)) {
            for (int i = 0; i < arguments.length; i++) {
                statement.setObject(i + 1, arguments[i]);
            }
            ResultSet row = statement.executeQuery();
            while (row.next()) {
                rows.add(reader.of(row));
            }
        }
        return rows;
    }

    private boolean returnToPool(Connection session) {
        idle.addFirst(session);
        if (closed) {
            dropIdle();
        }
        return true;
    }

    /**
     * Aborts the idle connections after the server connection was lost. Connections in use detect the failure
     * themselves.
     */
    void dropIdle() {
        for (Connection session = idle.poll(); session != null; session = idle.poll()) {
            SessionFactory.abort(session);
        }
    }

    void close() {
        closed = true;
        dropIdle();
    }
}
