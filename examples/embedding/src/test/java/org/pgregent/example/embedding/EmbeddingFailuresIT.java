package org.pgregent.example.embedding;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.net.BindException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.PgRegent;
import org.pgregent.PgRegentException;
import org.pgregent.Role;
import org.pgregent.dcs.testkit.FreePorts;

/** Checks that the application learns of each failure of its agent, and that the same settings otherwise work. */
@Tag("ci")
@Tag("embedding")
@Tag("process")
@Timeout(600)
class EmbeddingFailuresIT {

    private static final String HOST = "127.0.0.1";

    private final CompletableFuture<PgRegentException> failure = new CompletableFuture<>();

    @TempDir
    private Path directory;

    private PgRegent.Builder node(String name, int restPort) throws IOException {
        return PgRegent.builder("main", name)
                .restApi(HOST, restPort)
                .postgres(HOST, FreePorts.take())
                .dataDirectory(directory.resolve(name))
                .superuser("postgres", "super")
                .replicationUser("replicator", "repl")
                .settings(Map.of("watchdog", Map.of("mode", "off")))
                .onFailure(failure::complete);
    }

    private PgRegent.Builder nodeWithQuorumServer(String name, int clientPort) throws IOException {
        Map<String, Object> embedded = Map.of(
                "id", 1,
                "data_dir", directory.resolve(name + "-quorum").toString(),
                "servers", Map.of(1, HOST + ":" + FreePorts.take() + ":" + FreePorts.take() + ":" + clientPort));
        return node(name, FreePorts.take()).settings(Map.of("zookeeper", Map.of("embedded", embedded)));
    }

    private static ServerSocket bind(int port) throws IOException {
        return new ServerSocket(port, 1, InetAddress.getByName(HOST));
    }

    @Test
    void startBindsTheRestPortOrThrowsEvenIfTheDcsIsDown() throws Exception {
        int port = FreePorts.take();
        PgRegent.Builder builder = node("n1", port).zooKeeper(HOST + ":" + FreePorts.take());
        try (ServerSocket taken = bind(port)) {
            assertThatThrownBy(builder::start)
                    .isInstanceOf(PgRegentException.class)
                    .hasMessageContaining("restapi.listen '" + HOST + ":" + taken.getLocalPort() + "' cannot be used");
        }
        try (PgRegent agent = builder.start()) {
            assertThatThrownBy(() -> bind(port).close()).isInstanceOf(BindException.class);
            assertThat(agent.role()).isEqualTo(Role.NONE);
        }
        assertThat(failure).isNotDone();
    }

    @Test
    void startThrowsIfAPortOfTheQuorumServerIsInUse() throws Exception {
        try (ServerSocket taken = bind(FreePorts.take())) {
            assertThatThrownBy(nodeWithQuorumServer("n1", taken.getLocalPort())::start)
                    .isInstanceOf(PgRegentException.class)
                    .hasMessageContaining(HOST + ":" + taken.getLocalPort() + "' cannot be used");
        }
    }

    @Test
    void aSecondQuorumServerStartsOnlyAfterTheFirstHasStopped() throws Exception {
        PgRegent.Builder second = nodeWithQuorumServer("n2", FreePorts.take());
        PgRegent first = nodeWithQuorumServer("n1", FreePorts.take()).start();
        try (first) {
            assertThatThrownBy(second::start)
                    .isInstanceOf(PgRegentException.class)
                    .hasMessageContaining("this JVM already runs server 1 in " + directory.resolve("n1-quorum"));
        }
        second.start().close();
    }

    @Test
    void startThrowsIfThePluginOfTheDcsIsMissing() throws Exception {
        assertThatThrownBy(node("n1", FreePorts.take()).etcd(HOST + ":2379")::start)
                .isInstanceOf(PgRegentException.class)
                .hasMessageContaining("pgregent-dcs-etcd");
    }

    @Test
    void theTypedSettingsAreEnoughToCreateACluster() throws Exception {
        try (PgRegent agent = nodeWithQuorumServer("n1", FreePorts.take())
                .parameter("unix_socket_directories", directory.toString())
                .bootstrap()
                .start()) {
            while (agent.role() != Role.PRIMARY) {
                assertThat(failure).isNotDone();
                Thread.sleep(100);
            }
        }
    }

    @Test
    void aLaterFailureIsReportedToTheListener() throws Exception {
        try (PgRegent agent = nodeWithQuorumServer("n1", FreePorts.take())
                .settings(Map.of("bootstrap", Map.of("initdb", List.of("no-such-option"))))
                .start()) {
            assertThat(failure.get()).hasMessageContaining("bootstrap");
            assertThat(agent.await()).isEqualTo(1);
        }
    }
}
