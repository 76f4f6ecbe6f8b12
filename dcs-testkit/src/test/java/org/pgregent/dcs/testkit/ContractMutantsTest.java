package org.pgregent.dcs.testkit;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.function.ThrowingConsumer;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.WriteResult;
import org.pgregent.dcs.testkit.DcsFixture.Ability;
import org.pgregent.dcs.testkit.InterceptedDcs.Interceptor;
import org.pgregent.dcs.testkit.InterceptedDcs.Request;

/** Tests the contract itself: it must reject plug-ins with deliberate bugs. */
@Timeout(180)
class ContractMutantsTest {

    private static final Duration ROUND_TRIP = Duration.ofMillis(10);

    enum Operation {
        PUT_ABSENT(true, Expect.Absent.class),
        PUT_AT(true, Expect.At.class),
        PUT_HELD_BY(true, Expect.HeldBy.class),
        DELETE_ABSENT(false, Expect.Absent.class),
        DELETE_AT(false, Expect.At.class),
        DELETE_HELD_BY(false, Expect.HeldBy.class);

        private final boolean put;
        private final Class<? extends Expect> precondition;

        Operation(boolean put, Class<? extends Expect> precondition) {
            this.put = put;
            this.precondition = precondition;
        }

        /** Limits the bug to this operation. */
        Interceptor with(Interceptor bug) {
            return request -> {
                boolean affected = request.value().isPresent() == put && precondition.isInstance(request.expect());
                return affected ? bug.handle(request) : request.send();
            };
        }
    }

    @ParameterizedTest
    @EnumSource
    void checkingAndActingInTwoStepsIsFound(Operation operation) {
        Mutant mutant = new Mutant(operation.with(ContractMutantsTest::checkThenAct), Set.of());
        assertThatThrownBy(() -> mutant.run(DcsContract::noConditionalChangeDestroysAConcurrentWrite))
                .hasMessageContaining("after a concurrent " + operation);
    }

    @Test
    void checkingTheLeaseBeforeThePutIsFound() {
        Mutant mutant = new Mutant(ContractMutantsTest::checkLeaseThenPut, Set.of());
        assertThatThrownBy(() -> mutant.run(DcsContract::aKeyDoesNotOutliveALeaseThatIsRevokedDuringThePut))
                .hasMessageContaining("the key of a revoked lease");
    }

    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "DELETE_ABSENT")
    void aTimeoutReportedAsUnavailableIsFound(Operation operation) {
        Mutant mutant =
                new Mutant(operation.with(ContractMutantsTest::reportUnavailable), Set.of(Ability.LOSE_ANSWERS));
        assertThatThrownBy(() -> mutant.run(DcsContract::aChangeThatTimesOutIsNotReportedAsFailed))
                .hasMessageContainingAll(operation.name(), "that took effect");
    }

    @Test
    void aTimeoutReportedAsUnavailableIsFoundByFreezingToo() {
        Mutant mutant = new Mutant(ContractMutantsTest::reportUnavailable, Set.of(Ability.FREEZE));
        assertThatThrownBy(() -> mutant.run(DcsContract::aChangeThatTimesOutIsNotReportedAsFailed))
                .hasMessageContaining("that took effect");
    }

    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "DELETE_ABSENT")
    void aRetryThatConflictsWithItsFirstAttemptIsFound(Operation operation) {
        Mutant mutant = new Mutant(operation.with(ContractMutantsTest::retry), Set.of(Ability.LOSE_ANSWERS));
        assertThatThrownBy(() -> mutant.run(DcsContract::aChangeWhoseConnectionBreaksIsNotReportedAsFailed))
                .hasMessageContainingAll(operation.name(), "that took effect", "Conflict");
    }

    private static WriteResult checkThenAct(Request request) throws DcsException {
        Optional<DcsSnapshot.Entry> entry =
                request.dcs().readAll("/contract", request.timeout()).get(request.key());
        awaitRoundTrip();
        if (!holds(request.expect(), entry)) {
            return new WriteResult.Conflict(entry.map(DcsSnapshot.Entry::version));
        }
        return request.sendExpecting(Expect.anything());
    }

    private static boolean holds(Expect expect, Optional<DcsSnapshot.Entry> entry) {
        if (expect instanceof Expect.At at) {
            return entry.map(DcsSnapshot.Entry::version).equals(Optional.of(at.version()));
        }
        if (expect instanceof Expect.HeldBy held) {
            return entry.flatMap(DcsSnapshot.Entry::leaseId)
                    .equals(Optional.of(held.lease().id()));
        }
        return entry.isEmpty();
    }

    private static WriteResult checkLeaseThenPut(Request request) throws DcsException {
        boolean wasAlive = request.dcs().renew(request.lease().orElseThrow(), request.timeout());
        awaitRoundTrip();
        WriteResult result = request.send();
        if (wasAlive && !result.written()) {
            byte[] value = request.value().orElseThrow();
            return request.dcs().put(request.key(), value, request.expect(), Optional.empty(), request.timeout());
        }
        return result;
    }

    private static void awaitRoundTrip() throws DcsException {
        DcsDeadline.in(Duration.ofMinutes(1)).sleep(ROUND_TRIP.toNanos(), "the mutant");
    }

    private static WriteResult reportUnavailable(Request request) throws DcsException {
        try {
            return request.send();
        } catch (DcsIndeterminateException timeout) {
            throw new DcsUnavailableException("no answer", timeout);
        }
    }

    private static WriteResult retry(Request request) throws DcsException {
        try {
            return request.send();
        } catch (DcsIndeterminateException broken) {
            return request.send();
        }
    }

    /** The in-memory DCS behind a plug-in with a bug. */
    private static final class Mutant extends MemoryDcsTest.MemoryFixture {
        private final Interceptor bug;
        private final Set<Ability> abilities;

        Mutant(Interceptor bug, Set<Ability> abilities) {
            super(new MemoryDcsServer(System::nanoTime, Duration.ZERO));
            this.bug = bug;
            this.abilities = abilities;
        }

        @Override
        public Set<Ability> abilities() {
            return abilities;
        }

        @Override
        public Dcs connect(String node) {
            return new InterceptedDcs(super.connect(node), bug);
        }

        @Override
        public Dcs connectThrough(LossyNetwork network, String node) {
            return new InterceptedDcs(super.connectThrough(network, node), bug);
        }

        void run(ThrowingConsumer<DcsContract> test) throws Throwable {
            DcsContract contract = new MemoryDcsTest();
            contract.fixture = this;
            contract.chooseKeyPrefix();
            try {
                test.accept(contract);
            } finally {
                contract.closeConnections();
            }
        }
    }
}
