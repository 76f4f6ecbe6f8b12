package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.dcs.testkit.TestCertificates;
import org.pgregent.host.AsUser;
import org.pgregent.host.Jvm;
import org.pgregent.launcher.demo.AgentClient;
import org.pgregent.launcher.demo.DemoNode;

/**
 * Tests two PostgreSQL nodes plus a witness, which runs only a server of the embedded ZooKeeper quorum. The ZooKeeper
 * servers use TLS between each other and with their clients.
 */
@Tag("zookeeper")
@Timeout(600)
class WitnessIT {

    private static final String JOINED_QUORUM = "is a voting member of the quorum";

    /** Creates a three-node cluster whose third node is the witness. */
    private static ClusterHarness pairWithWitness() throws IOException, InterruptedException {
        ClusterHarness harness = ClusterHarness.create("witness", 3, ClusterHarness.SHORT_TTL);
        try {
            TestCertificates ca =
                    TestCertificates.in(harness.cluster().directory().resolve("tls"));
            for (DemoNode node : harness.nodes()) {
                TestCertificates.Issued issued = ca.issue(node.name(), "IP:127.0.0.1");
                // A world-readable key is safe here, because only the agents' user can enter the cluster's directory.
                Files.setPosixFilePermissions(issued.key(), PosixFilePermissions.fromString("r--r--r--"));
                harness.edit(node, config -> {
                    Map<String, Object> embedded =
                            ClusterHarness.section(ClusterHarness.section(config, "zookeeper"), "embedded");
                    embedded.put("cacert", ca.ca().toString());
                    embedded.put("cert", issued.certificate().toString());
                    embedded.put("key", issued.key().toString());
                    return config;
                });
            }
            harness.edit(harness.nodes().get(2), config -> {
                config.remove("postgresql");
                config.remove("bootstrap");
                config.remove("restapi");
                ClusterHarness.section(config, "regent").put("witness", true);
                return config;
            });
            return harness;
        } catch (IOException | RuntimeException e) {
            harness.close();
            throw e;
        }
    }

    @Test
    void withAWitnessTwoNodesSurviveTheLossOfEither() throws Exception {
        try (ClusterHarness harness = pairWithWitness()) {
            DemoNode witness = harness.nodes().get(2);
            harness.cluster().startAll();
            DemoNode first = awaitPair(harness);
            DemoNode second = harness.nodesExcept(first).stream()
                    .filter(node -> !node.equals(witness))
                    .findFirst()
                    .orElseThrow();
            // Wait explicitly for the witness to join, because the two other nodes form a majority without it.
            harness.await("the witness to join the quorum", () -> countLogLines(harness, witness, JOINED_QUORUM) > 0);
            harness.awaitInLog(
                    witness, "witness n3 of demo: running an embedded DCS server in ", ", without PostgreSQL");
            assertThat(witness.dataDir()).doesNotExist();
            assertThat(plaintextResponse(witness)).doesNotContain("Mode:");
            harness.startWriters();
            harness.allowLostTail("an asynchronous primary is killed");
            harness.await("acknowledgements", () -> harness.writer(first).acks().size() >= 20);

            // Kill the witness. The two other nodes are still a majority, so the primary must keep writing for longer
            // than ttl.
            harness.killAgent(witness);
            long settled = countLogLines(harness, witness, JOINED_QUORUM);
            harness.awaitWritesOn(first, System.nanoTime() + ClusterHarness.LEASE_EXPIRY_NANOS);
            assertThat(harness.leader()).isEqualTo(first);
            harness.start(witness);
            harness.await(
                    "the witness to rejoin the quorum", () -> countLogLines(harness, witness, JOINED_QUORUM) > settled);

            // Kill the primary. The remaining PostgreSQL node and the witness are still a majority.
            long killed = System.nanoTime();
            harness.killAgentAndPostgres(first);
            assertThat(harness.awaitLeaderOtherThan(first)).isEqualTo(second);
            harness.awaitWritesOn(second, killed);
            harness.assertNoSplitBrain(first, second);
            System.out.printf(
                    "MEASURED witness: the other node takes writes %.2f s after the loss%n",
                    (harness.writer(second).acks().get(0).nanos() - killed) / 1e9);
            harness.start(first);
            assertThat(awaitPair(harness)).isEqualTo(second);

            // With the witness and one node down, the last node has no majority, so it must stop being a primary.
            assertThat(harness.terminate(witness)).isZero();
            assertThat(harness.logOf(witness)).contains("Received SIGTERM").contains("The witness has stopped");
            harness.killAgentAndPostgres(first);
            harness.await("the last node to stop being a primary", () -> !harness.isInRecovery(second)
                    .equals(Optional.of(false)));
            long returned = System.nanoTime();
            harness.start(witness);
            harness.awaitWritesOn(second, returned);
            assertThat(witness.dataDir()).doesNotExist();
        }
    }

