package org.pgregent.dcs.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.testkit.TestCertificates;

class TlsTest {

    @TempDir
    private Path directory;

    private Path openssl(String out, String arguments) throws Exception {
        Path file = directory.resolve(out);
        String command = "openssl " + arguments + " -out " + file;
        assertThat(new ProcessBuilder(command.split(" ")).inheritIO().start().waitFor())
                .as(command)
                .isZero();
        return file;
    }

    private Tls tls(Path certificate, Path key) {
        return new Tls("etcd3", Optional.empty(), Optional.of(certificate), Optional.of(key));
    }

    /**
     * The client must load keys in the traditional PEM formats (BEGIN RSA PRIVATE KEY, BEGIN EC PRIVATE KEY) as well as
     * PKCS#8, because cfssl and cert-manager write those formats.
     */
    @Test
    void loadsTraditionalAndPkcs8Keys() throws Exception {
        Path plain = openssl("plain.pem", "genpkey -algorithm RSA -pkeyopt rsa_keygen_bits:2048");
        Path rsa = openssl("rsa.pem", "rsa -traditional -in " + plain);
        Path ec = openssl("ec.pem", "ecparam -name prime256v1 -genkey -noout");
        assertThat(Files.readString(rsa)).startsWith("-----BEGIN RSA PRIVATE KEY");
        assertThat(Files.readString(ec)).startsWith("-----BEGIN EC PRIVATE KEY");
        for (Path key : List.of(rsa, ec, plain)) {
            Path certificate = openssl("cert.pem", "req -x509 -new -days 2 -subj /CN=x -key " + key);
            assertThat(tls(certificate, key).load().isClient()).as("%s", key).isTrue();
        }
    }

    @Test
    void aMismatchedKeyIsRefusedWithItsPath() throws Exception {
        TestCertificates ca = TestCertificates.in(directory.resolve("authority"));
        Path key = ca.issue("other").key();
        assertThatThrownBy(() -> tls(ca.issue("agent").certificate(), key).read())
                .isInstanceOf(DcsRefusedException.class)
                .hasMessageContainingAll("etcd3.cert", key.toString(), "does not belong");
    }
}
