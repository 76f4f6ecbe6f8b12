package org.pgregent.config;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.pgregent.dcs.spi.HostPort;

/**
 * The embedded ZooKeeper servers of a cluster that {@code regent init} created, with the names of their nodes. Its text
 * is a configuration file. The names are comments there, because the agent does not need them.
 *
 * @param highestId the highest ID that a server has ever had. A removed server may return with its old data, so its ID
 *     is not used again, even after a restore has reset the version.
 */
public record ServerList(long version, int highestId, List<Server> servers) {

    public static final String FILE = "servers.yml";

    /** The ports for replication, leader election and clients. */
    public static final List<Integer> PORTS = List.of(2888, 3888, 2181);

    private static final Pattern VERSION = Pattern.compile("(?m)^ +servers_version: *(\\d{1,9})\\b");
    private static final Pattern HIGHEST_ID = Pattern.compile("(?m)^# Highest server ID so far: (\\d{1,3})$");
    private static final Pattern SERVER =
            Pattern.compile("(?m)^ +(\\d{1,3}): *['\"]?([\\w.:\\[\\]-]+)['\"]?(?: +# ([\\w.-]+)( \\(witness\\))?)?");

    /** A server; {@code address} has the format {@code host:peerPort:electionPort:clientPort}. */
    public record Server(int id, String address, String name, boolean witness) {
        public String host() {
            return address.replaceFirst("(:\\d+){3}$", "");
        }
    }

    public ServerList {
        servers = List.copyOf(servers);
        highestId = servers.stream().mapToInt(Server::id).reduce(highestId, Math::max);
    }

    /** Reads a list. Only the recognized values are kept, so text from the DCS cannot add other settings to a node. */
    public static ServerList parse(String text) throws IOException {
        Matcher version = VERSION.matcher(text);
        List<Server> servers = SERVER.matcher(text)
                .results()
                .map(line -> new Server(
                        Integer.parseInt(line.group(1)),
                        line.group(2),
                        line.group(3) == null ? "server" + line.group(1) : line.group(3),
                        line.group(4) != null))
                .toList();
        if (!version.find() || servers.isEmpty()) {
            throw new IOException(
                    FILE + " lacks servers_version or servers, one per line: copy the file from another node");
        }
        Matcher highestId = HIGHEST_ID.matcher(text);
        return new ServerList(
                Long.parseLong(version.group(1)), highestId.find() ? Integer.parseInt(highestId.group(1)) : 0, servers);
    }

    public String text() {
        return """
                # The embedded ZooKeeper servers, which form the DCS. The commands 'regent invite', 'regent refresh' and
                # 'regentctl remove-node' rewrite this file. They take the node names from the comments.
                # Highest server ID so far: %s
                zookeeper:
                  embedded:
                    servers_version: %s
                    servers:  # host:peerPort:electionPort:clientPort
                """.formatted(highestId, version)
                + servers.stream()
                        .map(each -> "      " + each.id() + ": \"" + each.address() + "\"  # " + each.name()
                                + (each.witness() ? " (witness)\n" : "\n"))
                        .collect(Collectors.joining());
    }

    public static String address(String host) {
        return new HostPort(host, PORTS.get(0)) + ":" + PORTS.get(1) + ":" + PORTS.get(2);
    }

    public Optional<Server> find(String name) {
        return servers.stream().filter(each -> each.name().equals(name)).findFirst();
    }

    /** Returns the next version of the list, with one more server. */
    public ServerList with(String name, String host, boolean witness) {
        List<Server> more = new ArrayList<>(servers);
        more.add(new Server(highestId + 1, address(host), name, witness));
        return new ServerList(version + 1, highestId, more);
    }

    public ServerList without(Server server) {
        return new ServerList(
                version + 1,
                highestId,
                servers.stream().filter(each -> !each.equals(server)).toList());
    }

    public String names() {
        return servers.stream().map(Server::name).collect(Collectors.joining(", "));
    }

    /** Returns a sentence on how many machines may fail. A majority and one PostgreSQL server must remain. */
    public String tolerance() {
        long databases = servers.stream().filter(each -> !each.witness()).count();
        long failures = Math.min((servers.size() - 1) / 2, databases - 1);
        return failures < 1
                ? "The cluster does not survive the loss of a machine."
                        + " That takes three machines, two of them with PostgreSQL; add them with 'regent invite'."
                : "With all " + servers.size() + " machines running, the cluster survives the loss of "
                        + (failures == 1 ? "one machine." : failures + " machines.");
    }
}
