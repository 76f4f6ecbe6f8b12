package org.pgregent.dcs.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.pgregent.dcs.etcd.EtcdTestSupport.CALL;

import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.Watch;

/**
 * Tests the client against an etcd server that requires authentication and whose tokens expire after a few idle
 * seconds.
 */
class AuthenticationIT {

    /**
     * The lifetime of an etcd authentication token. It is long enough that a new token does not expire before the
     * client can use it, even on a busy machine.
     */
    private static final int TOKEN_SECONDS = 6;

    /** The idle time after which a token has certainly expired. etcd deletes expired tokens once a second. */
    private static final int IDLE_SECONDS = TOKEN_SECONDS + 3;

    private static EtcdServer server;

    @BeforeAll
    static void start() throws Exception {
        server = EtcdServer.start(EtcdServer.Setup.of(1).withFlags("--auth-token-ttl=" + TOKEN_SECONDS));
        server.enableAuthentication("agent", "right");
    }

    @AfterAll
    static void stop() throws Exception {
        server.close();
    }

    private static Map<String, Object> section(String user, String password) {
        Map<String, Object> section = new HashMap<>(server.section());
        section.put("username", user);
        section.put("password", password);
        return section;
    }

    @Test
    void aWrongPasswordIsRefused() throws Exception {
        try (Dcs dcs = EtcdTestSupport.connect(section("agent", "wrong"))) {
            assertThatThrownBy(() -> dcs.readAll("/login", CALL))
                    .isInstanceOf(DcsRefusedException.class)
                    .hasMessageContainingAll("etcd3.username", "'agent'", "password")
                    .hasMessageNotContaining("wrong");
            assertThatThrownBy(() -> EtcdTestSupport.put(dcs, "/login/a", "1", Expect.anything()))
                    .isInstanceOf(DcsRefusedException.class);
            assertThatThrownBy(() -> dcs.grant(EtcdTestSupport.TTL, CALL)).isInstanceOf(DcsRefusedException.class);
        }
    }

    @Test
    void reloadedCredentialsAreRefusedIfThoseInTheUrlTakePrecedence() throws Exception {
        String url = "http://agent:right@" + server.hosts().get(0);
        try (Dcs dcs = EtcdTestSupport.connect(Map.of("url", url))) {
            assertThatThrownBy(() -> dcs.useCredentials(Map.of("url", url, "username", "new", "password", "other")))
                    .isInstanceOf(DcsRefusedException.class)
                    .hasMessageContainingAll("etcd3.url", "restart")
                    .hasMessageNotContaining("right");
        }
    }

    @Test
    void missingCredentialsAreRefused() throws Exception {
        try (Dcs dcs = EtcdTestSupport.connect(server.section())) {
            assertThatThrownBy(() -> dcs.readAll("/login", CALL))
                    .isInstanceOf(DcsRefusedException.class)
                    .hasMessageContainingAll("etcd3.username", "missing", "set username and password");
        }
    }

    @Test
    void keysWithoutPermissionAreRefused() throws Exception {
        try (Dcs dcs = EtcdTestSupport.connect(section("agent", "right"))) {
            assertThatThrownBy(() -> EtcdTestSupport.put(dcs, "not-below-slash", "1", Expect.anything()))
                    .isInstanceOf(DcsRefusedException.class)
                    .hasMessageContainingAll("'agent'", "not-below-slash", "grant");
        }
    }

    @Test
    void anExpiredTokenIsRenewedWithinTheCall() throws Exception {
        AtomicInteger hints = new AtomicInteger();
        try (Dcs dcs = EtcdTestSupport.connect(section("agent", "right"));
                Watch watch = dcs.watch(Set.of("/login/watched"), hints::incrementAndGet)) {
            Lease lease = dcs.grant(java.time.Duration.ofSeconds(120), CALL);
            // Stay idle until the token has expired, so that the next call must authenticate again.
            TimeUnit.SECONDS.sleep(IDLE_SECONDS);
            assertThat(dcs.renew(lease, CALL)).isTrue();
            TimeUnit.SECONDS.sleep(IDLE_SECONDS);
            dcs.readAll("/login", CALL);
            TimeUnit.SECONDS.sleep(IDLE_SECONDS);
            assertThat(EtcdTestSupport.put(dcs, "/login/a", "1", Expect.anything())
                            .written())
                    .isTrue();
            int before = hints.get();
            EtcdTestSupport.eventually("the watch is alive", () -> {
                EtcdTestSupport.put(dcs, "/login/watched", "x", Expect.anything());
                return hints.get() > before;
            });
            assertThat(watch).isNotNull();
        }
    }

    @Test
    void credentialsAreHarmlessWithAuthenticationDisabled() throws Exception {
        try (EtcdServer open = EtcdServer.start()) {
            Map<String, Object> section = section("agent", "right");
            section.put("hosts", open.hosts());
            try (Dcs dcs = EtcdTestSupport.connect(section)) {
                assertThat(EtcdTestSupport.put(dcs, "/login/a", "1", Expect.anything())
                                .written())
                        .isTrue();
                // Enable authentication while the client is connected.
                open.enableAuthentication("agent", "right");
                assertThat(EtcdTestSupport.put(dcs, "/login/a", "2", Expect.anything())
                                .written())
                        .isTrue();
            }
        }
    }
}