    /**
     * Sends ZooKeeper's {@code srvr} command without TLS and returns the response. The TLS-only client port must not
     * reveal its status.
     */
    private static String plaintextResponse(DemoNode node) throws IOException {
        try (Socket socket =
                new Socket(InetAddress.getLoopbackAddress(), node.quorum().client())) {
            socket.setSoTimeout(10_000);
            socket.getOutputStream().write("srvr\n".getBytes(StandardCharsets.US_ASCII));
            socket.shutdownOutput();
            return new String(socket.getInputStream().readAllBytes(), StandardCharsets.ISO_8859_1);
        }
    }

    private static long countLogLines(ClusterHarness harness, DemoNode node, String fragment) throws IOException {
        return harness.logOf(node)
                .lines()
                .filter(line -> line.contains(fragment))
                .count();
    }

    /** Waits until there is a leader and the other member streams from it. */
    private static DemoNode awaitPair(ClusterHarness harness) throws Exception {
        DemoNode[] leader = new DemoNode[1];
        harness.await("a leader and a streaming standby", () -> {
            Optional<Map<String, AgentClient.Member>> members = harness.client().members();
            leader[0] = harness.client().leader().orElse(null);
            return leader[0] != null
                    && harness.isInRecovery(leader[0]).equals(Optional.of(false))
                    && members.isPresent()
                    && members.get().size() == 2
                    && members.get().values().stream().anyMatch(AgentClient.Member::streams);
        });
        return leader[0];
    }

    /** Starts the witness as an init system would (as root, if possible) and stops it with SIGTERM. */
    @Test
    void dropsRootAndShutsDownCleanly(@TempDir Path directory) throws Exception {
        List<Integer> ports = FreePorts.take(3);
        String user = AsUser.isRunningAsRoot() ? "postgres" : System.getProperty("user.name");
        // Place data_dir two levels below a root-owned directory. The agent, started as root, must create both levels
        // and make its unprivileged user the owner of data_dir.
        Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxr-xr-x"));
        Path data = directory.resolve("deep").resolve("quorum");
        Path file = directory.resolve("witness.yml");
        Path log = directory.resolve("witness.log");
        Files.writeString(file, """
                scope: main
                name: w1
                regent: {witness: true}
                zookeeper:
                  embedded:
                    id: 1
                    data_dir: %s
                    secret: at-least-16-characters
                    servers: {1: '127.0.0.1:%d:%d:%d'}
                """.formatted(data, ports.get(0), ports.get(1), ports.get(2)));
        Process process = new ProcessBuilder(Jvm.command(BuildArtifacts.jar().toString(), file.toString()))
                .redirectErrorStream(true)
                .redirectOutput(log.toFile())
                .start();
        try {
            long end = System.nanoTime() + ClusterHarness.WAIT_TIMEOUT.toNanos();
            while (!Files.readString(log).contains(JOINED_QUORUM)) {
                assertThat(System.nanoTime()).as(Files.readString(log)).isLessThan(end);
                TimeUnit.MILLISECONDS.sleep(25);
            }
            ProcessHandle server = process.toHandle().descendants().findFirst().orElse(process.toHandle());
            assertThat(server.info().user()).contains(user);
            for (Path made : List.of(data, directory.resolve("deep").resolve(".quorum.regent"))) {
                assertThat(Files.getOwner(made).getName()).isEqualTo(user);
                assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(made)))
                        .isEqualTo("rwx------");
            }
            process.destroy();
            assertThat(process.waitFor(ClusterHarness.WAIT_TIMEOUT.toSeconds(), TimeUnit.SECONDS))
                    .isTrue();
            assertThat(process.exitValue()).as(Files.readString(log)).isZero();
            assertThat(log).content().contains("The witness has stopped").doesNotContain("at-least-16-characters");
        } finally {
            process.descendants().forEach(ProcessHandle::destroyForcibly);
            process.destroyForcibly();
        }
    }
}
