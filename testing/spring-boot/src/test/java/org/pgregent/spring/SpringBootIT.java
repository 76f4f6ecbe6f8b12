package org.pgregent.spring;

import static org.assertj.core.api.Assertions.assertThat;

import com.zaxxer.hikari.HikariDataSource;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import org.flywaydb.core.Flyway;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.pgregent.junit.RegentCluster;
import org.springframework.boot.SpringApplication;
import org.springframework.context.ConfigurableApplicationContext;

/** Runs {@link Bank} with HikariCP's default settings under load, through switchovers and failovers. */
@Tag("clients")
@Timeout(1800)
class SpringBootIT {

    private static final int THREADS = 4;
    private static final String COMMITTED = "committed";
    private static final AtomicLong ATTEMPTS = new AtomicLong();

    @RegisterExtension
    static RegentCluster pg = RegentCluster.nodes(3);

    private static ConfigurableApplicationContext application;
    private static Bank bank;

    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final Map<Long, String> outcomes = new ConcurrentHashMap<>();
    private final AtomicLongArray lastCommitted = new AtomicLongArray(THREADS);
    private final AtomicLong longestNanos = new AtomicLong();

    @BeforeAll
    static void startApplication() throws SQLException {
        try (Connection connection = pg.dataSource().getConnection();
                Statement statement = connection.createStatement()) {
            statement.execute("CREATE USER app PASSWORD 'secret'; CREATE ROLE teller ROLE app");
            statement.execute("CREATE DATABASE bank OWNER app");
        }
        assertThat(Flyway.configure()
                        .dataSource(pg.jdbcUrl("bank"), "app", "secret")
                        .load()
                        .migrate()
                        .migrationsExecuted)
                .isEqualTo(1);
        application = SpringApplication.run(
                Bank.class,
                "--spring.datasource.url=" + pg.jdbcUrl("bank"),
                "--spring.datasource.username=app",
                "--spring.datasource.password=secret",
                "--spring.datasource.hikari.connection-init-sql=SELECT enter('b')",
                // The role that the pool sets may not read Flyway's table.
                "--spring.flyway.url=" + pg.jdbcUrl("bank"),
                "--spring.flyway.user=app",
                "--spring.flyway.password=secret");
        bank = application.getBean(Bank.class);
    }

    @AfterAll
    static void stopApplication() {
        HikariDataSource pool = application.getBean(HikariDataSource.class);
        application.close();
        assertThat(pool.isClosed()).isTrue();
    }

    @BeforeEach
    void startLoad() {
        for (int i = 0; i < THREADS; i++) {
            int index = i;
            threads.execute(() -> {
                while (!threads.isShutdown()) {
                    transfer(index);
                    LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(20));
                }
            });
        }
    }

    @AfterEach
    void stopLoad() throws InterruptedException {
        threads.shutdown();
        assertThat(threads.awaitTermination(3, TimeUnit.MINUTES))
                .as("no call hangs")
                .isTrue();
    }

    private void transfer(int thread) {
        long attempt = ATTEMPTS.incrementAndGet();
        long start = System.nanoTime();
        try {
            bank.transfer(attempt);
            outcomes.put(attempt, COMMITTED);
            lastCommitted.set(thread, attempt);
        } catch (RuntimeException e) {
            outcomes.put(
                    attempt,
                    Stream.iterate((Throwable) e, Objects::nonNull, Throwable::getCause)
                            .filter(SQLException.class::isInstance)
                            .map(cause -> ((SQLException) cause).getSQLState())
                            .filter(state -> "40001".equals(state) || "08007".equals(state))
                            .findFirst()
                            .orElseGet(e::toString));
        }
        longestNanos.accumulateAndGet(System.nanoTime() - start, Math::max);
    }

    private void awaitACommitOfEveryThread() throws InterruptedException {
        long before = ATTEMPTS.get() + 2 * THREADS;
        for (int i = 0; i < THREADS; i++) {
            while (lastCommitted.get(i) <= before) {
                Thread.sleep(10);
            }
        }
    }

    @Test
    void noTransactionFailsInTwentySwitchovers() throws Exception {
        for (int round = 0; round < 20; round++) {
            awaitACommitOfEveryThread();
            pg.switchover();
        }
        verify("20 switchovers", COMMITTED);
    }

    @Test
    void tenFailoversApplyNothingTwiceAndReportEveryCommitInDoubt() throws Exception {
        for (int round = 0; round < 10; round++) {
            awaitACommitOfEveryThread();
            RegentCluster.Node primary = pg.primary();
            if (round % 2 == 0) {
                primary.loseMachine();
            } else {
                primary.kill();
            }
            awaitACommitOfEveryThread();
            primary.start();
        }
        verify("10 failovers", COMMITTED, "40001", "08007");
    }

    private void verify(String title, String... allowed) throws InterruptedException {
        awaitACommitOfEveryThread();
        stopLoad();
        Map<Long, Integer> rows = new HashMap<>();
        bank.jdbc
                .queryForList("SELECT attempt FROM entry WHERE part = 'transfer'", Long.class)
                .forEach(attempt -> rows.merge(attempt, 1, Integer::sum));
        Map<String, Integer> counts = new TreeMap<>();
        outcomes.forEach((attempt, outcome) ->
                counts.merge(outcome + (rows.containsKey(attempt) ? " present" : " absent"), 1, Integer::sum));
        System.out.printf("MEASURED %s: %s; longest transaction %.2f s%n", title, counts, longestNanos.get() / 1e9);

        assertThat(Set.copyOf(outcomes.values())).isSubsetOf(allowed);
        assertThat(counts).doesNotContainKeys(COMMITTED + " absent", "40001 present");
        assertThat(rows.values()).containsOnly(Bank.ROWS);
        assertThat(bank.jdbc.queryForList("SELECT attempt FROM entry WHERE part = 'audit'", Long.class))
                .doesNotHaveDuplicates();
        assertThat(bank.jdbc.queryForList("SELECT DISTINCT who FROM entry", String.class))
                .containsExactly("teller b");
    }
}
