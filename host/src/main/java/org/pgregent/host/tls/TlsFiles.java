package org.pgregent.host.tls;

import static java.util.Objects.requireNonNull;

import java.nio.file.Path;
import java.util.Optional;

/**
 * The PEM files that configure one endpoint of a TLS connection.
 *
 * @param trusted the trusted CA certificates; if empty, the JDK's default trust store is used
 * @param certificates the endpoint's certificate, followed by any intermediate certificates; if empty, none is
 *     presented
 * @param key the private key; if empty, it is read from the certificate file
 * @param keyPassword the password, if the private key is encrypted
 * @param verify whether to verify the peer; if false, any certificate and any host name are accepted
 */
public record TlsFiles(
        Optional<Path> trusted,
        Optional<Path> certificates,
        Optional<Path> key,
        Optional<String> keyPassword,
        boolean verify) {

    public TlsFiles {
        requireNonNull(trusted, "trusted");
        requireNonNull(certificates, "certificates");
        requireNonNull(key, "key");
        requireNonNull(keyPassword, "keyPassword");
        if (key.isPresent() && certificates.isEmpty()) {
            throw new IllegalArgumentException(
                    "a private key file is configured without a certificate file; configure both");
        }
    }

    /** Omits the key password, so that the result can be logged. */
    @Override
    public String toString() {
        return "TlsFiles[trusted=" + trusted + ", certificates=" + certificates + ", key=" + key + ", verify=" + verify
                + "]";
    }
}
