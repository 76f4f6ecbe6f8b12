package org.pgregent.dcs.consul;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.EnumSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.testkit.DcsContract;
import org.pgregent.dcs.testkit.DcsFixture;
import org.pgregent.dcs.testkit.Docker;
import org.pgregent.dcs.testkit.TcpProxy;
import org.testcontainers.containers.GenericContainer;

/** Runs the DCS contract tests against Consul in a {@link Docker} container. */
@Tag("release")
@Tag("dcs")
class ConsulInContainersIT extends DcsContract {

    private static final int PORT = 8500;

    @TempDir
    static Path directory;

    @Override
    protected DcsFixture openFixture() throws Exception {
        Docker.awaitReady();
        GenericContainer<?> consul = new GenericContainer<>(Docker.SERVERS)
                .withExposedPorts(PORT)
                .withCommand(
                        "consul",
                        "agent",
                        "-server",
                        "-bootstrap-expect=1",
                        "-client=0.0.0.0",
                        "-data-dir=/var/lib/consul",
                        "-hcl=session_ttl_min = \"1s\" performance {"
                                + " raft_multiplier = 1 } disable_update_check = true");
        consul.start();
        try {
            InContainer fixture = new InContainer(consul, new TcpProxy(consul.getMappedPort(PORT)), directory);
            fixture.awaitServing();
            return fixture;
        } catch (Exception e) {
            consul.stop();
            throw e;
        }
    }

    /** A Consul container behind a TCP proxy that simulates network faults. */
    private record InContainer(GenericContainer<?> consul, TcpProxy network, Path directory) implements DcsFixture {

        void awaitServing() throws Exception {
            try (Dcs dcs = connect("probe")) {
                long deadline = System.nanoTime() + recoveryTime().toNanos();
                while (true) {
                    try {
                        dcs.readAll("/probe", Duration.ofSeconds(2));
                        return;
                    } catch (DcsUnavailableException notYet) {
                        if (System.nanoTime() > deadline) {
                            throw notYet;
                        }
                        TimeUnit.MILLISECONDS.sleep(50);
                    }
                }
            }
        }

        @Override
        public Set<Ability> abilities() {
            return EnumSet.of(Ability.OUTAGE, Ability.FREEZE, Ability.ATOMIC_READ);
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
            return ConsulServer.WAIT_TIMEOUT;
        }

        @Override
        public Dcs connect(String node) throws Exception {
            return new ConsulProvider()
                    .connect(new DcsConfig(
                            "consul", Map.of("host", "127.0.0.1:" + network.port()), node, directory, ttl()));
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
        public void freeze() {
            network.blackHole();
        }

        @Override
        public void thaw() throws Exception {
            network.restore();
        }

        @Override
        public void close() throws IOException {
            network.close();
            consul.stop();
        }
    }
}
