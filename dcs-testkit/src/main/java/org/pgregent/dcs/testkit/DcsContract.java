package org.pgregent.dcs.testkit;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.net.Proxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.Version;
import org.pgregent.dcs.spi.Watch;
import org.pgregent.dcs.spi.WriteResult;

/**
 * The contract tests that every {@link Dcs} implementation must pass. They cover keys, versions, reads, watches, leases
 * and DCS failures. To run them, extend this class and start your DCS in {@link #openFixture}.
 */
public abstract class DcsContract extends DcsFaultContract {

    @Test
    void createFailsIfTheKeyExists() throws Exception {
        Dcs dcs = connect("n1");
        Version first = written(put(dcs, "a", "1", Expect.absent()));
        WriteResult again = put(dcs, "a", "2", Expect.absent());
        assertThat(again).isEqualTo(new WriteResult.Conflict(Optional.of(first)));
        assertThat(entry(dcs, "a").orElseThrow().version()).isEqualTo(first);
        assertThat(text(dcs, "a")).contains("1");
    }

    @Test
    void compareAndSetRequiresTheCurrentVersion() throws Exception {
        Dcs dcs = connect("n1");
        Version first = written(put(dcs, "a", "1", Expect.absent()));
        Version second = written(put(dcs, "a", "2", Expect.at(first)));
        assertThat(second).isNotEqualTo(first);
        assertConflict(put(dcs, "a", "3", Expect.at(first)));
        assertThat(text(dcs, "a")).contains("2");
        assertThat(entry(dcs, "a").orElseThrow().version()).isEqualTo(second);
    }

    @Test
    void theSameValueWrittenAgainIsANewVersion() throws Exception {
        Dcs dcs = connect("n1");
        Version first = written(put(dcs, "a", "same", Expect.absent()));
        Version second = written(put(dcs, "a", "same", Expect.anything()));
        assertThat(second).isNotEqualTo(first);
        assertConflict(put(dcs, "a", "x", Expect.at(first)));
    }

    @Test
    void anUnconditionalWriteOverwritesAnyValue() throws Exception {
        Dcs dcs = connect("n1");
        written(put(dcs, "a", "1", Expect.anything()));
        written(put(dcs, "a", "2", Expect.anything()));
        assertThat(text(dcs, "a")).contains("2");
    }

    @Test
    void aConflictOnAnAbsentKeyHasNoVersion() throws Exception {
        Dcs dcs = connect("n1");
        Version gone = written(put(dcs, "a", "1", Expect.absent()));
        written(delete(dcs, "a", Expect.anything()));
        assertThat(put(dcs, "a", "2", Expect.at(gone))).isEqualTo(new WriteResult.Conflict(Optional.empty()));
        assertThat(delete(dcs, "a", Expect.at(gone))).isEqualTo(new WriteResult.Conflict(Optional.empty()));
        assertThat(text(dcs, "a")).isEmpty();
    }

    @Test
    void aRecreatedKeyNeverHasAVersionItHadBefore() throws Exception {
        Dcs dcs = connect("n1");
        List<Version> seen = new ArrayList<>();
        for (int life = 0; life < 5; life++) {
            Version version = written(put(dcs, "a", "same", Expect.absent()));
            assertThat(seen).doesNotContain(version);
            for (Version old : seen) {
                assertConflict(put(dcs, "a", "late", Expect.at(old)));
                assertConflict(delete(dcs, "a", Expect.at(old)));
            }
            seen.add(version);
            Version changed = written(put(dcs, "a", "same", Expect.at(version)));
            assertThat(seen).doesNotContain(changed);
            seen.add(changed);
            written(delete(dcs, "a", Expect.at(changed)));
        }
    }

    /**
     * One client writes with a version that it read earlier, while another client deletes and recreates the key. The
     * old version must never match the recreated key.
     */
    @Test
    void anOldVersionNeverMatchesARecreatedKey() throws Exception {
        Dcs recreating = connect("n1");
        Dcs late = connect("n2");
        for (int round = 0; round < 40; round++) {
            Version old = written(put(recreating, "a", "old", Expect.anything()));
            CyclicBarrier together = new CyclicBarrier(2);
            CompletableFuture<Outcome> recreated = inBackground(() -> {
                together.await(60, TimeUnit.SECONDS);
                delete(recreating, "a", Expect.anything());
                return put(recreating, "a", "new", Expect.absent());
            });
            together.await(60, TimeUnit.SECONDS);
            put(late, "a", "late", Expect.at(old));
            WriteResult last = (WriteResult) await(recreated).value().orElseThrow();
            if (last.written()) {
                assertThat(text(late, "a")).as("round %s", round).contains("new");
            }
            delete(recreating, "a", Expect.anything());
        }
    }

