package org.pgregent.dcs.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.WriteResult;
import org.pgregent.dcs.testkit.TcpProxy;
import org.pgregent.dcs.testkit.TestCertificates;
import org.pgregent.dcs.zookeeper.embedded.Ensemble;

/**
 * Tests behavior that is specific to external (not embedded) ZooKeeper servers: session timeout limits, ACLs,
 * certificates, and the error messages for wrong settings.
 */
@Timeout(value = 300, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class ExternalZooKeeperIT {

    /**
     * The session TTL: long enough for a busy machine, but short enough that a test can wait for a session to expire.
     */
    private static final Duration TTL = Duration.ofSeconds(15);

    private static final Duration CALL = Duration.ofSeconds(25);

    @TempDir
    private Path directory;

    private ZooKeeperServer servers;

    @AfterEach
    void stop() throws IOException {
        if (servers != null) {
            servers.close();
        }
    }

    private Dcs connect(String host, Map<String, Object> more) throws DcsException, IOException {
        return connect(host, more, Files.createTempDirectory(directory, "state"));
    }

    private static Dcs connect(String host, Map<String, Object> more, Path state) throws DcsException {
        Map<String, Object> section = new TreeMap<>(more);
        section.put("hosts", host);
        section.putIfAbsent("tick_time", 500);
        return new ZooKeeperProvider().connect(new DcsConfig("zookeeper", section, "n1", state, TTL));
    }

    private static WriteResult put(Dcs dcs, String key, String value) throws DcsException {
        return dcs.put(key, value.getBytes(StandardCharsets.UTF_8), Expect.anything(), Optional.empty(), CALL);
    }

    /** Retries a write until it succeeds, because the first TLS handshake is slow on a busy machine. */
    private static void awaitWritten(Dcs dcs, String value) throws InterruptedException {
        Ensemble.await("a write of " + value, () -> put(dcs, "/it/a", value).written());
    }

    private ZooKeeperServer startPlainServer() throws Exception {
        servers = ZooKeeperServer.of(1).started();
        return servers;
    }

    /**
     * Retries a read until it fails with the expected exception and message. The first errors may occur before the
     * client has diagnosed the cause.
     */
    private static void assertEventuallyFailsWith(Class<? extends DcsException> kind, Dcs dcs, String... fragments)
            throws Exception {
        Ensemble.await("an error that contains " + List.of(fragments), () -> {
            try {
                dcs.readAll("/it", Duration.ofSeconds(2));
                return false;
            } catch (DcsException e) {
                boolean matches = kind.isInstance(e);
                for (String fragment : fragments) {
                    matches &= e.getMessage().contains(fragment);
                }
                if (matches) {
                    System.out.println("Error message: " + e.getMessage());
                    return true;
                }
                throw e;
            }
        });
    }

    @Test
    void aTtlAboveTheServersLimitIsRefusedWithTheServersSetting() throws Exception {
        servers = ZooKeeperServer.of(1).with("maxSessionTimeout", "5000").started();
        try (Dcs dcs = connect(servers.hosts().get(0), Map.of())) {
            assertThatThrownBy(() -> dcs.grant(TTL, CALL))
                    .isInstanceOf(DcsRefusedException.class)
                    .hasMessageContainingAll("5000 ms", "15000 ms", "maxSessionTimeout");
        }
    }

    /** A server applies its limit at every connect, so the session could expire before the lease's ttl has passed. */
    @Test
    void aSessionThatAServerHasShortenedIsNotRenewed() throws Exception {
        servers = ZooKeeperServer.of(1).started();
        try (Dcs dcs = connect(servers.hosts().get(0), Map.of())) {
            Lease lease = dcs.grant(Duration.ofSeconds(120), CALL);

            servers.killAll();
            servers.with("maxSessionTimeout", "60000").started();
            assertThatThrownBy(() -> dcs.renew(lease, CALL))
                    .isInstanceOf(DcsRefusedException.class)
                    .hasMessageContainingAll("60000 ms", "120000 ms", "maxSessionTimeout");

            servers.killAll();
            servers.with("maxSessionTimeout", "120000").started();
            assertThat(dcs.renew(lease, CALL)).isTrue();
        }
    }

    @Test
    void aSessionThatStaysShortenedEndsWithItsLease() throws Exception {
        servers = ZooKeeperServer.of(1).started();
        try (Dcs dcs = connect(servers.hosts().get(0), Map.of())) {
            Lease lease = dcs.grant(TTL, CALL);

            servers.killAll();
            servers.with("maxSessionTimeout", "14000").started();

            long end = System.nanoTime() + TTL.multipliedBy(8).toNanos();
            while (true) {
                try {
                    assertThat(dcs.renew(lease, CALL)).isFalse();
                    return;
                } catch (DcsException refusedOrReconnecting) {
                    assertThat(System.nanoTime() - end)
                            .as("the session is kept alive")
                            .isNegative();
                }
            }
        }
    }

    @Test
    void aTtlBelowTheServersMinimumIsRaisedToIt() throws Exception {
        servers = ZooKeeperServer.of(1).with("minSessionTimeout", "20000").started();
        try (Dcs dcs = connect(servers.hosts().get(0), Map.of())) {
            Lease lease = dcs.grant(TTL, CALL);
            assertThat(lease.ttl()).isEqualTo(Duration.ofSeconds(20));
            assertThat(dcs.renew(lease, CALL)).isTrue();
            assertThat(dcs.grant(TTL, CALL).id()).isEqualTo(lease.id());
        }
    }

    /**
     * A restarted agent resumes its ZooKeeper session and keeps its keys. If the agent was down for longer than the
     * TTL, the session and its keys are gone.
     */
    @Test
    void aRestartedClientResumesAnUnexpiredSession() throws Exception {
        startPlainServer();
        String host = servers.hosts().get(0);
        Path state = Files.createDirectory(directory.resolve("own"));
        String first;
        try (Dcs dcs = connect(host, Map.of(), state)) {
            Lease lease = dcs.grant(TTL, CALL);
            first = lease.id();
            assertThat(dcs.put("/it/held", new byte[1], Expect.absent(), Optional.of(lease), CALL)
                            .written())
                    .isTrue();
        }
        try (Stream<Path> files = Files.list(state)) {
            assertThat(files.map(file -> file.getFileName().toString()))
                    .containsExactlyInAnyOrder("zookeeper.session", "zookeeper.machine");
        }
        Path file = state.resolve("zookeeper.session");
        assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(file)))
                .isEqualTo("rw-------");
        // The session file must contain only the session's ID, password and TTL, which are of no use except for
        // resuming this session.
        assertThat(file).content().matches(first + " [0-9a-f]{32} 15000\n");

        try (Dcs next = connect(host, Map.of(), state)) {
            Lease resumed = next.grant(TTL, CALL);
            assertThat(resumed.id()).isEqualTo(first);
            assertThat(next.renew(resumed, CALL)).isTrue();
        }
        try (Dcs observer = connect(host, Map.of())) {
            assertThat(observer.readAll("/it", CALL).get("/it/held")).isPresent();
            Ensemble.await(
                    "the session expires because no client resumed it",
                    () -> observer.readAll("/it", CALL).get("/it/held").isEmpty());
        }
        try (Dcs late = connect(host, Map.of(), state)) {
            Lease other = late.grant(TTL, CALL);
            assertThat(other.id()).isNotEqualTo(first);
            assertThat(file).content().startsWith(other.id() + " ");
        }
    }

    @Test
    void aLeaseIsRenewedIfTheServerNeedsLongerThanATickToAnswer() throws Exception {
        startPlainServer();
        try (TcpProxy network = new TcpProxy(servers.clientPort(1));
                Dcs holder = connect("127.0.0.1:" + network.port(), Map.of())) {
            Lease lease = holder.grant(TTL, CALL);
            network.delay(Duration.ofMillis(600));
            for (int i = 0; i < 3; i++) {
                assertThat(holder.renew(lease, CALL)).isTrue();
            }
        }
    }

    @Test
    void aSessionIsOpenedIfAllServersNeedMoreThanTwoSecondsToAnswer() throws Exception {
        startPlainServer();
        Duration ttl = Duration.ofSeconds(30);
        try (TcpProxy one = new TcpProxy(servers.clientPort(1));
                TcpProxy other = new TcpProxy(servers.clientPort(1))) {
            one.delay(Duration.ofMillis(1100));
            other.delay(Duration.ofMillis(1100));
            Map<String, Object> section =
                    Map.of("hosts", List.of("127.0.0.1:" + one.port(), "127.0.0.1:" + other.port()));
            try (Dcs dcs = new ZooKeeperProvider().connect(new DcsConfig("zookeeper", section, "n1", directory, ttl))) {
                awaitWritten(dcs, "slowly");
            }
        }
    }

    /** The lease survives a disconnection that is shorter than the TTL, but is lost once the session expires. */
    @Test
    void theLeaseSurvivesADisconnectionButNotSessionExpiry() throws Exception {
        startPlainServer();
        try (TcpProxy network = new TcpProxy(servers.clientPort(1));
                Dcs holder = connect("127.0.0.1:" + network.port(), Map.of());
                Dcs observer = connect(servers.hosts().get(0), Map.of())) {
            Lease lease = holder.grant(TTL, CALL);
            assertThat(holder.put("/it/held", new byte[1], Expect.absent(), Optional.of(lease), CALL)
                            .written())
                    .isTrue();
            network.drop();
            assertThatThrownBy(() -> holder.renew(lease, Duration.ofSeconds(1)))
                    .isInstanceOf(DcsException.class)
                    .isNotInstanceOf(DcsRefusedException.class);
            network.restore();
            Ensemble.await("a renewal after reconnecting", () -> holder.renew(lease, CALL));
            assertThat(observer.readAll("/it", CALL)
                            .get("/it/held")
                            .orElseThrow()
                            .leaseId())
                    .contains(lease.id());

            network.drop();
            Ensemble.await(
                    "the session expires",
                    () -> observer.readAll("/it", CALL).get("/it/held").isEmpty());
            assertThatThrownBy(() -> holder.renew(lease, Duration.ofSeconds(1)))
                    .as("the disconnected client cannot know that its session has expired")
                    .isInstanceOf(DcsUnavailableException.class);
            network.restore();
            Ensemble.await("the client learns that its session has expired", () -> !holder.renew(lease, CALL));
        }
    }

    @Test
    void aclsDenyAccessToOtherClients() throws Exception {
        startPlainServer();
        String digest = org.apache.zookeeper.server.auth.DigestAuthenticationProvider.generateDigest("agent:secret");
        Map<String, Object> acls = Map.of("digest:" + digest, List.of("ALL"));
        Map<String, Object> known = Map.of("auth_data", Map.of("digest", "agent:secret"), "set_acls", acls);
        try (Dcs dcs = connect(servers.hosts().get(0), known);
                Dcs stranger = connect(servers.hosts().get(0), Map.of());
                Dcs wrongPassword = connect(
                        servers.hosts().get(0),
                        Map.of("auth_data", Map.of("digest", "agent:wrong"), "set_acls", acls));
                Dcs unknownScheme =
                        connect(servers.hosts().get(0), Map.of("auth_data", Map.of("nosuch", "agent:secret")))) {
            assertThat(put(dcs, "/it/a", "1").written()).isTrue();
            assertThat(put(dcs, "/it/a", "2").written()).isTrue();
            for (Dcs other : List.of(stranger, wrongPassword)) {
                assertThatThrownBy(() -> other.readAll("/it", CALL))
                        .isInstanceOf(DcsRefusedException.class)
                        .hasMessageContainingAll("/it", "zookeeper.auth_data");
                assertThatThrownBy(() -> put(other, "/it/a", "3"))
                        .isInstanceOf(DcsRefusedException.class)
                        .hasMessageContainingAll("/it", "zookeeper.auth_data");
            }
            Ensemble.await("the unknown authentication scheme is rejected", () -> {
                try {
                    unknownScheme.readAll("/it", CALL);
                    return false;
                } catch (DcsRefusedException e) {
                    assertThat(e).hasMessageContaining("auth_data").hasMessageNotContaining("secret");
                    return true;
                }
            });
            assertThat(dcs.readAll("/it", CALL).get("/it/a").orElseThrow().text())
                    .isEqualTo("2");
        }
    }

    /** A znode with null data, as created by {@code create /it/bare} in zkCli, must be read as an empty value. */
    @Test
    void aNodeWithoutDataIsAnEmptyValue() throws Exception {
        startPlainServer();
        try (Dcs dcs = connect(servers.hosts().get(0), Map.of())) {
            awaitWritten(dcs, "1");
            ZooKeeper other = new ZooKeeper(servers.hosts().get(0), 15_000, event -> {});
            try {
                other.create("/it/bare", null, ZooDefs.Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT);
            } finally {
                other.close();
            }
            assertThat(dcs.readAll("/it", CALL).get("/it/bare").orElseThrow().value())
                    .isEmpty();
            assertThat(put(dcs, "/it/bare/below", "2").written()).isTrue();
            assertThat(dcs.readAll("/it", CALL).entries()).containsOnlyKeys("/it/a", "/it/bare/below");
        }
    }

    @Test
    void allKeysAreBelowTheChroot() throws Exception {
        startPlainServer();
        try (Dcs below = connect(servers.hosts().get(0) + "/shared/ours", Map.of());
                Dcs above = connect(servers.hosts().get(0), Map.of())) {
            assertThat(put(below, "/service/main/config", "{}").written()).isTrue();
            assertThat(below.readAll("/service", CALL).entries()).containsOnlyKeys("/service/main/config");
            assertThat(above.readAll("/shared", CALL).entries()).containsOnlyKeys("/shared/ours/service/main/config");
            put(above, "/service/main/config", "another cluster's");
            below.delete("/service/main/config", Expect.anything(), CALL);
            assertThat(above.readAll("/shared", CALL).entries()).isEmpty();
            assertThat(above.readAll("/service", CALL).entries()).containsOnlyKeys("/service/main/config");
        }
    }

    @Test
    void anUnreachableServerIsNamed() throws Exception {
        startPlainServer();
        int closedPort = org.pgregent.dcs.testkit.FreePorts.take();
        try (Dcs dcs = connect("127.0.0.1:" + closedPort, Map.of())) {
            assertEventuallyFailsWith(
                    DcsUnavailableException.class,
                    dcs,
                    "127.0.0.1:" + closedPort,
                    "nothing listens",
                    "zookeeper.hosts",
                    "start the server");
        }
        try (Dcs dcs = connect("no-such-host.invalid:2181", Map.of())) {
            assertEventuallyFailsWith(
                    DcsUnavailableException.class,
                    dcs,
                    "zookeeper.hosts",
                    "no-such-host.invalid",
                    "cannot be resolved");
        }
        servers.process(1).freeze();
        try (Dcs dcs = connect(servers.hosts().get(0), Map.of())) {
            assertEventuallyFailsWith(
                    DcsUnavailableException.class, dcs, servers.hosts().get(0), "no answer");
        } finally {
            servers.process(1).thaw();
        }
    }

    @Test
    void reportsTheCauseOfTlsFailures() throws Exception {
        servers = ZooKeeperServer.of(1);
        TestCertificates ca = TestCertificates.in(directory.resolve("ca"));
        TestCertificates stranger = TestCertificates.in(directory.resolve("other-ca"));
        TestCertificates.Issued agent = ca.issue("agent");
        TestCertificates.Issued foreign = stranger.issue("foreign");
        servers.withTls(ca, ca.issue("zk", "IP:127.0.0.1"), "need").started();
        String secure = servers.secureHosts().get(0);
        Map<String, Object> valid = tls(ca.ca(), agent);

        try (Dcs dcs = connect(secure, valid)) {
            awaitWritten(dcs, "1");
        }
        try (Dcs dcs = connect(secure, with(valid, "cacert", stranger.ca().toString()))) {
            assertEventuallyFailsWith(
                    DcsRefusedException.class,
                    dcs,
                    "zookeeper.cacert",
                    stranger.ca().toString(),
                    secure);
        }
        try (Dcs dcs = connect("localhost:" + servers.securePort(1), valid)) {
            assertEventuallyFailsWith(
                    DcsRefusedException.class, dcs, "zookeeper.hosts", "localhost", "does not match the host name");
        }
        try (Dcs dcs = connect(secure, tls(ca.ca(), foreign))) {
            assertEventuallyFailsWith(DcsRefusedException.class, dcs, "zookeeper.cert", "zookeeper.key", secure);
        }
        try (Dcs dcs = connect(servers.hosts().get(0), valid)) {
            assertEventuallyFailsWith(DcsUnavailableException.class, dcs, "zookeeper.use_ssl", "secureClientPort");
        }
        try (Dcs dcs = connect(secure, Map.of())) {
            assertEventuallyFailsWith(DcsUnavailableException.class, dcs, "zookeeper.use_ssl");
        }
        Map<String, Object> unverified = with(tls(stranger.ca(), agent), "verify", false);
        try (Dcs dcs = connect("localhost:" + servers.securePort(1), unverified)) {
            awaitWritten(dcs, "2");
        }
    }

    @Test
    void decryptsAnEncryptedKeyAndReloadsCertificates() throws Exception {
        servers = ZooKeeperServer.of(1);
        TestCertificates ca = TestCertificates.in(directory.resolve("ca"));
        TestCertificates.Issued agent = ca.issue("agent");
        servers.withTls(ca, ca.issue("zk", "IP:127.0.0.1"), "need").started();
        Path encrypted = directory.resolve("encrypted.key");
        Process openssl = new ProcessBuilder(
                        "openssl",
                        "pkcs8",
                        "-topk8",
                        "-in",
                        agent.key().toString(),
                        "-out",
                        encrypted.toString(),
                        "-passout",
                        "pass:open sesame")
                .inheritIO()
                .start();
        assertThat(openssl.waitFor()).isZero();
        Map<String, Object> valid =
                with(with(tls(ca.ca(), agent), "key", encrypted.toString()), "key_password", "open sesame");
        assertThatThrownBy(() -> connect(servers.secureHosts().get(0), with(valid, "key_password", "close sesame")))
                .isInstanceOf(DcsRefusedException.class)
                .hasMessageContainingAll("zookeeper.key", "key_password")
                .hasMessageNotContaining("sesame");
        try (TcpProxy network = new TcpProxy(servers.securePort(1));
                Dcs dcs = connect("127.0.0.1:" + network.port(), valid)) {
            awaitWritten(dcs, "1");
            // Replace the certificate and key files, then force a reconnection, which should use the new files.
            TestCertificates.Issued next = ca.issue("agent-next");
            Files.copy(next.certificate(), agent.certificate(), java.nio.file.StandardCopyOption.REPLACE_EXISTING);
            Files.delete(encrypted);
            Files.copy(next.key(), encrypted);
            network.drop();
            network.restore();
            awaitWritten(dcs, "2");
        }
    }

    private static Map<String, Object> tls(Path ca, TestCertificates.Issued own) {
        return Map.of(
                "use_ssl",
                true,
                "cacert",
                ca.toString(),
                "cert",
                own.certificate().toString(),
                "key",
                own.key().toString());
    }

    private static Map<String, Object> with(Map<String, Object> settings, String key, Object value) {
        Map<String, Object> changed = new TreeMap<>(settings);
        changed.put(key, value);
        return changed;
    }
}
