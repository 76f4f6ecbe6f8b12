package org.pgregent.example.table;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.testkit.RunningTime;
import org.pgregent.dcs.testkit.TcpProxy;

/**
 * Tests faults specific to the table-based DCS: clock jumps, server downtime, a network that drops packets, a locked
 * table, fsync turned off, and failed authentication.
 */
@Timeout(180)
class TableServerFaultsIT {

    private static final Duration CALL = Duration.ofSeconds(30);
    private static final Duration TTL = Duration.ofSeconds(5);
    private static final byte[] VALUE = "x".getBytes(StandardCharsets.UTF_8);

    @TempDir
    static Path directory;

    private static TableServer server;

    @BeforeAll
    static void start() throws Exception {
        server = TableServer.start(directory.resolve("data"), directory, UnaryOperator.identity());
    }

    @AfterAll
    static void stop() {
        server.close();
    }

    private static Dcs connect(Map<String, Object> settings) throws DcsException {
        return new PostgresTableProvider().connect(new DcsConfig("postgres_table", settings, "n1", directory, TTL));
    }

    private static Dcs connect() throws DcsException {
        return connect(TableServer.settings(server.port()));
    }

    /**
     * Retries an idempotent call, because statement_timeout is 5 s and a statement may take longer on a busy machine.
     */
    private static <T> T retry(Callable<T> call) throws Exception {
        long end = System.nanoTime() + 2 * CALL.toNanos();
        while (true) {
            try {
                return call.call();
            } catch (DcsRefusedException refused) {
                throw refused;
            } catch (DcsException notYet) {
                assertThat(System.nanoTime() - end).as(notYet.getMessage()).isNegative();
                TimeUnit.MILLISECONDS.sleep(20);
            }
        }
    }

    private static boolean has(Dcs dcs, String key) throws Exception {
        return retry(() -> dcs.readAll("/t", CALL)).get(key).isPresent();
    }

    private static void put(Dcs dcs, String key, Optional<Lease> lease) throws Exception {
        retry(() -> dcs.put(key, VALUE, Expect.anything(), lease, CALL));
    }

    private static Lease grant(Dcs dcs, Duration ttl) throws Exception {
        return retry(() -> dcs.grant(ttl, CALL));
    }

    private static void revoke(Dcs dcs, Lease lease) throws Exception {
        retry(() -> {
            dcs.revoke(lease, CALL);
            return true;
        });
    }

    /** Simulates a jump of the server's clock by shifting the last-seen timestamp in the table's clock row. */
    private static void setTimeForward(String by) throws Exception {
        server.execute("UPDATE pgregent_store.entry SET seen = seen - interval '" + by + "' WHERE path = ''");
    }

    @Test
    void aClockSetForwardExpiresALeaseEarlyByItsSlackAtMost() throws Exception {
        try (Dcs holder = connect();
                Dcs observer = connect()) {
            long before = System.nanoTime();
            Lease lease = grant(holder, TTL);
            put(holder, "/t/forward", Optional.of(lease));
            setTimeForward("1 day");
            while (has(observer, "/t/forward")) {
                TimeUnit.MILLISECONDS.sleep(20);
            }
            assertThat(Duration.ofNanos(System.nanoTime() - before)).isGreaterThanOrEqualTo(lease.safeTtl());
        }
    }

    @Test
    void aClockSetBackKeepsNoLeaseAliveForLong() throws Exception {
        try (Dcs holder = connect();
                Dcs observer = connect()) {
            long before = System.nanoTime();
            Lease lease = grant(holder, TTL);
            put(holder, "/t/back", Optional.of(lease));
            setTimeForward("-1 day");
            while (has(observer, "/t/back")) {
                TimeUnit.MILLISECONDS.sleep(20);
            }
            assertThat(Duration.ofNanos(System.nanoTime() - before)).isGreaterThanOrEqualTo(lease.safeTtl());
            assertThat(retry(() -> holder.renew(lease, CALL))).isFalse();
        }
    }

    /** Server downtime does not count against a lease's ttl, because the lease cannot be renewed during that time. */
    @Test
    void serverDowntimeExpiresNoLease() throws Exception {
        try (Dcs holder = connect()) {
            // Use a long ttl, so that the lease does not expire if the machine is busy before or after the outage.
            Lease lease = grant(holder, TTL.multipliedBy(3));
            put(holder, "/t/down", Optional.of(lease));
            server.kill();
            TimeUnit.NANOSECONDS.sleep(lease.ttl().toNanos());
            server.start();
            assertThat(retry(() -> holder.renew(lease, CALL))).isTrue();
            assertThat(has(holder, "/t/down")).isTrue();
            revoke(holder, lease);
        }
    }

