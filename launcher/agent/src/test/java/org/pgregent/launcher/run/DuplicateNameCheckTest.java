package org.pgregent.launcher.run;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.pgregent.config.LogCapture;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.NodeName;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.testkit.FaultyDcs;
import org.pgregent.dcs.testkit.MemoryDcs;
import org.pgregent.dcs.testkit.MemoryDcsServer;
import org.pgregent.host.tls.TlsFiles;
import org.pgregent.rest.client.HttpPeers;

class DuplicateNameCheckTest {

    private static final DuplicateNameCheck.Outage IDLE = new DuplicateNameCheck.Outage() {};

    private static <T> T unused(Class<T> port) {
        return port.cast(
                Proxy.newProxyInstance(port.getClassLoader(), new Class<?>[] {port}, (proxy, method, arguments) -> {
                    throw new IllegalStateException(method.getName());
                }));
    }

    @ParameterizedTest
    @CsvSource({"members/n1, api_url, , n2", "failsafe, n1, n1, "})
    void reportsADuplicateNameLikePatroni(String key, String field, String conflictingName, String harmlessName)
            throws Exception {
        AtomicReference<String> name = new AtomicReference<>(conflictingName);
        HttpServer other = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        other.createContext("/", exchange -> {
            exchange.sendResponseHeaders(503, 0);
            if (name.get() != null) {
                exchange.getResponseBody()
                        .write(Json.spaced(Map.of("patroni", Map.of("name", name.get())))
                                .getBytes(StandardCharsets.UTF_8));
            }
            exchange.close();
        });
        other.start();
        String url = "http://127.0.0.1:" + other.getAddress().getPort() + "/patroni";
        MemoryDcs dcs = new MemoryDcs(new MemoryDcsServer(System::nanoTime));
        dcs.put(
                "/service/main/" + key,
                Json.spaced(Map.of(field, url)).getBytes(StandardCharsets.UTF_8),
                Expect.anything(),
                Optional.empty(),
                Duration.ofSeconds(1));
        try (LogCapture log = new LogCapture()) {
            assertThatThrownBy(() -> start(dcs, new Waker()).check(() -> false, IDLE))
                    .isInstanceOf(ConfigException.class)
                    .hasMessageContainingAll("name 'n1'", url, "give this node another name");
            assertThat(log.lines()).contains("Can't start; there is already a node named 'n1' running");

            name.set(harmlessName);
            assertThatCode(() -> start(dcs, new Waker()).check(() -> false, IDLE))
                    .as("another server has the former address of n1")
                    .doesNotThrowAnyException();
        } finally {
            other.stop(0);
        }
    }

    private static DuplicateNameCheck start(Dcs dcs, Waker waker) throws IOException {
        TlsFiles noTls = new TlsFiles(Optional.empty(), Optional.empty(), Optional.empty(), Optional.empty(), false);
        return new DuplicateNameCheck(
                "etcd",
                dcs,
                Duration.ofSeconds(3),
                new ClusterLayout("/service/main"),
                new NodeName("n1"),
                new HttpPeers(noTls),
                waker);
    }

    @Test
    void logsWaitingForTheDcsOnlyOnce() throws Exception {
        FaultyDcs.Network network = new FaultyDcs.Network();
        network.outage();
        Waker waker = new Waker();
        DuplicateNameCheck start =
                start(new FaultyDcs(new MemoryDcs(new MemoryDcsServer(System::nanoTime)), network, false), waker);
        AtomicInteger tries = new AtomicInteger();
        try (LogCapture log = new LogCapture()) {
            start.check(
                    () -> {
                        waker.run();
                        return tries.incrementAndGet() > 3;
                    },
                    IDLE);
            assertThat(log.lines()).containsOnlyOnce("waiting on etcd").hasSize(2);
        }
    }
}
