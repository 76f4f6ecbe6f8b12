package org.pgregent.jdbc;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.net.SocketTimeoutException;
import java.sql.ClientInfoStatus;
import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.ResultSet;
import java.sql.SQLClientInfoException;
import java.sql.SQLException;
import java.sql.SQLNonTransientConnectionException;
import java.sql.SQLTransactionRollbackException;
import java.sql.Statement;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.postgresql.PGConnection;
import org.postgresql.PGStatement;
import org.postgresql.core.TransactionState;

/**
 * Forwards the calls of one JDBC object to the PostgreSQL driver. If the session has ended, it replaces the driver's
 * error with one that says what became of the transaction. Nothing is ever sent twice, or to another session.
 */
final class JdbcCalls implements InvocationHandler {

    private static final Class<?>[] CONNECTION = {Connection.class, PGConnection.class};

    /**
     * The SQLSTATEs of the server's timeouts for idle sessions and for idle or long transactions. They terminate a
     * session only while no commit is in progress.
     */
    private static final Set<String> SERVER_TIMEOUTS = Set.of("25P03", "25P04", "57P05");

    /**
     * Matches SQL that may commit although autocommit is off. ROLLBACK is included, because a statement that follows it
     * in the same string commits by itself. The pattern is used only after an error, so at worst a false match reports
     * a rolled-back transaction as "in doubt".
     */
    private static final Pattern MAY_COMMIT =
            Pattern.compile("(?i)(?:^|[;/\\r\\n])[ \\t\\f]*+(?:commit|end|prepare|rollback|abort)\\b");

    /** The call was not executed, because the session had ended before. */
    static final class SessionClosedException extends SQLNonTransientConnectionException {
        private static final long serialVersionUID = 1L;

        private SessionClosedException(String message) {
            super(message, "08003");
        }
    }

    private final Session session;
    private final Object target;

    /** The handler of the JDBC object that created this one. It is null for the connection. */
    private final @Nullable JdbcCalls parent;

    private final Object proxy;

    /** The SQL to check against {@link #MAY_COMMIT}: the text of a prepared statement, or a matching batch entry. */
    private String sql;

    private JdbcCalls(Session session, Object target, @Nullable JdbcCalls parent, String sql, Class<?>... types) {
        this.session = session;
        this.target = target;
        this.parent = parent;
        this.sql = sql;
        this.proxy = Proxy.newProxyInstance(JdbcCalls.class.getClassLoader(), types, this);
    }

    static Connection connect(Session session) {
        return (Connection) new JdbcCalls(session, session.connection, null, "", CONNECTION).proxy;
    }

    /** Calls a method, and throws what it throws. */
    static @Nullable Object forward(Object target, Method method, Object @Nullable [] arguments) throws Throwable {
        try {
            return method.invoke(target, arguments);
        } catch (InvocationTargetException e) {
            throw Objects.requireNonNull(e.getCause());
        }
    }

    private static Object first(Object @Nullable [] arguments) {
        return Objects.requireNonNull(arguments)[0];
    }

    private JdbcCalls root() {
        return parent == null ? this : parent.root();
    }

    @Override
    public @Nullable Object invoke(Object self, Method method, Object @Nullable [] arguments) throws Throwable {
        switch (method.getName()) {
            case "equals" -> {
                return self == first(arguments);
            }
            case "hashCode" -> {
                return System.identityHashCode(self);
            }
            case "isWrapperFor" -> {
                return first(arguments) == Session.class || ((Class<?>) first(arguments)).isInstance(target);
            }
            case "unwrap" -> {
                return unwrap((Class<?>) first(arguments));
            }
            case "getConnection" -> {
                return root().proxy;
            }
            case "getStatement" -> {
                return Objects.requireNonNull(parent).proxy;
            }
            case "cancel" -> {
                session.statementDeadline = System.nanoTime();
                return forward(target, method, arguments);
            }
            case "addBatch" -> {
                if (arguments != null
                        && first(arguments) instanceof String text
                        && MAY_COMMIT.matcher(text).find()) {
                    sql = text;
                }
            }
            default -> {}
        }
        return parent == null
                ? onConnection(method, arguments)
                : call(method, arguments, isStatement(method.getName()));
    }

    private static boolean isStatement(String name) {
        return name.startsWith("execute")
                || name.equals("insertRow")
                || name.equals("updateRow")
                || name.equals("deleteRow");
    }

