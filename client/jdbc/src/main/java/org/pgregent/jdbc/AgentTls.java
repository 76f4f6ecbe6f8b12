package org.pgregent.jdbc;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.sql.SQLException;
import java.sql.SQLNonTransientConnectionException;
import java.util.Map;
import java.util.stream.Stream;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;
import javax.security.auth.callback.CallbackHandler;
import javax.security.auth.callback.PasswordCallback;
import org.postgresql.ssl.LazyKeyManager;
import org.postgresql.ssl.PKCS12KeyManager;

/**
 * A trust manager for the CA certificates in a file. It rereads the file for each handshake, so that the certificates
 * can be replaced while the application runs.
 */
final class AgentTls implements X509TrustManager {

    private final Path file;

    private AgentTls(Path file) {
        this.file = file;
    }

    /** Returns the context for the agents' REST APIs, from the TLS parameters of the PostgreSQL driver. */
    static SSLContext context(Map<String, String> parameters) throws SQLException {
        String ca = parameters.get("sslrootcert");
        try {
            if (parameters.isEmpty()) {
                return SSLContext.getDefault();
            }
            AgentTls trust = ca == null ? null : new AgentTls(Path.of(ca));
            if (trust != null) {
                trust.current();
            }
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(keys(parameters), trust == null ? null : new TrustManager[] {trust}, null);
            return context;
        } catch (GeneralSecurityException e) {
            throw new SQLNonTransientConnectionException(e.getMessage(), "08001", e);
        }
    }

    private static KeyManager[] keys(Map<String, String> parameters) throws SQLException {
        String key = parameters.get("sslkey");
        CallbackHandler password = callbacks -> Stream.of(callbacks)
                .filter(PasswordCallback.class::isInstance)
                .forEach(callback -> ((PasswordCallback) callback)
                        .setPassword(parameters.getOrDefault("sslpassword", "").toCharArray()));
        if (key == null) {
            return new KeyManager[0];
        }
        return new KeyManager[] {
            key.matches(".*\\.(p12|pfx)")
                    ? new PKCS12KeyManager(key, password)
                    : new LazyKeyManager(parameters.get("sslcert"), key, password, false)
        };
    }

    private X509TrustManager current() throws CertificateException {
        try (InputStream in = Files.newInputStream(file)) {
            KeyStore store = KeyStore.getInstance("PKCS12");
            store.load(null, null);
            for (Certificate ca : CertificateFactory.getInstance("X.509").generateCertificates(in)) {
                store.setCertificateEntry("ca" + store.size(), ca);
            }
            if (store.size() == 0) {
                throw new CertificateException("it contains no certificate");
            }
            TrustManagerFactory factory = TrustManagerFactory.getInstance("PKIX");
            factory.init(store);
            return (X509TrustManager) factory.getTrustManagers()[0];
        } catch (IOException | GeneralSecurityException e) {
            throw new CertificateException(
                    ("cannot read sslrootcert %s (%s);"
                                    + " it must be a copy of the cluster's CA certificate,"
                                    + " such as /etc/pgregent/ca.crt")
                            .formatted(file.toAbsolutePath(), e),
                    e);
        }
    }

    @Override
    public void checkServerTrusted(X509Certificate[] chain, String type) throws CertificateException {
        current().checkServerTrusted(chain, type);
    }

    @Override
    public void checkClientTrusted(X509Certificate[] chain, String type) throws CertificateException {
        throw new CertificateException("this is a client");
    }

    @Override
    public X509Certificate[] getAcceptedIssuers() {
        return new X509Certificate[0];
    }
}