    @Test
    void deleteHonorsEachPrecondition() throws Exception {
        Dcs dcs = connect("n1");
        Version version = written(put(dcs, "a", "1", Expect.absent()));
        assertConflict(delete(dcs, "a", Expect.absent()));
        assertThat(text(dcs, "a")).contains("1");
        assertThat(written(delete(dcs, "a", Expect.at(version)))).isEqualTo(version);
        assertThat(text(dcs, "a")).isEmpty();
        written(delete(dcs, "a", Expect.anything()));
        written(put(dcs, "a", "2", Expect.absent()));
        written(delete(dcs, "a", Expect.anything()));
        assertThat(text(dcs, "a")).isEmpty();
    }

    @Test
    void keepsAnyBytesAndTheEmptyValue() throws Exception {
        Dcs dcs = connect("n1");
        byte[] all = new byte[512];
        for (int i = 0; i < all.length; i++) {
            all[i] = (byte) i;
        }
        written(put(dcs, "bytes", all, Expect.absent()));
        written(put(dcs, "empty", new byte[0], Expect.absent()));
        assertThat(entry(dcs, "bytes").orElseThrow().value()).isEqualTo(all);
        assertThat(entry(dcs, "empty").orElseThrow().value()).isEmpty();
    }

    @Test
    void storesALargeValueAndRefusesAnOversizedValue() throws Exception {
        Dcs dcs = connect("n1");
        byte[] largest = new byte[fixture.largestValueBytes()];
        new Random(1).nextBytes(largest);
        Version kept = written(put(dcs, "a", largest, Expect.absent()));
        assertThat(entry(dcs, "a").orElseThrow().value()).isEqualTo(largest);

        byte[] tooLarge = new byte[Math.max(8 * 1024 * 1024, 2 * largest.length)];
        assertThatThrownBy(() -> put(dcs, "a", tooLarge, Expect.anything())).isInstanceOf(DcsRefusedException.class);
        assertThat(entry(dcs, "a").orElseThrow().version()).isEqualTo(kept);
        written(put(dcs, "a", "the connection still works", Expect.at(kept)));
    }

    @Test
    void aValueOfOneMegabyteIsKeptWholeOrRefused() throws Exception {
        Dcs dcs = connect("n1");
        byte[] megabyte = new byte[1024 * 1024];
        new Random(2).nextBytes(megabyte);
        Outcome outcome = outcomeOf(() -> put(dcs, "a", megabyte, Expect.absent()));
        if (outcome.failure().isPresent()) {
            assertThat(outcome.failure().get()).isInstanceOf(DcsRefusedException.class);
            assertThat(entry(dcs, "a")).isEmpty();
        } else {
            assertThat(entry(dcs, "a").orElseThrow().value()).isEqualTo(megabyte);
        }
    }

    @Test
    void readsOnlyKeysBelowThePrefix() throws Exception {
        Dcs dcs = connect("n1");
        for (String name : List.of("p/b", "p/b/c", "p/b/d/e", "p/bc", "p/b-", "p/a", "p/b.d")) {
            written(put(dcs, name, "of " + name, Expect.absent()));
        }
        DcsSnapshot below = read(dcs, key("p/b"));
        assertThat(below.entries().keySet()).containsExactly(key("p/b/c"), key("p/b/d/e"));
        assertThat(below.get(key("p/b/d/e")).orElseThrow().text()).isEqualTo("of p/b/d/e");
        assertThat(read(dcs, key("p")).get(key("p/b")).orElseThrow().text()).isEqualTo("of p/b");
        assertThat(read(dcs, key("p/bc")).entries()).isEmpty();
        assertThat(read(dcs, key("nothing/there")).entries()).isEmpty();
    }

    @Test
    void anEmptyParentPathIsNotListedAsAKey() throws Exception {
        Dcs dcs = connect("n1");
        written(put(dcs, "folder/a", "1", Expect.absent()));
        assertThat(read(dcs, base).entries().keySet()).containsExactly(key("folder/a"));
        written(delete(dcs, "folder/a", Expect.anything()));
        assertThat(read(dcs, base).entries()).isEmpty();
    }

