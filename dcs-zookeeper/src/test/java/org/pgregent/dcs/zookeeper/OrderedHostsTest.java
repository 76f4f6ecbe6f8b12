package org.pgregent.dcs.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.ServerSocket;
import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.pgregent.dcs.spi.HostPort;

class OrderedHostsTest {

    /** Returns the timeout of one connection attempt, calculated as the ZooKeeper client does. */
    private static Duration attemptTimeout(int servers, Duration ttl) {
        OrderedHosts hosts = new OrderedHosts(
                IntStream.range(0, servers)
                        .mapToObj(i -> new HostPort("127.0.0.1", 2181 + i))
                        .toList(),
                ttl,
                server -> {});
        return ttl.dividedBy(hosts.size());
    }

    @Test
    void anAttemptGetsASixthOfTheTtl() {
        assertThat(attemptTimeout(3, Duration.ofSeconds(30))).isEqualTo(Duration.ofSeconds(5));
        assertThat(attemptTimeout(3, Duration.ofSeconds(300))).isEqualTo(Duration.ofSeconds(50));
        assertThat(attemptTimeout(3, Duration.ofSeconds(8))).isEqualTo(Duration.ofSeconds(2));
        assertThat(attemptTimeout(5, Duration.ofSeconds(5))).isEqualTo(Duration.ofSeconds(1));
    }

    @Test
    void serversThatAcceptNoConnectionAreSkippedOnlyRightAfterALostConnection() throws IOException {
        int closed;
        try (ServerSocket unused = new ServerSocket(0)) {
            closed = unused.getLocalPort();
        }
        try (ServerSocket running = new ServerSocket(0)) {
            int open = running.getLocalPort();
            OrderedHosts hosts = new OrderedHosts(
                    List.of(new HostPort("127.0.0.1", closed), new HostPort("127.0.0.1", open)),
                    Duration.ofSeconds(30),
                    server -> {});
            assertThat(List.of(hosts.next(0).getPort(), hosts.next(0).getPort()))
                    .containsExactly(closed, open);
            hosts.onConnected();
            assertThat(IntStream.range(0, 4).map(attempt -> hosts.next(0).getPort()))
                    .containsExactly(open, open, open, closed);
        }
    }

    @Test
    void aSingleServerGetsAThirdOfTheTtl() {
        assertThat(attemptTimeout(1, Duration.ofSeconds(30))).isEqualTo(Duration.ofSeconds(10));
    }
}
