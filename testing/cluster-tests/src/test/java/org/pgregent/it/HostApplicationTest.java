package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import com.sun.net.httpserver.HttpServer;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Optional;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.pgregent.dcs.testkit.HostApplication;
import org.pgregent.host.tls.TlsFiles;
import org.pgregent.jdbc.Cluster;
import org.pgregent.rest.client.HttpPeers;

/** Members are reached whatever the application in the same JVM does with the common pool and the default proxy. */
@SuppressWarnings("try")
class HostApplicationTest {

    private static final Duration TIMEOUT = Duration.ofSeconds(30);

    enum Habit {
        PARALLEL_STREAM,
        HTTP_PROXY;

        HostApplication start() throws InterruptedException {
            return switch (this) {
                case PARALLEL_STREAM -> HostApplication.blockingTheCommonPool();
                case HTTP_PROXY -> HostApplication.withProxy(Proxy.Type.HTTP);
            };
        }
    }

    private HttpServer member;
    private String url;

    @BeforeEach
    void startMember() throws Exception {
        member = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        url = "http://127.0.0.1:" + member.getAddress().getPort();
        String statusAndMembers = """
                {"state": "running", "role": "primary", "members": [{"name": "n1", "role": "leader",
                 "state": "running", "api_url": "%s/patroni", "host": "127.0.0.1", "port": 1}]}""".formatted(url);
        member.createContext("/", exchange -> {
            try (exchange) {
                exchange.sendResponseHeaders(200, 0);
                exchange.getResponseBody().write(statusAndMembers.getBytes(StandardCharsets.UTF_8));
            }
        });
        member.start();
    }

    @AfterEach
    void stopMember() {
        member.stop(0);
    }

    @ParameterizedTest
    @EnumSource
    void anAgentReachesAnotherMember(Habit habit) throws Exception {
        TlsFiles noTls = new TlsFiles(Optional.empty(), Optional.empty(), Optional.empty(), Optional.empty(), false);
        try (HostApplication application = habit.start()) {
            assertThat(new HttpPeers(noTls).get(url, TIMEOUT).get().statusCode())
                    .isEqualTo(200);
        }
    }

    @ParameterizedTest
    @EnumSource
    void theDriverFindsThePrimary(Habit habit) throws Exception {
        try (HostApplication application = habit.start();
                Cluster cluster = Cluster.connect(url)) {
            assertThat(cluster.awaitPrimary(TIMEOUT).name()).isEqualTo("n1");
        }
    }
}
