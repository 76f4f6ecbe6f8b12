package org.pgregent.dcs.zookeeper;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.EnumSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.dcs.testkit.ContainerFixture;
import org.pgregent.dcs.testkit.DcsContractInContainers;
import org.pgregent.dcs.testkit.Docker;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.images.builder.Transferable;

/** Runs the DCS contract tests against ZooKeeper in Docker containers. */
@Tag("release")
@Tag("dcs")
class ZooKeeperInContainersIT extends DcsContractInContainers {

    private static final String CONFIG = """
            tickTime=500
            initLimit=20
            syncLimit=20
            maxClientCnxns=0
            maxSessionTimeout=300000
            admin.enableServer=false
            4lw.commands.whitelist=srvr
            dataDir=/data
            clientPort=%d
            """;

    @Override
    protected ContainerFixture containers(int members) throws IOException {
        return new Containers(members);
    }

    private static final class Containers extends ContainerFixture {

        private static final int CLIENTS = 2181;

        private final Path directory = Files.createTempDirectory("pgregent-zookeeper-containers");

        Containers(int members) throws IOException {
            super(CLIENTS);
            String all = IntStream.rangeClosed(1, members)
                    .mapToObj(i -> "server.%d=z%d:2888:3888".formatted(i, i))
                    .collect(Collectors.joining("\n"));
            String config = CONFIG.formatted(CLIENTS) + (members == 1 ? "" : all);
            for (int i = 1; i <= members; i++) {
                add(
                        "z" + i,
                        new GenericContainer<>(Docker.SERVERS)
                                .withCopyToContainer(Transferable.of(Integer.toString(i)), "/data/myid")
                                .withCopyToContainer(Transferable.of(config), "/zoo.cfg")
                                .withCommand(
                                        "java",
                                        "-Xmx128m",
                                        "-cp",
                                        "/usr/share/java/zookeeper.jar:/usr/share/java/slf4j-simple.jar",
                                        "org.apache.zookeeper.server.quorum.QuorumPeerMain",
                                        "/zoo.cfg"));
            }
            startAll();
        }

        @Override
        public Set<Ability> abilities() {
            return EnumSet.of(Ability.FREEZE, Ability.RESUMES_PREVIOUS_LEASE);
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
        public Dcs connect(String node) throws Exception {
            return new ZooKeeperProvider()
                    .connect(new DcsConfig(
                            "zookeeper",
                            Map.of("hosts", addresses(), "tick_time", 500),
                            node,
                            Files.createDirectories(directory.resolve(node)),
                            ttl()));
        }

        @Override
        protected boolean isLeader(GenericContainer<?> server) {
            try {
                return ServerStatus.query(HostPort.parse(address(server), 2181), Optional.empty(), 1000)
                        .contains("Mode: leader");
            } catch (IOException silent) {
                return false;
            }
        }

        @Override
        public void close() throws IOException {
            super.close();
            try (Stream<Path> files = Files.walk(directory)) {
                for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                    Files.delete(file);
                }
            }
        }
    }
}
