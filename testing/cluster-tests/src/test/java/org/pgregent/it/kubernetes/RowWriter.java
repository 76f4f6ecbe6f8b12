package org.pgregent.it.kubernetes;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.locks.LockSupport;

/** Inserts a row at one address every 20 ms, and records which server acknowledged it and when. */
public final class RowWriter implements AutoCloseable {

    public static final String TABLE = "create table if not exists acks (id uuid default gen_random_uuid())";

    /**
     * An acknowledged insert.
     *
     * @param server the address and start time of the postmaster, which together identify one run of a server
     */
    public record Ack(String row, String server, long sent, long answered) {}

    private static final String INSERT =
            "insert into acks default values returning id, inet_server_addr() || ' ' || pg_postmaster_start_time()";

    /** The number of read-only errors after which the writer reconnects; this takes about two seconds. */
    private static final int REFUSALS_MAX = 100;

    private final Queue<Ack> acks = new ConcurrentLinkedQueue<>();
    private final Pods pods;
    private final String address;
    private final boolean synchronous;
    private volatile boolean stopped;

    public RowWriter(Pods pods, String address, boolean synchronous) {
        this.pods = pods;
        this.address = address;
        this.synchronous = synchronous;
        Thread thread = new Thread(this::run, "writer-" + address);
        thread.setDaemon(true);
        thread.start();
    }

    private void run() {
        while (!stopped) {
            // The JDBC driver's connect timeout is at least 1 s, so first probe the address with a plain socket and a
            // shorter timeout.
            try {
                try (Socket probe = new Socket()) {
                    probe.connect(new InetSocketAddress(address, 5432), 100);
                }
                writeUntilItFails();
            } catch (IOException | SQLException refused) {
                pause();
            }
        }
    }

    private void writeUntilItFails() throws SQLException {
        try (Connection connection = pods.connect(address);
                Statement statement = connection.createStatement()) {
            if (!synchronous) {
                statement.execute("set synchronous_commit = off");
            }
            int refusals = 0;
            while (!stopped) {
                long sent = System.nanoTime();
                try (ResultSet row = statement.executeQuery(INSERT)) {
                    row.next();
                    acks.add(new Ack(row.getString(1), row.getString(2), sent, System.nanoTime()));
                } catch (SQLException refused) {
                    // SQLSTATE 25006 (read_only_sql_transaction) means that the server is a standby. Keep the session,
                    // so that it can write as soon as the standby is promoted, but reconnect after REFUSALS_MAX such
                    // errors.
                    if (!"25006".equals(refused.getSQLState()) || ++refusals > REFUSALS_MAX) {
                        throw refused;
                    }
                }
                pause();
            }
        }
    }

    private static void pause() {
        LockSupport.parkNanos(Duration.ofMillis(20).toNanos());
    }

    public List<Ack> acks() {
        return List.copyOf(acks);
    }

    @Override
    public void close() {
        stopped = true;
    }
}
