package org.pgregent.dcs.testkit;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.Version;
import org.pgregent.dcs.spi.WriteResult;

/**
 * The base class of the contract tests. It gives each test its own key prefix, closes connections after each test, and
 * provides helpers for retrying and waiting.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@Timeout(value = 180, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
abstract class DcsContractBase {

    /**
     * The timeout of a DCS call. It is so generous that exceeding it indicates a hung DCS rather than a slow machine.
     */
    static final Duration CALL_TIMEOUT = Duration.ofSeconds(25);

    /**
     * The time by which a DCS call may exceed its timeout without failing the test, to allow for a busy machine. Call
     * durations are measured with {@link RunningTime}, which excludes stalls of this process.
     */
    static final Duration SCHEDULING_TOLERANCE = Duration.ofSeconds(5);

    private static final Duration PAUSE = Duration.ofMillis(50);

    final List<Dcs> connections = new ArrayList<>();
    DcsFixture fixture;
    String base;

    /** Starts the DCS under test. Called once per test class. */
    protected abstract DcsFixture openFixture() throws Exception;

    @BeforeAll
    void open() throws Exception {
        fixture = openFixture();
    }

    @AfterAll
    void closeFixture() throws Exception {
        if (fixture != null) {
            fixture.close();
        }
    }

    @BeforeEach
    void chooseKeyPrefix() {
        base = "/contract/" + UUID.randomUUID();
    }

    @AfterEach
    void closeConnections() {
        connections.forEach(Dcs::close);
        connections.clear();
    }

    final Dcs connect(String node) throws Exception {
        return closeAfterTest(fixture.connect(node + "-" + base.substring(base.lastIndexOf('/') + 1)));
    }

    final Dcs connectToCutOffServer(String node) throws Exception {
        return closeAfterTest(fixture.connectToCutOffServer(node + "-" + base.substring(base.lastIndexOf('/') + 1)));
    }

    final Dcs connectThrough(LossyNetwork network, String node) throws Exception {
        return closeAfterTest(fixture.connectThrough(network, node + "-" + base.substring(base.lastIndexOf('/') + 1)));
    }

    private Dcs closeAfterTest(Dcs dcs) {
        connections.add(dcs);
        return dcs;
    }

    final void assumeAbility(DcsFixture.Ability ability) {
        assumeTrue(fixture.abilities().contains(ability), () -> "the fixture does not declare the ability " + ability);
    }

    final String key(String name) {
        return base + "/" + name;
    }

    static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    /** One call to the DCS. */
    interface Call<T> {
        T run() throws DcsException;
    }

    /**
     * Retries a call that failed with {@link DcsUnavailableException}, which guarantees that nothing was changed. On a
     * busy machine, a DCS may briefly lose a connection or its leader.
     */
    private static <T> T retryIfUnavailable(Call<T> call) throws DcsException {
        long start = System.nanoTime();
        while (true) {
            try {
                return call.run();
            } catch (DcsUnavailableException nothingHappened) {
                if (System.nanoTime() - start > CALL_TIMEOUT.toNanos()
                        || Thread.currentThread().isInterrupted()) {
                    throw nothingHappened;
                }
                LockSupport.parkNanos(PAUSE.toNanos());
            }
        }
    }

    /**
     * Performs a write. After a {@link DcsIndeterminateException}, reads the key to find out whether the write took
     * effect, as the agent does, and retries if it did not.
     *
     * @param readBack returns the write's result if a read shows that it took effect
     */
    private static WriteResult writeAndResolve(Call<WriteResult> write, Call<Optional<WriteResult>> readBack)
            throws DcsException {
        long start = System.nanoTime();
        while (true) {
            try {
                return retryIfUnavailable(write);
            } catch (DcsIndeterminateException unknown) {
                if (System.nanoTime() - start > CALL_TIMEOUT.toNanos()
                        || Thread.currentThread().isInterrupted()) {
                    throw unknown;
                }
                Optional<WriteResult> happened = readBack.run();
                if (happened.isPresent()) {
                    return happened.get();
                }
            }
        }
    }

    final WriteResult put(Dcs dcs, String name, String value, Expect expect) throws DcsException {
        return put(dcs, name, bytes(value), expect);
    }

    final WriteResult put(Dcs dcs, String name, String value, Expect expect, Lease lease) throws DcsException {
        return put(dcs, name, bytes(value), expect, Optional.of(lease));
    }

    final WriteResult put(Dcs dcs, String name, byte[] value, Expect expect) throws DcsException {
        return put(dcs, name, value, expect, Optional.empty());
    }

    final WriteResult put(Dcs dcs, String name, byte[] value, Expect expect, Optional<Lease> lease)
            throws DcsException {
        return writeAndResolve(() -> dcs.put(key(name), value, expect, lease, CALL_TIMEOUT), () -> entry(dcs, name)
                .filter(now -> Arrays.equals(now.value(), value))
                .map(now -> new WriteResult.Written(now.version())));
    }

    final WriteResult delete(Dcs dcs, String name, Expect expect) throws DcsException {
        return writeAndResolve(
                () -> dcs.delete(key(name), expect, CALL_TIMEOUT),
                () -> entry(dcs, name).isPresent()
                        ? Optional.empty()
                        : Optional.of(new WriteResult.Written(new Version("gone"))));
    }

    /** Retries an idempotent call, even if the outcome of the previous attempt is unknown. */
    static <T> T retryIdempotent(Call<T> call) throws DcsException {
        long start = System.nanoTime();
        while (true) {
            try {
                return retryIfUnavailable(call);
            } catch (DcsIndeterminateException unknown) {
                if (System.nanoTime() - start > CALL_TIMEOUT.toNanos()
                        || Thread.currentThread().isInterrupted()) {
                    throw unknown;
                }
            }
        }
    }

    /**
     * Returns a ttl long enough for a lease to outlive a test, even if the machine stalls for seconds. The tests that
     * inject DCS faults use a shorter ttl, because with a long lease some DCS clients take longer to detect an
     * unresponsive server.
     */
    final Duration longTtl() {
        return fixture.ttl().plusSeconds(30);
    }

    final Lease grant(Dcs dcs) throws DcsException {
        return grant(dcs, longTtl());
    }

    static Lease grant(Dcs dcs, Duration ttl) throws DcsException {
        return retryIdempotent(() -> dcs.grant(ttl, CALL_TIMEOUT));
    }

    static boolean renew(Dcs dcs, Lease lease) throws DcsException {
        return retryIdempotent(() -> dcs.renew(lease, CALL_TIMEOUT));
    }

    static void revoke(Dcs dcs, Lease lease) throws DcsException {
        retryIdempotent(() -> {
            dcs.revoke(lease, CALL_TIMEOUT);
            return true;
        });
    }

    static DcsSnapshot read(Dcs dcs, String prefix) throws DcsException {
        return retryIfUnavailable(() -> dcs.readAll(prefix, CALL_TIMEOUT));
    }

    static Version written(WriteResult result) {
        assertThat(result).isInstanceOf(WriteResult.Written.class);
        return ((WriteResult.Written) result).version();
    }

    static void assertConflict(WriteResult result) {
        assertThat(result).isInstanceOf(WriteResult.Conflict.class);
    }

    final Optional<DcsSnapshot.Entry> entry(Dcs dcs, String name) throws DcsException {
        return read(dcs, base).get(key(name));
    }

    final Optional<String> text(Dcs dcs, String name) throws DcsException {
        return entry(dcs, name).map(DcsSnapshot.Entry::text);
    }

    /**
     * Polls the condition until it is true, with one last attempt after the timeout. A {@link DcsException} counts as
     * false, except that a {@link DcsRefusedException} fails the test.
     */
    static void eventually(String what, Duration within, Callable<Boolean> condition) throws Exception {
        long start = System.nanoTime();
        DcsException last = null;
        boolean over;
        do {
            over = System.nanoTime() - start > within.toNanos();
            try {
                if (condition.call()) {
                    return;
                }
                last = null;
            } catch (DcsRefusedException refused) {
                throw refused;
            } catch (DcsException notYet) {
                last = notYet;
            }
            TimeUnit.MILLISECONDS.sleep(20);
        } while (!over);
        throw new WaitTimedOut("timed out after " + within.toSeconds() + " s waiting for " + what, last);
    }

    /** Waits until calls on this connection succeed again after the DCS has recovered. */
    final void awaitService(Dcs dcs) throws Exception {
        eventually("the DCS to answer reads again", fixture.recoveryTime(), () -> {
            dcs.readAll(base, Duration.ofSeconds(2));
            return true;
        });
    }

    /**
     * The return value or the exception of a call.
     *
     * @param took the duration of the call, measured by {@link RunningTime}
     */
    record Outcome(Optional<Object> value, Optional<Throwable> failure, Duration took) {}

    static CompletableFuture<Outcome> inBackground(Callable<?> call) {
        CompletableFuture<Outcome> outcome = new CompletableFuture<>();
        Thread thread = new Thread(() -> outcome.complete(outcomeOf(call)), "contract-call");
        thread.setDaemon(true);
        thread.start();
        return outcome;
    }

    static Outcome outcomeOf(Callable<?> call) {
        long start = RunningTime.nanos();
        try {
            Object value = call.call();
            return new Outcome(Optional.ofNullable(value), Optional.empty(), RunningTime.since(start));
        } catch (Exception e) {
            return new Outcome(Optional.empty(), Optional.of(e), RunningTime.since(start));
        }
    }

    static Outcome await(CompletableFuture<Outcome> outcome) {
        return outcome.orTimeout(120, TimeUnit.SECONDS)
                .handle((value, failure) -> {
                    if (failure != null) {
                        throw new CompletionException("the call did not return within 120 s", failure);
                    }
                    return value;
                })
                .join();
    }

    /**
     * Asserts that a call failed within its timeout, with a {@link DcsException} other than
     * {@link DcsRefusedException}.
     */
    static void assertFailedInTime(Outcome outcome, Duration timeout) {
        assertThat(outcome.failure())
                .as("the call should have failed, but returned %s", outcome.value())
                .isPresent();
        assertThat(outcome.failure().get()).isInstanceOf(DcsException.class).isNotInstanceOf(DcsRefusedException.class);
        assertThat(outcome.took()).isLessThan(timeout.plus(SCHEDULING_TOLERANCE));
    }
}
