package org.pgregent.dcs.zookeeper.embedded;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import java.security.cert.Certificate;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.testkit.TestCertificates;
import org.pgregent.dcs.zookeeper.ServerStatus;
import org.pgregent.dcs.zookeeper.ZooKeeperProvider;

/** Tests embedded ZooKeeper servers that use TLS for both quorum and client connections. */
@Tag("dcs")
@Timeout(value = 300, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class EmbeddedTlsIT {

    private static final Duration TTL = Duration.ofSeconds(60);
    private static final Duration CALL = Duration.ofSeconds(20);

    /**
     * A short timeout for calls that are expected to fail: a client without a valid certificate waits for the full
     * timeout.
     */
    private static final Duration FAILING_CALL = Duration.ofSeconds(5);

    @TempDir
    private Path directory;

    private Dcs connect(Ensemble ensemble, Map<String, Object> more) throws Exception {
        Map<String, Object> section = new java.util.TreeMap<>(more);
        section.put("hosts", ensemble.client(1).toString());
        section.put("tick_time", 500);
        return new ZooKeeperProvider()
                .connect(new DcsConfig("zookeeper", section, "n1", Files.createTempDirectory(directory, "state"), TTL));
    }

    @Test
    void theQuorumWorksWithTlsAndRefusesClientsWithoutACertificate() throws Exception {
        try (Ensemble ensemble = new Ensemble(3, Optional.of(Ensemble.SECRET)).withTls()) {
            ensemble.startAll();
            ensemble.awaitAllServing();
            TestCertificates untrustedCa = TestCertificates.in(directory.resolve("strangers"));
            TestCertificates.Issued stranger = untrustedCa.issue("stranger", "IP:127.0.0.1");
            Map<String, Object> untrustedSettings = Map.of(
                    "use_ssl", true,
                    "cacert", ensemble.ca().ca().toString(),
                    "cert", stranger.certificate().toString(),
                    "key", stranger.key().toString());
            try (Dcs dcs = ensemble.connect("n1", TTL);
                    Dcs plain = connect(ensemble, Map.of());
                    Dcs foreign = connect(ensemble, untrustedSettings)) {
                Lease lease = dcs.grant(TTL, Ensemble.WAIT_TIMEOUT);
                assertThat(dcs.put("/it/a", new byte[1], Expect.absent(), Optional.of(lease), CALL)
                                .written())
                        .isTrue();
                assertThatThrownBy(() -> plain.readAll("/it", FAILING_CALL)).isInstanceOf(DcsException.class);
                assertThatThrownBy(() -> foreign.readAll("/it", FAILING_CALL)).isInstanceOf(DcsException.class);
                for (int lost = 1; lost <= 3; lost++) {
                    ensemble.kill(lost);
                    Ensemble.await("a renewal without " + lost, () -> dcs.renew(lease, CALL));
                    ensemble.start(lost);
                    ensemble.awaitServing(lost);
                }
                assertThat(dcs.readAll("/it", CALL).get("/it/a").orElseThrow().leaseId())
                        .contains(lease.id());
            }
        }
    }

    /** A CA that is rotated usually keeps its subject. */
    @Test
    void trustsTwoCasWithTheSameSubject() throws Exception {
        try (Ensemble ensemble = new Ensemble(1, Optional.of(Ensemble.SECRET)).withTls()) {
            ensemble.startAll();
            ensemble.awaitAllServing();
            Path next = TestCertificates.in(directory.resolve("next")).ca();
            Path both = Files.writeString(
                    directory.resolve("both.crt"),
                    Files.readString(ensemble.ca().ca()) + Files.readString(next));
            TestCertificates.Issued agent = ensemble.ca().issue("agent");
            Map<String, Object> settings = Map.of(
                    "use_ssl",
                    true,
                    "cacert",
                    both.toString(),
                    "auth_data",
                    Map.of("digest", ensemble.digest()),
                    "cert",
                    agent.certificate().toString(),
                    "key",
                    agent.key().toString());
            try (Dcs dcs = connect(ensemble, settings)) {
                assertThat(dcs.readAll("/it", CALL).get("/it/a")).isEmpty();
            }
        }
    }

    @Test
    void presentsARenewedCertificateWithoutARestart() throws Exception {
        try (Ensemble ensemble = new Ensemble(3, Optional.of(Ensemble.SECRET)).withTls()) {
            ensemble.startAll();
            ensemble.awaitAllServing();
            long process = ensemble.pid(2);
            EmbeddedSettings.Server two =
                    EmbeddedSettings.Server.parse(ensemble.servers().get(1));
            Certificate next = ensemble.renewCertificate(2, 2);
            for (HostPort port : List.of(two.client(), two.election())) {
                Ensemble.await("the new certificate at " + port, () -> ensemble.presentedCertificate(port)
                        .equals(next));
            }
            assertThat(ensemble.pid(2)).isEqualTo(process);
            // Without server 1, the quorum depends on server 2, which now has the new certificate.
            ensemble.kill(1);
            try (Dcs dcs = ensemble.connect("n1", TTL, 2, 3)) {
                Ensemble.await("a write", () -> dcs.put("/it/a", new byte[1], Expect.anything(), Optional.empty(), CALL)
                        .written());
            }
        }
    }

    @Test
    void expiredCertificatesRestartNothing() throws Exception {
        try (Ensemble ensemble = new Ensemble(1, Optional.of(Ensemble.SECRET)).withTls()) {
            ensemble.startAll();
            ensemble.awaitQuorum(1);
            try (Dcs dcs = ensemble.connect("n1", TTL)) {
                Lease lease = dcs.grant(TTL, Ensemble.WAIT_TIMEOUT);
                ensemble.renewCertificate(1, -1);
                Ensemble.await("a refused handshake", () -> ensemble.status(1) == ServerStatus.REFUSED);
                // A silent server is restarted after 10 s.
                for (int second = 0; second < 15; second++) {
                    assertThat(dcs.renew(lease, CALL)).isTrue();
                    Thread.sleep(1000);
                }
                assertThat(ensemble.log(1)).contains("regent renew").doesNotContain("restarting it");
                ensemble.renewCertificate(1, 2);
                ensemble.awaitServing(1);
            }
        }
    }

    /** All servers must be stopped to enable TLS, because TLS and non-TLS servers cannot form a quorum together. */
    @Test
    void anExistingQuorumCanEnableTlsAndThenGrowAndShrink() throws Exception {
        try (Ensemble ensemble = new Ensemble(3, Optional.of(Ensemble.SECRET))) {
            ensemble.startAll();
            ensemble.awaitQuorum(1, 2, 3);
            try (Dcs dcs = ensemble.connect("n1", TTL)) {
                Ensemble.await("a write", () -> dcs.put("/it/a", new byte[1], Expect.absent(), Optional.empty(), CALL)
                        .written());
            }
            ensemble.killAll();

            ensemble.withTls();
            ensemble.startAll();
            ensemble.awaitQuorum(1, 2, 3);
            ensemble.reserveServer();
            ensemble.configure(4, 2, 1, 2, 3, 4);
            ensemble.start(4);
            // Add server 4 to the configuration of server 1 and restart server 1: a new server can join only after an
            // existing quorum member lists it.
            ensemble.configure(1, 2, 1, 2, 3, 4);
            ensemble.kill(1);
            ensemble.start(1);
            ensemble.awaitQuorum(1, 2, 3, 4);
            try (Dcs plain = connect(ensemble, Map.of());
                    Dcs dcs = ensemble.connect("n2", TTL, 4)) {
                assertThatThrownBy(() -> plain.readAll("/it", FAILING_CALL)).isInstanceOf(DcsException.class);
                Ensemble.await(
                        "the key written before TLS was enabled is readable",
                        () -> dcs.readAll("/it", CALL).get("/it/a").isPresent());
            }
            ensemble.configure(1, 3, 1, 3, 4);
            ensemble.kill(1);
            ensemble.start(1);
            ensemble.awaitQuorum(1, 3, 4);
            Ensemble.await("server 2 logs its removal", () -> ensemble.log(2).contains("was removed from the quorum"));
            ensemble.kill(2);
            ensemble.kill(4);
            ensemble.start(4);
            ensemble.awaitQuorum(1, 3, 4);
        }
    }

    /** To join the quorum, a server needs a certificate from the configured CA, even if it has the correct secret. */
    @Test
    void aServerWithAnUntrustedCertificateDoesNotJoin() throws Exception {
        try (Ensemble ensemble = new Ensemble(3, Optional.of(Ensemble.SECRET)).withTls()) {
            // Start all three servers with valid certificates first, because a new ensemble forms only when all of its
            // servers are up.
            ensemble.startAll();
            ensemble.awaitQuorum(1, 2, 3);
            ensemble.kill(3);
            TestCertificates untrustedCa = TestCertificates.in(directory.resolve("strangers"));
            ensemble.setCertificate(3, untrustedCa.issue("stranger", "IP:127.0.0.1"));
            ensemble.start(3);
            ensemble.awaitServing(1, 2);
            for (int i = 0; i < 50; i++) {
                assertThat(ensemble.status(3)).isNotEqualTo(ServerStatus.SERVING);
                java.util.concurrent.TimeUnit.MILLISECONDS.sleep(100);
            }
            ensemble.kill(3);
            ensemble.setCertificate(3, ensemble.ca().issue("peer3", "IP:127.0.0.1"));
            ensemble.start(3);
            ensemble.awaitServing(3);
        }
    }
}
