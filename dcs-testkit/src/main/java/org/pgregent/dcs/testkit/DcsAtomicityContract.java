package org.pgregent.dcs.testkit;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.EnumSet;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.Version;
import org.pgregent.dcs.spi.WriteResult;
import org.pgregent.dcs.testkit.DcsFixture.Ability;

/** Contract tests which check that every change is atomic, and that its outcome is never misreported. */
abstract class DcsAtomicityContract extends DcsLeaseContract {

    private static final String NEW_VALUE = "new";
    private static final Duration SILENCE = Duration.ofMillis(250);

    /**
     * The changes whose effect another client can observe. There is only one for each operation and precondition,
     * because testing each may need a reconnection.
     */
    private static final Set<KeyChange> VISIBLE = EnumSet.of(
            KeyChange.PUT_ABSENT_WITH_LEASE,
            KeyChange.PUT_AT,
            KeyChange.PUT_HELD_BY,
            KeyChange.PUT_ANYTHING,
            KeyChange.DELETE_AT,
            KeyChange.DELETE_HELD_BY,
            KeyChange.DELETE_ANYTHING);

    private int usedNames;

    /**
     * Races a conditional change against a write by another node, the successor. If the change comes first, the
     * successor overwrites it. If the change comes second, its precondition fails. So the successor's value must
     * remain, unless the plug-in wrongly checks and writes in two steps.
     */
    @Test
    void noConditionalChangeDestroysAConcurrentWrite() throws Exception {
        Dcs former = connect("n1");
        Dcs next = connect("n2");
        for (KeyChange kind : KeyChange.values()) {
            if (kind.isConditional()) {
                // Grant new leases for each kind of change, because a plug-in may give up a lease after another node
                // has overwritten its key.
                Lease formerLease = grant(former);
                Lease nextLease = grant(next);
                raceWithSuccessor(() -> new Change(kind, former, formerLease, "a"), next, nextLease);
            }
        }
    }

    private void raceWithSuccessor(Call<Change> prepare, Dcs next, Lease nextLease) throws Exception {
        Race race = new Race();
        while (race.needsAnotherRound()) {
            Change change = prepare.run();
            Optional<Lease> lease = change.kind.isLeased() ? Optional.of(nextLease) : Optional.empty();
            race.run(change::resolve, () -> put(next, "a", bytes("successor"), Expect.anything(), lease));
            assertThat(text(next, "a"))
                    .as("the successor's key after a concurrent %s, which must check and act atomically", change.kind)
                    .contains("successor");
        }
    }

    @Test
    void aKeyDoesNotOutliveALeaseThatIsRevokedDuringThePut() throws Exception {
        Dcs dcs = connect("n1");
        Dcs observer = connect("n2");
        Race race = new Race();
        while (race.needsAnotherRound()) {
            Lease lease = grant(dcs);
            race.run(() -> put(dcs, "a", NEW_VALUE, Expect.absent(), lease).written(), () -> {
                revoke(dcs, lease);
                return true;
            });
            assertThat(text(observer, "a")).as("the key of a revoked lease").isEmpty();
        }
    }

    /**
     * Causes the timeout by dropping the server's answer, if the fixture can. Otherwise it freezes the server, which is
     * a weaker test, because a frozen server may never execute the request.
     */
    @Test
    void aChangeThatTimesOutIsNotReportedAsFailed() throws Exception {
        if (fixture.abilities().contains(Ability.LOSE_ANSWERS)) {
            loseEachAnswer(LossyNetwork.Loss.SILENCE, SILENCE);
        } else {
            assumeAbility(Ability.FREEZE);
            freezeEachChange();
        }
    }

    @Test
    void aChangeWhoseConnectionBreaksIsNotReportedAsFailed() throws Exception {
        assumeAbility(Ability.LOSE_ANSWERS);
        loseEachAnswer(LossyNetwork.Loss.BROKEN_CONNECTION, CALL_TIMEOUT);
    }

    private void loseEachAnswer(LossyNetwork.Loss loss, Duration firstTimeout) throws Exception {
        Dcs observer = connect("n2");
        read(observer, base);
        LossyNetwork network = new LossyNetwork();
        try (Dcs dcs = connectThrough(network, "n1")) {
            for (KeyChange kind : VISIBLE) {
                // Retry with longer timeouts: on a busy machine, a call can time out before it has sent its write.
                boolean lost = false;
                for (Duration timeout = firstTimeout; !lost; timeout = timeout.multipliedBy(2)) {
                    Lease lease = grant(dcs);
                    Change change = new Change(kind, dcs, lease, unusedName());
                    try (LossyNetwork.Fault fault = network.loseAnswer(loss, () -> change.isVisibleTo(observer))) {
                        lost = change.sendDuring(fault, timeout);
                    }
                }
            }
        } finally {
            network.close();
        }
    }

