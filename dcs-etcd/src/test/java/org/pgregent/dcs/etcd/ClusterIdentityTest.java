package org.pgregent.dcs.etcd;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.Test;

class ClusterIdentityTest {

    private final ClusterIdentity identity = new ClusterIdentity();

    private long now;

    private boolean admits(String host, long id) {
        return identity.admits(new Endpoint(host, 2379, false), id, 3, now);
    }

    @Test
    void aServerOfAnotherClusterIsNotUsed() {
        assertThat(admits("a", 1)).isTrue();
        assertThat(admits("c", 2)).isFalse();
        assertThat(admits("c", 2)).isFalse();
        assertThat(admits("b", 1)).isTrue();
    }

    @Test
    void aClusterThatWasRebuiltAtTheSameAddressesIsUsed() {
        admits("a", 1);
        assertThat(admits("a", 2)).isTrue();
        assertThat(admits("b", 2)).isTrue();
    }

    @Test
    void theMajorityCorrectsAWrongFirstServer() {
        admits("a", 1);
        assertThat(admits("b", 2)).isFalse();
        assertThat(admits("c", 2)).isTrue();
        assertThat(admits("a", 1)).isFalse();
    }

    @Test
    void aClusterThatWasRebuiltOnOneOtherServerIsUsedOnceTheFormerStaysSilent() {
        admits("a", 1);
        now = Duration.ofHours(1).toNanos();
        identity.answered(now);
        assertThat(admits("c", 2)).isFalse();
        now += Duration.ofMinutes(3).toNanos();
        assertThat(admits("c", 2)).isTrue();
    }
}
