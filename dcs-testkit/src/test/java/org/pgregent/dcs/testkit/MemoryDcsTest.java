package org.pgregent.dcs.testkit;

import java.time.Duration;
import java.util.EnumSet;
import java.util.Set;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.WriteResult;

/** Runs the contract tests on the in-memory DCS, which the simulator uses and which must behave like a real DCS. */
class MemoryDcsTest extends DcsContract {

    @Override
    protected DcsFixture openFixture() {
        return new MemoryFixture(new MemoryDcsServer(System::nanoTime, Duration.ofMillis(100)));
    }

    static class MemoryFixture implements DcsFixture {

        private final MemoryDcsServer server;
        private final FaultyDcs.Network network = new FaultyDcs.Network();

        MemoryFixture(MemoryDcsServer server) {
            this.server = server;
        }

        @Override
        public Set<Ability> abilities() {
            return EnumSet.of(
                    Ability.OUTAGE, Ability.FREEZE, Ability.CUT_OFF, Ability.ATOMIC_READ, Ability.LOSE_ANSWERS);
        }

        @Override
        public Duration ttl() {
            return Duration.ofMillis(700);
        }

        @Override
        public int largestValueBytes() {
            return MemoryDcsServer.VALUE_BYTES_MAX;
        }

        @Override
        public Duration recoveryTime() {
            return Duration.ofSeconds(30);
        }

        @Override
        public Dcs connect(String node) {
            return new FaultyDcs(new MemoryDcs(server), network, false);
        }

        @Override
        public Dcs connectToCutOffServer(String node) {
            return new FaultyDcs(new MemoryDcs(server), network, true);
        }

        @Override
        public Dcs connectThrough(LossyNetwork lossy, String node) {
            return new InterceptedDcs(new MemoryDcs(server), request -> {
                WriteResult result = request.send();
                if (lossy.losesAnswer()) {
                    throw new DcsIndeterminateException("the answer was lost");
                }
                return result;
            });
        }

        @Override
        public void outage() {
            network.outage();
        }

        @Override
        public void recover() {
            network.heal();
        }

        @Override
        public void freeze() {
            network.freeze();
        }

        @Override
        public void thaw() {
            network.heal();
        }

        @Override
        public void cutOffFromQuorum() {
            network.cutOff(true);
        }

        @Override
        public void rejoinQuorum() {
            network.cutOff(false);
        }

        @Override
        public void close() {
            network.heal();
        }
    }
}
