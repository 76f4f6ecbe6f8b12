package org.pgregent.host.tls;

import java.io.IOException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.cert.CertPathValidatorException;
import java.security.cert.CertPathValidatorException.BasicReason;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.Optional;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import javax.net.ssl.X509TrustManager;

/** Handles certificates that have expired, or are not yet valid. */
public final class CertificateDates {

    private CertificateDates() {}

    /**
     * Returns the peer's certificate whose dates have caused this failure. The peer is not authenticated, so the
     * result is only good for a diagnosis.
     */
    public static Optional<X509Certificate> rejectedIn(Throwable failure) {
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            if (cause instanceof CertPathValidatorException invalid && invalid.getIndex() >= 0) {
                if (invalid.getReason() == BasicReason.EXPIRED || invalid.getReason() == BasicReason.NOT_YET_VALID) {
                    return Optional.of((X509Certificate)
                            invalid.getCertPath().getCertificates().get(invalid.getIndex()));
                }
            }
        }
        return Optional.empty();
    }

    /** Returns whether the failure is due to a certificate of the peer that has expired. */
    public static boolean isExpiry(Throwable failure) {
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            if (cause instanceof CertPathValidatorException invalid && invalid.getReason() == BasicReason.EXPIRED) {
                return true;
            }
        }
        return false;
    }

    /**
     * Returns a client context that ignores the validity dates of a server's certificate if it has the same key as this
     * machine's own certificate. The local node can thus be managed after its certificate has expired. Host names are
     * verified as usual.
     *
     * @param own this machine's certificate file, which is read only when a server is rejected for its dates
     */
    public static SSLContext ignoredFor(Path own, ReloadingTls tls) throws IOException {
        try {
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(
                    new KeyManager[] {tls.keyManager()},
                    new TrustManager[] {new OwnKey(own, tls.trustManager())},
                    null);
            return context;
        } catch (GeneralSecurityException e) {
            throw new IOException("could not initialize TLS with this JDK", e);
        }
    }

    /**
     * Accepts a certificate with invalid dates if it has this machine's key. This deliberately does not extend
     * X509ExtendedTrustManager, so that the JDK adds its own checks of the host name and the algorithms.
     */
    private record OwnKey(Path own, X509TrustManager usual) implements X509TrustManager {
        @Override
        public void checkServerTrusted(X509Certificate[] chain, String type) throws CertificateException {
            try {
                usual.checkServerTrusted(chain, type);
            } catch (CertificateException rejection) {
                if (rejectedIn(rejection).isEmpty() || !hasOwnKey(chain[0], rejection)) {
                    throw rejection;
                }
            }
        }

        private boolean hasOwnKey(X509Certificate presented, CertificateException rejection) {
            try {
                return PemFile.read(own).certificates().get(0).getPublicKey().equals(presented.getPublicKey());
            } catch (IOException e) {
                rejection.addSuppressed(e);
                return false;
            }
        }

        @Override
        public void checkClientTrusted(X509Certificate[] chain, String type) throws CertificateException {
            usual.checkClientTrusted(chain, type);
        }

        @Override
        public X509Certificate[] getAcceptedIssuers() {
            return usual.getAcceptedIssuers();
        }
    }
}
