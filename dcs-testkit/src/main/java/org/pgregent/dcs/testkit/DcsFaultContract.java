package org.pgregent.dcs.testkit;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.Version;
import org.pgregent.dcs.spi.Watch;
import org.pgregent.dcs.spi.WriteResult;
import org.pgregent.dcs.testkit.DcsFixture.Ability;

/** The contract tests for a DCS that is unresponsive, is unreachable, restarts or has lost its quorum. */
abstract class DcsFaultContract extends DcsAtomicityContract {

    private static final Duration SHORT_TIMEOUT = Duration.ofMillis(800);

    @Test
    void noCallExceedsItsTimeoutWhileTheDcsIsFrozen() throws Exception {
        assumeAbility(Ability.FREEZE);
        Dcs dcs = connect("n1");
        Lease lease = grant(dcs, fixture.ttl());
        written(put(dcs, "a", "1", Expect.absent()));
        List<Callable<?>> calls = List.of(
                () -> dcs.readAll(base, SHORT_TIMEOUT),
                () -> dcs.put(key("a"), bytes("2"), Expect.anything(), Optional.empty(), SHORT_TIMEOUT),
                () -> dcs.put(key("b"), bytes("2"), Expect.absent(), Optional.of(lease), SHORT_TIMEOUT),
                () -> dcs.delete(key("c"), Expect.anything(), SHORT_TIMEOUT),
                () -> dcs.renew(lease, SHORT_TIMEOUT));
        fixture.freeze();
        try {
            for (Callable<?> call : calls) {
                assertFailedInTime(outcomeOf(call), SHORT_TIMEOUT);
            }
            for (CompletableFuture<Outcome> call :
                    calls.stream().map(DcsContractBase::inBackground).toList()) {
                assertFailedInTime(await(call), SHORT_TIMEOUT);
            }
            assertThat(outcomeOf(() -> connect("n2").grant(fixture.ttl(), SHORT_TIMEOUT)))
                    .satisfies(outcome -> assertFailedInTime(outcome, SHORT_TIMEOUT));
        } finally {
            fixture.thaw();
        }
        awaitService(dcs);
    }

    @Test
    void watchAndCloseDoNotBlockWhileTheDcsIsFrozen() throws Exception {
        assumeAbility(Ability.FREEZE);
        Dcs dcs = connect("n1");
        read(dcs, base);
        fixture.freeze();
        try {
            Outcome outcome = outcomeOf(() -> {
                dcs.watch(Set.of(key("a")), () -> {}).close();
                dcs.close();
                return true;
            });
            assertThat(outcome.failure()).isEmpty();
            assertThat(outcome.took()).isLessThan(CALL_TIMEOUT);
        } finally {
            fixture.thaw();
        }
    }

    @Test
    void aTimedOutWriteLeavesAConsistentState() throws Exception {
        assumeAbility(Ability.FREEZE);
        Dcs dcs = connect("n1");
        Dcs other = connect("n2");
        Version old = written(put(dcs, "a", "old", Expect.absent()));
        read(other, base);
        fixture.freeze();
        Outcome outcome;
        try {
            outcome = outcomeOf(() -> dcs.put(key("a"), bytes("new"), Expect.at(old), Optional.empty(), SHORT_TIMEOUT));
            assertFailedInTime(outcome, SHORT_TIMEOUT);
        } finally {
            fixture.thaw();
        }
        awaitService(other);
        awaitService(dcs);
        if (outcome.failure().orElseThrow() instanceof DcsUnavailableException) {
            assertThat(text(other, "a"))
                    .as("value after a write that threw DcsUnavailableException")
                    .contains("old");
        }
        // Overwrite the key with a compare-and-set, and then check that the write that timed out above no longer takes
        // effect. The compare-and-set is retried, because the timed-out write may still arrive between the read and the
        // compare-and-set.
        eventually("a compare-and-set with the version just read to succeed", CALL_TIMEOUT, () -> {
            DcsSnapshot.Entry now = entry(other, "a").orElseThrow();
            assertThat(now.text()).isIn("old", "new");
            assertThat(now.text().equals("old")).isEqualTo(now.version().equals(old));
            return put(other, "a", "swapped", Expect.at(now.version())).written();
        });
        assertThat(text(dcs, "a")).contains("swapped");
        TimeUnit.MILLISECONDS.sleep(500);
        assertThat(text(other, "a")).contains("swapped");
    }

