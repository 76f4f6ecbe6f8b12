package org.pgregent.jdbc;

import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;
import org.postgresql.core.BaseConnection;
import org.postgresql.core.TransactionState;

/**
 * One connection to one server, for its whole life. This class decides when the session must end; {@link JdbcCalls}
 * reports that to the application. Thread-safe.
 */
final class Session {

    /** The key of the advisory lock that a session holds to make the leader wait for it in a drain. */
    private static final String DRAIN_LOCK = "1919248229, 1";

    private static final Logger LOG = System.getLogger(Session.class.getName());

    /**
     * How long background maintenance leaves a session alone after a statement. The application may still read the
     * generated keys, for which the driver needs an open session.
     */
    private static final long QUIET_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    /** The reason why this library or the application has closed a session. */
    enum End {
        CLOSED,
        DRAINED,
        LOST
    }

    /** One use of a pooled connection, from {@link SwitchoverGate#getConnection} until it is returned to the pool. */
    static final class Loan {
        private final Thread thread = Thread.currentThread();
        private final long startNanos = System.nanoTime();
        volatile boolean returning;
    }

    final Router router;
    final String address;
    final BaseConnection connection;
    final boolean standby;

    /** When the postmaster started, in seconds since 1970. */
    final double serverStart;

    /** Held during each call that can use the socket, so that a drain closes the session only between two calls. */
    final ReentrantLock lock = new ReentrantLock();

    /** Whether the application has received an error about the end of the session. */
    volatile boolean reported;

    /** Whether the application uses objects of the PostgreSQL driver, whose calls do not take {@link #lock}. */
    volatile boolean unwrapped;

    /** When the running statement times out or was canceled, by {@link System#nanoTime}. */
    volatile @Nullable Long statementDeadline;

    /** A copy of the autocommit setting, because the driver does not report it once the session is closed. */
    volatile boolean autoCommit = true;

    /**
     * A copy of the driver's transaction state. Asking an older driver could block, because it takes a lock that is
     * also held by any call that is waiting for a frozen server.
     */
    private volatile TransactionState transaction = TransactionState.IDLE;

    private volatile @Nullable Long quietAt;
    private final Connector.Link link;
    private final AtomicReference<@Nullable Loan> loan = new AtomicReference<>();
    private final AtomicReference<@Nullable End> end = new AtomicReference<>();
    private volatile boolean holdsDrainLock;

    /** The value of {@link Router#failures} when the session was last known to work. */
    private int checkedAt;

    Session(Router router, String address) throws SQLException {
        this.router = router;
        this.address = address;
        checkedAt = router.failures();
        link = router.connector.open(address, false);
        connection = link.connection();
        // A session on a standby stays read-only after a promotion, so that no commit on it is ever in doubt.
        try (ResultSet row = connection.execSQLQuery("""
                select standby, extract(epoch from pg_catalog.pg_postmaster_start_time()),
                       case when standby then pg_catalog.set_config('default_transaction_read_only', 'on', false) end
                from pg_catalog.pg_is_in_recovery() standby
                """)) {
            row.next();
            standby = row.getBoolean(1);
            serverStart = row.getDouble(2);
            updateDrainLock();
            connection.setNetworkTimeout(Runnable::run, router.connector.networkTimeoutMillis());
        } catch (SQLException | RuntimeException e) {
            link.abort();
            throw e;
        }
    }

    boolean isClosed() {
        return connection.getQueryExecutor().isClosed();
    }

    @Nullable
    End end() {
        return end.get();
    }

    /** Returns whether the server last reported an open transaction. The result is kept after the session is closed. */
    boolean inTransaction() {
        return transaction != TransactionState.IDLE;
    }

    /**
     * Returns the state of the transaction. If this thread holds {@link #lock}, the state is read from the driver.
     * Other threads get the last known state.
     */
    TransactionState readTransactionState() {
        if (lock.isHeldByCurrentThread()) {
            transaction = connection.getTransactionState();
        }
        return transaction;
    }

    void endStatement() {
        statementDeadline = null;
        quietAt = System.nanoTime() + QUIET_NANOS;
    }

    /** Returns whether a pool is initializing the session, or resetting it after the application has returned it. */
    boolean isBeingPrepared() {
        Loan current = loan.get();
        return current == null ? quietAt == null : current.returning;
    }

    /**
     * Marks the session as borrowed by this thread. Returns null if it is closed, or must not begin a transaction now.
     */
    @Nullable
    Loan lend() throws InterruptedException, SQLException {
        lock.lockInterruptibly();
        try {
            int failures = router.failures();
            if (router.mustLeave(this)) {
                close(End.CLOSED);
            } else if (checkedAt != failures && !isClosed() && !connection.isValid(router.connector.timeoutSeconds())) {
                abort(End.LOST);
            }
            checkedAt = failures;
            if (isClosed() || mustWaitForDrain()) {
                return null;
            }
            Loan next = new Loan();
            loan.set(next);
            return next;
        } finally {
            lock.unlock();
        }
    }

