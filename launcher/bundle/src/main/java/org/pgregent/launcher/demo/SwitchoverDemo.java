package org.pgregent.launcher.demo;

import java.io.IOException;
import java.io.PrintStream;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import org.pgregent.jdbc.Cluster;
import org.pgregent.jdbc.ClusterException;
import org.pgregent.jdbc.RegentDataSource;
import org.pgregent.jdbc.SwitchoverGate;

/** Switches over while a client writes through pgregent's data source, and prints what that client saw. */
final class SwitchoverDemo {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final int ROUNDS = 5;
    private static final long WRITE_INTERVAL_MILLIS = 10;

    private final LocalCluster cluster;
    private final Demo demo;
    private final PrintStream out;
    private final AtomicLong commits = new AtomicLong();
    private final AtomicLong longestWaitNanos = new AtomicLong();
    private final List<String> errors = new CopyOnWriteArrayList<>();
    private volatile boolean finished;

    SwitchoverDemo(LocalCluster cluster, Demo demo, PrintStream out) {
        this.cluster = cluster;
        this.demo = demo;
        this.out = out;
    }

    void run() throws DemoException, IOException, InterruptedException {
        try (Cluster agents = Cluster.connect(
                        cluster.nodes().stream().map(node -> node.url("")).toArray(String[]::new));
                SwitchoverGate source = new SwitchoverGate(RegentDataSource.primary(agents)
                        .database("postgres")
                        .credentials(LocalConfig.SUPERUSER, cluster.password())
                        .build())) {
            execute(source, "CREATE TABLE ticks (at timestamptz DEFAULT clock_timestamp())");
            out.println();
            out.println("A client inserts a row every " + WRITE_INTERVAL_MILLIS + " ms, and never retries.");
            Thread client = new Thread(() -> write(source), "client");
            client.start();
            long longest = 0;
            try {
                for (int round = 1; round <= ROUNDS; round++) {
                    longest = Math.max(longest, switchOver(agents, round));
                }
            } finally {
                finished = true;
                client.join();
            }
            try (Connection connection = source.getConnection();
                    Statement statement = connection.createStatement();
                    ResultSet rows = statement.executeQuery("SELECT count(*) FROM ticks")) {
                rows.next();
                out.printf(
                        Locale.ROOT,
                        "%n%d commits, %d rows, %d errors; the longest wait was %.2f s.%n",
                        commits.get(),
                        rows.getLong(1),
                        errors.size(),
                        longest / 1e9);
                if (!errors.isEmpty() || rows.getLong(1) != commits.get()) {
                    throw new DemoException("the client noticed a switchover: " + errors);
                }
            }
        } catch (SQLException | ClusterException e) {
            throw new DemoException(String.valueOf(e.getMessage()));
        }
    }

    /** Returns the client's longest wait in this round. */
    private long switchOver(Cluster agents, int round) throws DemoException, IOException, InterruptedException {
        Waits.until("all standbys to stream", TIMEOUT, cluster, demo::isHealthy);
        String old = agents.awaitPrimary(TIMEOUT).name();
        String next = agents.switchover().name();
        long before = commits.get();
        Waits.until("the client to commit", TIMEOUT, cluster, () -> commits.get() > before + 1);
        long wait = longestWaitNanos.getAndSet(0);
        out.printf(
                Locale.ROOT,
                "  switchover %d  %s -> %s  %5d commits  %d errors  longest wait %.2f s%n",
                round,
                old,
                next,
                commits.get(),
                errors.size(),
                wait / 1e9);
        out.flush();
        return wait;
    }

    private static void execute(SwitchoverGate source, String sql) throws SQLException {
        try (Connection connection = source.getConnection();
                Statement statement = connection.createStatement()) {
            statement.execute(sql);
        }
    }

    private void write(SwitchoverGate source) {
        try {
            while (!finished) {
                long began = System.nanoTime();
                try {
                    execute(source, "INSERT INTO ticks DEFAULT VALUES");
                    longestWaitNanos.accumulateAndGet(System.nanoTime() - began, Math::max);
                    commits.incrementAndGet();
                } catch (SQLException e) {
                    errors.add(e.getSQLState() + " " + e.getMessage());
                }
                Thread.sleep(WRITE_INTERVAL_MILLIS);
            }
        } catch (InterruptedException e) {
            errors.add("the client was interrupted");
        }
    }
}
