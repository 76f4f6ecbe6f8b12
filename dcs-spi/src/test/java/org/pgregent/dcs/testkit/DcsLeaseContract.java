package org.pgregent.dcs.testkit;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.Version;
import org.pgregent.dcs.spi.Watch;
import org.pgregent.dcs.spi.WriteResult;

/** The part of {@link DcsContract} about leases. */
abstract class DcsLeaseContract extends DcsContractBase {

    /** How long a lease may live at most. Two faults of a real store can add up to twice the ttl. */
    final Duration runOut() {
        return fixture.ttl().multipliedBy(3).plus(fixture.recoveryTime());
    }

    final void awaitGone(Dcs dcs, String name) throws Exception {
        eventually(
                name + " goes with its lease", runOut(), () -> entry(dcs, name).isEmpty());
    }

    /**
     * A short lease with keys on it.
     *
     * @param since taken before the last grant or renewal was sent
     */
    record Held(Lease lease, long since) {

        /** Called if the lease has ended. That is right only if its ttl is over, because this machine was frozen for so long. */
        void mayBeOver() {
            assertThat(Duration.ofNanos(System.nanoTime() - since))
                    .as("how long the lease lived")
                    .isGreaterThanOrEqualTo(lease.safeTtl());
        }
    }

    /** Makes a short lease with keys. Repeated if the machine is frozen until the lease is over. */
    final Held hold(Dcs dcs, String... names) throws DcsException {
        while (true) {
            long since = System.nanoTime();
            Held held = new Held(grant(dcs, fixture.ttl()), since);
            boolean all = true;
            for (String name : names) {
                all &= put(dcs, name, "1", Expect.anything(), held.lease()).written();
            }
            if (all) {
                return held;
            }
            held.mayBeOver();
        }
    }

    /** Renews the lease. If the machine was frozen until it was over, makes a new one. */
    final Held keep(Dcs dcs, Held held, String... names) throws DcsException {
        long since = System.nanoTime();
        if (renew(dcs, held.lease())) {
            return new Held(held.lease(), since);
        }
        held.mayBeOver();
        return hold(dcs, names);
    }

    @Test
    void keysTellTheLeaseTheyHangOn() throws Exception {
        Dcs dcs = connect("n1");
        Lease lease = grant(dcs);
        written(put(dcs, "leased", "1", Expect.absent(), lease));
        written(put(dcs, "kept", "1", Expect.absent()));
        assertThat(entry(dcs, "leased").orElseThrow().leaseId()).contains(lease.id());
        assertThat(entry(dcs, "kept").orElseThrow().leaseId()).isEmpty();
    }

    @Test
    void leasesOfTwoNodesDiffer() throws Exception {
        assertThat(grant(connect("n1")).id()).isNotEqualTo(grant(connect("n2")).id());
    }

    @Test
    void grantsAtLeastWhatIsAskedOrRefuses() throws Exception {
        Dcs dcs = connect("n1");
        Duration asked = Duration.ofMillis(1);
        Outcome outcome = outcomeOf(() -> grant(dcs, asked));
        if (outcome.failure().isPresent()) {
            assertThat(outcome.failure().get()).isInstanceOf(DcsRefusedException.class);
        } else {
            assertThat(((Lease) outcome.value().orElseThrow()).ttl()).isGreaterThanOrEqualTo(asked);
        }
        assertThat(grant(dcs, fixture.ttl()).ttl()).isGreaterThanOrEqualTo(fixture.ttl());
    }

    @Test
    void anUnrenewedLeaseEndsButNotBeforeItsSafeTime() throws Exception {
        Dcs holder = connect("n1");
        Dcs observer = connect("n2");
        Held held = hold(holder, "a");
        awaitGone(observer, "a");
        held.mayBeOver();
        assertThat(renew(holder, held.lease())).isFalse();
    }

    @Test
    void closingTheConnectionLeavesTheLeaseToRunOut() throws Exception {
        Dcs holder = connect("n1");
        Dcs observer = connect("n2");
        Held held = keep(holder, hold(holder, "a"), "a");
        holder.close();
        awaitGone(observer, "a");
        held.mayBeOver();
    }

