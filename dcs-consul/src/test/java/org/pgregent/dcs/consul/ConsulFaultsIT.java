package org.pgregent.dcs.consul;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.Watch;
import org.pgregent.dcs.testkit.TcpProxy;

/**
 * Tests network faults with a TCP proxy between the client and a Consul server: resets, lost data, delays and
 * half-closed connections.
 */
@Timeout(180)
class ConsulFaultsIT {

    private static final Duration CALL = Duration.ofSeconds(30);
    private static final Duration SHORT = Duration.ofMillis(800);

    /** The longest that a failing call may take: its timeout plus a margin for a busy machine. */
    private static final Duration MAX_CALL_DURATION = SHORT.plusSeconds(10);

    @TempDir
    static Path directory;

    private static ConsulServer consul;
    private TcpProxy network;
    private Dcs dcs;

    @BeforeAll
    static void start() throws Exception {
        consul = ConsulServer.start(directory);
    }

    @AfterAll
    static void stop() {
        Optional.ofNullable(consul).ifPresent(ConsulServer::close);
    }

    @BeforeEach
    void connect() throws Exception {
        network = new TcpProxy(consul.port(0));
        Map<String, Object> section = new HashMap<>(consul.section(0));
        section.put("host", "127.0.0.1:" + network.port());
        dcs = consul.connect(section, "n1", CALL);
        dcs.readAll("/faults", CALL);
    }

    @AfterEach
    void disconnect() throws Exception {
        dcs.close();
        network.close();
    }

    private List<Callable<?>> calls(Lease lease) {
        return List.of(
                () -> dcs.readAll("/faults", SHORT),
                () -> dcs.put("/faults/a", new byte[1], Expect.anything(), Optional.of(lease), SHORT),
                () -> dcs.delete("/faults/a", Expect.anything(), SHORT),
                () -> dcs.grant(CALL, SHORT),
                () -> dcs.renew(lease, SHORT));
    }

    /**
     * Asserts that each DCS call fails in time with a documented exception, and that a renewal succeeds once the
     * network is restored.
     */
    private void assertFailThenRecover(Lease lease) throws Exception {
        for (Callable<?> call : calls(lease)) {
            long start = System.nanoTime();
            Throwable failure = catchThrowable(call::call);
            assertThat(failure).isInstanceOf(DcsException.class).isNotInstanceOf(DcsRefusedException.class);
            assertThat(Duration.ofNanos(System.nanoTime() - start)).isLessThan(MAX_CALL_DURATION);
        }
        network.restore();
        eventually("the lease is renewed", () -> dcs.renew(lease, CALL));
    }

    private static void eventually(String what, Callable<Boolean> condition) throws Exception {
        long deadline = System.nanoTime() + ConsulServer.WAIT_TIMEOUT.toNanos();
        while (true) {
            try {
                if (condition.call()) {
                    return;
                }
            } catch (DcsUnavailableException | DcsIndeterminateException notYet) {
                assertThat(notYet).hasMessageContaining("Consul");
            }
            assertThat(System.nanoTime()).as(what).isLessThan(deadline);
            TimeUnit.MILLISECONDS.sleep(20);
        }
    }

    @Test
    void recoversFromDroppedConnections() throws Exception {
        Lease lease = dcs.grant(Duration.ofSeconds(60), CALL);
        network.drop();
        assertFailThenRecover(lease);
    }

    @Test
    void recoversFromANetworkBlackHole() throws Exception {
        Lease lease = dcs.grant(Duration.ofSeconds(60), CALL);
        network.blackHole();
        assertFailThenRecover(lease);
    }

    @Test
    void recoversFromAHalfClosedConnection() throws Exception {
        Lease lease = dcs.grant(Duration.ofSeconds(60), CALL);
        network.halfClose();
        for (Callable<?> call : calls(lease)) {
            Throwable failure = catchThrowable(call::call);
            assertThat(failure == null || failure instanceof DcsException)
                    .as("%s", failure)
                    .isTrue();
        }
        network.restore();
        eventually("the lease is renewed", () -> dcs.renew(lease, CALL));
    }

    @Test
    void timesOutOnASlowNetworkAndRecovers() throws Exception {
        Lease lease = dcs.grant(Duration.ofSeconds(60), CALL);
        network.delay(SHORT.multipliedBy(2));
        long start = System.nanoTime();
        assertThatThrownBy(() -> dcs.renew(lease, SHORT)).isInstanceOf(DcsException.class);
        assertThat(Duration.ofNanos(System.nanoTime() - start)).isLessThan(MAX_CALL_DURATION);
        network.delay(Duration.ZERO);
        eventually("the lease is renewed", () -> dcs.renew(lease, CALL));
    }

    /**
     * A create-if-absent write that timed out may still reach the server later. If another client has created the key
     * meanwhile, the late write must not overwrite that client's value.
     */
    @Test
    void aDelayedWriteDoesNotOverwriteANewerValue() throws Exception {
        try (Dcs other = consul.connect(0, "n2", CALL)) {
            network.blackHole();
            eventually("a write times out after it was sent", () -> {
                try {
                    dcs.put("/late/a", new byte[] {1}, Expect.absent(), Optional.empty(), SHORT);
                    throw new AssertionError("got a response although the network drops all traffic");
                } catch (DcsIndeterminateException timedOut) {
                    return true;
                }
            });
            assertThat(other.put("/late/a", new byte[] {2}, Expect.absent(), Optional.empty(), CALL)
                            .written())
                    .isTrue();
            network.restore();
            TimeUnit.MILLISECONDS.sleep(SHORT.toMillis());
            assertThat(other.readAll("/late", CALL).get("/late/a").orElseThrow().value())
                    .containsExactly(2);
        }
    }

    @Test
    void aWatchDetectsABlackHoleAndRecovers() throws Exception {
        AtomicInteger hints = new AtomicInteger();
        try (Watch watch = dcs.watch(Set.of("/watched/a"), hints::incrementAndGet)) {
            eventually("the first watch notification", () -> hints.get() > 0);
            int before = hints.get();
            network.blackHole();
            eventually("a watch notification for the lost connection", () -> hints.get() > before);
            int silent = hints.get();
            network.restore();
            eventually("a watch notification after reconnecting", () -> hints.get() > silent);
            int back = hints.get();
            try (Dcs other = consul.connect(0, "n2", CALL)) {
                other.put("/watched/a", new byte[1], Expect.anything(), Optional.empty(), CALL);
            }
            eventually("a watch notification for a write", () -> hints.get() > back);
            assertThat(watch).isNotNull();
        }
    }

    @Test
    void anUnwatchedKeyTriggersNoNotification() throws Exception {
        AtomicInteger hints = new AtomicInteger();
        try (Watch watch = dcs.watch(Set.of("/quiet/a"), hints::incrementAndGet)) {
            eventually("the first watch notification", () -> hints.get() > 0);
            TimeUnit.MILLISECONDS.sleep(200);
            int before = hints.get();
            for (int i = 0; i < 10; i++) {
                dcs.put("/quiet/b", new byte[] {(byte) i}, Expect.anything(), Optional.empty(), CALL);
            }
            TimeUnit.MILLISECONDS.sleep(300);
            assertThat(hints.get()).isEqualTo(before);
            assertThat(watch).isNotNull();
        }
    }
}