    @Test
    void readsAreNeverStale() throws Exception {
        Dcs writing = connect("n1");
        Dcs reading = connect("n2");
        for (int i = 0; i < 100; i++) {
            written(put(writing, "a", Integer.toString(i), Expect.anything()));
            assertThat(text(reading, "a")).contains(Integer.toString(i));
        }
    }

    @Test
    void aVersionIsImmediatelyValidForOtherClients() throws Exception {
        Dcs one = connect("n1");
        Dcs two = connect("n2");
        Version version = written(put(one, "a", "0", Expect.absent()));
        for (int i = 0; i < 50; i++) {
            version = written(put(i % 2 == 0 ? two : one, "a", Integer.toString(i), Expect.at(version)));
        }
    }

    @Test
    void readsAreAtomicIfDeclared() throws Exception {
        assumeAbility(DcsFixture.Ability.ATOMIC_READ);
        Dcs writing = connect("n1");
        Dcs reading = connect("n2");
        written(put(writing, "a", "0", Expect.absent()));
        written(put(writing, "z", "0", Expect.absent()));
        AtomicBoolean end = new AtomicBoolean();
        CompletableFuture<Outcome> writer = inBackground(() -> {
            for (int i = 1; !end.get(); i++) {
                put(writing, "a", Integer.toString(i), Expect.anything());
                put(writing, "z", Integer.toString(i), Expect.anything());
            }
            return true;
        });
        for (int i = 0; i < 200; i++) {
            DcsSnapshot snapshot = read(reading, base);
            int ahead = number(snapshot, "a") - number(snapshot, "z");
            assertThat(ahead)
                    .as("lead of key a over key z, which is written right after a")
                    .isBetween(0, 1);
        }
        end.set(true);
        assertThat(await(writer).failure()).isEmpty();
    }

    private int number(DcsSnapshot snapshot, String name) {
        return Integer.parseInt(snapshot.get(key(name)).orElseThrow().text());
    }

    @Test
    void ofConcurrentCreatorsExactlyOneWins() throws Exception {
        List<Dcs> clients = List.of(connect("n1"), connect("n2"), connect("n3"));
        for (int round = 0; round < 30; round++) {
            String name = "taken-" + round;
            CyclicBarrier together = new CyclicBarrier(clients.size());
            List<CompletableFuture<Outcome>> tries = new ArrayList<>();
            for (Dcs client : clients) {
                tries.add(inBackground(() -> {
                    together.await(60, TimeUnit.SECONDS);
                    return put(client, name, client.toString(), Expect.absent());
                }));
            }
            List<Outcome> outcomes = tries.stream().map(DcsContractBase::await).toList();
            assertThat(outcomes).allMatch(outcome -> outcome.failure().isEmpty());
            assertThat(outcomes.stream()
                            .map(outcome -> (WriteResult) outcome.value().orElseThrow()))
                    .filteredOn(WriteResult::written)
                    .as("round %s", round)
                    .hasSize(1);
        }
    }

    @Test
    void concurrentCompareAndSetLosesNoUpdate() throws Exception {
        List<Dcs> counters = List.of(connect("n1"), connect("n2"), connect("n3"));
        written(put(counters.get(0), "count", "0", Expect.absent()));
        int each = 20;
        // Count the writes that fail with an unknown outcome; the final counter value may or may not include them.
        // Reading the key back would not show whether such a write took effect, because the competing clients write the
        // same number.
        AtomicInteger unanswered = new AtomicInteger();
        List<CompletableFuture<Outcome>> runs = new ArrayList<>();
        for (Dcs dcs : counters) {
            runs.add(inBackground(() -> {
                for (int done = 0; done < each; ) {
                    DcsSnapshot.Entry now = entry(dcs, "count").orElseThrow();
                    byte[] next = bytes(Integer.toString(Integer.parseInt(now.text()) + 1));
                    try {
                        WriteResult result =
                                dcs.put(key("count"), next, Expect.at(now.version()), Optional.empty(), CALL_TIMEOUT);
                        done += result.written() ? 1 : 0;
                    } catch (DcsIndeterminateException unknown) {
                        unanswered.incrementAndGet();
                    } catch (DcsUnavailableException nothingHappened) {
                        TimeUnit.MILLISECONDS.sleep(50);
                    }
                }
                return true;
            }));
        }
        assertThat(runs.stream().map(DcsContractBase::await))
                .allMatch(outcome -> outcome.failure().isEmpty());
        int answered = each * counters.size();
        assertThat(Integer.parseInt(text(counters.get(0), "count").orElseThrow()))
                .isBetween(answered, answered + unanswered.get());
    }

