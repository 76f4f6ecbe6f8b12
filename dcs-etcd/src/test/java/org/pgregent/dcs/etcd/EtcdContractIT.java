package org.pgregent.dcs.etcd;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.testkit.DcsContract;
import org.pgregent.dcs.testkit.DcsFixture;
import org.pgregent.dcs.testkit.LossyNetwork;
import org.pgregent.dcs.testkit.TcpProxy;

/** Runs the DCS contract tests against a cluster of three etcd servers. */
@Tag("ci")
@Tag("dcs")
class EtcdContractIT extends DcsContract {

    @Override
    protected DcsFixture openFixture() throws Exception {
        return new ClusterFixture(EtcdServer.start(EtcdServer.Setup.of(3)));
    }

    /**
     * Lets the DCS contract tests use a three-server etcd cluster. Clients connect to all three servers, except that
     * {@code connectToCutOffServer} connects to only one.
     */
    record ClusterFixture(EtcdServer cluster) implements DcsFixture {

        @Override
        public Set<Ability> abilities() {
            EnumSet<Ability> abilities = EnumSet.allOf(Ability.class);
            // Skip the contract tests for resuming a lease: with etcd, a restarted agent gets a new lease and moves its
            // keys to that lease.
            abilities.remove(Ability.RESUMES_PREVIOUS_LEASE);
            return abilities;
        }

        @Override
        public Duration ttl() {
            return Duration.ofSeconds(3);
        }

        @Override
        public int largestValueBytes() {
            return 1024 * 1024;
        }

        @Override
        public Duration recoveryTime() {
            return Duration.ofSeconds(30);
        }

        @Override
        public Dcs connect(String node) throws Exception {
            return connect(node, cluster.section());
        }

        private Dcs connect(String node, Map<String, Object> section) throws Exception {
            return new EtcdProvider().connect(new DcsConfig("etcd3", section, node, Path.of("/nowhere"), ttl()));
        }

        /**
         * Returns a client of the single server that the test will cut off from the quorum. The etcd leader is chosen
         * as the hardest case, because an isolated leader does not step down immediately.
         */
        @Override
        public Dcs connectToCutOffServer(String node) throws Exception {
            Map<String, Object> section = new HashMap<>();
            section.put("host", cluster.hosts().get(cluster.awaitLeader()));
            section.put("use_proxies", true);
            return connect(node, section);
        }

        @Override
        public Dcs connectThrough(LossyNetwork lossy, String node) throws Exception {
            int port = lossy.portTo(cluster.clientProxies().get(0).port());
            return connect(node, Map.of("host", "127.0.0.1:" + port, "use_proxies", true));
        }

        @Override
        public void outage() throws Exception {
            for (TcpProxy proxy : cluster.clientProxies()) {
                proxy.drop();
            }
        }

        @Override
        public void recover() throws Exception {
            for (TcpProxy proxy : cluster.clientProxies()) {
                proxy.restore();
            }
        }

        @Override
        public void freeze() throws Exception {
            for (int i = 0; i < cluster.members(); i++) {
                cluster.freeze(i);
            }
        }

        @Override
        public void thaw() throws Exception {
            for (int i = 0; i < cluster.members(); i++) {
                cluster.thaw(i);
            }
        }

        @Override
        public void cutOffFromQuorum() throws Exception {
            cluster.partition();
        }

        @Override
        public void rejoinQuorum() throws Exception {
            cluster.heal();
        }

        @Override
        public void restart() throws Exception {
            cluster.killAll();
            cluster.startAll();
        }

        @Override
        public void close() throws IOException {
            cluster.close();
        }
    }
}