    private void freezeEachChange() throws Exception {
        Dcs dcs = connect("n1");
        for (KeyChange kind : VISIBLE) {
            Lease lease = grant(dcs);
            Change change = new Change(kind, dcs, lease, unusedName());
            Outcome outcome;
            fixture.freeze();
            try {
                outcome = change.send(SILENCE);
            } finally {
                fixture.thaw();
            }
            awaitService(dcs);
            // Wait for the timed-out write, which the server may execute after it has answered newer requests.
            Thread.sleep(SILENCE.toMillis());
            if (change.isVisibleTo(dcs)) {
                change.assertNotReportedAsFailed(outcome);
            }
        }
    }

    /** A write that has timed out may still arrive, so each attempt has its own key. */
    private String unusedName() {
        return "k" + usedNames++;
    }

    /** A change of one key. The constructor prepares the key so that the precondition holds. */
    private final class Change {
        private final KeyChange kind;
        private final Dcs dcs;
        private final String name;
        private final Optional<Lease> attachTo;
        private final Expect expect;

        Change(KeyChange kind, Dcs dcs, Lease lease, String name) throws DcsException {
            this.kind = kind;
            this.dcs = dcs;
            this.name = name;
            this.attachTo = kind.isLeased() ? Optional.of(lease) : Optional.empty();
            this.expect = switch (kind) {
                case PUT_ABSENT, PUT_ABSENT_WITH_LEASE, DELETE_ABSENT -> {
                    written(delete(dcs, name, Expect.anything()));
                    yield Expect.absent();
                }
                case PUT_AT, PUT_AT_WITH_LEASE, DELETE_AT -> Expect.at(writeOldValue(attachTo));
                case PUT_HELD_BY, PUT_HELD_BY_WITH_LEASE, DELETE_HELD_BY -> {
                    writeOldValue(Optional.of(lease));
                    yield Expect.heldBy(lease);
                }
                case PUT_ANYTHING, DELETE_ANYTHING -> {
                    writeOldValue(attachTo);
                    yield Expect.anything();
                }
            };
        }

        private Version writeOldValue(Optional<Lease> lease) throws DcsException {
            return written(put(dcs, name, bytes("old"), Expect.anything(), lease));
        }

        /** Repeats the change until its outcome is known, and returns whether it has taken effect. */
        boolean resolve() throws DcsException {
            WriteResult result =
                    kind.isDelete() ? delete(dcs, name, expect) : put(dcs, name, bytes(NEW_VALUE), expect, attachTo);
            return result.written();
        }

        Outcome send(Duration timeout) {
            return outcomeOf(() -> kind.isDelete()
                    ? dcs.delete(key(name), expect, timeout)
                    : dcs.put(key(name), bytes(NEW_VALUE), expect, attachTo, timeout));
        }

        /**
         * Sends the change, and checks how its outcome is reported. Returns true if the network has dropped the answer,
         * and false if the call has failed before that.
         */
        boolean sendDuring(LossyNetwork.Fault fault, Duration timeout) {
            Outcome outcome = send(timeout);
            if (fault.hasStruck()) {
                assertNotReportedAsFailed(outcome);
                return true;
            }
            assertThat(outcome.value())
                    .as("the result of a %s that bypassed the LossyNetwork", kind)
                    .isEmpty();
            assertFailedInTime(outcome, timeout);
            return false;
        }

        boolean isVisibleTo(Dcs observer) throws DcsException {
            Optional<String> value = text(observer, name);
            return kind.isDelete() ? value.isEmpty() : value.equals(Optional.of(NEW_VALUE));
        }

        void assertNotReportedAsFailed(Outcome outcome) {
            Object reported = outcome.value().orElseGet(() -> outcome.failure().orElseThrow());
            assertThat(reported)
                    .as("the outcome of a %s that took effect, but whose answer was lost", kind)
                    .isInstanceOfAny(DcsIndeterminateException.class, WriteResult.Written.class);
        }
    }
}
