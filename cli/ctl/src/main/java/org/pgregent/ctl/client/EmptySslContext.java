package org.pgregent.ctl.client;

import java.security.GeneralSecurityException;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;

/** An SSLContext without CA certificates. HttpClient needs one even for plain HTTP, and the default loads slowly. */
final class EmptySslContext {

    private EmptySslContext() {}

    static SSLContext context() throws CtlException {
        try {
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(null, new TrustManager[0], null);
            return context;
        } catch (GeneralSecurityException e) {
            throw new CtlException("this Java runtime does not support TLS: " + e.getMessage());
        }
    }
}