    @Test
    void renewingKeepsTheLeaseAndItsKeys() throws Exception {
        Dcs holder = connect("n1");
        Dcs observer = connect("n2");
        Duration longer = fixture.ttl().multipliedBy(2).plusSeconds(1);
        Held first = hold(holder, "a", "b");
        Held held = first;
        while (held.since() - first.since() < longer.toNanos()) {
            TimeUnit.NANOSECONDS.sleep(fixture.ttl().toNanos() / 5);
            held = keep(holder, held, "a", "b");
            if (!held.lease().equals(first.lease())) {
                first = held;
            }
        }
        if (text(observer, "a").isEmpty() || text(observer, "b").isEmpty()) {
            held.mayBeOver();
        }
        awaitGone(observer, "a");
        held.mayBeOver();
        awaitGone(observer, "b");
    }

    @Test
    void renewAfterTheEndIsFalseForGood() throws Exception {
        Dcs holder = connect("n1");
        Lease lease = grant(holder);
        revoke(holder, lease);
        assertThat(renew(holder, lease)).isFalse();
        Lease next = grant(holder);
        assertThat(next.id()).isNotEqualTo(lease.id());
        assertThat(renew(holder, lease)).isFalse();
        assertThat(renew(holder, next)).isTrue();
    }

    @Test
    void revokeDropsTheKeysAtOnce() throws Exception {
        Dcs holder = connect("n1");
        Dcs observer = connect("n2");
        Lease lease = grant(holder);
        written(put(holder, "a", "1", Expect.absent(), lease));
        written(put(holder, "kept", "1", Expect.absent()));
        revoke(holder, lease);
        assertThat(text(observer, "a")).isEmpty();
        assertThat(text(observer, "kept")).contains("1");
        revoke(holder, lease);
    }

    @Test
    void aPutWithAnEndedLeaseWritesNothing() throws Exception {
        Dcs holder = connect("n1");
        Lease lease = grant(holder);
        written(put(holder, "b", "old", Expect.absent()));
        revoke(holder, lease);
        assertThat(put(holder, "a", "1", Expect.absent(), lease)).isEqualTo(new WriteResult.LeaseGone());
        assertThat(put(holder, "b", "new", Expect.anything(), lease)).isEqualTo(new WriteResult.LeaseGone());
        assertThat(text(holder, "a")).isEmpty();
        assertThat(text(holder, "b")).contains("old");
    }

    @Test
    void aPutMovesTheKeyToItsLease() throws Exception {
        Dcs one = connect("n1");
        Dcs two = connect("n2");
        Lease first = grant(one);
        Lease second = grant(two);
        written(put(one, "a", "1", Expect.absent(), first));
        Version kept = written(put(one, "b", "1", Expect.absent()));
        written(put(two, "a", "2", Expect.anything(), second));
        written(put(two, "b", "2", Expect.at(kept), second));
        assertThat(entry(one, "a").orElseThrow().leaseId()).contains(second.id());
        assertThat(entry(one, "b").orElseThrow().leaseId()).contains(second.id());
        revoke(one, first);
        assertThat(text(two, "a")).contains("2");
        revoke(two, second);
        assertThat(text(one, "a")).isEmpty();
        assertThat(text(one, "b")).isEmpty();
    }

    @Test
    void aPutWithoutLeaseMakesTheKeyStay() throws Exception {
        Dcs dcs = connect("n1");
        Lease lease = grant(dcs);
        written(put(dcs, "a", "1", Expect.absent(), lease));
        written(put(dcs, "a", "2", Expect.anything()));
        assertThat(entry(dcs, "a").orElseThrow().leaseId()).isEmpty();
        revoke(dcs, lease);
        assertThat(text(dcs, "a")).contains("2");
    }

