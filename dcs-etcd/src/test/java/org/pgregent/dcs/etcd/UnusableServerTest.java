package org.pgregent.dcs.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.net.httpserver.HttpServer;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.testkit.FreePorts;

/**
 * Tests the errors when the configured address is unreachable, or belongs to an outdated etcd or to another program.
 */
class UnusableServerTest {

    private static HttpServer http(String path, String answer) throws Exception {
        HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", exchange -> {
            boolean found = exchange.getRequestURI().getPath().equals(path);
            byte[] body = (found ? answer : "no such page").getBytes(java.nio.charset.StandardCharsets.UTF_8);
            exchange.sendResponseHeaders(found ? 200 : 404, body.length);
            exchange.getResponseBody().write(body);
            exchange.close();
        });
        server.start();
        return server;
    }

    private static Map<String, Object> section(int port) {
        return Map.of("host", "127.0.0.1:" + port);
    }

    @Test
    void aV2OnlyServerIsRefusedWithARemedy() throws Exception {
        HttpServer old = http("/v2/machines", "http://127.0.0.1:2379");
        try (Dcs dcs = EtcdTestSupport.connect(section(old.getAddress().getPort()))) {
            assertThat(EtcdTestSupport.awaitRefusal(dcs))
                    .hasMessageContainingAll("etcd3.host", "127.0.0.1:", "v2", "upgrade etcd to 3.4");
        } finally {
            old.stop(0);
        }
    }

    @Test
    void aNonEtcdServerIsUnavailable() throws Exception {
        HttpServer other = http("/", "hello");
        try (Dcs dcs = EtcdTestSupport.connect(section(other.getAddress().getPort()))) {
            assertThatThrownBy(() -> dcs.readAll("/old", EtcdTestSupport.CALL))
                    .isInstanceOf(DcsUnavailableException.class)
                    .hasMessageContainingAll("etcd3.host", "127.0.0.1:");
        } finally {
            other.stop(0);
        }
    }

    @Test
    void aClosedPortIsUnavailable() throws Exception {
        int free = FreePorts.take();
        try (Dcs dcs = EtcdTestSupport.connect(section(free))) {
            assertThatThrownBy(() -> dcs.readAll("/old", EtcdTestSupport.CALL))
                    .isInstanceOf(DcsUnavailableException.class)
                    .hasMessageContainingAll("etcd3.host", "127.0.0.1:" + free, "refused");
            assertThatThrownBy(() -> EtcdTestSupport.put(dcs, "/old/a", "1", org.pgregent.dcs.spi.Expect.anything()))
                    .as("a write that was never sent has definitely failed")
                    .isInstanceOf(DcsUnavailableException.class);
        }
    }

    @Test
    void anUnknownHostIsUnavailable() throws Exception {
        try (Dcs dcs = EtcdTestSupport.connect(Map.of("hosts", List.of("no-such-host.invalid:2379")))) {
            assertThatThrownBy(() -> dcs.readAll("/old", EtcdTestSupport.CALL))
                    .isInstanceOf(DcsUnavailableException.class)
                    .hasMessageContainingAll("etcd3.hosts", "no-such-host.invalid");
        }
    }

    /**
     * The server accepts TCP connections but never responds, so the client never sends the write request. It must
     * therefore report that the write definitely failed (DcsUnavailableException), not that the outcome is unknown.
     */
    @Test
    void anUnresponsiveServerIsUnavailable() throws Exception {
        try (ServerSocket silent = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
                Dcs dcs = EtcdTestSupport.connect(section(silent.getLocalPort()))) {
            assertThatThrownBy(() -> dcs.put(
                            "/old/a",
                            new byte[0],
                            org.pgregent.dcs.spi.Expect.anything(),
                            java.util.Optional.empty(),
                            Duration.ofSeconds(1)))
                    .isInstanceOf(DcsUnavailableException.class);
        }
    }
}
