package org.pgregent.dcs.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class OrderedHostsTest {

    /** The time for one connection attempt, calculated as in ZooKeeper's client. */
    private static Duration forOneAttempt(int servers, Duration ttl) {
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
        assertThat(forOneAttempt(3, Duration.ofSeconds(30))).isEqualTo(Duration.ofSeconds(5));
        assertThat(forOneAttempt(3, Duration.ofSeconds(300))).isEqualTo(Duration.ofSeconds(50));
        assertThat(forOneAttempt(3, Duration.ofSeconds(8))).isEqualTo(Duration.ofSeconds(2));
        assertThat(forOneAttempt(5, Duration.ofSeconds(5))).isEqualTo(Duration.ofSeconds(1));
    }

    @Test
    void theOnlyServerMayTakeItsTime() {
        assertThat(forOneAttempt(1, Duration.ofSeconds(30))).isEqualTo(Duration.ofSeconds(30));
    }
}
