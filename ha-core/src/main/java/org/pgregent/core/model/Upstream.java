package org.pgregent.core.model;

import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * A server to replicate from. For the source of a standby cluster, {@code host} and {@code port} may be comma-separated
 * lists, as in libpq; the server that accepts writes is then used.
 */
public record Upstream(NodeName name, String host, String port, String database) {

    private static final Pattern PORTS = Pattern.compile("\\d{1,5}(,\\d{1,5})*");

    public Upstream(NodeName name, String host, int port, String database) {
        this(name, host, Integer.toString(port), database);
    }

    /** Whether all hosts are names, addresses or socket directories, and there is one port for all or one for each. */
    public static boolean isValid(String host, String port) {
        return PORTS.matcher(port).matches()
                && Stream.of(host.split(",", -1))
                        .allMatch(each -> HostAndPort.isHost(each) || each.matches("/[\\w./-]*"))
                && (!port.contains(",") || port.split(",").length == host.split(",").length);
    }

    public List<HostAndPort> addresses() {
        String[] hosts = host.split(",");
        String[] ports = port.split(",");
        return IntStream.range(0, hosts.length)
                .mapToObj(i -> new HostAndPort(hosts[i], Integer.parseInt(ports[ports.length == 1 ? 0 : i])))
                .toList();
    }

    public boolean hasAddressOf(Upstream other) {
        return host.equals(other.host) && port.equals(other.port);
    }
}