    @Test
    void aDelayedWriteOfAFormerHolderNeverOverwritesItsSuccessor() throws Exception {
        assumeAbility(Ability.FREEZE);
        Dcs former = connect("n1");
        Dcs next = connect("n2");
        Lease lease = grantWithKeys(former, "a").lease();
        read(next, base);
        fixture.freeze();
        CompletableFuture<Outcome> late;
        try {
            late = inBackground(
                    () -> former.put(key("a"), bytes("late"), Expect.heldBy(lease), Optional.of(lease), SHORT_TIMEOUT));
            assertFailedInTime(await(late), SHORT_TIMEOUT);
        } finally {
            fixture.thaw();
        }
        // The client "former" no longer renews its lease, so the DCS deletes its key. The client "next" then creates
        // the key again, and a delayed write by "former" must not change it.
        awaitGone(next, "a");
        Lease second = grant(next);
        written(put(next, "a", "successor", Expect.absent(), second));
        assertThat(outcomeOf(() -> put(former, "a", "late", Expect.heldBy(lease), lease))
                        .value()
                        .filter(DcsFaultContract::isWritten))
                .isEmpty();
        for (int i = 0; i < 5; i++) {
            assertThat(renew(next, second)).isTrue();
            assertThat(text(next, "a")).contains("successor");
            TimeUnit.MILLISECONDS.sleep(100);
        }
    }

    @Test
    void anInterruptAbortsTheCallAndLeavesTheFlagSet() throws Exception {
        assumeAbility(Ability.FREEZE);
        Dcs dcs = connect("n1");
        read(dcs, base);
        fixture.freeze();
        try {
            AtomicBoolean flag = new AtomicBoolean();
            CompletableFuture<Outcome> outcome = new CompletableFuture<>();
            Thread caller = new Thread(() -> {
                Outcome result = outcomeOf(() -> put(dcs, "a", "1", Expect.anything()));
                flag.set(Thread.currentThread().isInterrupted());
                outcome.complete(result);
            });
            caller.setDaemon(true);
            caller.start();
            TimeUnit.MILLISECONDS.sleep(200);
            caller.interrupt();
            Outcome result = await(outcome);
            assertThat(result.failure().orElseThrow()).isInstanceOf(DcsIndeterminateException.class);
            assertThat(result.took()).isLessThan(CALL_TIMEOUT);
            assertThat(flag).isTrue();
        } finally {
            fixture.thaw();
        }
        awaitService(dcs);
    }

    @Test
    void callsFailInTimeDuringAnOutageAndSucceedAfterIt() throws Exception {
        assumeAbility(Ability.OUTAGE);
        Dcs dcs = connect("n1");
        Version before = written(put(dcs, "a", "1", Expect.absent()));
        fixture.outage();
        try {
            for (int i = 0; i < 3; i++) {
                assertFailedInTime(outcomeOf(() -> dcs.readAll(base, SHORT_TIMEOUT)), SHORT_TIMEOUT);
                assertFailedInTime(
                        outcomeOf(
                                () -> dcs.put(key("b"), bytes("1"), Expect.absent(), Optional.empty(), SHORT_TIMEOUT)),
                        SHORT_TIMEOUT);
            }
            Dcs late = connect("n2");
            assertFailedInTime(outcomeOf(() -> late.readAll(base, SHORT_TIMEOUT)), SHORT_TIMEOUT);
        } finally {
            fixture.recover();
        }
        awaitService(dcs);
        eventually("a compare-and-set on the key written before the outage", fixture.recoveryTime(), () -> {
            assertThat(entry(dcs, "a").orElseThrow().version()).isEqualTo(before);
            return put(dcs, "a", "2", Expect.at(before)).written();
        });
    }