    @Test
    void theHolderWritesAndDeletesByItsLease() throws Exception {
        Dcs dcs = connect("n1");
        Lease lease = grant(dcs);
        assertConflict(put(dcs, "a", "1", Expect.heldBy(lease), lease));
        written(put(dcs, "a", "1", Expect.absent(), lease));
        written(put(dcs, "a", "2", Expect.heldBy(lease), lease));
        assertThat(text(dcs, "a")).contains("2");
        written(put(dcs, "kept", "1", Expect.absent()));
        assertConflict(put(dcs, "kept", "2", Expect.heldBy(lease)));
        assertConflict(delete(dcs, "kept", Expect.heldBy(lease)));
        written(delete(dcs, "a", Expect.heldBy(lease)));
        assertThat(text(dcs, "a")).isEmpty();
        assertConflict(delete(dcs, "a", Expect.heldBy(lease)));
    }

    @Test
    void aFormerHolderNeverHitsItsSuccessor() throws Exception {
        Dcs former = connect("n1");
        Dcs next = connect("n2");
        Lease ended = grant(former);
        Version held = written(put(former, "a", "former", Expect.absent(), ended));
        revoke(former, ended);
        Lease lease = grant(next);
        Version successor = written(put(next, "a", "successor", Expect.absent(), lease));

        assertThat(put(former, "a", "late", Expect.heldBy(ended), ended).written())
                .isFalse();
        assertConflict(put(former, "a", "late", Expect.heldBy(ended)));
        assertConflict(delete(former, "a", Expect.heldBy(ended)));
        if (!held.equals(successor)) {
            assertConflict(put(former, "a", "late", Expect.at(held)));
        }
        assertThat(text(next, "a")).contains("successor");
        assertThat(renew(next, lease)).isTrue();
    }

    @Test
    void ofConcurrentTakersExactlyOneHolds() throws Exception {
        List<Dcs> takers = List.of(connect("n1"), connect("n2"), connect("n3"));
        List<Lease> leases = new ArrayList<>();
        for (Dcs taker : takers) {
            leases.add(grant(taker));
        }
        for (int round = 0; round < 40; round++) {
            CyclicBarrier together = new CyclicBarrier(takers.size());
            List<CompletableFuture<Outcome>> tries = new ArrayList<>();
            for (int i = 0; i < takers.size(); i++) {
                int taker = i;
                tries.add(inBackground(() -> {
                    together.await(60, TimeUnit.SECONDS);
                    renew(takers.get(taker), leases.get(taker));
                    return put(takers.get(taker), "a", "n" + taker, Expect.absent(), leases.get(taker));
                }));
            }
            List<Integer> winners = new ArrayList<>();
            boolean leaseRanOut = false;
            for (int i = 0; i < tries.size(); i++) {
                Outcome outcome = await(tries.get(i));
                assertThat(outcome.failure()).isEmpty();
                WriteResult result = (WriteResult) outcome.value().orElseThrow();
                if (result.written()) {
                    winners.add(i);
                } else if (result instanceof WriteResult.LeaseGone) {
                    // This machine was frozen until the lease was over:
                    // no fault of the store, and no client took the key.
                    leaseRanOut = true;
                    leases.set(i, grant(takers.get(i)));
                }
            }
            if (winners.isEmpty() && leaseRanOut) {
                continue;
            }
            assertThat(winners).as("round %s", round).hasSize(1);
            int winner = winners.get(0);
            // The store may be electing a leader meanwhile, and then it does not answer.
            Optional<String> taken = Optional.of("n" + winner);
            eventually("the winner's name", CALL, () -> text(takers.get((winner + 1) % 3), "a")
                    .equals(taken));
            eventually("the key gone", CALL, () -> {
                delete(takers.get(winner), "a", Expect.anything());
                return entry(takers.get(winner), "a").isEmpty();
            });
        }
    }

