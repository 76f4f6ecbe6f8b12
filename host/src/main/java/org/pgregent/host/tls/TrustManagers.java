package org.pgregent.host.tls;

import java.io.IOException;
import java.net.Socket;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.X509Certificate;
import java.util.Optional;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509ExtendedTrustManager;
import org.jspecify.annotations.Nullable;

final class TrustManagers {

    private TrustManagers() {}

    /** Returns a trust manager for the CAs in the file or, without a file, for the JDK's default trust store. */
    static X509ExtendedTrustManager forCaFile(Optional<Path> caFile) throws IOException {
        try {
            TrustManagerFactory factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
            factory.init(caFile.isPresent() ? loadTrustStore(caFile.get()) : null);
            for (TrustManager manager : factory.getTrustManagers()) {
                if (manager instanceof X509ExtendedTrustManager found) {
                    return found;
                }
            }
            throw new IOException("this JDK provides no X.509 trust manager");
        } catch (GeneralSecurityException e) {
            throw new IOException(
                    caFile.map(Path::toString).orElse("the JDK's default trust store")
                            + " cannot be loaded as a list of trusted CA certificates",
                    e);
        }
    }

    private static @Nullable KeyStore loadTrustStore(Path caFile) throws IOException, GeneralSecurityException {
        KeyStore store = KeyStore.getInstance("PKCS12");
        store.load(null, null);
        int count = 0;
        for (X509Certificate ca : PemFile.read(caFile).certificates()) {
            store.setCertificateEntry(Integer.toString(count++), ca);
        }
        return store;
    }

    /**
     * Returns a trust manager that accepts any certificate. Host names are not verified either, because the JDK does
     * that only in its own trust managers.
     */
    static X509ExtendedTrustManager trustAll() {
        return new X509ExtendedTrustManager() {
            @Override
            public void checkClientTrusted(X509Certificate[] chain, String type, Socket socket) {}

            @Override
            public void checkServerTrusted(X509Certificate[] chain, String type, Socket socket) {}

            @Override
            public void checkClientTrusted(X509Certificate[] chain, String type, SSLEngine engine) {}

            @Override
            public void checkServerTrusted(X509Certificate[] chain, String type, SSLEngine engine) {}

            @Override
            public void checkClientTrusted(X509Certificate[] chain, String type) {}

            @Override
            public void checkServerTrusted(X509Certificate[] chain, String type) {}

            @Override
            public X509Certificate[] getAcceptedIssuers() {
                return new X509Certificate[0];
            }
        };
    }
}
