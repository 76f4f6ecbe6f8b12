package org.pgregent.jdbc;

import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.sql.ClientInfoStatus;
import java.sql.Connection;
import java.sql.DatabaseMetaData;
import java.sql.SQLClientInfoException;
import java.sql.SQLException;
import java.sql.SQLNonTransientConnectionException;
import java.sql.SQLTransactionRollbackException;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;

/**
 * The connection that the application holds. It replaces its {@link Session} between two transactions, and never sends
 * a statement or a commit twice. Thread-safe.
 */
final class LogicalConnection {

    private static final Logger LOG = System.getLogger(LogicalConnection.class.getName());

    /** How long an unread result, or a parameter that cannot be set again, keeps its session during a drain. */
    private static final Duration GRACE = Duration.ofMillis(500);

    /** The effect of a call on the transaction. It decides how the loss of the server is reported. */
    enum Effect {
        /** Creates a statement. This is allowed in a lost transaction, because the statement may be a ROLLBACK. */
        PREPARATION,
        NONE,
        STATEMENT,
        COMMIT
    }

    /** The session was lost during a call that was no part of a transaction, so the call may be repeated. */
    private static final class LostWhileIdle extends SQLException {
        private static final long serialVersionUID = 1L;

        LostWhileIdle(String address, SQLException cause) {
            super("the connection to " + address + " was lost", "08006", cause);
        }
    }

    interface Work {
        @Nullable
        Object run(Session session) throws SQLException;
    }

    final Connection proxy = Call.proxy(Connection.class, this::handle);

    /** The statements that need the current session, although no transaction may be open. */
    final Set<LogicalStatement> busyStatements = ConcurrentHashMap.newKeySet();

    private final Router router;
    private final Duration maxWait;
    private final ReentrantLock lock = new ReentrantLock();
    private final SessionState state = new SessionState();

    /** The last call of each JDBC setter, except those that have a field below. */
    private final Map<String, Call> settings = new LinkedHashMap<>();

    private boolean autoCommit = true;
    private boolean readOnly;
    private int networkTimeout;

    /** Whether the transaction was lost and the application has not yet ended it. */
    private boolean aborted;

    /** Whether that transaction may have been committed by one of its statements. */
    private boolean inDoubt;

    /** Whether a commit has reported the lost transaction, so that repeating the commit must fail too. */
    private boolean commitFailed;

    /** The thread that last used the session. */
    private volatile @Nullable Thread lastThread;

    private volatile @Nullable Session session;
    private volatile boolean closed;

    private LogicalConnection(Router router, Duration maxWait) {
        this.router = router;
        this.maxWait = maxWait;
    }

    static Connection open(Router router, Duration loginTimeout, Duration maxWait) throws SQLException {
        LogicalConnection connection = new LogicalConnection(router, maxWait);
        connection.networkTimeout = router.connector.networkTimeoutMillis();
        connection.recordReadOnly(router.connector.readOnly());
        connection.acquire(Effect.NONE, loginTimeout);
        router.add(connection);
        return connection.proxy;
    }

    boolean isClosed() {
        return closed;
    }

    private @Nullable Object handle(Call call) throws SQLException {
        switch (call.name()) {
            case "isClosed" -> {
                return closed;
            }
            case "close", "abort" -> {
                close(call.name().equals("abort"));
                return null;
            }
            default -> lock.lock();
        }
        try {
            if (call.name().equals("isValid")) {
                return isValid((Integer) call.first());
            }
            requireOpen();
            return dispatch(call);
        } catch (SQLException e) {
            // This is the only exception type that setClientInfo may throw.
            throw call.name().equals("setClientInfo") && !(e instanceof SQLClientInfoException)
                    ? new SQLClientInfoException(e.getMessage(), e.getSQLState(), Map.<String, ClientInfoStatus>of(), e)
                    : e;
        } finally {
            lock.unlock();
        }
    }

