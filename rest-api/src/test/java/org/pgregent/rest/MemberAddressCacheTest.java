package org.pgregent.rest;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.InetAddress;
import org.junit.jupiter.api.Test;

class MemberAddressCacheTest {

    private final MemberAddressCache names = new MemberAddressCache();

    @Test
    void resolvesHostNamesAndIpAddresses() throws Exception {
        assertThat(names.addressesOf("127.0.0.1")).containsExactly(InetAddress.getAllByName("127.0.0.1"));
        assertThat(names.addressesOf("::1")).containsExactly(InetAddress.getAllByName("::1"));
        assertThat(names.addressesOf("no-such-host.invalid")).isEmpty();
        // Names are resolved in the background, so the first call may return nothing yet.
        while (names.addressesOf("localhost").isEmpty()) {
            Thread.onSpinWait();
        }
        assertThat(names.addressesOf("localhost")).contains(InetAddress.getAllByName("127.0.0.1"));
    }
}