    private Object unwrap(Class<?> type) throws SQLException {
        if (type == Session.class) {
            return session;
        } else if (type.isInstance(proxy)) {
            return proxy;
        }
        session.unwrapped = true;
        return ((java.sql.Wrapper) target).unwrap(type);
    }

    private @Nullable Object onConnection(Method method, Object @Nullable [] arguments) throws Throwable {
        switch (method.getName()) {
            case "close", "abort" -> {
                session.reported = true;
                if (method.getName().equals("abort") || session.lock.isLocked()) {
                    session.abort(Session.End.CLOSED);
                } else {
                    session.close(Session.End.CLOSED);
                }
                return null;
            }
            // The connection appears open until the loss of its transaction has been reported. Otherwise an application
            // that skips the commit on a closed connection would never see the error.
            case "isClosed" -> {
                return session.isClosed() && !hasUnreportedTransaction();
            }
            case "getAutoCommit", "isReadOnly" -> {
                if (session.isClosed() && session.end() != Session.End.CLOSED) {
                    return method.getName().equals("isReadOnly")
                            ? session.connection.hintReadOnly()
                            : session.autoCommit;
                }
            }
            case "getNotifications", "getCopyAPI", "getReplicationAPI" -> {
                session.unwrapped = true;
                return call(method, arguments, false);
            }
            case "cancelQuery", "getBackendPID", "toString" -> {
                return forward(target, method, arguments);
            }
            default -> {}
        }
        session.lock.lock();
        try {
            return switch (method.getName()) {
                case "isValid" -> (Boolean) Objects.requireNonNull(call(method, arguments, false)) && mayStayOnServer();
                case "setSchema", "getSchema" -> outsideTransaction(method, arguments);
                case "setAutoCommit" -> {
                    call(method, arguments, false);
                    session.autoCommit = (Boolean) first(arguments);
                    yield null;
                }
                default -> call(method, arguments, false);
            };
        } finally {
            session.lock.unlock();
        }
    }

    private boolean hasUnreportedTransaction() {
        return !session.reported && session.inTransaction();
    }

    private boolean mayStayOnServer() {
        return session.inTransaction() || !session.router.mustLeave(session);
    }

    /**
     * A pool sets the schema after it has turned autocommit off. The transaction of that SET would block each drain.
     */
    private @Nullable Object outsideTransaction(Method method, Object @Nullable [] arguments) throws Throwable {
        if (session.autoCommit || session.inTransaction() || session.isClosed() || !session.isBeingPrepared()) {
            return call(method, arguments, false);
        }
        session.connection.setAutoCommit(true);
        try {
            return call(method, arguments, false);
        } finally {
            if (!session.isClosed()) {
                session.connection.setAutoCommit(false);
            }
        }
    }

    private @Nullable Object call(Method method, Object @Nullable [] arguments, boolean statement) throws Throwable {
        boolean locks = statement || target instanceof DatabaseMetaData;
        if (locks) {
            session.lock.lock();
        }
        TransactionState before = session.readTransactionState();
        if (locks) {
            session.closeIfDrained();
        }
        boolean wasClosed = session.isClosed();
        try {
            if (statement && !wasClosed) {
                // Reread autocommit, because the application may have changed it on the unwrapped connection.
                session.autoCommit = session.connection.getAutoCommit();
            }
            if (statement && target instanceof Statement running) {
                int seconds = running.getQueryTimeout();
                session.statementDeadline = seconds > 0 ? System.nanoTime() + TimeUnit.SECONDS.toNanos(seconds) : null;
            }
            return wrap(method, arguments, forward(target, method, arguments));
        } catch (SQLException e) {
            if (!session.isClosed()) {
                throw e;
            } else if (needsNoSession(method, before)) {
                return null;
            }
            SQLException outcome = outcome(e, wasClosed, !wasClosed && mayHaveCommitted(method, arguments, before));
            // This is the only exception type that setClientInfo may throw.
            throw e instanceof SQLClientInfoException
                    ? new SQLClientInfoException(
                            outcome.getMessage(), outcome.getSQLState(), Map.<String, ClientInfoStatus>of(), e)
                    : outcome;
        } finally {
            session.readTransactionState();
            if (locks) {
                session.endStatement();
                session.lock.unlock();
            }
        }
    }

