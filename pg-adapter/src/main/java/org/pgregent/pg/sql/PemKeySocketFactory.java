package org.pgregent.pg.sql;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.SQLException;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import javax.net.ssl.SSLContext;
import org.pgregent.host.tls.CertificateDates;
import org.pgregent.host.tls.ReloadingTls;
import org.pgregent.host.tls.TlsFiles;
import org.postgresql.jdbc.SslMode;
import org.postgresql.ssl.DefaultJavaSSLFactory;
import org.postgresql.ssl.WrappedFactory;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Presents a client certificate whose key is in one of the usual PEM formats. Of these, pgjdbc reads only unencrypted
 * RSA keys in PKCS#8, so the agent would be locked out while replication works. pgjdbc instantiates this class by
 * reflection, and still verifies the host name.
 */
public final class PemKeySocketFactory extends WrappedFactory {

    private static final Logger LOG = LoggerFactory.getLogger(PemKeySocketFactory.class);

    private static final String OWN_CERTIFICATE = "pgregent.ownCertificate";

    public PemKeySocketFactory(Properties connection) throws IOException, SQLException {
        boolean verify = SslMode.of(connection).verifyCertificate();
        String own = connection.getProperty(OWN_CERTIFICATE);
        SSLContext context = own == null
                ? ReloadingTls.readOnce(files(connection, verify))
                : CertificateDates.ignoredFor(Path.of(own), ReloadingTls.of(files(connection, verify)));
        factory = context.getSocketFactory();
    }

    /** Makes the connection trust a server with this certificate's key, even outside the period of validity. */
    static void ignoreDatesOf(Path certificate, Properties connection) {
        connection.setProperty(OWN_CERTIFICATE, certificate.toString());
        connection.setProperty("sslfactory", PemKeySocketFactory.class.getName());
    }

    private static TlsFiles files(Properties connection, boolean verify) {
        boolean hasCertificate = Files.exists(certificate(connection));
        return new TlsFiles(
                Optional.of(file(connection, "sslrootcert", "root.crt"))
                        .filter(any -> verify && !trustsSystem(connection)),
                hasCertificate ? Optional.of(certificate(connection)) : Optional.empty(),
                hasCertificate ? Optional.of(file(connection, "sslkey", "postgresql.key")) : Optional.empty(),
                Optional.ofNullable(connection.getProperty("sslpassword")),
                verify);
    }

    /**
     * Makes pgjdbc use the files that libpq would use. Keys in other formats are left to pgjdbc, which knows binary
     * formats, and reads no file unless the server asks for a certificate.
     */
    static void configure(Properties connection, Map<String, String> environment) {
        // If the server rejects the certificate and TLS is optional, libpq retries without TLS, but pgjdbc does not.
        boolean mayNeedNoCertificate = connection.containsKey("password")
                && List.of("prefer", "allow").contains(connection.getProperty("sslmode", "prefer"));
        for (String key : List.of("sslcert", "sslkey", "sslrootcert")) {
            String file = environment.getOrDefault("PG" + key.toUpperCase(Locale.ROOT), "");
            boolean usable = !file.isEmpty() && Files.isReadable(Path.of(file));
            if (usable && !mayNeedNoCertificate) {
                connection.putIfAbsent(key, file);
            }
        }
        if (trustsSystem(connection) && connection.getProperty("sslmode", "").startsWith("verify-")) {
            connection.setProperty("sslfactory", DefaultJavaSSLFactory.class.getName());
        }
        try {
            if (Files.exists(certificate(connection))) {
                ReloadingTls.readOnce(files(connection, false));
                connection.setProperty("sslfactory", PemKeySocketFactory.class.getName());
            }
        } catch (IOException e) {
            LOG.debug("Leaving the client key to pgjdbc: {}", e.getMessage());
        }
    }

    /** Whether the system's CAs are trusted. The JDK's trust store stands in for OpenSSL's. */
    private static boolean trustsSystem(Properties connection) {
        return "system".equals(connection.getProperty("sslrootcert"));
    }

    private static Path certificate(Properties connection) {
        return file(connection, "sslcert", "postgresql.crt");
    }

    private static Path file(Properties connection, String key, String libpqDefault) {
        return Path.of(connection.getProperty(key, System.getProperty("user.home") + "/.postgresql/" + libpqDefault));
    }
}
