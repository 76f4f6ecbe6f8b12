package org.pgregent.dcs.spi;

import java.net.InetSocketAddress;
import java.util.Optional;
import java.util.Set;

/**
 * A host and a TCP port. The parsers validate their input; the constructor does not.
 *
 * @param host the host name or IP address; an IPv6 address has no brackets
 * @param port the port number
 */
public record HostPort(String host, int port) {

    private static final Set<String> WILDCARDS = Set.of("", "*", "0.0.0.0", "::");

    /** Kubernetes manifests build {@code $(POD_IP):5432}, which has no brackets on an IPv6 network. */
    private static final String IPV6_WITH_PORT = "\\[.*]:.*|(.*::.*|([^:]+:){7}[^:]+):\\d{4,5}";

    /**
     * Parses {@code host}, {@code host:port}, {@code [address]} or {@code [address]:port}. The last colon outside
     * brackets always introduces the port, so {@code ::1:2181} is port 2181 of {@code ::1}.
     *
     * @param defaultPort used if the text has no port; a negative value makes the port mandatory
     * @throws IllegalArgumentException if the host is empty or the port is not a number from 1 to 65535
     */
    public static HostPort parse(String text, int defaultPort) {
        String trimmed = text.trim();
        HostPort parsed = split(trimmed, trimmed.endsWith("]") ? -1 : trimmed.lastIndexOf(':'), defaultPort);
        if (parsed.host.isBlank()) {
            throw new IllegalArgumentException("the host is empty");
        }
        return parsed;
    }

    /**
     * Parses like {@link #parse}, except that the host may be empty, as in {@code :8008}, and that an IPv6 address
     * without brackets, such as {@code ::1}, has a port only if that has four or five digits and follows a
     * complete address.
     *
     * @param defaultPort used if the text has no port; a negative value makes the port mandatory
     * @return empty if the port is not a number from 1 to 65535
     */
    public static Optional<HostPort> parseLenient(String text, int defaultPort) {
        String trimmed = text.trim();
        int colon = trimmed.lastIndexOf(':');
        boolean portless =
                colon < trimmed.lastIndexOf(']') || (trimmed.indexOf(':') != colon && !trimmed.matches(IPV6_WITH_PORT));
        try {
            return Optional.of(split(trimmed, portless ? -1 : colon, defaultPort));
        } catch (IllegalArgumentException invalidPort) {
            return Optional.empty();
        }
    }

    private static HostPort split(String text, int colon, int defaultPort) {
        int port;
        try {
            port = colon < 0 ? defaultPort : Integer.parseInt(text.substring(colon + 1));
        } catch (NumberFormatException e) {
            throw new IllegalArgumentException("invalid port number: " + text.substring(colon + 1), e);
        }
        if (port < 1 || port > 65535) {
            throw new IllegalArgumentException("the port must be between 1 and 65535, but is " + port);
        }
        String host = colon < 0 ? text : text.substring(0, colon);
        return new HostPort(host.replaceFirst("^\\[(.*)]$", "$1"), port);
    }

    /** Returns whether the host stands for all local addresses: empty, {@code *}, {@code 0.0.0.0} or {@code ::}. */
    public boolean isWildcard() {
        return WILDCARDS.contains(host);
    }

    /** Looks up the host, which may block. If the lookup fails, the result is an unresolved address. */
    public InetSocketAddress resolve() {
        return new InetSocketAddress(host, port);
    }

    @Override
    public String toString() {
        return (host.indexOf(':') >= 0 ? "[" + host + "]" : host) + ":" + port;
    }
}
