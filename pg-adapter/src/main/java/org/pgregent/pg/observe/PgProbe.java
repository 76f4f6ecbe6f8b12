package org.pgregent.pg.observe;

import java.net.ConnectException;
import java.net.SocketTimeoutException;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import org.pgregent.pg.config.Connections;
import org.pgregent.pg.config.Gucs;
import org.pgregent.pg.process.Deadline;
import org.pgregent.pg.process.PgVersions;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Queries the running server over one persistent connection. The queries run on a thread of their own, so that a caller can stop
 * waiting without closing the connection: a new one may be impossible to get. Safe for use by many threads.
 */
public final class PgProbe implements AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(PgProbe.class);

    /** The server cancels a query after this time. If it does not even do that, the connection is closed after twice as long. */
    private static final Duration STATEMENT_TIMEOUT = Duration.ofSeconds(30);

    /** How a connection attempt or a query ended. */
    public enum Outcome {
        ANSWERED,
        /** Nothing listens there yet, or the server reports that it is starting or stopping. */
        NOT_OPEN,
        /** The user or the password is wrong, or pg_hba.conf does not admit them. */
        REFUSED,
        /** Another error that does not affect the server's clients, such as a lack of free connections. */
        ERROR,
        /** The server did not respond in time, or reported that its storage has failed. */
        FAILED
    }

    /**
     * @param row after {@code REFUSED} and {@code ERROR}, the little that a replication connection reports, if one is possible
     * @param trouble for the operator, unless the query was answered
     */
    public record Answer(Outcome outcome, Optional<ProbeRow> row, Optional<String> trouble) {

        private static Answer without(Outcome outcome, String trouble) {
            return new Answer(outcome, Optional.empty(), Optional.of(trouble));
        }

        boolean isRejection() {
            return outcome == Outcome.REFUSED || outcome == Outcome.ERROR;
        }
    }

    private final Connections connections;
    private final ThreadPoolExecutor worker =
            new ThreadPoolExecutor(0, 1, 10, TimeUnit.MINUTES, new LinkedBlockingQueue<>(), task -> {
                Thread thread = new Thread(task, "postgres-probe");
                thread.setDaemon(true);
                return thread;
            });
    private final AtomicReference<Connection> connection = new AtomicReference<>();
    private volatile boolean wayChanged;

    // Only the worker uses these.
    private String connectedTo = "";
    private Outcome last = Outcome.ANSWERED;

    public PgProbe(Connections connections) {
        this.connections = connections;
    }

    /** The heartbeat connection, if it is open. The driver runs one statement at a time, so other threads may use it for short ones. */
    public Optional<Connection> connection() {
        return Optional.ofNullable(connection.get()).filter(PgProbe::isOpen);
    }

    /** The credentials or the address have changed, so the next query tries a new connection. */
    public void wayChanged() {
        wayChanged = true;
    }

    /** @param postmasterId a connection to any other postmaster is closed */
    public Answer look(String postmasterId, int major, Deadline deadline) {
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
            // A query that has not begun yet is dropped.
            answer.cancel(false);
        }
    }

    private Answer probe(String postmasterId, int major) {
        if (!connectedTo.equals(postmasterId)) {
            close();
            connectedTo = postmasterId;
            last = Outcome.ANSWERED;
        }
        if (wayChanged && connection.get() != null) {
            wayChanged = false;
            reconnect();
        }
        Answer answer = query(major);
        if (answer.isRejection() && answer.outcome() != last) {
            LOG.warn("{}. PostgreSQL is left running.", answer.trouble().orElseThrow());
        }
        last = answer.outcome();
        return answer.isRejection() ? new Answer(last, overReplicationConnection(), answer.trouble()) : answer;
    }

    /** If the new credentials are rejected, the present connection stays in use. */
    private void reconnect() {
        try {
            Connection next = connect();
            close();
            connection.set(next);
        } catch (SQLException e) {
            LOG.warn(
                    "The changed connection settings do not work yet: {}",
                    failed(e).trouble().orElse(""));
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
                // This is logged only on success, because the attempt is repeated while PostgreSQL starts.
                LOG.info("establishing a new patroni heartbeat connection to postgres");
                PgVersions.warning(major).ifPresent(LOG::warn);
            }
            try (PreparedStatement statement = open.prepareStatement(ProbeRow.sql(major))) {
                statement.setArray(
                        1, open.createArrayOf("text", Gucs.onCommandLine().toArray()));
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
                // This error does not come from the server, so it must not count as a sign of life.
                return Answer.without(Outcome.FAILED, "the agent closed its connection during the status query");
            }
            // An administrator may have terminated the session. A new connection shows the state of the server.
            return kept != null && !isTimeout(e) ? query(major) : failed(e);
        }
    }

    private static boolean isOpen(Connection connection) {
        try {
            return connection != null && !connection.isClosed();
        } catch (SQLException e) {
            LOG.debug("The heartbeat connection counts as closed", e);
            return false;
        }
    }

    /** WAL senders have their own user and their own connection slots, and need no database. */
    private Optional<ProbeRow> overReplicationConnection() {
        try (Connection replication = connections.localReplication(Deadline.in(STATEMENT_TIMEOUT));
                Statement statement = replication.createStatement()) {
            return Optional.of(ProbeRow.readOverReplicationConnection(statement));
        } catch (SQLException e) {
            LOG.debug("A replication connection is not possible either", e);
            return Optional.empty();
        }
    }

    private Answer failed(SQLException e) {
        String state = Objects.toString(e.getSQLState(), "");
        String why = Connections.oneLine(e);
        if (state.equals("57P03") || state.equals("08001") && e.getCause() instanceof ConnectException) {
            return Answer.without(Outcome.NOT_OPEN, why);
        }
        if (state.startsWith("28")) {
            return Answer.without(
                    Outcome.REFUSED,
                    "Authentication as \"%s\" failed on %s; check postgresql.authentication.superuser and pg_hba.conf: %s"
                            .formatted(connections.users().superuser().username(), connections.here(), why));
        }
        // On a dead disk, hanging sessions use up all connections. So that error is no sign of life after a timeout.
        boolean hangs = isTimeout(e) || state.equals("53300") && last == Outcome.FAILED;
        boolean badStorage = state.equals("58030") || state.equals("53100") || state.startsWith("XX");
        return Answer.without(
                hangs || badStorage ? Outcome.FAILED : Outcome.ERROR,
                "The agent cannot query PostgreSQL on " + connections.here() + ": " + why);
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

    /** Also ends the thread. */
    public void shutDown() {
        worker.setKeepAliveTime(1, TimeUnit.MILLISECONDS);
        close();
    }
}
