package org.pgregent.example.table;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.EnumSet;
import java.util.Set;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.testkit.DcsContract;
import org.pgregent.dcs.testkit.DcsFixture;
import org.pgregent.dcs.testkit.LossyNetwork;
import org.pgregent.dcs.testkit.TcpProxy;

/** Runs the DCS contract tests on a real PostgreSQL server, behind a proxy that simulates network faults. */
@Tag("ci")
@Tag("dcs")
class PostgresTableContractIT extends DcsContract {

    @TempDir
    static Path directory;

    @Override
    protected DcsFixture openFixture() throws Exception {
        TableServer server = TableServer.start(directory.resolve("data"), directory, UnaryOperator.identity());
        return new TableFixture(server, new TcpProxy(server.port()), directory);
    }

    private record TableFixture(TableServer server, TcpProxy network, Path stateDirectory) implements DcsFixture {

        /**
         * Returns the contract test features that this DCS supports. Quorum loss is omitted because there is only one
         * server. Lease resumption is omitted because a restarted agent gets a new lease.
         */
        @Override
        public Set<Ability> abilities() {
            return EnumSet.of(
                    Ability.OUTAGE, Ability.FREEZE, Ability.RESTART, Ability.ATOMIC_READ, Ability.LOSE_ANSWERS);
        }

        @Override
        public Duration ttl() {
            return Duration.ofSeconds(5);
        }

        @Override
        public int largestValueBytes() {
            return TableDcs.VALUE_BYTES_MAX;
        }

        @Override
        public Duration recoveryTime() {
            return Duration.ofSeconds(30);
        }

        @Override
        public Dcs connect(String node) throws Exception {
            return connectToPort(network.port(), node);
        }

        private Dcs connectToPort(int port, String node) throws Exception {
            return new PostgresTableProvider()
                    .connect(new DcsConfig("postgres_table", TableServer.settings(port), node, stateDirectory, ttl()));
        }

        @Override
        public Dcs connectThrough(LossyNetwork lossy, String node) throws Exception {
            return connectToPort(lossy.portTo(server.port()), node);
        }

        @Override
        public void outage() throws Exception {
            network.drop();
        }

        @Override
        public void recover() throws Exception {
            network.restore();
        }

        @Override
        public void freeze() throws Exception {
            server.freeze();
        }

        @Override
        public void thaw() throws Exception {
            server.thaw();
        }

        @Override
        public void restart() throws Exception {
            server.kill();
            server.start();
        }

        @Override
        public void close() throws IOException {
            server.close();
            network.close();
        }
    }
}
