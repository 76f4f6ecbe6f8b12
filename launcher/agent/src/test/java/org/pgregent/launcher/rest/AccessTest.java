package org.pgregent.launcher.rest;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.pgregent.launcher.config.RestConfig.ClientCertificates;
import org.pgregent.launcher.config.RestConfig.Rights;

/** Tests the rules for access in the order in which they are checked. */
class AccessTest {

    private static final String MEMBER = "192.0.2.9";
    private static final String STRANGER = "198.51.100.1";
    private FakeDesk desk;

    @BeforeEach
    void aMemberElsewhere() throws IOException {
        desk = new FakeDesk("01-three-nodes-store.json");
        desk.set("members/n9", "{\"api_url\": \"https://" + MEMBER + ":8008/patroni\"}");
    }

    private static String asked(Access access, String from, String userAndPassword, boolean certified)
            throws IOException {
        Optional<String> header = Optional.of(userAndPassword)
                .filter(text -> !text.isEmpty())
                .map(text -> "Basic " + Base64.getEncoder().encodeToString(text.getBytes(StandardCharsets.UTF_8)));
        return access.refusal(new Caller(InetAddress.getByName(from), header, certified))
                .map(reply -> reply.status() + " " + reply.body())
                .orElse("may");
    }

    private Access listed(boolean members, String... entries) {
        return new Access(
                desk::read, new Rights(Optional.empty(), false, List.of(entries), members), ClientCertificates.NONE);
    }

    @Test
    void allThatIsConfiguredCountsOneAfterTheOther() throws IOException {
        Access access = new Access(
                desk::read,
                new Rights(Optional.of("admin:geheim"), false, List.of("198.51.100.0/24"), false),
                ClientCertificates.OPTIONAL);

        assertThat(asked(access, "127.0.0.1", "admin:geheim", true)).isEqualTo("403 Access is denied");
        assertThat(asked(access, STRANGER, "admin:geheim", false)).isEqualTo("403 client certificate required");
        assertThat(asked(access, STRANGER, "", true)).isEqualTo("401 no auth header received");
        assertThat(asked(access, STRANGER, "admin:falsch", true)).isEqualTo("401 not authenticated");
        assertThat(asked(access, STRANGER, "admin:geheim", true)).isEqualTo("may");
    }

    @Test
    void aListHoldsHostsAddressesAndNetworks() throws IOException {
        Access access =
                listed(false, "localhost", "203.0.113.7", "10.1.0.0/15", "2001:db8::/33", "no such host", "1.2.3.4/99");

        for (String in : List.of("127.0.0.1", "203.0.113.7", "10.0.0.0", "10.1.255.255", "2001:db8:7fff::1")) {
            assertThat(asked(access, in, "", false)).as(in).isEqualTo("may");
        }
        for (String out : List.of("203.0.113.8", "10.2.0.0", "2001:db8:8000::1", "1.2.3.4", MEMBER)) {
            assertThat(asked(access, out, "", false)).as(out).isEqualTo("403 Access is denied");
        }
    }

    @Test
    void membersAreLetInWhereThatIsWanted() throws IOException {
        assertThat(asked(listed(true), MEMBER, "", false)).isEqualTo("may");
        assertThat(asked(listed(true), STRANGER, "", false)).isEqualTo("403 Access is denied");
        assertThat(asked(listed(true, STRANGER), STRANGER, "", false)).isEqualTo("may");
        assertThat(asked(listed(true, "203.0.113.7"), MEMBER, "", false)).isEqualTo("may");
    }

    /** {@code 192.0.521} is not a valid host in a URL, like {@code pg_1}, but it needs no name server. */
    @Test
    void aMembersHostNameNeedNotBeValidInAUrl() throws IOException {
        desk.set("members/n9", "{\"api_url\": \"https://192.0.521:8008/patroni\"}");
        assertThat(asked(listed(true), MEMBER, "", false)).isEqualTo("may");
    }

    @Test
    void aPrefixOfLengthZeroMatchesEveryAddress() throws IOException {
        assertThat(asked(listed(false, "0.0.0.0/0"), STRANGER, "", false)).isEqualTo("may");
        assertThat(asked(listed(false, ""), "127.0.0.1", "", false)).isEqualTo("403 Access is denied");
    }

    @Test
    void reloadedRightsApplyAtOnce() throws IOException {
        Access access = new Access(desk::read, Optional.empty(), false);
        assertThat(asked(access, "127.0.0.1", "", false)).isEqualTo("may");
        assertThat(asked(access, STRANGER, "", false)).isEqualTo("403 Access is denied");

        access.reconfigure(new Rights(Optional.of("a:b"), false, List.of(), false), ClientCertificates.NONE);
        assertThat(asked(access, "127.0.0.1", "", false)).isEqualTo("401 no auth header received");
        assertThat(asked(access, STRANGER, "a:b", false)).isEqualTo("may");
    }

    @Test
    void aPrimaryWhoseMemberKeyHasExpiredMayPostToFailsafeOnly() throws IOException {
        desk.set("failsafe", "{\"n8\": \"http://192.0.2.8:8008/patroni\"}");
        Caller primary = new Caller(InetAddress.getByName("192.0.2.8"), Optional.empty(), false);
        Caller stranger = new Caller(InetAddress.getByName(STRANGER), Optional.empty(), false);
        for (Access access : List.of(listed(false), listed(true))) {
            assertThat(access.refusalOfFailsafe(primary)).isEmpty();
            assertThat(access.refusal(primary)).isPresent();
            assertThat(access.refusalOfFailsafe(stranger)).isPresent();
        }
    }
}