    /** The calls with which pools and frameworks end a transaction and reset a connection never wait for a server. */
    private @Nullable Object dispatch(Call call) throws SQLException {
        return switch (call.name()) {
            case "getAutoCommit" -> autoCommit;
            case "isReadOnly" -> readOnly;
            case "getNetworkTimeout" -> networkTimeout;
            case "getWarnings", "clearWarnings" -> ifConnected(call);
            case "commit" -> commit(call);
            case "rollback" -> call.arguments().length == 0 ? rollback(call) : call(call);
            case "setAutoCommit" -> {
                if (!call.first().equals(autoCommit)) {
                    commit(call);
                    autoCommit = (Boolean) call.first();
                }
                yield null;
            }
            case "setReadOnly" -> {
                ifConnected(call);
                recordReadOnly((Boolean) call.first());
                yield null;
            }
            case "setNetworkTimeout" -> {
                ifConnected(call);
                networkTimeout = (Integer) call.arguments()[1];
                yield null;
            }
            case "setTransactionIsolation", "setHoldability", "setTypeMap" -> {
                ifConnected(call);
                settings.put(call.name(), call);
                yield null;
            }
            case "setSchema", "setClientInfo" ->
                run(Effect.NONE, Sql.NONE, current -> {
                    state.markStale();
                    return outsideTransaction(current, call);
                });
            case "getSchema" -> run(Effect.NONE, Sql.NONE, current -> outsideTransaction(current, call));
            case "createStatement", "prepareStatement", "prepareCall" -> LogicalStatement.create(this, call);
            case "getMetaData" -> Call.proxy(DatabaseMetaData.class, this::metaData);
            default -> call(call);
        };
    }

    /** A pool sets the schema after it has turned autocommit off. The transaction of that SET would block each drain. */
    private @Nullable Object outsideTransaction(Session current, Call call) throws SQLException {
        if (autoCommit || current.inTransaction()) {
            return call.on(current.connection);
        }
        current.connection.setAutoCommit(true);
        try {
            return call.on(current.connection);
        } finally {
            if (!current.isClosed()) {
                current.connection.setAutoCommit(false);
            }
        }
    }

    private @Nullable Object metaData(Call call) throws SQLException {
        return call.name().equals("getConnection")
                ? proxy
                : run(Effect.NONE, Sql.NONE, current -> call.on(current.connection.getMetaData()));
    }

    private @Nullable Object call(Call call) throws SQLException {
        return run(Effect.NONE, Sql.NONE, current -> call.on(current.connection));
    }

    private @Nullable Object ifConnected(Call call) throws SQLException {
        return ifConnected(liveSession(), call, Effect.NONE);
    }

    private @Nullable Object ifConnected(@Nullable Session current, Call call, Effect effect) throws SQLException {
        try {
            return current == null ? null : runOn(current, effect, Sql.NONE, same -> call.on(same.connection));
        } catch (LostWhileIdle e) {
            LOG.log(Level.DEBUG, "{0} needs no session: {1}", call.name(), e.getMessage());
            return null;
        }
    }

    private @Nullable Object commit(Call call) throws SQLException {
        Session current = liveSession();
        // A pool calls setAutoCommit after a failed commit, and that must succeed.
        boolean repeated =
                commitFailed && call.name().equals("commit") && (current == null || !current.inTransaction());
        commitFailed = aborted || repeated;
        if (commitFailed) {
            aborted = false;
            throw outcome(null);
        }
        return ifConnected(current, call, Effect.COMMIT);
    }

    private @Nullable Object rollback(Call call) throws SQLException {
        try {
            ifConnected(call);
        } catch (SQLTransactionRollbackException e) {
            LOG.log(Level.DEBUG, "The connection was lost during a rollback, which has the same effect", e);
        }
        commitFailed = false;
        aborted = false;
        return null;
    }

    /** Runs a call on a usable session. Before a new transaction, this may wait for a server. */
    @Nullable
    Object run(Effect effect, Sql sql, Work work) throws SQLException {
        lock.lock();
        try {
            requireOpen();
            liveSession();
            aborted &= !sql.isRollback();
            try {
                return runOn(acquire(effect, maxWait), effect, sql, work);
            } catch (LostWhileIdle e) {
                LOG.log(Level.DEBUG, "Repeating a call on a new session: {0}", e.getMessage());
                return runOn(acquire(effect, maxWait), effect, sql, work);
            }
        } finally {
            lock.unlock();
        }
    }

