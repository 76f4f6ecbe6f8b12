package org.pgregent.host.net;

import java.io.IOException;
import java.net.InetAddress;
import java.net.URI;
import java.net.http.HttpRequest;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.Objects;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Builds HTTP requests, also for host names that the JDK client rejects, such as {@code pg_1} or {@code db-1.1}. Such a
 * name is replaced by its IP address, against which TLS then verifies the certificate.
 */
public final class RestRequests {

    /** The header in which a client states its user, for the cluster's events. */
    public static final String USER_HEADER = "From";

    private static final Pattern API_URL = Pattern.compile("(https?://[\\w.:%\\[\\]-]+)(/patroni)?/?");

    private static final Pattern NAME_AND_PORT = Pattern.compile("(?:.*@)?+(\\w[\\w.-]{0,254})(:\\d{1,5}|)");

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
     * Returns the scheme and the address of a member's {@code api_url}, or empty if anything other than /patroni
     * follows them. If a member could choose the path, it could direct our authenticated request to a dangerous
     * endpoint.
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
        Matcher named = NAME_AND_PORT.matcher(Objects.toString(url.getRawAuthority(), ""));
        if (!named.matches()) {
            throw new IllegalArgumentException(url + " does not contain a host name");
        }
        String address = InetAddress.getByName(named.group(1)).getHostAddress();
        String found = (address.contains(":") ? "[" + address + "]" : address) + named.group(2);
        String query = url.getRawQuery() == null ? "" : "?" + url.getRawQuery();
        HttpRequest.Builder request =
                HttpRequest.newBuilder(URI.create(url.getScheme() + "://" + found + url.getRawPath() + query));
        try {
            return request.header("Host", named.group(1) + named.group(2));
        } catch (IllegalArgumentException notAllowed) {
            // An embedding application's JVM may forbid the Host header. Omit it; only a name-based proxy needs it.
            return request;
        }
    }

    /** Returns a request with an optional JSON body, and with Basic authentication as "user:password". */
    public static HttpRequest.Builder withJson(
            String method, URI url, Optional<String> json, Optional<String> credentials) throws IOException {
        HttpRequest.Builder request = to(url).method(
                        method,
                        json.map(HttpRequest.BodyPublishers::ofString).orElse(HttpRequest.BodyPublishers.noBody()));
        if (json.isPresent()) {
            request.header("Content-Type", "application/json");
        }
        request.header(USER_HEADER, userName());
        credentials.ifPresent(pair -> request.header("Authorization", basic(pair)));
        return request;
    }

    public static String basic(String credentials) {
        return "Basic " + Base64.getEncoder().encodeToString(credentials.getBytes(StandardCharsets.UTF_8));
    }

    /** Returns the account that runs this process or, under sudo, the account that has invoked it. */
    public static String userName() {
        return System.getenv()
                .getOrDefault("SUDO_USER", System.getProperty("user.name", ""))
                .replaceAll("[^\\w.@-]", "_");
    }
}