    @Test
    void aWatchNotifiesAndResumesAfterAnOutage() throws Exception {
        assumeAbility(Ability.OUTAGE);
        Dcs watching = connect("n1");
        AtomicInteger hints = new AtomicInteger();
        try (Watch watch = watching.watch(Set.of(key("a")), hints::incrementAndGet)) {
            eventually("a watch notification after a write", fixture.recoveryTime(), () -> {
                put(watching, "a", "x", Expect.anything());
                return hints.get() > 0;
            });
            DcsContract.awaitNoMoreHints(hints);
            int before = hints.get();
            fixture.outage();
            // Let the DCS outage last until the watch fires, or for 3 s at most. A very short outage could go
            // unnoticed, because an HTTP-based DCS client silently retries a GET when its connection breaks.
            long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(3);
            while (hints.get() == before && System.nanoTime() - end < 0) {
                TimeUnit.MILLISECONDS.sleep(20);
            }
            fixture.recover();
            eventually("a watch notification caused by the outage", fixture.recoveryTime(), () -> hints.get() > before);
            awaitService(watching);
            Dcs writing = connect("n2");
            awaitService(writing);
            DcsContract.awaitNoMoreHints(hints);
            int healed = hints.get();
            written(put(writing, "a", "y", Expect.anything()));
            eventually("a watch notification for a write after the outage", CALL_TIMEOUT, () -> hints.get() > healed);
            assertThat(watch).isNotNull();
        }
    }

    @Test
    void anOutageShorterThanTheLeaseLeavesItAlive() throws Exception {
        assumeAbility(Ability.OUTAGE);
        Dcs dcs = connect("n1");
        Lease lease = grant(dcs, fixture.ttl().plus(fixture.recoveryTime()));
        written(put(dcs, "a", "1", Expect.absent(), lease));
        fixture.outage();
        try {
            assertFailedInTime(outcomeOf(() -> dcs.renew(lease, SHORT_TIMEOUT)), SHORT_TIMEOUT);
        } finally {
            fixture.recover();
        }
        eventually(
                "a successful lease renewal after the outage",
                fixture.recoveryTime(),
                () -> dcs.renew(lease, SHORT_TIMEOUT));
        assertThat(text(dcs, "a")).contains("1");
    }

    @Test
    void aRestartOfTheServersLosesNothingAcknowledged() throws Exception {
        assumeAbility(Ability.RESTART);
        Dcs dcs = connect("n1");
        for (int i = 0; i < 20; i++) {
            written(put(dcs, "k" + i, Integer.toString(i), Expect.absent()));
        }
        DcsSnapshot before = read(dcs, base);
        fixture.restart();
        awaitService(dcs);
        DcsSnapshot after = read(dcs, base);
        assertThat(after.entries().keySet()).isEqualTo(before.entries().keySet());
        before.entries()
                .forEach((key, entry) ->
                        assertThat(after.get(key).orElseThrow().version()).isEqualTo(entry.version()));
    }

    @Test
    void aServerCutOffFromItsQuorumConfirmsNothing() throws Exception {
        assumeAbility(Ability.CUT_OFF);
        Dcs dcs = connectToCutOffServer("n1");
        Lease lease = grant(dcs, fixture.ttl().plus(fixture.recoveryTime()));
        written(put(dcs, "a", "1", Expect.absent(), lease));
        assertThat(renew(dcs, lease)).isTrue();
        fixture.cutOffFromQuorum();
        try {
            for (int i = 0; i < 4; i++) {
                assertFailedInTime(outcomeOf(() -> dcs.renew(lease, SHORT_TIMEOUT)), SHORT_TIMEOUT);
                assertFailedInTime(outcomeOf(() -> dcs.readAll(base, SHORT_TIMEOUT)), SHORT_TIMEOUT);
                assertFailedInTime(
                        outcomeOf(() ->
                                dcs.put(key("b"), bytes("1"), Expect.anything(), Optional.empty(), SHORT_TIMEOUT)),
                        SHORT_TIMEOUT);
            }
        } finally {
            fixture.rejoinQuorum();
        }
        awaitService(dcs);
        eventually("renew() to return true or false", fixture.recoveryTime(), () -> {
            boolean kept = dcs.renew(lease, SHORT_TIMEOUT);
            assertThat(entry(dcs, "a").isPresent()).isEqualTo(kept);
            return true;
        });
    }

