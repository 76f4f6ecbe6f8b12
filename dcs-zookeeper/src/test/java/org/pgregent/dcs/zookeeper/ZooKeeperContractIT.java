package org.pgregent.dcs.zookeeper;

import java.io.IOException;
import java.time.Duration;
import java.util.EnumSet;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.testkit.DcsContract;
import org.pgregent.dcs.testkit.DcsFixture;
import org.pgregent.dcs.testkit.LossyNetwork;
import org.pgregent.dcs.zookeeper.embedded.Ensemble;

/** Runs the DCS contract tests against three embedded ZooKeeper servers with a shared secret. */
@Tag("dcs")
class ZooKeeperContractIT extends DcsContract {

    @Override
    protected DcsFixture openFixture() throws Exception {
        Ensemble ensemble = new Ensemble(3, Optional.of(Ensemble.SECRET));
        ensemble.startAll();
        ensemble.awaitAllServing();
        return new EnsembleFixture(ensemble);
    }

    private record EnsembleFixture(Ensemble ensemble) implements DcsFixture {

        @Override
        public Set<Ability> abilities() {
            EnumSet<Ability> abilities = EnumSet.allOf(Ability.class);
            abilities.remove(Ability.ATOMIC_READ);
            return abilities;
        }

        @Override
        public Duration ttl() {
            return Duration.ofSeconds(4);
        }

        @Override
        public int largestValueBytes() {
            return ZooKeeperDcs.VALUE_BYTES_MAX;
        }

        @Override
        public Duration recoveryTime() {
            return Ensemble.WAIT_TIMEOUT;
        }

        @Override
        public Dcs connect(String node) throws Exception {
            return ensemble.connect(node, ttl());
        }

        @Override
        public Dcs connectToCutOffServer(String node) throws Exception {
            return ensemble.connect(node, ttl(), 1);
        }

        @Override
        public Dcs connectThrough(LossyNetwork lossy, String node) throws Exception {
            return ensemble.connectThrough(lossy, node, ttl());
        }

        @Override
        public void outage() throws Exception {
            ensemble.killAll();
        }

        @Override
        public void recover() throws Exception {
            ensemble.startAll();
        }

        @Override
        public void freeze() throws Exception {
            ensemble.signalAll("STOP");
        }

        @Override
        public void thaw() throws Exception {
            ensemble.signalAll("CONT");
        }

        @Override
        public void cutOffFromQuorum() throws Exception {
            ensemble.signal("STOP", 2);
            ensemble.signal("STOP", 3);
        }

        @Override
        public void rejoinQuorum() throws Exception {
            ensemble.signal("CONT", 2);
            ensemble.signal("CONT", 3);
        }

        @Override
        public void restart() throws Exception {
            ensemble.killAll();
            ensemble.startAll();
        }

        @Override
        public void close() throws IOException {
            ensemble.close();
        }
    }
}
