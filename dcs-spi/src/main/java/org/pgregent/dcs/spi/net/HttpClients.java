package org.pgregent.dcs.spi.net;

import java.net.http.HttpClient;

/** The common settings of the JDK's HTTP client. */
public final class HttpClients {

    private HttpClients() {}

    /**
     * Returns a builder for a client that follows no redirect, which could take credentials elsewhere. It avoids HTTP/2, where all
     * requests share one connection that the JDK keeps using even if it is dead.
     */
    public static HttpClient.Builder builder() {
        return HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).followRedirects(HttpClient.Redirect.NEVER);
    }
}
