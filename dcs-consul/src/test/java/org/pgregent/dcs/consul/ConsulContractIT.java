package org.pgregent.dcs.consul;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.EnumSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.testkit.DcsContract;
import org.pgregent.dcs.testkit.DcsFixture;
import org.pgregent.dcs.testkit.LossyNetwork;

/** Runs the DCS contract tests against a cluster of three Consul servers. */
@Tag("ci")
@Tag("dcs")
class ConsulContractIT extends DcsContract {

    @TempDir
    static Path directory;

    @Override
    protected DcsFixture openFixture() throws Exception {
        return new Servers(ConsulServer.start(directory, ConsulServer.Options.plain(3)), new AtomicInteger());
    }

    private record Servers(ConsulServer consul, AtomicInteger turn) implements DcsFixture {

        /**
         * Claims every optional DCS ability except resuming a lease after an agent restart. A restarted agent creates a
         * new Consul session, and the old session's keys are deleted when that session expires.
         */
        @Override
        public Set<Ability> abilities() {
            EnumSet<Ability> abilities = EnumSet.allOf(Ability.class);
            abilities.remove(Ability.RESUMES_PREVIOUS_LEASE);
            return abilities;
        }

        @Override
        public Duration ttl() {
            return Duration.ofSeconds(4);
        }

        @Override
        public int largestValueBytes() {
            return KeyWriter.VALUE_BYTES_MAX;
        }

        @Override
        public Duration recoveryTime() {
            return Duration.ofSeconds(30);
        }

        @Override
        public Dcs connect(String node) throws Exception {
            return consul.connect(Math.floorMod(turn.getAndIncrement(), consul.count()), node, ttl());
        }

        @Override
        public Dcs connectToCutOffServer(String node) throws Exception {
            return consul.connect(0, node, ttl());
        }

        @Override
        public Dcs connectThrough(LossyNetwork lossy, String node) throws Exception {
            return consul.connect(Map.of("host", "127.0.0.1:" + lossy.portTo(consul.port(0))), node, ttl());
        }

        @Override
        public void outage() throws Exception {
            consul.killAll();
        }

        @Override
        public void recover() throws Exception {
            consul.startAll();
        }

        @Override
        public void freeze() throws Exception {
            for (int i = 0; i < consul.count(); i++) {
                consul.process(i).freeze();
            }
        }

        @Override
        public void thaw() throws Exception {
            for (int i = 0; i < consul.count(); i++) {
                consul.process(i).thaw();
            }
        }

        @Override
        public void cutOffFromQuorum() throws Exception {
            consul.process(1).freeze();
            consul.process(2).freeze();
        }

        @Override
        public void rejoinQuorum() throws Exception {
            consul.process(1).thaw();
            consul.process(2).thaw();
        }

        @Override
        public void restart() throws Exception {
            consul.killAll();
            consul.startAll();
        }

        @Override
        public void close() throws IOException {
            consul.close();
        }
    }
}
