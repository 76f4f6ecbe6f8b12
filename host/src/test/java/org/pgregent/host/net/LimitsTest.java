package org.pgregent.host.net;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.InetAddress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

class LimitsTest {

    private final List<String> closed = new ArrayList<>();

    private ConnectionLimit<String> limit(int max, String member) throws Exception {
        Set<InetAddress> members = Set.of(InetAddress.getByName(member));
        return new ConnectionLimit<>(max, () -> members, closed::add);
    }

    @Test
    void aFloodDisplacesOnlyItsOwnOldestConnections() throws Exception {
        ConnectionLimit<String> limit = limit(4, "10.0.0.1");
        limit.add("balancer", InetAddress.getByName("10.0.0.9"));
        for (int i = 0; i < 6; i++) {
            limit.add("flood" + i, InetAddress.getByName("fd00::" + i));
        }
        assertThat(closed).containsExactly("flood0", "flood1", "flood2");
    }

    @Test
    void aFloodFromManyAddressesSparesTheMembersAndTheNewestConnection() throws Exception {
        ConnectionLimit<String> limit = limit(3, "10.0.0.1");
        for (int i = 0; i < 2; i++) {
            limit.add("member" + i, InetAddress.getByName("10.0.0.1"));
        }
        for (int i = 0; i < 3; i++) {
            limit.add("flood" + i, InetAddress.getByName("10.0.1." + i));
        }
        assertThat(closed).containsExactly("flood0", "flood1");
    }

    @Test
    void clientsThatReconnectDoNotDisplaceEachOther() throws Exception {
        ConnectionLimit<String> limit = limit(2, "10.0.0.1");
        List<Boolean> admitted = new ArrayList<>();
        for (int host : new int[] {5, 5, 5, 6, 7}) {
            admitted.add(limit.offer(host + "/" + admitted.size(), InetAddress.getByName("10.0.0." + host)));
        }
        assertThat(admitted).containsExactly(true, true, false, true, false);
        assertThat(closed).containsExactly("5/0");
    }

    @Test
    void aLocalUserGainsNothingFromManyLoopbackAddresses() throws Exception {
        ConnectionLimit<String> limit = limit(3, "10.0.0.1");
        limit.add("balancer", InetAddress.getByName("10.0.0.9"));
        for (int i = 0; i < 4; i++) {
            limit.add("flood" + i, InetAddress.getByName("127.0.1." + i));
        }
        assertThat(closed).containsExactly("flood0", "flood1");
    }

    @Test
    void aFewBusySourcesDoNotLockOutANewOne() throws Exception {
        Handshakes handshakes = new Handshakes(Duration.ofMinutes(1), Set::of);
        for (int i = 0; i < 500; i++) {
            handshakes
                    .begin(() -> {}, InetAddress.getByName("10.0.1." + i % 10))
                    .complete(null);
        }
        assertThat(handshakes.begin(() -> {}, InetAddress.getByName("10.0.0.9")).complete(null))
                .isTrue();
    }

    @Test
    void oneSourceCannotUseUpTheRateOfAll() throws Exception {
        RateLimit rate = new RateLimit(2, 3, Duration.ofDays(1));
        List<Boolean> granted = new ArrayList<>();
        for (int host : new int[] {1, 1, 1, 2, 3}) {
            granted.add(rate.tryAcquire(InetAddress.getByName("10.0.0." + host)));
        }
        assertThat(granted).containsExactly(true, true, false, true, false);
    }
}
