package org.pgregent.it;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.pgregent.launcher.demo.AgentClient;
import org.pgregent.launcher.demo.DemoNode;

/**
 * A client that inserts a row on one node every few milliseconds and records when each was acknowledged. It ignores the
 * node's role, so PostgreSQL itself must reject writes while the node is not the primary.
 */
public final class DirectWriter implements AutoCloseable {

    /** Creates the table that the writers insert into. Execute it before starting a writer. */
    static final String TABLE =
            "CREATE TABLE IF NOT EXISTS acks (node text, number bigint, PRIMARY KEY (node, number))";

    private static final String INSERT = "INSERT INTO acks (node, number) VALUES (?, ?)";

    /**
     * The delay between inserts on an open connection. The delay before reconnecting is longer, because connecting is
     * expensive.
     */
    private static final long PAUSE_MILLIS = 10;

    private static final long PAUSE_BEFORE_LOGIN_MILLIS = 50;
    private static final String READ_ONLY = "25006";

    private final AgentClient client;
    private final DemoNode node;
    private final List<Ack> acks = new ArrayList<>();
    private final Thread thread;
    private volatile boolean stopped;
    private long number;

    /**
     * An acknowledged insert. Both times are {@code System.nanoTime()} values.
     *
     * @param postmaster the start time of the server that acknowledged it
     * @param sent when the insert was sent
     * @param nanos when the acknowledgement was received
     */
    public record Ack(String node, String postmaster, long number, long sent, long nanos) {}

    DirectWriter(AgentClient client, DemoNode node) {
        this.client = client;
        this.node = node;
        this.thread = new Thread(this::run, "writer-" + node.name());
        this.thread.setDaemon(true);
        this.thread.start();
    }

    private void run() {
        while (!stopped) {
            try (Connection connection = client.connect(node);
                    PreparedStatement insert = connection.prepareStatement(INSERT)) {
                writeUntilItFails(insert, postmasterOf(connection));
            } catch (SQLException refused) {
                pause(PAUSE_BEFORE_LOGIN_MILLIS);
            }
        }
    }

    static String postmasterOf(Connection connection) throws SQLException {
        try (Statement statement = connection.createStatement();
                ResultSet row = statement.executeQuery("SELECT extract(epoch FROM pg_postmaster_start_time())")) {
            row.next();
            return row.getString(1);
        }
    }

    /**
     * Inserts rows until an error other than "read-only transaction" occurs. The connection to a standby thus stays
     * open and can write as soon as the server is promoted.
     */
    private void writeUntilItFails(PreparedStatement insert, String postmaster) throws SQLException {
        while (!stopped) {
            number++;
            insert.setString(1, node.name());
            insert.setLong(2, number);
            long sent = System.nanoTime();
            try {
                insert.executeUpdate();
                Ack ack = new Ack(node.name(), postmaster, number, sent, System.nanoTime());
                synchronized (acks) {
                    acks.add(ack);
                }
            } catch (SQLException refused) {
                if (!READ_ONLY.equals(refused.getSQLState())) {
                    throw refused;
                }
            }
            pause(PAUSE_MILLIS);
        }
    }

    private void pause(long millis) {
        try {
            TimeUnit.MILLISECONDS.sleep(millis);
        } catch (InterruptedException e) {
            stopped = true;
            Thread.currentThread().interrupt();
        }
    }

    public DemoNode node() {
        return node;
    }

    public List<Ack> acks() {
        synchronized (acks) {
            return List.copyOf(acks);
        }
    }

    public Optional<Ack> last() {
        synchronized (acks) {
            return acks.isEmpty() ? Optional.empty() : Optional.of(acks.get(acks.size() - 1));
        }
    }

    /** Returns the first acknowledgement received after the given {@code nanoTime}. */
    public Optional<Ack> firstAfter(long nanos) {
        return acks().stream().filter(ack -> ack.nanos() - nanos > 0).findFirst();
    }

    /** Lets the current insert be the last one, without waiting for it. */
    void stop() {
        stopped = true;
    }

    @Override
    public void close() {
        stop();
        try {
            thread.join(TimeUnit.SECONDS.toMillis(10));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