    /** Runs a call on the given session, and translates the loss of that session into the transaction's outcome. */
    @Nullable
    Object runOn(Session current, Effect effect, Sql sql, Work work) throws SQLException {
        lock.lock();
        boolean wasOpen = current.inTransaction();
        try {
            lastThread = Thread.currentThread();
            if (effect == Effect.STATEMENT) {
                commitFailed = false;
                state.before(sql);
            }
            return work.run(current);
        } catch (SQLException e) {
            boolean lost = current.isClosed() || String.valueOf(e.getSQLState()).startsWith("57P0");
            if (!lost || !current.equals(session)) {
                throw e;
            }
            discard(current, e);
            if (effect != Effect.STATEMENT && !wasOpen && !current.inTransaction()) {
                throw new LostWhileIdle(current.address, e);
            }
            aborted = effect != Effect.COMMIT && (wasOpen || !autoCommit);
            commitFailed = effect == Effect.COMMIT;
            boolean mayHaveCommitted = effect == Effect.COMMIT
                    || effect == Effect.STATEMENT && (sql.mayCommit() || autoCommit && !wasOpen);
            inDoubt = mayHaveCommitted && !router.standbys;
            throw outcome(e);
        } finally {
            try {
                // The state is read now, because that is impossible once the server is lost.
                if (state.isStale() && current.equals(session) && !current.isClosed() && !current.inTransaction()) {
                    readState(current);
                }
            } finally {
                lock.unlock();
            }
        }
    }

    private SQLException outcome(@Nullable SQLException cause) {
        if (inDoubt) {
            return new SQLNonTransientConnectionException(
                    "the connection to the server was lost during a commit; check whether the transaction was committed before you repeat it",
                    "08007",
                    cause);
        }
        return new SQLTransactionRollbackException(
                "the transaction was rolled back because the connection to its server was lost; roll back and repeat it",
                "40001",
                cause);
    }

    private void requireOpen() throws SQLException {
        if (closed) {
            throw new SQLNonTransientConnectionException("this connection has been closed", "08003");
        }
    }

    /** Returns the session unless it has been closed, in which case its open transaction is recorded as lost. */
    private @Nullable Session liveSession() {
        Session current = session;
        if (current != null && current.isClosed()) {
            if (current.inTransaction()) {
                aborted = true;
                inDoubt = false;
            }
            session = null;
        }
        return session;
    }

    private void discard(Session current, SQLException cause) {
        LOG.log(Level.DEBUG, "The connection to " + current.address + " was lost", cause);
        current.abort();
        session = null;
        router.reportFailure();
    }

    /** Returns the session of the open transaction, or else a session on which a new transaction may begin. */
    private Session acquire(Effect effect, Duration timeout) throws SQLException {
        long deadline = System.nanoTime() + timeout.toNanos();
        SQLException failure = null;
        while (true) {
            requireOpen();
            Session current = liveSession();
            if (aborted && effect != Effect.PREPARATION) {
                throw outcome(null);
            } else if (current != null && (current.inTransaction() || isReady(current))) {
                return current;
            } else if (liveSession() == null && !state.obstacles().isEmpty()) {
                close(true);
                throw new SQLNonTransientConnectionException(
                        "the session has ended, and its state cannot be restored (" + state.obstacles()
                                + "); open a new connection",
                        "08003");
            }
            String address = router.await(deadline, failure, router.drainAwaitsCurrentThread());
            try {
                // A session that was kept for its state may have been lost during the wait.
                if (liveSession() == null && state.obstacles().isEmpty()) {
                    connect(address);
                }
            } catch (SQLException e) {
                if (Connector.isRejection(e)) {
                    throw e;
                }
                failure = e;
            }
        }
    }

    /** Prepares an idle session for a transaction. If that is impossible, the session is released. */
    private boolean isReady(Session current) {
        try {
            if (!mustRelease(current)) {
                int failures = router.failures();
                boolean suspect = current.kept || current.checkedAt != failures;
                if (suspect && !current.connection.isValid(router.connector.timeoutSeconds())) {
                    current.abort();
                    return false;
                }
                current.checkedAt = failures;
                current.kept = false;
                current.lock(router.announcesDrains() && !state.listens());
            }
        } catch (SQLException e) {
            discard(current, e);
            return false;
        }
        // A drain may have begun before the lock was taken, in which case the leader may not wait for this session.
        if (mustRelease(current)) {
            release(current);
            return false;
        }
        return true;
    }

