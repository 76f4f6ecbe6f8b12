package org.pgregent.pg.observe;

import java.net.ConnectException;
import java.net.SocketTimeoutException;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.pgregent.host.Deadline;
import org.pgregent.pg.process.PgVersions;
import org.pgregent.pg.sql.Connections;
import org.postgresql.PGStatement;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Queries the running server over one persistent connection. The queries run on a separate thread, so that a caller can
 * stop waiting without closing the connection, which may be impossible to reopen. Thread-safe.
 */
public final class PgProbe implements AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(PgProbe.class);

    /** The status query's timeout. If the server does not respond at all, the connection closes after twice as long. */
    private static final Duration STATEMENT_TIMEOUT = Duration.ofSeconds(30);

    private static final Map<Integer, String> QUERIES = new ConcurrentHashMap<>();

    public enum Outcome {
        ANSWERED,
        /** Nothing listens on the address yet, or the server reports that it is starting or stopping. */
        NOT_OPEN,
        /** The server rejected the agent's login: the user or password is wrong, or pg_hba.conf does not admit it. */
        REFUSED,
        /** The query failed, but connected clients are unaffected. An example is the error "too many connections". */
        ERROR,
        /** The server did not respond in time, or reported that its storage has failed. */
        FAILED
    }

    /**
     * @param row the query result; after {@code REFUSED} or {@code ERROR}, the partial status from a replication
     *     connection, if any
     * @param error the error message for the operator; empty if the query succeeded
     */
    public record Answer(Outcome outcome, Optional<ProbeRow> row, Optional<String> error) {

        private static Answer without(Outcome outcome, String message) {
            return new Answer(outcome, Optional.empty(), Optional.of(message));
        }

        boolean isRejection() {
            return outcome == Outcome.REFUSED || outcome == Outcome.ERROR;
        }
    }

    private final Connections connections;
    private final BooleanSupplier portOpened;
    private final ThreadPoolExecutor worker =
            new ThreadPoolExecutor(0, 1, 10, TimeUnit.MINUTES, new LinkedBlockingQueue<>(), task -> {
                Thread thread = new Thread(task, "postgres-probe");
                thread.setDaemon(true);
                return thread;
            });
    private final AtomicReference<Connection> connection = new AtomicReference<>();
    private volatile boolean settingsChanged;

    // Only the worker thread accesses these fields.
    private String connectedTo = "";
    private Outcome last = Outcome.ANSWERED;

    public PgProbe(Connections connections, BooleanSupplier portOpened) {
        this.connections = connections;
        this.portOpened = portOpened;
    }

    /** Returns the open heartbeat connection. Other threads may run short statements on it; pgjdbc serializes them. */
    public Optional<Connection> connection() {
        return Optional.ofNullable(connection.get()).filter(PgProbe::isOpen);
    }

    /** The credentials or the address have changed, so the next query tries a new connection. */
    public void settingsChanged() {
        settingsChanged = true;
    }

    public Answer queryStatus(String postmasterId, int major, Deadline deadline) {
        int millis = deadline.leftMillis();
        Future<Answer> answer = worker.submit(() -> probe(postmasterId, major));
        try {
            return answer.get(millis, TimeUnit.MILLISECONDS);
        } catch (TimeoutException e) {
            return Answer.without(Outcome.FAILED, "PostgreSQL did not answer within " + millis + " ms");
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return Answer.without(Outcome.FAILED, "interrupted while waiting for PostgreSQL");
        } catch (ExecutionException e) {
            throw new IllegalStateException("the status query failed unexpectedly", e.getCause());
        } finally {
            // Cancel the status query if it is still queued; a running one is left to finish.
            answer.cancel(false);
        }
    }

    private Answer probe(String postmasterId, int major) {
        if (!connectedTo.equals(postmasterId)) {
            close();
            connectedTo = postmasterId;
            last = Outcome.ANSWERED;
        }
        if (settingsChanged && connection.get() != null) {
            settingsChanged = false;
            reconnect();
        }
        Answer answer = query(major);
        if (answer.isRejection() && answer.outcome() != last) {
            if (!portOpened.getAsBoolean()) {
                // Another server has the port. The start will fail and report that.
                return answer;
            }
            LOG.warn(
                    "The status query failed, but PostgreSQL is left running. {}",
                    answer.error().orElseThrow());
        }
        last = answer.outcome();
        return answer.isRejection() ? new Answer(last, overReplicationConnection(), answer.error()) : answer;
    }

    /** Reconnects with the changed settings. If that fails, the current connection stays in use. */
    private void reconnect() {
        try {
            Connection next = connect();
            close();
            connection.set(next);
        } catch (SQLException e) {
            LOG.warn(
                    "Cannot connect to PostgreSQL with the changed settings; keeping the old connection: {}",
                    failed(e).error().orElse(""));
        }
    }

    private Connection connect() throws SQLException {
        Connection opened = connections.local("Patroni heartbeat", Deadline.in(STATEMENT_TIMEOUT));
        Connections.limit(opened, Deadline.in(STATEMENT_TIMEOUT.multipliedBy(2)));
        return opened;
    }

    private Answer query(int major) {
        Connection kept = connection.get();
        Connection open = kept;
        try {
            if (open == null) {
                open = connect();
                connection.set(open);
                // Log Patroni's message only after connecting, or every failed attempt during startup would repeat it.
                LOG.info("establishing a new patroni heartbeat connection to postgres");
                PgVersions.warning(major).ifPresent(LOG::warn);
            }
            try (PreparedStatement statement = open.prepareStatement(QUERIES.computeIfAbsent(major, ProbeRow::sql))) {
                // Planning this query takes longer than executing it, so let the server keep the plan from the start.
                statement.unwrap(PGStatement.class).setPrepareThreshold(1);
                try (ResultSet rows = statement.executeQuery()) {
                    rows.next();
                    return new Answer(Outcome.ANSWERED, Optional.of(ProbeRow.read(rows)), Optional.empty());
                }
            }
        } catch (SQLException e) {
            if (isOpen(open)) {
                return failed(e);
            }
            if (!connection.compareAndSet(open, null)) {
                // Another agent thread closed the connection. That does not show that the server is alive, so report
                // FAILED.
                return Answer.without(Outcome.FAILED, "the agent closed its connection during the status query");
            }
            // The connection broke, perhaps because an administrator terminated the session, so retry on a new one.
            return kept != null && !isTimeout(e) ? query(major) : failed(e);
        }
    }

    private static boolean isOpen(Connection connection) {
        try {
            return connection != null && !connection.isClosed();
        } catch (SQLException e) {
            LOG.debug("Cannot check the heartbeat connection; treating it as closed", e);
            return false;
        }
    }

    /** Reads a partial status over a replication connection, which may work when the superuser's login fails. */
    private Optional<ProbeRow> overReplicationConnection() {
        try (Connection replication = connections.localReplication(Deadline.in(STATEMENT_TIMEOUT));
                Statement statement = replication.createStatement()) {
            return Optional.of(ProbeRow.readOverReplicationConnection(statement));
        } catch (SQLException e) {
            LOG.debug("Reading the status over a replication connection also failed", e);
            return Optional.empty();
        }
    }

    private Answer failed(SQLException e) {
        String state = Objects.toString(e.getSQLState(), "");
        String why = Connections.oneLine(e);
        boolean connectionRefused = state.equals("08001") && e.getCause() instanceof ConnectException;
        if (state.equals("57P03") || connectionRefused) {
            return Answer.without(Outcome.NOT_OPEN, why);
        }
        if (state.startsWith("28")) {
            return Answer.without(
                    Outcome.REFUSED,
                    ("Authentication as \"%s\" failed on %s;"
                                    + " check postgresql.authentication.superuser and pg_hba.conf: %s")
                            .formatted(connections.users().superuser().username(), connections.localAddress(), why));
        }
        // If the disk hangs, blocked sessions use up all connections. So too_many_connections (53300) counts as a hang
        // if the previous query timed out.
        boolean connectionsExhaustedByHang = state.equals("53300") && last == Outcome.FAILED;
        boolean hangs = isTimeout(e) || connectionsExhaustedByHang;
        boolean badStorage = state.equals("58030") || state.equals("53100") || state.startsWith("XX");
        return Answer.without(
                hangs || badStorage ? Outcome.FAILED : Outcome.ERROR,
                "The agent cannot query PostgreSQL on " + connections.localAddress() + ": " + why);
    }

    private static boolean isTimeout(SQLException e) {
        return "57014".equals(e.getSQLState())
                || Stream.<Throwable>iterate(e, Objects::nonNull, Throwable::getCause)
                        .anyMatch(SocketTimeoutException.class::isInstance);
    }

    /** Closes the connection, even during a query. The next query opens a new one. */
    @Override
    public void close() {
        Connection open = connection.getAndSet(null);
        try {
            if (open != null) {
                open.abort(Runnable::run);
            }
        } catch (SQLException e) {
            LOG.debug("Closing the heartbeat connection failed", e);
        }
    }

    public void shutDown() {
        worker.setKeepAliveTime(1, TimeUnit.MILLISECONDS);
        close();
    }
}
