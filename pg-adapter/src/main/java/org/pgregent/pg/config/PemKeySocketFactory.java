package org.pgregent.pg.config;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.Properties;
import org.pgregent.dcs.spi.tls.ReloadingTls;
import org.pgregent.dcs.spi.tls.TlsFiles;
import org.postgresql.ssl.WrappedFactory;

/**
 * Presents a client certificate with any PEM key that libpq accepts. pgjdbc itself reads only unencrypted RSA keys in
 * PKCS#8 format, so the agent would be locked out while replication works. pgjdbc instantiates this class by reflection,
 * and still verifies the host name.
 */
public final class PemKeySocketFactory extends WrappedFactory {

    public PemKeySocketFactory(Properties connection) throws IOException {
        boolean verify = connection.getProperty("sslmode", "").startsWith("verify-");
        TlsFiles files = new TlsFiles(
                Optional.of(file(connection, "sslrootcert", "root.crt")).filter(any -> verify),
                Optional.of(file(connection, "sslcert", "postgresql.crt")),
                Optional.of(Path.of(connection.getProperty("sslkey"))),
                Optional.ofNullable(connection.getProperty("sslpassword")),
                verify);
        factory = ReloadingTls.readOnce(files).getSocketFactory();
    }

    /** Leaves the binary formats, which are recognized by their usual extensions, to pgjdbc. */
    static void useIfNeeded(Properties connection) {
        if (connection.containsKey("sslkey")
                && !connection.getProperty("sslkey").matches(".*\\.(der|pk8|p12|pfx)")) {
            connection.setProperty("sslfactory", PemKeySocketFactory.class.getName());
        }
    }

    private static Path file(Properties connection, String key, String libpqDefault) {
        return Path.of(connection.getProperty(key, System.getProperty("user.home") + "/.postgresql/" + libpqDefault));
    }
}