    /**
     * Returns whether this thread must wait for the end of a drain. A thread that has already borrowed a connection
     * must not wait, because the drain is waiting for that thread.
     */
    private boolean mustWaitForDrain() {
        return isDraining() && !router.cluster.anySession(Session::isLentToCurrentThread);
    }

    /** Records that the connection was returned. If the pool has already lent it again, the newer loan is kept. */
    void takeBack(Loan returned) {
        quietAt = System.nanoTime();
        loan.compareAndSet(returned, null);
    }

    boolean isLent() {
        return loan.get() != null && !standby && !isClosed();
    }

    private boolean isLentToCurrentThread() {
        Loan current = loan.get();
        return current != null && isLent() && current.thread.equals(Thread.currentThread());
    }

    boolean isDraining() {
        return !standby && router.cluster.topology().draining();
    }

    /**
     * Returns whether the session must be closed now for a drain. A session in the pool stays open while any other is
     * borrowed, because the borrower may need it, or the drain may fail. A borrowed session without a transaction is
     * closed after half the drain's timeout. With autocommit off, it normally stays open, because a transaction is
     * about to begin.
     */
    private boolean mustDrain() {
        if (!isDraining() || inTransaction() || isClosed()) {
            return false;
        }
        Loan current = loan.get();
        if (current == null) {
            return !router.cluster.anySession(Session::isLent);
        }
        boolean mayCloseWhileLent = autoCommit || unwrapped;
        return mayCloseWhileLent
                && router.cluster.topology().hasDrainedForHalfItsTime(current.startNanos, System.nanoTime());
    }

    /** Called with the lock before each statement, so that no transaction begins on a session that must close. */
    void closeIfDrained() {
        if (mustDrain()) {
            close(End.DRAINED);
        }
    }

    /** Ends the session if necessary. Does not block: work that needs the server runs on the executor. */
    void maintain(Executor executor) {
        Long deadline = statementDeadline;
        if (isClosed()) {
            router.remove(this);
        } else if (router.isLost(this) || isOverdueOnDownServer(deadline)) {
            executor.execute(() -> abort(End.LOST));
        } else if (!lock.isLocked() && isQuiet() && needsIdleMaintenance()) {
            executor.execute(this::maintainIdle);
        }
    }

    private boolean isOverdueOnDownServer(@Nullable Long deadline) {
        return deadline != null && System.nanoTime() - deadline > 0 && router.isDown(address);
    }

    private boolean needsIdleMaintenance() {
        return mustDrain() || needsDrainLockUpdate();
    }

    private boolean isQuiet() {
        Long at = quietAt;
        return at == null || System.nanoTime() - at >= 0;
    }

    private boolean needsDrainLockUpdate() {
        return holdsDrainLock != wantsDrainLock() && !unwrapped && !inTransaction();
    }

    private void maintainIdle() {
        if (!lock.tryLock()) {
            return;
        }
        try {
            if (mustDrain() && isQuiet() && !(unwrapped && router.isBusy(this))) {
                closeIfDrained();
            } else if (needsDrainLockUpdate() && !isClosed()) {
                int applicationsTimeout = connection.getNetworkTimeout();
                connection.setNetworkTimeout(Runnable::run, router.connector.timeoutSeconds() * 1000);
                updateDrainLock();
                connection.setNetworkTimeout(Runnable::run, applicationsTimeout);
            }
        } catch (SQLException e) {
            LOG.log(Level.DEBUG, "The idle connection to " + address + " was lost", e);
            abort(End.LOST);
        } finally {
            lock.unlock();
        }
    }

    /**
     * Returns whether the session should hold the advisory lock that makes the leader wait in a drain. It should only
     * if it is on the primary, and an agent's event stream would notify this client of the drain.
     */
    private boolean wantsDrainLock() {
        return !standby && router.cluster.topology().pushed();
    }

    private void updateDrainLock() throws SQLException {
        if (holdsDrainLock != wantsDrainLock()) {
            // Only try the lock, without waiting. Any database user could hold it exclusively, and would otherwise
            // block all new connections.
            String function = holdsDrainLock ? "pg_advisory_unlock_shared" : "pg_try_advisory_lock_shared";
            try (ResultSet row = connection.execSQLQuery("select pg_catalog." + function + "(" + DRAIN_LOCK + ")")) {
                holdsDrainLock = !holdsDrainLock && row.next() && row.getBoolean(1);
            }
        }
    }

    void close(End why) {
        end.compareAndSet(null, why);
        router.remove(this);
        link.close();
    }

    /** Closes the socket, which fails any call in progress. */
    void abort(End why) {
        end.compareAndSet(null, why);
        router.remove(this);
        link.abort();
    }
}
