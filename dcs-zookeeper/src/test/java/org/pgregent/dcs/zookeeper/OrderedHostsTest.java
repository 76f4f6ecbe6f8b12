package org.pgregent.dcs.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.pgregent.dcs.spi.HostPort;

class OrderedHostsTest {

    private static final class OpenClient implements OrderedHosts.Client {
        @Override
        public void beforeConnect(HostPort server) {}

        @Override
        public boolean isClosed() {
            return false;
        }
    }

    private static OrderedHosts threeServing() {
        List<HostPort> servers = IntStream.of(1, 2, 3)
                .mapToObj(port -> new HostPort("127.0.0.1", port))
                .toList();
        Map<HostPort, BooleanSupplier> serving = new HashMap<>();
        servers.forEach(server -> serving.put(server, () -> true));
        return new OrderedHosts(
                servers, Duration.ofHours(1), new ServerFinder(Optional.empty(), serving), new OpenClient());
    }

    /** Returns the timeout of one connection attempt, calculated as the ZooKeeper client does. */
    private static Duration attemptTimeout(int servers, Duration ttl) {
        OrderedHosts hosts = new OrderedHosts(
                IntStream.range(0, servers)
                        .mapToObj(i -> new HostPort("127.0.0.1", 2181 + i))
                        .toList(),
                ttl,
                new ServerFinder(Optional.empty(), Map.of()),
                new OpenClient());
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
    void serversThatHaveAQuorumAreTriedInTurn() {
        OrderedHosts hosts = threeServing();
        assertThat(IntStream.range(0, 4).map(attempt -> hosts.next(0).getPort()))
                .containsExactly(1, 2, 3, 1);
    }

    @Test
    void onlyAnAcceptedAttemptCountsAndFromItsBeginning() {
        OrderedHosts hosts = threeServing();
        long before = System.nanoTime();
        hosts.next(0);
        long sent = System.nanoTime();
        assertThat(hosts.acceptedAttemptNanos()).isEmpty();
        hosts.onConnected();
        hosts.next(0);
        assertThat(hosts.acceptedAttemptNanos().orElseThrow()).isBetween(before, sent);
    }

    @Test
    void aSingleServerGetsAThirdOfTheTtl() {
        assertThat(attemptTimeout(1, Duration.ofSeconds(30))).isEqualTo(Duration.ofSeconds(10));
    }
}
