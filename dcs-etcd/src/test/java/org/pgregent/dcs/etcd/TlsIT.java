package org.pgregent.dcs.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.pgregent.dcs.etcd.EtcdTestSupport.CALL;

import io.etcd.jetcd.ByteSequence;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.security.cert.CertificateException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Watch;
import org.pgregent.dcs.testkit.TcpProxy;
import org.pgregent.dcs.testkit.TestCertificates;
import org.pgregent.dcs.testkit.TestCertificates.Issued;

/**
 * Tests TLS against an etcd server that requires client certificates. The server certificate is valid only for
 * 127.0.0.1.
 */
@Tag("dcs")
class TlsIT {

    @TempDir
    static Path directory;

    private static TestCertificates ca;
    private static TestCertificates untrustedCa;
    private static Issued own;
    private static EtcdServer server;

    @BeforeAll
    static void start() throws Exception {
        ca = TestCertificates.in(directory.resolve("ours"));
        untrustedCa = TestCertificates.in(directory.resolve("theirs"));
        own = ca.issue("agent", "DNS:agent");
        server = EtcdServer.start(EtcdServer.Setup.of(1).withTls(ca, true));
    }

    @AfterAll
    static void stop() throws Exception {
        server.close();
    }

    private static Map<String, Object> section(Path cacert, Path cert, Path key) {
        Map<String, Object> section = new HashMap<>(server.section());
        section.put("protocol", "https");
        section.put("cacert", cacert.toString());
        section.put("cert", cert.toString());
        section.put("key", key.toString());
        return section;
    }

    private static Map<String, Object> validSection() {
        return section(ca.ca(), own.certificate(), own.key());
    }

    private static void assertRefused(Map<String, Object> section, String... fragments) throws Exception {
        try (Dcs dcs = EtcdTestSupport.connect(section)) {
            assertThat(EtcdTestSupport.awaitRefusal(dcs)).hasMessageContainingAll(fragments);
        }
    }

    @Test
    void servesAClientWithValidTlsFiles() throws Exception {
        try (Dcs dcs = EtcdTestSupport.connect(validSection())) {
            assertThat(EtcdTestSupport.put(dcs, "/tls/a", "1", Expect.anything())
                            .written())
                    .isTrue();
            assertThat(dcs.renew(dcs.grant(EtcdTestSupport.TTL, CALL), CALL)).isTrue();
        }
    }

    @Test
    void certificateAndKeyMayBeOneFile() throws Exception {
        Path both = directory.resolve("both.pem");
        Files.writeString(both, Files.readString(own.certificate()) + Files.readString(own.key()));
        Map<String, Object> section = validSection();
        section.put("cert", both.toString());
        section.remove("key");
        try (Dcs dcs = EtcdTestSupport.connect(section)) {
            dcs.readAll("/tls", CALL);
        }
    }

    @Test
    void aServerFromAnUntrustedCaIsRefused() throws Exception {
        assertRefused(
                section(untrustedCa.ca(), own.certificate(), own.key()),
                "etcd3.cacert",
                untrustedCa.ca().toString(),
                server.hosts().get(0));
        Map<String, Object> withoutCa = validSection();
        withoutCa.remove("cacert");
        assertRefused(withoutCa, "etcd3.cacert", "not set");
    }

    @Test
    void aHostNameMismatchIsRefused() throws Exception {
        Map<String, Object> section = validSection();
        section.put("hosts", List.of("localhost:" + server.clientProxy(0).port()));
        assertRefused(section, "etcd3.hosts", "localhost", "another name");
    }

    /**
     * During a DNS outage the client connects to the server's last known IP address, but must still verify the
     * certificate against the configured host name.
     */
    @Test
    void theCertificateIsCheckedAgainstTheConfiguredNameAndNotTheAddress() throws Exception {
        Tls tls = EtcdSettings.parse("etcd3", validSection()).tls();
        Endpoint certified = new Endpoint("127.0.0.1", server.clientProxy(0).port(), true);
        Endpoint other = new Endpoint("localhost", certified.port(), true);
        read(Connection.open(certified, other, tls, Optional.empty(), EtcdTestSupport.TTL));
        assertThatThrownBy(() -> read(Connection.open(other, certified, tls, Optional.empty(), EtcdTestSupport.TTL)))
                .hasRootCauseInstanceOf(CertificateException.class);
    }

    private static void read(Connection connection) throws Exception {
        try {
            connection
                    .client()
                    .getKVClient()
                    .get(ByteSequence.from(new byte[] {'/'}))
                    .get(CALL.toSeconds(), TimeUnit.SECONDS);
        } finally {
            connection.close();
        }
    }

