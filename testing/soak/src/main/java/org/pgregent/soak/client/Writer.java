package org.pgregent.soak.client;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.function.Consumer;
import org.pgregent.soak.check.Commit;
import org.pgregent.soak.check.Ledger;

/** A client that inserts rows on its own thread, reconnects after every error, and records the server's role. */
public final class Writer {

    public static final Duration INSERT_INTERVAL = Duration.ofMillis(100);
    private static final Duration RETRY_INTERVAL = Duration.ofMillis(500);

    private static final String INSERT = """
            INSERT INTO ledger VALUES (?)
            RETURNING host(inet_server_addr()), pg_postmaster_start_time(),
                      current_setting('server_version_num')::int / 10000, (TABLE marker)""";

    public enum Role {
        PRIMARY,
        STANDBY,
        UNAVAILABLE
    }

    interface Connector {
        Connection connect() throws SQLException;
    }

    private final String name;
    private final Connector connector;
    private final Ledger ledger;
    private final Consumer<String> log;
    private final NavigableMap<Instant, Role> roles =
            new ConcurrentSkipListMap<>(Map.of(Instant.now(), Role.UNAVAILABLE));
    private volatile boolean stopped;
    private String lastError = "";

    Writer(String name, Connector connector, Ledger ledger, Consumer<String> log) {
        this.name = name;
        this.connector = connector;
        this.ledger = ledger;
        this.log = log;
    }

    Writer start() {
        Thread thread = new Thread(this::run, "writer " + name);
        thread.setDaemon(true);
        thread.start();
        return this;
    }

    void stop() {
        stopped = true;
    }

    /** Returns each role that the server has had, by the time at which it began. */
    public NavigableMap<Instant, Role> roles() {
        return new TreeMap<>(roles);
    }

    private void run() {
        try {
            while (!stopped) {
                useOneConnection();
                Thread.sleep(RETRY_INTERVAL.toMillis());
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private void useOneConnection() throws InterruptedException {
        Optional<Instant> lastAnswer = Optional.empty();
        try (Connection connection = connector.connect();
                PreparedStatement insert = connection.prepareStatement(INSERT)) {
            while (!stopped && isStandby(connection)) {
                lastAnswer = Optional.of(note(Role.STANDBY));
                Thread.sleep(RETRY_INTERVAL.toMillis());
            }
            while (!stopped) {
                insert(insert);
                lastAnswer = Optional.of(note(Role.PRIMARY));
                Thread.sleep(INSERT_INTERVAL.toMillis());
            }
        } catch (SQLException e) {
            // Date the outage from the server's last answer, because a timeout reports it late.
            lastAnswer.ifPresent(time -> roles.put(time.plusNanos(1), Role.UNAVAILABLE));
            String error = String.valueOf(e.getMessage());
            if (lastAnswer.isPresent() || !error.equals(lastError)) {
                log.accept("client " + name + ": " + error);
            }
            lastError = error;
        }
    }

    private Instant note(Role role) {
        Instant now = Instant.now();
        if (roles.lastEntry().getValue() != role) {
            roles.put(now, role);
            log.accept("client " + name + ": " + role);
        }
        return now;
    }

    private static boolean isStandby(Connection connection) throws SQLException {
        try (Statement statement = connection.createStatement();
                ResultSet result = statement.executeQuery("SELECT pg_is_in_recovery()")) {
            return result.next() && result.getBoolean(1);
        }
    }

    private void insert(PreparedStatement insert) throws SQLException {
        Instant sent = Instant.now();
        int row = ledger.begin(sent);
        insert.setInt(1, row);
        try (ResultSet result = insert.executeQuery()) {
            result.next();
            Commit.Server server = new Commit.Server(
                    result.getString(1), result.getTimestamp(2).toInstant(), result.getInt(3));
            ledger.acknowledge(new Commit(row, name, sent, Instant.now(), server, result.getInt(4)));
        }
    }
}
