package org.pgregent.pg.sql;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.concurrent.FutureTask;
import javax.net.ssl.SSLHandshakeException;
import javax.net.ssl.SSLSocket;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.dcs.testkit.TestCertificates;
import org.pgregent.host.tls.CertificateDates;
import org.pgregent.host.tls.ReloadingTls;
import org.pgregent.host.tls.TlsFiles;
import org.postgresql.core.SocketFactoryFactory;
import org.postgresql.ssl.DefaultJavaSSLFactory;

class PemKeySocketFactoryTest {

    @TempDir
    Path directory;

    private final Properties connection = new Properties();
    private TestCertificates.Issued client;

    @BeforeEach
    void issueCertificate() throws IOException {
        TestCertificates ca = TestCertificates.in(directory.resolve("own"));
        client = ca.issue("replicator");
        connection.setProperty("sslrootcert", ca.ca().toString());
        connection.setProperty("sslcert", client.certificate().toString());
        connection.setProperty("sslkey", client.key().toString());
    }

    @Test
    void aBinaryKeyIsLeftToPgjdbc() throws IOException {
        Files.write(client.key(), new byte[] {0x30, (byte) 0x82, 4});
        PemKeySocketFactory.configure(connection, Map.of());
        assertThat(connection).doesNotContainKey("sslfactory");
    }

    @Test
    void aMissingCertificateIsLeftToPgjdbc() throws IOException {
        Files.delete(client.certificate());
        PemKeySocketFactory.configure(connection, Map.of());
        assertThat(connection).doesNotContainKey("sslfactory");
    }

    @Test
    void theEnvironmentNamesTheFilesThatTheConfigurationOmits() {
        connection.remove("sslcert");
        PemKeySocketFactory.configure(
                connection, Map.of("PGSSLCERT", client.certificate().toString(), "PGSSLKEY", "/another.key"));
        assertThat(connection)
                .containsEntry("sslkey", client.key().toString())
                .containsEntry("sslfactory", PemKeySocketFactory.class.getName());
    }

    @Test
    void theEnvironmentDoesNotBreakALoginByPassword() {
        Properties optionalTls = new Properties();
        optionalTls.setProperty("password", "secret");
        PemKeySocketFactory.configure(
                optionalTls, Map.of("PGSSLCERT", client.certificate().toString()));
        assertThat(optionalTls).doesNotContainKey("sslcert");

        connection.remove("sslcert");
        PemKeySocketFactory.configure(connection, Map.of("PGSSLCERT", "/missing.crt"));
        assertThat(connection).doesNotContainKey("sslcert");
    }

    @Test
    void sslrootcertSystemIsNotAFileName() throws Exception {
        connection.putAll(Map.of("sslmode", "verify-full", "sslrootcert", "system"));
        Properties withoutCertificate = (Properties) connection.clone();
        withoutCertificate.remove("sslcert");

        PemKeySocketFactory.configure(connection, Map.of());
        PemKeySocketFactory.configure(withoutCertificate, Map.of());

        assertThat(SocketFactoryFactory.getSslSocketFactory(connection)).isInstanceOf(PemKeySocketFactory.class);
        assertThat(SocketFactoryFactory.getSslSocketFactory(withoutCertificate))
                .isInstanceOf(DefaultJavaSSLFactory.class);
    }

    @ParameterizedTest
    @ValueSource(strings = {"verify-ca", "VERIFY-FULL"})
    void aServerOfAnotherCaIsRejected(String mode) throws Exception {
        TestCertificates.Issued impostor =
                TestCertificates.in(directory.resolve("other")).issue("db", "IP:127.0.0.1");
        connection.setProperty("sslmode", mode);
        assertThatThrownBy(() -> handshake(impostor))
                .isInstanceOf(SSLHandshakeException.class)
                .hasMessageContaining("PKIX");
    }

    private void handshake(TestCertificates.Issued identity) throws Exception {
        TlsFiles files = new TlsFiles(
                Optional.empty(),
                Optional.of(identity.certificate()),
                Optional.of(identity.key()),
                Optional.empty(),
                false);
        InetAddress loopback = InetAddress.getLoopbackAddress();
        try (ServerSocket server =
                        ReloadingTls.readOnce(files).getServerSocketFactory().createServerSocket(0, 1, loopback);
                Socket socket = new PemKeySocketFactory(connection).createSocket(loopback, server.getLocalPort())) {
            FutureTask<Integer> answer = new FutureTask<>(() -> {
                try (Socket accepted = server.accept()) {
                    return accepted.getInputStream().read();
                }
            });
            new Thread(answer).start();

            ((SSLSocket) socket).startHandshake();
        }
    }

    @Test
    void anExpiredCertificateIsAcceptedOnlyIfItIsThisNodes() throws Exception {
        TestCertificates ca = TestCertificates.in(directory.resolve("cluster"));
        TestCertificates.Issued own = ca.issue(-1, "n1", "IP:127.0.0.1");
        TestCertificates.Issued other = ca.issue(-1, "n2", "IP:127.0.0.1");
        connection.putAll(Map.of("sslmode", "verify-ca", "sslrootcert", ca.ca().toString()));
        assertThatThrownBy(() -> handshake(own)).matches(CertificateDates::isExpiry);

        PemKeySocketFactory.ignoreDatesOf(own.certificate(), connection);

        handshake(own);
        assertThatThrownBy(() -> handshake(other)).matches(CertificateDates::isExpiry);
    }
}