    @Test
    void theServerRefusesAMissingOrUntrustedClientCertificate() throws Exception {
        Map<String, Object> without = validSection();
        without.remove("cert");
        without.remove("key");
        assertRefused(without, "etcd3.cert", "not set", "CA that the server trusts");
        Issued untrusted = untrustedCa.issue("agent", "DNS:agent");
        assertRefused(
                section(ca.ca(), untrusted.certificate(), untrusted.key()),
                "etcd3.cert",
                untrusted.certificate().toString());
    }

    @Test
    void aKeyOfAnotherCertificateIsRefused() throws Exception {
        Issued other = ca.issue("other", "DNS:other");
        assertThatThrownBy(() -> {
                    try (Dcs dcs = EtcdTestSupport.connect(section(ca.ca(), own.certificate(), other.key()))) {
                        dcs.readAll("/tls", CALL);
                    }
                })
                .isInstanceOf(DcsRefusedException.class)
                .hasMessageContaining("etcd3.cert");
    }

    @Test
    void thePlainProtocolIsRefusedWithARemedy() throws Exception {
        assertRefused(server.section(), "etcd3.hosts", "TLS", "etcd3.protocol", "https");
    }

    @Test
    void tlsToAPlainServerIsRefusedWithARemedy() throws Exception {
        try (EtcdServer plain = EtcdServer.start()) {
            Map<String, Object> section = validSection();
            section.put("hosts", plain.hosts());
            assertRefused(section, "etcd3.hosts", "etcd3.protocol", "http");
        }
    }

    /**
     * Replaces the certificate files of a running client with a truncated file, then a certificate from an untrusted
     * CA, then a valid one.
     */
    @Test
    void reloadsChangedCertificateFiles() throws Exception {
        Path cert = directory.resolve("rotating.crt");
        Path key = directory.resolve("rotating.key");
        copy(own, cert, key);
        AtomicInteger hints = new AtomicInteger();
        try (Dcs dcs = EtcdTestSupport.connect(section(ca.ca(), cert, key));
                Watch watch = dcs.watch(java.util.Set.of("/tls/rotating"), hints::incrementAndGet)) {
            EtcdTestSupport.eventually("a watch notification for a write", () -> {
                EtcdTestSupport.put(dcs, "/tls/rotating", "1", Expect.anything());
                return hints.get() > 0;
            });
            // Simulate a half-written certificate file. The client must keep using the certificate that it has loaded.
            Files.writeString(cert, "-----BEGIN CERTIFICATE-----\nhalf");
            for (int i = 0; i < 30; i++) {
                dcs.readAll("/tls", CALL);
                Thread.sleep(50);
            }
            server.kill(0);
            assertThatThrownBy(() -> dcs.readAll("/tls", CALL)).isInstanceOf(DcsUnavailableException.class);
            server.start(0);
            EtcdTestSupport.eventually("a reconnect with the previous certificate", () -> {
                try {
                    return !dcs.readAll("/tls", CALL).entries().isEmpty();
                } catch (DcsUnavailableException notYet) {
                    return false;
                }
            });
            // In a rotation of the CA, the files may arrive before etcd trusts them. The connection must be kept.
            copy(untrustedCa.issue("agent", "DNS:agent"), cert, key);
            for (int i = 0; i < 60; i++) {
                dcs.readAll("/tls", CALL);
                Thread.sleep(50);
            }
            server.kill(0);
            server.start(0);
            EtcdTestSupport.eventually("the untrusted certificate is rejected", () -> {
                try {
                    dcs.readAll("/tls", CALL);
                    return false;
                } catch (DcsUnavailableException notYet) {
                    return false;
                } catch (DcsRefusedException refused) {
                    return refused.getMessage().contains("etcd3.cert");
                }
            });
            copy(ca.issue("renewed", "DNS:agent"), cert, key);
            EtcdTestSupport.eventually("the renewed certificate is used", () -> {
                try {
                    dcs.readAll("/tls", CALL);
                    return true;
                } catch (DcsRefusedException notYet) {
                    return false;
                }
            });
            int before = hints.get();
            EtcdTestSupport.eventually("the watch continues on the new connection", () -> {
                EtcdTestSupport.put(dcs, "/tls/rotating", "2", Expect.anything());
                return hints.get() > before;
            });
            assertThat(watch).isNotNull();
        }
    }

    private static void copy(Issued from, Path cert, Path key) throws Exception {
        Files.copy(from.key(), key, StandardCopyOption.REPLACE_EXISTING);
        Files.copy(from.certificate(), cert, StandardCopyOption.REPLACE_EXISTING);
    }

    @Test
    void usesTheNextServerIfOneFailsVerification() throws Exception {
        try (TcpProxy byName = new TcpProxy(server.clientProxy(0).port())) {
            Map<String, Object> section = validSection();
            section.put(
                    "hosts",
                    List.of("localhost:" + byName.port(), server.hosts().get(0)));
            try (Dcs dcs = EtcdTestSupport.connect(section)) {
                dcs.readAll("/tls", CALL);
            }
        }
    }
}
