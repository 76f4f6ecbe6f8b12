package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.concurrent.locks.LockSupport;
import javax.sql.DataSource;

/**
 * Writes through a data source on several threads, alternately in autocommit mode and in transactions of two rows.
 * Every attempt has its own number, and the table has no unique key, so a commit that is applied twice is visible.
 */
final class JdbcWriters implements AutoCloseable {

    static final String COMMITTED = "00000";

    private static final int THREADS = 4;
    private static final long PAUSE_MILLIS = 40;

    /** The trigger prolongs each commit, so that faults often interrupt one. */
    private static final String SCHEMA = """
            DROP TABLE IF EXISTS attempts;
            CREATE TABLE attempts (number bigint, part int);
            CREATE OR REPLACE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql
                AS 'BEGIN PERFORM pg_sleep(0.01); RETURN NULL; END';
            CREATE CONSTRAINT TRIGGER slow AFTER INSERT ON attempts INITIALLY DEFERRED
                FOR EACH ROW EXECUTE FUNCTION slow()
            """;

    private final DataSource source;
    private final List<Thread> threads = new ArrayList<>();
    private final AtomicLong numbers = new AtomicLong();
    private final AtomicLong longestNanos = new AtomicLong();
    private final AtomicLongArray lastCommitted = new AtomicLongArray(THREADS);
    private final Map<Long, String> outcomes = new ConcurrentHashMap<>();
    private final Queue<Exception> failures = new ConcurrentLinkedQueue<>();
    private volatile boolean stopped;

    JdbcWriters(DataSource source) throws SQLException {
        this.source = source;
        try (Connection connection = source.getConnection();
                Statement statement = connection.createStatement()) {
            statement.execute(SCHEMA);
        }
        for (int i = 0; i < THREADS; i++) {
            int index = i;
            threads.add(new Thread(() -> run(index), "jdbc-writer-" + i));
        }
        threads.forEach(Thread::start);
    }

    private void run(int index) {
        while (!stopped) {
            long number = numbers.incrementAndGet();
            long start = System.nanoTime();
            try {
                write(number);
                outcomes.put(number, COMMITTED);
                lastCommitted.set(index, number);
            } catch (SQLException | RuntimeException e) {
                outcomes.put(number, e instanceof SQLException sql ? String.valueOf(sql.getSQLState()) : e.toString());
                failures.add(e);
            }
            longestNanos.accumulateAndGet(System.nanoTime() - start, Math::max);
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(PAUSE_MILLIS));
        }
    }

    private static int parts(long number) {
        return number % 2 == 0 ? 1 : 2;
    }

    private void write(long number) throws SQLException {
        try (Connection connection = source.getConnection();
                PreparedStatement insert = connection.prepareStatement("INSERT INTO attempts VALUES (?, ?)")) {
            connection.setAutoCommit(parts(number) == 1);
            insert.setLong(1, number);
            for (int part = 0; part < parts(number); part++) {
                insert.setInt(2, part);
                insert.executeUpdate();
            }
            if (parts(number) > 1) {
                connection.commit();
            }
        }
    }

    /** Waits until every thread has committed an attempt that began after this call, so none of them hangs. */
    void awaitCommits(ClusterHarness harness) throws Exception {
        long before = numbers.get();
        for (int i = 0; i < THREADS; i++) {
            int index = i;
            harness.await("a commit of writer " + i, () -> lastCommitted.get(index) > before);
        }
    }

    /**
     * Stops the writers and compares the table with the outcomes that they were told.
     *
     * @param lossless whether every acknowledged commit must be present, which an asynchronous failover does not ensure
     * @param errors the SQLSTATEs that may have occurred
     */
    void verify(String title, boolean lossless, String... errors) throws Exception {
        stopped = true;
        for (Thread thread : threads) {
            thread.join();
        }
        Map<Long, Integer> rows = new HashMap<>();
        try (Connection connection = source.getConnection();
                Statement statement = connection.createStatement();
                ResultSet result = statement.executeQuery("SELECT number FROM attempts")) {
            while (result.next()) {
                rows.merge(result.getLong(1), 1, Integer::sum);
            }
        }
        Map<String, Integer> counts = new TreeMap<>();
        outcomes.forEach((number, outcome) ->
                counts.merge(outcome + (rows.containsKey(number) ? " present" : " absent"), 1, Integer::sum));
        System.out.printf("MEASURED %s: %s; longest transaction %.2f s%n", title, counts, longestNanos.get() / 1e9);

        assertThat(failures).allSatisfy(failure -> assertThat(failure)
                .isInstanceOfSatisfying(SQLException.class, e -> assertThat(List.of(errors))
                        .as("the allowed SQLSTATEs for %s, caused by %s", e, e.getCause())
                        .contains(e.getSQLState())));
        rows.forEach((number, count) -> {
            assertThat(count).as("rows of attempt " + number).isEqualTo(parts(number));
            assertThat(outcomes.get(number)).as("outcome of attempt " + number).isIn(COMMITTED, "08007");
        });
        if (lossless) {
            assertThat(counts).doesNotContainKey(COMMITTED + " absent");
        }
    }

    @Override
    public void close() {
        stopped = true;
        threads.forEach(Thread::interrupt);
    }
}