    @Test
    void twoClientsNeverBothAcquireAKeyDuringAFreeze() throws Exception {
        assumeAbility(Ability.FREEZE);
        Dcs one = connect("n1");
        Dcs two = connect("n2");
        Lease first = grant(one, fixture.ttl());
        Lease second = grant(two, fixture.ttl());
        CompletableFuture<Outcome> a;
        CompletableFuture<Outcome> b;
        fixture.freeze();
        try {
            a = inBackground(() -> one.put(key("a"), bytes("1"), Expect.absent(), Optional.of(first), SHORT_TIMEOUT));
            b = inBackground(() -> two.put(key("a"), bytes("2"), Expect.absent(), Optional.of(second), SHORT_TIMEOUT));
            TimeUnit.MILLISECONDS.sleep(SHORT_TIMEOUT.toMillis() / 2);
        } finally {
            fixture.thaw();
        }
        long wins = List.of(a, b).stream()
                .map(DcsContractBase::await)
                .filter(outcome ->
                        outcome.value().filter(DcsFaultContract::isWritten).isPresent())
                .count();
        assertThat(wins).isLessThanOrEqualTo(1);
        awaitService(one);
        Outcome outcome = await(a);
        Held held = new Held(first, System.nanoTime());
        if (outcome.value().filter(DcsFaultContract::isWritten).isPresent() && renew(one, first)) {
            Optional<String> holder = text(two, "a");
            if (holder.isEmpty()) {
                held.assertSafeTtlElapsed();
            } else {
                assertThat(holder).contains("1");
            }
        }
    }

    private static boolean isWritten(Object result) {
        return result instanceof WriteResult written && written.written();
    }

    /**
     * During repeated outages, calls may throw only {@link DcsUnavailableException} or
     * {@link DcsIndeterminateException}.
     */
    @Test
    void repeatedOutagesCauseOnlyTransientExceptions() throws Exception {
        assumeAbility(Ability.OUTAGE);
        Dcs dcs = connect("n1");
        AtomicBoolean end = new AtomicBoolean();
        CompletableFuture<Outcome> calling = inBackground(() -> {
            int failed = 0;
            while (!end.get()) {
                try {
                    dcs.put(key("a"), bytes("x"), Expect.anything(), Optional.empty(), CALL_TIMEOUT);
                    dcs.readAll(base, SHORT_TIMEOUT);
                } catch (DcsUnavailableException | DcsIndeterminateException expected) {
                    failed++;
                }
            }
            return failed;
        });
        try {
            for (int i = 0; i < 3; i++) {
                TimeUnit.MILLISECONDS.sleep(100);
                fixture.outage();
                TimeUnit.MILLISECONDS.sleep(100);
                fixture.recover();
            }
        } finally {
            end.set(true);
        }
        assertThat(await(calling).failure()).isEmpty();
        eventually("a successful write after the last outage", fixture.recoveryTime(), () -> put(
                        dcs, "a", "y", Expect.anything())
                .written());
    }

    /**
     * Checks that the fixture throws {@link UnsupportedOperationException} when asked to inject a fault that its
     * {@code abilities()} does not list. This catches a fixture that implements a fault but forgets to list it, which
     * would silently skip the tests for that fault.
     */
    @Test
    void theFixtureRejectsUndeclaredFaults() {
        if (!fixture.abilities().contains(Ability.OUTAGE)) {
            assertThat(outcomeOf(asCall(fixture::outage)).failure().orElseThrow())
                    .isInstanceOf(UnsupportedOperationException.class);
        }
        if (!fixture.abilities().contains(Ability.FREEZE)) {
            assertThat(outcomeOf(asCall(fixture::freeze)).failure().orElseThrow())
                    .isInstanceOf(UnsupportedOperationException.class);
        }
        if (!fixture.abilities().contains(Ability.CUT_OFF)) {
            assertThat(outcomeOf(asCall(fixture::cutOffFromQuorum)).failure().orElseThrow())
                    .isInstanceOf(UnsupportedOperationException.class);
        }
        if (!fixture.abilities().contains(Ability.LOSE_ANSWERS)) {
            assertThat(outcomeOf(() -> connectThrough(new LossyNetwork(), "n1"))
                            .failure()
                            .orElseThrow())
                    .isInstanceOf(UnsupportedOperationException.class);
        }
        if (!fixture.abilities().contains(Ability.RESTART)) {
            assertThat(outcomeOf(asCall(fixture::restart)).failure().orElseThrow())
                    .isInstanceOf(UnsupportedOperationException.class);
        }
    }

    private interface Step {
        void run() throws Exception;
    }

    private static Callable<Boolean> asCall(Step step) {
        return () -> {
            step.run();
            return true;
        };
    }
}
