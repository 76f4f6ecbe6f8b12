package org.pgregent.bundle.kubernetes;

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

/** Writes a row to one address every 20 ms, and notes which server acknowledged it, and when. */
final class RowWriter implements AutoCloseable {

    static final String TABLE = "create table if not exists acks (id uuid default gen_random_uuid())";

    /** @param server one run of one postmaster */
    record Ack(String row, String server, long sent, long answered) {}

    private static final String INSERT =
            "insert into acks default values returning id, inet_server_addr() || ' ' || pg_postmaster_start_time()";

    /** About two seconds. */
    private static final int REFUSALS_MAX = 100;

    private final Queue<Ack> acks = new ConcurrentLinkedQueue<>();
    private final Pods pods;
    private final String address;
    private final boolean synchronous;
    private volatile boolean stopped;

    RowWriter(Pods pods, String address, boolean synchronous) {
        this.pods = pods;
        this.address = address;
        this.synchronous = synchronous;
        Thread thread = new Thread(this::run, "writer-" + address);
        thread.setDaemon(true);
        thread.start();
    }

    private void run() {
        while (!stopped) {
            // The driver waits at least a second for an address that has vanished, so a plain socket tries first.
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
                    // A session on a standby can write as soon as that is promoted. But it may never be.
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

    List<Ack> acks() {
        return List.copyOf(acks);
    }

    @Override
    public void close() {
        stopped = true;
    }
}
