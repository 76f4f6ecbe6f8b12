package org.pgregent.config;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.dcs.spi.HostPort;

/** A DCS address as given to {@code --dcs-url}: {@code [scheme://]host[:port][/namespace]}. */
record DcsUrl(String scheme, HostPort server, Optional<String> namespace) {

    private static final Map<String, Integer> PORTS =
            Map.of("zookeeper", 2181, "exhibitor", 8181, "consul", 8500, "etcd", 2379, "etcd3", 2379);

    /** Parses the URL. Without a scheme, the DCS type is inferred from the port. */
    static DcsUrl parse(String text) throws ConfigException {
        int colon = text.indexOf("://");
        String rest = colon < 0 ? text : text.substring(colon + 3);
        int slash = rest.indexOf('/');
        String address = slash < 0 ? rest : rest.substring(0, slash);
        Optional<String> namespace =
                Optional.of(slash < 0 ? "" : rest.substring(slash)).filter(path -> path.length() > 1);
        String scheme = colon < 0 ? schemeOf(address) : text.substring(0, colon);
        if (!PORTS.containsKey(scheme)) {
            throw new ConfigException("Unknown dcs scheme: " + scheme);
        }
        HostPort server = HostPort.parseLenient(address, PORTS.get(scheme))
                .map(at -> at.host().isEmpty() ? new HostPort("localhost", at.port()) : at)
                .orElseThrow(() -> new ConfigException(
                        "--dcs-url '" + text + "' is not a valid address: use a URL such as etcd3://host:2379"));
        return new DcsUrl(scheme, server, namespace);
    }

    private static String schemeOf(String address) {
        int port = HostPort.parseLenient(address, 2379).map(HostPort::port).orElse(2379);
        return PORTS.entrySet().stream()
                .filter(entry -> entry.getValue() == port && port != 2379)
                .map(Map.Entry::getKey)
                .findFirst()
                .orElse("etcd");
    }

    Map<String, Object> settings() {
        return scheme.equals("consul")
                ? Map.of("host", server.toString())
                : Map.of("hosts", List.of(server.toString()));
    }
}
