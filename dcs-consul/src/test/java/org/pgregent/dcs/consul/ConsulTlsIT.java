package org.pgregent.dcs.consul;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.testkit.TestCertificates;
import org.pgregent.dcs.testkit.TestCertificates.Issued;

/**
 * Tests TLS against two Consul servers. One has a matching certificate and requires client certificates; the other has
 * a certificate for a different host name.
 */
@Tag("dcs")
@Timeout(180)
class ConsulTlsIT {

    private static final Duration CALL = Duration.ofSeconds(30);

    @TempDir
    static Path directory;

    private static TestCertificates ca;
    private static Issued client;
    private static ConsulServer right;
    private static ConsulServer wrongName;

    @BeforeAll
    static void start() throws Exception {
        ca = TestCertificates.in(directory.resolve("authority"));
        client = ca.issue("client");
        right = ConsulServer.start(directory.resolve("right"), ConsulServer.Options.tls(ca, "IP:127.0.0.1", true));
        wrongName = ConsulServer.start(
                directory.resolve("wrong"), ConsulServer.Options.tls(ca, "DNS:elsewhere.example", false));
    }

    @AfterAll
    static void stop() {
        Optional.ofNullable(right).ifPresent(ConsulServer::close);
        Optional.ofNullable(wrongName).ifPresent(ConsulServer::close);
    }

    private static Map<String, Object> withClient(Path certificate, Path key) {
        Map<String, Object> section = new HashMap<>(right.section(0));
        section.put("cert", certificate.toString());
        section.put("key", key.toString());
        return section;
    }

    private static void assertRefused(ConsulServer server, Map<String, Object> section, String... fragments)
            throws DcsException {
        try (Dcs dcs = server.connect(section, "n1", CALL)) {
            for (int i = 0; i < 2; i++) {
                assertThatThrownBy(() -> dcs.readAll("/tls", CALL))
                        .isInstanceOf(DcsRefusedException.class)
                        .hasMessageContainingAll(fragments);
            }
            assertThatThrownBy(() -> dcs.put("/tls/a", new byte[1], Expect.anything(), Optional.empty(), CALL))
                    .isInstanceOf(DcsRefusedException.class)
                    .hasMessageContainingAll(fragments);
        }
    }

    /**
     * Retries a read until it fails with a DcsRefusedException that contains the given fragments. Retries are needed
     * because the server closes the connection when it rejects a client, so some attempts see only a connection error.
     */
    private static void assertEventuallyRefused(Dcs dcs, String... fragments) throws Exception {
        long deadline = System.nanoTime() + ConsulServer.WAIT_TIMEOUT.toNanos();
        while (true) {
            Throwable failure = catchThrowable(() -> dcs.readAll("/tls", CALL));
            if (failure instanceof DcsRefusedException) {
                assertThat(failure).hasMessageContainingAll(fragments);
                return;
            }
            assertThat(failure).isInstanceOf(DcsUnavailableException.class);
            assertThat(System.nanoTime()).isLessThan(deadline);
            TimeUnit.MILLISECONDS.sleep(10);
        }
    }

    @Test
    void connectsWithAValidClientCertificate() throws Exception {
        try (Dcs dcs = right.connect(withClient(client.certificate(), client.key()), "n1", CALL)) {
            assertThat(dcs.put("/tls/own", new byte[1], Expect.absent(), Optional.empty(), CALL)
                            .written())
                    .isTrue();
            assertThat(dcs.renew(dcs.grant(CALL, CALL), CALL)).isTrue();
        }
    }

    @Test
    void aClientWithoutACertificateIsRefused() throws Exception {
        try (Dcs dcs = right.connect(right.section(0), "n1", CALL)) {
            assertEventuallyRefused(dcs, "consul.cert", "consul.key");
        }
    }

    @Test
    void aServerFromAnUntrustedCaIsRefused() throws Exception {
        TestCertificates untrustedCa = TestCertificates.in(directory.resolve("stranger"));
        Map<String, Object> section = withClient(client.certificate(), client.key());
        section.put("cacert", untrustedCa.ca().toString());
        assertRefused(right, section, "consul.cacert", "127.0.0.1");
        // The server must also be rejected without cacert: the client then uses the JDK's default trust store, which
        // lacks the test CA.
        section.remove("cacert");
        assertRefused(right, section, "consul.cacert");
    }

    @Test
    void aHostNameMismatchIsRefusedUnlessVerifyIsOff() throws Exception {
        assertRefused(wrongName, wrongName.section(0), "consul.cacert", "name");
        Map<String, Object> section = new HashMap<>(wrongName.section(0));
        section.put("verify", false);
        section.remove("cacert");
        try (Dcs dcs = wrongName.connect(section, "n1", CALL)) {
            assertThat(dcs.readAll("/tls", CALL).entries()).isEmpty();
        }
    }

    @Test
    void theWrongSchemeIsRefused() throws Exception {
        Map<String, Object> section = new HashMap<>(wrongName.section(0));
        section.put("scheme", "http");
        try (Dcs dcs = wrongName.connect(section, "n1", CALL)) {
            assertEventuallyRefused(dcs, "consul.scheme", "https");
        }
        try (ConsulServer plain = ConsulServer.start(directory.resolve("plain"))) {
            Map<String, Object> tls = new HashMap<>(plain.section(0));
            tls.put("scheme", "https");
            try (Dcs dcs = plain.connect(tls, "n1", CALL)) {
                assertEventuallyRefused(dcs, "consul.scheme", "http");
            }
        }
    }

    @Test
    void reloadsARenewedClientCertificateWithoutARestart() throws Exception {
        TestCertificates untrustedCa = TestCertificates.in(directory.resolve("other"));
        Issued untrusted = untrustedCa.issue("client");
        Path certificate = Files.copy(untrusted.certificate(), directory.resolve("client.crt"));
        Path key = Files.copy(untrusted.key(), directory.resolve("client.key"));
        try (Dcs dcs = right.connect(withClient(certificate, key), "n1", CALL)) {
            assertEventuallyRefused(dcs, "consul.cert", "consul.key");
            Files.copy(client.certificate(), certificate, StandardCopyOption.REPLACE_EXISTING);
            Files.copy(client.key(), key, StandardCopyOption.REPLACE_EXISTING);
            // Retry, because a connection that was opened with the old certificate may still be rejected.
            long deadline = System.nanoTime() + ConsulServer.WAIT_TIMEOUT.toNanos();
            while (catchThrowable(() -> dcs.readAll("/tls-renewed", CALL)) != null) {
                assertThat(System.nanoTime())
                        .as("the renewed certificate is used in time")
                        .isLessThan(deadline);
                TimeUnit.MILLISECONDS.sleep(10);
            }
        }
    }
}
