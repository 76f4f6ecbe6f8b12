package org.pgregent.core.model;

import java.net.URI;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A host (IPv6 without brackets) and a port. The HA rules may not use the SPI, which has a class of its own. */
public record HostAndPort(String host, int port) {

    private static final Pattern AUTHORITY =
            Pattern.compile("(?:.*@)?+(?:\\[([^\\[\\]]+)]|([^:\\[\\]]+))(?::(\\d{0,5}))?");

    private static final Pattern HOST = Pattern.compile("\\w[\\w.-]{0,254}|[\\p{XDigit}.:]{2,45}(%[\\w.-]{1,20})?");

    /**
     * Whether the text is a host name or an IP address. Anything else could add options to a URL or a connection
     * string.
     */
    public static boolean isHost(String text) {
        return HOST.matcher(text).matches();
    }

    /** Parses the address in a URL. {@link URI#getHost} would reject names like {@code pg_1}. */
    public static Optional<HostAndPort> of(URI url, int defaultPort) {
        Matcher parts = AUTHORITY.matcher(url.getRawAuthority() == null ? "" : url.getRawAuthority());
        if (!parts.matches()) {
            return Optional.empty();
        }
        String port = parts.group(3);
        return Optional.of(new HostAndPort(
                        parts.group(1) == null ? parts.group(2) : parts.group(1),
                        port == null || port.isEmpty() ? defaultPort : Integer.parseInt(port)))
                .filter(found -> isHost(found.host) && found.port <= 65535);
    }

    @Override
    public String toString() {
        return (host.indexOf(':') >= 0 ? "[" + host + "]" : host) + ":" + port;
    }
}
