package org.pgregent.pg.config;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.SQLException;
import java.util.Optional;
import java.util.Properties;
import org.pgregent.dcs.spi.tls.PemFile;
import org.pgregent.dcs.spi.tls.ReloadingTls;
import org.pgregent.dcs.spi.tls.TlsFiles;
import org.postgresql.jdbc.SslMode;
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

    public PemKeySocketFactory(Properties connection) throws IOException, SQLException {
        boolean verify = SslMode.of(connection).verifyCertificate();
        TlsFiles files = new TlsFiles(
                Optional.of(file(connection, "sslrootcert", "root.crt")).filter(any -> verify),
                Optional.of(certificate(connection)),
                Optional.of(key(connection)),
                password(connection),
                verify);
        factory = ReloadingTls.readOnce(files).getSocketFactory();
    }

    /** Leaves other keys to pgjdbc, which knows binary formats, and reads no file unless the server asks for a certificate. */
    static void useIfPossible(Properties connection) {
        try {
            if (Files.exists(certificate(connection))) {
                PemFile.read(key(connection)).privateKey(password(connection));
                connection.setProperty("sslfactory", PemKeySocketFactory.class.getName());
            }
        } catch (IOException e) {
            LOG.debug("Leaving the client key to pgjdbc: {}", e.getMessage());
        }
    }

    private static Path certificate(Properties connection) {
        return file(connection, "sslcert", "postgresql.crt");
    }

    private static Path key(Properties connection) {
        return file(connection, "sslkey", "postgresql.key");
    }

    private static Optional<String> password(Properties connection) {
        return Optional.ofNullable(connection.getProperty("sslpassword"));
    }

    private static Path file(Properties connection, String key, String libpqDefault) {
        return Path.of(connection.getProperty(key, System.getProperty("user.home") + "/.postgresql/" + libpqDefault));
    }
}