    @Test
    void hintsWhenAKeyGoesWithItsLease() throws Exception {
        Dcs holder = connect("n1");
        Dcs watching = connect("n2");
        AtomicInteger hints = new AtomicInteger();
        Lease lease = grant(holder);
        try (Watch watch = watching.watch(Set.of(key("a")), hints::incrementAndGet)) {
            eventually("a hint on a write", fixture.recoveryTime(), () -> {
                put(holder, "a", "x", Expect.anything(), lease);
                return hints.get() > 0;
            });
            DcsContract.quiet(hints);
            int before = hints.get();
            revoke(holder, lease);
            eventually("a hint", CALL, () -> hints.get() > before);
            assertThat(watch).isNotNull();
        }
    }

    /**
     * With or without this ability, there are two right results: the former lease with its keys, or a new lease without any key.
     */
    @Test
    void aRestartedNodeTakesUpItsLeaseIfDeclared() throws Exception {
        Dcs first = connect("n1");
        Lease lease = grant(first);
        written(put(first, "a", "1", Expect.absent(), lease));
        first.close();
        Dcs again = connect("n1");
        Lease next = grant(again);
        if (fixture.abilities().contains(DcsFixture.Ability.TAKES_UP_FORMER_LEASE)) {
            assertThat(next.id()).isEqualTo(lease.id());
            assertThat(renew(again, next)).isTrue();
            written(put(again, "a", "2", Expect.heldBy(next), next));
            assertThat(text(again, "a")).contains("2");
        } else {
            assertThat(next.id()).isNotEqualTo(lease.id());
            assertConflict(put(again, "a", "2", Expect.heldBy(next), next));
        }
    }

    /**
     * While the node led, the configured ttl may have changed. If its agent restarts and asks for the new ttl, its keys must
     * stay, because its PostgreSQL may still run as primary.
     */
    @Test
    void aRestartedNodeThatWantsAnotherLengthKeepsItsKeys() throws Exception {
        Dcs first = connect("n1");
        Lease lease = grant(first);
        written(put(first, "a", "1", Expect.absent(), lease));
        first.close();
        Dcs again = connect("n1");
        Duration another = lasting().plusSeconds(2);
        Lease next = grant(again, another);
        assertThat(text(again, "a")).contains("1");
        if (fixture.abilities().contains(DcsFixture.Ability.TAKES_UP_FORMER_LEASE)) {
            assertThat(next.id()).isEqualTo(lease.id());
            assertThat(next.ttl()).isEqualTo(lease.ttl());
        }
        revoke(again, next);
        Lease wanted = grant(again, another);
        assertThat(wanted.ttl()).isGreaterThanOrEqualTo(another);
        assertThat(renew(again, wanted)).isTrue();
    }

    /**
     * An agent in a crash loop reads the store at each start but controls nothing. These reads must not renew its former lease.
     */
    @Test
    void aNodeThatIsStartedAgainAndAgainAndOnlyReadsLosesItsLease() throws Exception {
        Dcs first = connect("n1");
        hold(first, "a");
        first.close();
        Dcs other = connect("n2");
        eventually("the lease of a node that never asks for it ran out", runOut(), () -> {
            try (Dcs again = connect("n1");
                    Watch watch = again.watch(Set.of(key("a")), () -> {})) {
                assertThat(watch).isNotNull();
                written(put(again, "config", "x", Expect.anything()));
                text(again, "a");
            }
            return text(other, "a").isEmpty();
        });
    }

    @Test
    void aLeaseOfAnotherLengthCanBeGrantedNext() throws Exception {
        Dcs dcs = connect("n1");
        Lease first = grant(dcs);
        written(put(dcs, "a", "1", Expect.absent(), first));
        Lease longer = grant(dcs, lasting().plusSeconds(2));
        assertThat(longer.ttl()).isGreaterThanOrEqualTo(lasting().plusSeconds(2));
        assertThat(renew(dcs, longer)).isTrue();
        // A leader moves its key like this when ttl changes. No other node may be able to take it in between.
        written(put(dcs, "a", "2", Expect.at(entry(dcs, "a").orElseThrow().version()), longer));
        assertThat(entry(dcs, "a").orElseThrow().leaseId()).contains(longer.id());
    }
}
