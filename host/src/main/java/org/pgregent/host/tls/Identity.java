package org.pgregent.host.tls;

import java.io.IOException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.PrivateKey;
import java.security.Signature;
import java.security.cert.X509Certificate;
import java.security.spec.MGF1ParameterSpec;
import java.security.spec.PSSParameterSpec;
import java.util.List;
import java.util.Optional;

/** The local TLS identity: a certificate, its intermediate CA certificates, and the matching private key. */
record Identity(List<X509Certificate> chain, PrivateKey key) {

    static Identity read(Path certificates, Path key, Optional<String> password) throws IOException {
        Identity read = new Identity(
                PemFile.read(certificates).certificates(), PemFile.read(key).privateKey(password));
        // Reject a key that does not match the certificate, as when a rotation has replaced only one of the files.
        if (!read.keyMatchesCertificate()) {
            throw new IOException("the key in " + key + " does not belong to the certificate in " + certificates);
        }
        return read;
    }

    private boolean keyMatchesCertificate() {
        String algorithm =
                switch (key.getAlgorithm()) {
                    case "RSA" -> "SHA256withRSA";
                    case "EC" -> "SHA256withECDSA";
                    default -> key.getAlgorithm();
                };
        byte[] message = {1};
        try {
            Signature signature = Signature.getInstance(algorithm);
            if (algorithm.equals("RSASSA-PSS")) {
                signature.setParameter(new PSSParameterSpec("SHA-256", "MGF1", MGF1ParameterSpec.SHA256, 32, 1));
            }
            signature.initSign(key);
            signature.update(message);
            byte[] proof = signature.sign();
            signature.initVerify(chain.get(0).getPublicKey());
            signature.update(message);
            return signature.verify(proof);
        } catch (GeneralSecurityException e) {
            return false;
        }
    }

    /** Returns whether the key is of the type that a TLS handshake requests, such as {@code EC} or {@code EC_RSA}. */
    boolean hasKeyType(String keyType) {
        String own = key.getAlgorithm();
        return keyType.equals(own) || keyType.startsWith(own + "_");
    }
}
