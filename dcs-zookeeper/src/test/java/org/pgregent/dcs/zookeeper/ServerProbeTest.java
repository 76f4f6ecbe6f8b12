package org.pgregent.dcs.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.dcs.testkit.TestCertificates;

/**
 * Checks that connection error messages name the right configuration key, which differs between external and embedded
 * servers.
 */
@Timeout(60)
class ServerProbeTest {

    @TempDir
    private java.nio.file.Path directory;

    private String diagnose(Map<String, Object> section) throws DcsRefusedException {
        ZooKeeperSettings settings = ZooKeeperProvider.clientSettings("zookeeper", section);
        return new ServerProbe(settings, settings.tls().map(given -> new ZooKeeperTls(given, directory, "tls")))
                .get()
                .text();
    }

    private static Map<String, Object> external(int port) {
        return Map.of("hosts", List.of("127.0.0.1:" + port));
    }

    private static Map<String, Object> embedded(int port, Map<String, Object> more) {
        Map<String, Object> embedded =
                new HashMap<>(Map.of("id", 1, "data_dir", "/data", "servers", Map.of(1, "127.0.0.1:1:2:" + port)));
        embedded.putAll(more);
        return Map.of("embedded", embedded);
    }

    @Test
    void reportsAClosedPort() throws Exception {
        int closedPort = FreePorts.take();
        assertThat(diagnose(external(closedPort)))
                .contains("127.0.0.1:" + closedPort)
                .endsWith("correct zookeeper.hosts");
        assertThat(diagnose(embedded(closedPort, Map.of())))
                .contains("127.0.0.1:" + closedPort)
                .endsWith("correct zookeeper.embedded.servers");
    }

    @Test
    void suggestsTlsIfTheServerClosesTheConnection() throws Exception {
        try (ServerSocket server = startClosingServer()) {
            assertThat(diagnose(external(server.getLocalPort()))).contains("set zookeeper.use_ssl to true");
            assertThat(diagnose(embedded(server.getLocalPort(), Map.of())))
                    .contains("set zookeeper.embedded.cacert, .cert and .key")
                    .doesNotContain("use_ssl");
        }
    }

    @Test
    void reportsAServerWithoutTls() throws Exception {
        TestCertificates ca = TestCertificates.in(directory.resolve("ca"));
        TestCertificates.Issued own = ca.issue("own", "IP:127.0.0.1");
        Map<String, Object> files = Map.of(
                "cacert", ca.ca().toString(),
                "cert", own.certificate().toString(),
                "key", own.key().toString());
        try (ServerSocket server = startClosingServer()) {
            Map<String, Object> secure = new HashMap<>(external(server.getLocalPort()));
            secure.putAll(files);
            secure.put("use_ssl", true);
            assertThat(diagnose(secure)).contains("zookeeper.hosts", "zookeeper.use_ssl to false");
            assertThat(diagnose(embedded(server.getLocalPort(), files)))
                    .contains("set zookeeper.embedded.cacert, .cert and .key on that server's agent")
                    .doesNotContain("use_ssl", "zookeeper.hosts");
        }
    }

    @Test
    void anUnreachableServerIsNotAPermanentFailure() throws Exception {
        ZooKeeperSettings settings = ZooKeeperProvider.clientSettings("zookeeper", external(FreePorts.take()));
        assertThat(new ServerProbe(settings, Optional.empty()).get().permanent())
                .isFalse();
    }

    /** Starts a server that reads the request and closes the connection without responding. */
    private static ServerSocket startClosingServer() throws IOException {
        ServerSocket server = new ServerSocket(0, 10, InetAddress.getLoopbackAddress());
        Thread thread = new Thread(() -> {
            while (!server.isClosed()) {
                try (java.net.Socket client = server.accept()) {
                    client.setSoTimeout(5000);
                    client.getInputStream().read();
                    client.shutdownOutput();
                    client.getInputStream().readAllBytes();
                } catch (IOException next) {
                    // Ignore the error: either the client has closed this connection, or the test has closed the server
                    // socket and the loop ends.
                }
            }
        });
        thread.setDaemon(true);
        thread.start();
        return server;
    }
}
