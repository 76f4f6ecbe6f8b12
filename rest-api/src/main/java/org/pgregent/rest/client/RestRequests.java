package org.pgregent.rest.client;

import java.io.IOException;
import java.net.InetAddress;
import java.net.URI;
import java.net.http.HttpRequest;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.pgregent.core.model.HostAndPort;

/**
 * Builds HTTP requests, also for host names that the JDK client rejects, such as {@code pg_1} or {@code db-1.1}. Such a
 * name is replaced by its IP address, against which TLS then verifies the certificate.
 */
public final class RestRequests {

    private static final Pattern API_URL = Pattern.compile("(https?://[\\w.:%\\[\\]-]+)(/patroni)?/?");

    private RestRequests() {}

    /** Sets the system properties that members need. A main program must call this before it uses HTTP or TLS. */
    public static void configureJvm() {
        System.setProperty("jdk.httpclient.allowRestrictedHeaders", "host");
        // Patroni ends a response with TLS's close_notify and waits for the client's, which Java 17 would never send.
        System.getProperties().putIfAbsent("jdk.tls.acknowledgeCloseNotify", "true");
        // Java aborts the handshake if the name that a client indicates has an underscore. There is only one
        // certificate anyway.
        System.getProperties().putIfAbsent("jdk.tls.server.disableExtensions", "server_name");
    }

    /**
     * Returns the scheme and the address of a member's {@code api_url}, or empty if it has anything else but /patroni. With
     * a path of its own choice, a member could turn a harmless request with our password into another one.
     */
    public static Optional<String> baseOf(String apiUrl) {
        Matcher parts = API_URL.matcher(apiUrl);
        return parts.matches() ? Optional.of(parts.group(1)) : Optional.empty();
    }

    /** Returns whether {@link #to} needs a DNS lookup for this URL and may therefore block. */
    public static boolean needLookup(URI url) {
        return url.getHost() == null;
    }

    public static HttpRequest.Builder to(URI url) throws IOException {
        if (!needLookup(url)) {
            return HttpRequest.newBuilder(url);
        }
        HostAndPort named = HostAndPort.of(url, "https".equals(url.getScheme()) ? 443 : 80)
                .orElseThrow(() -> new IllegalArgumentException(url + " does not contain a host name"));
        HostAndPort found = new HostAndPort(InetAddress.getByName(named.host()).getHostAddress(), named.port());
        String query = url.getRawQuery() == null ? "" : "?" + url.getRawQuery();
        HttpRequest.Builder request =
                HttpRequest.newBuilder(URI.create(url.getScheme() + "://" + found + url.getRawPath() + query));
        try {
            return request.header("Host", named.toString());
        } catch (IllegalArgumentException notAllowed) {
            // An embedding application's JVM may forbid the Host header. Omit it; only a name-based proxy needs it.
            return request;
        }
    }
}