    /**
     * Wraps the JDBC object that a call has returned in a proxy. A result set is wrapped only if it can contact the
     * server again, so that reading an ordinary result set has no overhead.
     */
    private @Nullable Object wrap(Method method, Object @Nullable [] arguments, @Nullable Object result)
            throws SQLException {
        Class<?> type = method.getReturnType();
        if (result == null || !type.isInterface()) {
            return result;
        } else if (result instanceof Statement) {
            String text = arguments != null && first(arguments) instanceof String given ? given : "";
            return new JdbcCalls(session, result, this, text, type, PGStatement.class).proxy;
        }
        boolean live = result instanceof ResultSet rows && target instanceof Statement && canUseSession(rows);
        return live || type == DatabaseMetaData.class ? new JdbcCalls(session, result, this, "", type).proxy : result;
    }

    private static boolean canUseSession(ResultSet rows) throws SQLException {
        return rows.getFetchSize() > 0 || rows.getConcurrency() == ResultSet.CONCUR_UPDATABLE;
    }

    /**
     * Returns whether a call should succeed although the session has ended. This applies to the clean-up calls after a
     * transaction, where an error would hide the transaction's outcome. However, clearWarnings fails once the
     * application has been told that the session has ended, so that a pool discards the connection.
     */
    private boolean needsNoSession(Method method, TransactionState before) {
        boolean idle = before == TransactionState.IDLE;
        if (parent != null || session.end() == Session.End.CLOSED) {
            return false;
        }
        return switch (method.getName()) {
            case "rollback" -> {
                session.reported |= !idle && method.getParameterCount() == 0;
                yield method.getParameterCount() == 0;
            }
            case "commit" -> idle && !session.reported;
            case "clearWarnings", "getWarnings" -> !session.reported;
            default -> {
                boolean isSetter = method.getName().startsWith("set") && method.getReturnType() == void.class;
                boolean hidesNoOutcome = idle || session.reported;
                yield isSetter && hidesNoOutcome;
            }
        };
    }

    private boolean mayHaveCommitted(Method method, Object @Nullable [] arguments, TransactionState before) {

        if (session.standby) {
            return false;
        } else if (isStatement(method.getName())) {
            String text = arguments != null && first(arguments) instanceof String given ? given : sql;
            boolean commitsByItself = session.autoCommit && before == TransactionState.IDLE;
            return commitsByItself || MAY_COMMIT.matcher(text).find();
        }
        boolean commits = method.getName().equals("commit") || method.getName().equals("setAutoCommit");
        return commits && before == TransactionState.OPEN && !session.connection.hintReadOnly();
    }

    /**
     * Returns the exception that tells the application what became of its transaction when the session ended. If only
     * the session was terminated, as by pg_terminate_backend, the driver's error is returned unchanged.
     */
    private SQLException outcome(SQLException e, boolean wasClosed, boolean inDoubt) {
        Session.End end = session.end();
        boolean again = session.reported && wasClosed;
        session.reported = true;
        String state = String.valueOf(e.getSQLState());
        if (end == Session.End.DRAINED) {
            return new SessionClosedException("this connection was closed for a switchover or a restart"
                    + " while it had no transaction, and the call was not executed;"
                    + " open a new connection. To avoid this error,"
                    + " borrow connections through SwitchoverGate and return them soon");
        } else if (again) {
            return end == Session.End.CLOSED
                    ? e
                    : new SessionClosedException(
                            "this connection is closed because its session has ended; open a new connection");
        } else if (end == null && !wasClosed) {
            session.router.reportFailure();
        }
        boolean timedOut = e.getCause() instanceof SocketTimeoutException || SERVER_TIMEOUTS.contains(state);
        boolean foundLost = end == null && !timedOut && !session.router.hasSurvived(session);
        boolean lost = end == Session.End.LOST || foundLost;
        boolean connectionFailed = lost || state.startsWith("08");
        if (inDoubt && connectionFailed) {
            return new SQLNonTransientConnectionException(
                    "the connection to the server was lost during a commit;"
                            + " check whether the transaction was committed before you repeat it",
                    "08007",
                    e);
        }
        if (lost) {
            return new SQLTransactionRollbackException(
                    "the connection to the server was lost, and nothing was committed;"
                            + " repeat the transaction on a new connection",
                    "40001",
                    e);
        }
        return e;
    }
}