    @Test
    void notifiesOnCreateUpdateAndDelete() throws Exception {
        Dcs watching = connect("n1");
        Dcs writing = connect("n2");
        AtomicInteger hints = new AtomicInteger();
        read(watching, base);
        try (Watch watch = watching.watch(Set.of(key("a"), key("b")), hints::incrementAndGet)) {
            // The watch may not be active yet, so repeat the write until the first notification arrives.
            eventually("a watch notification after a write", fixture.recoveryTime(), () -> {
                put(writing, "b", "x", Expect.anything());
                return hints.get() > 0;
            });
            assertHintAfter(hints, () -> put(writing, "a", "1", Expect.absent()));
            assertHintAfter(hints, () -> put(writing, "a", "2", Expect.anything()));
            assertHintAfter(hints, () -> delete(writing, "a", Expect.anything()));
            assertHintAfter(hints, () -> put(writing, "a", "3", Expect.absent()));
            assertThat(watch).isNotNull();
        }
    }

    private void assertHintAfter(AtomicInteger hints, Callable<WriteResult> write) throws Exception {
        awaitNoMoreHints(hints);
        int before = hints.get();
        written(write.call());
        eventually("a watch notification", CALL_TIMEOUT, () -> hints.get() > before);
    }

    /**
     * Waits until watch notifications for earlier writes stop arriving, so that the next notification belongs to the
     * next write. Checks several times, because a busy machine may delay a notification.
     */
    static void awaitNoMoreHints(AtomicInteger hints) throws InterruptedException {
        int seen = hints.get();
        for (int same = 0; same < 5; same++) {
            TimeUnit.MILLISECONDS.sleep(50);
            if (seen != hints.get()) {
                seen = hints.get();
                same = 0;
            }
        }
    }

    @Test
    void aClosedWatchSendsNoNotifications() throws Exception {
        Dcs watching = connect("n1");
        Dcs writing = connect("n2");
        AtomicInteger hints = new AtomicInteger();
        Watch watch = watching.watch(Set.of(key("a")), hints::incrementAndGet);
        eventually("a watch notification after a write", fixture.recoveryTime(), () -> {
            put(writing, "a", "x", Expect.anything());
            return hints.get() > 0;
        });
        watch.close();
        watch.close();
        awaitNoMoreHints(hints);
        int before = hints.get();
        for (int i = 0; i < 10; i++) {
            written(put(writing, "a", Integer.toString(i), Expect.anything()));
        }
        Duration settle = Duration.ofMillis(300);
        TimeUnit.MILLISECONDS.sleep(settle.toMillis());
        assertThat(hints.get()).isEqualTo(before);
    }

    /** The lease must survive even if an embedding application blocks the common pool or sets an HTTP proxy. */
    @Test
    @SuppressWarnings("try")
    void needsNeitherTheCommonPoolNorTheHttpProxyOfTheJvm() throws Exception {
        try (HostApplication busy = HostApplication.blockingTheCommonPool();
                HostApplication proxied = HostApplication.withProxy(Proxy.Type.HTTP)) {
            Dcs dcs = connect("n1");
            Lease lease = grant(dcs);
            written(put(dcs, "a", "1", Expect.absent(), lease));
            assertThat(renew(dcs, lease)).isTrue();
            assertThat(text(dcs, "a")).contains("1");
        }
    }

    @Test
    void closeIsIdempotentAndLaterCallsFail() throws Exception {
        Dcs dcs = connect("n1");
        Lease lease = grant(dcs);
        long start = System.nanoTime();
        dcs.close();
        dcs.close();
        assertThat(Duration.ofNanos(System.nanoTime() - start)).isLessThan(CALL_TIMEOUT);
        assertThatThrownBy(() -> dcs.readAll(base, CALL_TIMEOUT)).isInstanceOf(DcsException.class);
        assertThatThrownBy(() -> dcs.put(key("a"), bytes("1"), Expect.anything(), Optional.empty(), CALL_TIMEOUT))
                .isInstanceOf(DcsException.class);
        assertThatThrownBy(() -> dcs.delete(key("a"), Expect.anything(), CALL_TIMEOUT))
                .isInstanceOf(DcsException.class);
        assertThatThrownBy(() -> dcs.grant(fixture.ttl(), CALL_TIMEOUT)).isInstanceOf(DcsException.class);
        assertThatThrownBy(() -> dcs.renew(lease, CALL_TIMEOUT)).isInstanceOf(DcsException.class);
    }
}