    @Test
    void noCallOutlastsItsTimeoutInASilentNetwork() throws Exception {
        Duration shortTime = Duration.ofMillis(500);
        try (TcpProxy network = new TcpProxy(server.port());
                Dcs dcs = connect(TableServer.settings(network.port()))) {
            put(dcs, "/t/silent", Optional.empty());
            network.blackHole();
            for (int i = 0; i < 4; i++) {
                long start = RunningTime.nanos();
                assertThatThrownBy(() -> dcs.put("/t/silent", VALUE, Expect.anything(), Optional.empty(), shortTime))
                        .isInstanceOf(DcsException.class)
                        .isNotInstanceOf(DcsRefusedException.class);
                assertThat(RunningTime.since(start)).isLessThan(shortTime.plusSeconds(5));
            }
            network.restore();
            network.halfClose();
            assertThat(retry(() -> dcs.readAll("/t", Duration.ofSeconds(5))).entries())
                    .isNotEmpty();
        }
    }

    /**
     * While another session locks the table, a call must fail within its timeout and report that nothing was changed.
     */
    @Test
    void aForeignLockIsNotWaitedForBeyondTheTimeout() throws Exception {
        try (Dcs dcs = connect()) {
            put(dcs, "/t/locked", Optional.empty());
            try (Connection otherSession = server.connect();
                    Statement statement = otherSession.createStatement()) {
                statement.execute("BEGIN; LOCK TABLE pgregent_store.entry");
                assertThatThrownBy(() -> dcs.delete("/t/locked", Expect.anything(), CALL))
                        .isInstanceOf(DcsUnavailableException.class)
                        .hasMessageContaining("statement timeout");
            }
            assertThat(has(dcs, "/t/locked")).isTrue();
        }
    }

    @Test
    void aServerWithoutFsyncIsRefused() throws Exception {
        server.execute("ALTER SYSTEM SET fsync = off");
        server.execute("SELECT pg_reload_conf()");
        try (Dcs dcs = connect()) {
            assertThatThrownBy(() -> {
                        while (true) {
                            // Reconnect until the server has reloaded its configuration; fsync is checked only when a
                            // connection is opened.
                            readOnNewConnection();
                        }
                    })
                    .isInstanceOf(DcsRefusedException.class)
                    .hasMessageContaining("postgres_table.url")
                    .hasMessageContaining("fsync is off");
            assertThat(dcs).isNotNull();
        } finally {
            server.execute("ALTER SYSTEM RESET fsync");
            server.execute("SELECT pg_reload_conf()");
            awaitFsyncOn();
        }
    }

    private static void readOnNewConnection() throws Exception {
        try (Dcs next = connect()) {
            has(next, "/t/any");
        }
    }

    /**
     * Waits until the DCS plug-in, which refuses a server with fsync off, can connect again. The reload that turns
     * fsync back on is asynchronous, and must have finished before the next test starts.
     */
    private static void awaitFsyncOn() throws Exception {
        long end = System.nanoTime() + CALL.toNanos();
        while (true) {
            try {
                readOnNewConnection();
                return;
            } catch (DcsRefusedException notYet) {
                assertThat(System.nanoTime() - end).as(notYet.getMessage()).isNegative();
                TimeUnit.MILLISECONDS.sleep(20);
            }
        }
    }

    @Test
    void aWrongPasswordIsRefusedAndNotShown() throws Exception {
        Map<String, Object> settings = new HashMap<>(TableServer.settings(server.port()));
        settings.put("password", "not-the-right-one");
        try (Dcs dcs = connect(settings)) {
            assertThatThrownBy(() -> dcs.readAll("/t", CALL))
                    .isInstanceOf(DcsRefusedException.class)
                    .hasMessageContaining("postgres_table")
                    .hasMessageContaining("password authentication failed")
                    .hasMessageNotContaining("not-the-right-one");
        }
    }

    /** Prints the latency measurements for the README; asserts nothing. */
    @Test
    void printsLatencies() throws Exception {
        try (Dcs dcs = connect();
                Dcs other = connect()) {
            Lease lease = grant(dcs, TTL);
            put(dcs, "/t/m", Optional.of(lease));
            print("read", () -> dcs.readAll("/t", CALL));
            print("compare and set", () -> dcs.put("/t/m", VALUE, Expect.heldBy(lease), Optional.of(lease), CALL));
            print("renew", () -> dcs.renew(lease, CALL));
            CountDownLatch[] hinted = {new CountDownLatch(1)};
            other.watch(Set.of("/t/m"), () -> hinted[0].countDown());
            print("put to hint", () -> {
                hinted[0] = new CountDownLatch(1);
                put(dcs, "/t/m", Optional.empty());
                return hinted[0].await(60, TimeUnit.SECONDS);
            });
            revoke(dcs, lease);
        }
    }

    private static void print(String what, Callable<?> step) throws Exception {
        List<Long> took = new ArrayList<>();
        for (int i = 0; i < 100; i++) {
            long start = System.nanoTime();
            retry(step);
            took.add(System.nanoTime() - start);
        }
        Collections.sort(took);
        System.out.printf("MEASURED %s: median %.1f ms, p99 %.1f ms%n", what, took.get(50) / 1e6, took.get(98) / 1e6);
    }
}