    private boolean mustRelease(Session current) {
        return router.mustLeave(current.address)
                || router.draining()
                        && (busyStatements.isEmpty() || !current.locked || router.drainingFor(GRACE))
                        && !router.drainAwaitsCurrentThread();
    }

    /** Returns whether the current thread has an open transaction here that holds the drain lock. */
    boolean delaysDrainInCurrentThread() {
        if (!Thread.currentThread().equals(lastThread)) {
            return false;
        }
        Session current = session;
        return current != null && current.locked && !current.isClosed() && current.inTransaction();
    }

    /** Saves the state of an idle session and closes it. One that cannot move is kept, in case the drain is abandoned. */
    private void release(Session current) {
        if (router.isLost(current.address)) {
            current.abort();
            return;
        }
        readState(current);
        try {
            if (state.obstacles().isEmpty() || router.mustLeave(current.address)) {
                Session.close(current.connection);
            } else if (!current.isClosed()) {
                current.lock(false);
                current.kept = true;
            }
        } catch (SQLException e) {
            discard(current, e);
        }
    }

    private void recordReadOnly(boolean value) {
        readOnly = value;
        if (value && router.connector.setsReadOnlyParameter()) {
            state.ignore("default_transaction_read_only");
        }
    }

    private void readState(Session current) {
        try {
            current.locked = state.read(current.connection);
            // The state now includes the isolation level, which SQL may have changed since the JDBC call.
            settings.remove("setTransactionIsolation");
            if (state.listens()) {
                // The application may block in getNotifications, which would keep the lock from being released.
                current.lock(false);
            }
        } catch (SQLException e) {
            discard(current, e);
        }
    }

    private void connect(String address) throws SQLException {
        Session next = new Session(address, router.connector.open(address, false), router.failures());
        session = next;
        try {
            if (next.isStandby() != router.standbys) {
                throw new SQLException(address + " has changed its role", "08001");
            }
            state.restore(next.connection);
            for (Call setter : settings.values()) {
                setter.on(next.connection);
            }
            next.connection.setReadOnly(readOnly);
            next.connection.setAutoCommit(autoCommit);
            next.lock(router.announcesDrains() && !router.draining());
            next.connection.setNetworkTimeout(Runnable::run, networkTimeout);
            requireOpen();
        } catch (SQLException | RuntimeException e) {
            next.abort();
            throw e;
        }
    }

    /** A connection without a session is valid if its next transaction can be expected to succeed. */
    private boolean isValid(int seconds) throws SQLException {
        Session current = liveSession();
        if (closed || aborted) {
            return false;
        } else if (current != null) {
            if (current.connection.isValid(seconds)) {
                return true;
            }
            current.abort();
            liveSession();
        }
        return !aborted && state.obstacles().isEmpty() && (router.draining() || router.hasServer());
    }

    /** Aborts or releases the session if necessary. Does not block: work that needs the server runs on the executor. */
    void maintain(Executor executor) {
        Session current = session;
        if (current == null || current.isClosed()) {
            return;
        }
        if (router.isLost(current.address) || router.hasRestarted(current)) {
            executor.execute(current::abort);
        } else if (!lock.isLocked() && needsMaintenance(current)) {
            executor.execute(() -> {
                if (lock.tryLock()) {
                    try {
                        maintainIdle(current);
                    } finally {
                        lock.unlock();
                    }
                }
            });
        }
    }

    private boolean needsMaintenance(Session current) {
        boolean leaves = router.standbys ? busyStatements.isEmpty() : !current.kept;
        return leaves && mustRelease(current) || current.locked && !router.announcesDrains();
    }

    private void maintainIdle(Session current) {
        if (current.isClosed() || current.inTransaction()) {
            return;
        }
        try {
            if (mustRelease(current)) {
                release(current);
            } else if (!router.announcesDrains()) {
                current.lock(false);
            }
        } catch (SQLException e) {
            discard(current, e);
        }
    }

    void abortSocket() {
        Session current = session;
        if (current != null) {
            current.abort();
        }
    }

    private void close(boolean abort) {
        closed = true;
        router.remove(this);
        Session current = session;
        if (abort || lock.isLocked()) {
            abortSocket();
        } else if (current != null) {
            Session.close(current.connection);
        }
    }
}
