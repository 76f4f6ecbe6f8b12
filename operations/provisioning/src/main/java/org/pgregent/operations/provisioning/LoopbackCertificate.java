package org.pgregent.operations.provisioning;

import java.io.IOException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyPair;

/** Creates the TLS files of a temporary node. The CA's key is not stored, so no other certificate is ever trusted. */
public final class LoopbackCertificate {

    private LoopbackCertificate() {}

    /** Writes {@code ca.crt}, {@code node.crt} and {@code node.key}. */
    public static void write(Path directory) throws IOException {
        try {
            Authority ca = Authority.create("temporary");
            KeyPair keys = Authority.newKeys();
            NodeFiles.create(directory.resolve(NodeFiles.CA_CERTIFICATE), Authority.pem(ca.certificate()));
            NodeFiles.create(
                    directory.resolve(NodeFiles.CERTIFICATE),
                    Authority.pem(ca.issue(new Node("temporary", "127.0.0.1", 5432, true), keys.getPublic())));
            NodeFiles.create(directory.resolve(NodeFiles.KEY), Authority.pem(keys.getPrivate()));
        } catch (GeneralSecurityException e) {
            throw new IOException("could not create a certificate", e);
        }
    }
}
