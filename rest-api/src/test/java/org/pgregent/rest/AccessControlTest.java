package org.pgregent.rest;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.pgregent.config.RestConfig.AccessRules;
import org.pgregent.config.RestConfig.ClientCertificates;

/** Tests the REST API's access control: allowlist, client certificate and credentials, checked in that order. */
class AccessControlTest {

    private static final String MEMBER = "192.0.2.9";
    private static final String STRANGER = "198.51.100.1";
    private FakeClusterOperations operations;

    @BeforeEach
    void addRemoteMember() throws IOException {
        operations = new FakeClusterOperations("01-three-nodes-store.json");
        operations.set("members/n9", "{\"api_url\": \"https://" + MEMBER + ":8008/patroni\"}");
    }

    private static String checkAccess(AccessControl access, String from, String userAndPassword, boolean certified)
            throws IOException {
        Optional<String> header = Optional.of(userAndPassword)
                .filter(text -> !text.isEmpty())
                .map(text -> "Basic " + Base64.getEncoder().encodeToString(text.getBytes(StandardCharsets.UTF_8)));
        return access.refusal(new Caller(InetAddress.getByName(from), header, certified))
                .map(reply -> reply.status() + " " + reply.body())
                .orElse("may");
    }

    private AccessControl withAllowlist(boolean members, String... entries) {
        return new AccessControl(
                operations::read,
                new AccessRules(Optional.empty(), false, List.of(entries), members),
                ClientCertificates.NONE);
    }

    @Test
    void checksAllowlistThenCertificateThenCredentials() throws IOException {
        AccessControl access = new AccessControl(
                operations::read,
                new AccessRules(Optional.of("admin:geheim"), false, List.of("198.51.100.0/24"), false),
                ClientCertificates.OPTIONAL);

        assertThat(checkAccess(access, "127.0.0.1", "admin:geheim", true)).isEqualTo("403 Access is denied");
        assertThat(checkAccess(access, STRANGER, "admin:geheim", false)).isEqualTo("403 client certificate required");
        assertThat(checkAccess(access, STRANGER, "", true)).isEqualTo("401 no auth header received");
        assertThat(checkAccess(access, STRANGER, "admin:falsch", true)).isEqualTo("401 not authenticated");
        assertThat(checkAccess(access, STRANGER, "admin:geheim", true)).isEqualTo("may");
    }

    @Test
    void theAllowlistMatchesHostsAddressesAndNetworks() throws IOException {
        AccessControl access = withAllowlist(
                false, "localhost", "203.0.113.7", "10.1.0.0/15", "2001:db8::/33", "no such host", "1.2.3.4/99");

        for (String in : List.of("127.0.0.1", "203.0.113.7", "10.0.0.0", "10.1.255.255", "2001:db8:7fff::1")) {
            assertThat(checkAccess(access, in, "", false)).as(in).isEqualTo("may");
        }
        for (String out : List.of("203.0.113.8", "10.2.0.0", "2001:db8:8000::1", "1.2.3.4", MEMBER)) {
            assertThat(checkAccess(access, out, "", false)).as(out).isEqualTo("403 Access is denied");
        }
    }

    @Test
    void allowlistIncludeMembersAdmitsMembers() throws IOException {
        assertThat(checkAccess(withAllowlist(true), MEMBER, "", false)).isEqualTo("may");
        assertThat(checkAccess(withAllowlist(true), STRANGER, "", false)).isEqualTo("403 Access is denied");
        assertThat(checkAccess(withAllowlist(true, STRANGER), STRANGER, "", false))
                .isEqualTo("may");
        assertThat(checkAccess(withAllowlist(true, "203.0.113.7"), MEMBER, "", false))
                .isEqualTo("may");
    }

    /**
     * A member must be admitted even if java.net.URI rejects its host name, as it does {@code pg_1}. The test uses
     * {@code 192.0.521}, which URI rejects too but which resolves to 192.0.2.9 without DNS.
     */
    @Test
    void aMembersHostNameNeedNotBeValidInAUrl() throws IOException {
        operations.set("members/n9", "{\"api_url\": \"https://192.0.521:8008/patroni\"}");
        assertThat(checkAccess(withAllowlist(true), MEMBER, "", false)).isEqualTo("may");
    }

    @Test
    void aPrefixOfLengthZeroMatchesEveryAddress() throws IOException {
        assertThat(checkAccess(withAllowlist(false, "0.0.0.0/0"), STRANGER, "", false))
                .isEqualTo("may");
        assertThat(checkAccess(withAllowlist(false, ""), "127.0.0.1", "", false))
                .isEqualTo("403 Access is denied");
    }

    @Test
    void reloadedAccessRulesApplyImmediately() throws IOException {
        AccessControl access = new AccessControl(
                operations::read, new AccessRules(Optional.empty(), false, List.of(), false), ClientCertificates.NONE);
        assertThat(checkAccess(access, "127.0.0.1", "", false)).isEqualTo("may");
        assertThat(checkAccess(access, STRANGER, "", false)).isEqualTo("403 Access is denied");

        access.reconfigure(new AccessRules(Optional.of("a:b"), false, List.of(), false), ClientCertificates.NONE);
        assertThat(checkAccess(access, "127.0.0.1", "", false)).isEqualTo("401 no auth header received");
        assertThat(checkAccess(access, STRANGER, "a:b", false)).isEqualTo("may");
    }

    @Test
    void aPrimaryWhoseMemberKeyHasExpiredMayPostToFailsafeOnly() throws IOException {
        operations.set("failsafe", "{\"n8\": \"http://192.0.2.8:8008/patroni\"}");
        Caller primary = new Caller(InetAddress.getByName("192.0.2.8"), Optional.empty(), false);
        Caller stranger = new Caller(InetAddress.getByName(STRANGER), Optional.empty(), false);
        for (AccessControl access : List.of(withAllowlist(false), withAllowlist(true))) {
            assertThat(access.refusalOfFailsafe(primary)).isEmpty();
            assertThat(access.refusal(primary)).isPresent();
            assertThat(access.refusalOfFailsafe(stranger)).isPresent();
        }
    }
}
