package org.pgregent.dcs.zookeeper.embedded;

import java.util.Collections;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Collectors;

/** The ensemble membership in ZooKeeper's format, by server ID; {@code version} is 0 if it is not committed. */
record QuorumView(long version, SortedMap<Integer, String> servers) {

    private static final String SERVER = "server.";
    private static final String VERSION = "version=";

    QuorumView {
        servers = Collections.unmodifiableSortedMap(new TreeMap<>(servers));
    }

    /** Returns the membership from the agent's configuration, with version 0 because it is not committed. */
    static QuorumView configured(EmbeddedSettings settings) {
        SortedMap<Integer, String> lines = new TreeMap<>();
        settings.servers().keySet().forEach(id -> lines.put(id, settings.line(id, "participant")));
        return new QuorumView(0, lines);
    }

    static QuorumView parse(String text) {
        long version = 0;
        SortedMap<Integer, String> lines = new TreeMap<>();
        for (String line : text.lines().map(String::trim).toList()) {
            int equals = line.indexOf('=');
            if (line.startsWith(VERSION)) {
                version = Long.parseUnsignedLong(line.substring(VERSION.length()), 16);
            } else if (line.startsWith(SERVER) && equals > 0) {
                // ZooKeeper escapes the colons of addresses with backslashes in the files that it writes.
                lines.put(
                        Integer.valueOf(line.substring(SERVER.length(), equals)),
                        line.substring(equals + 1).replace("\\", ""));
            }
        }
        return new QuorumView(version, lines);
    }

    boolean contains(int id) {
        return servers.containsKey(id);
    }

    Set<Integer> voters() {
        return servers.entrySet().stream()
                .filter(entry -> !entry.getValue().contains(":observer"))
                .map(Map.Entry::getKey)
                .collect(Collectors.toUnmodifiableSet());
    }

    QuorumView with(int id, String line) {
        SortedMap<Integer, String> more = new TreeMap<>(servers);
        more.put(id, line);
        return new QuorumView(version, more);
    }

    QuorumView without(int id) {
        SortedMap<Integer, String> less = new TreeMap<>(servers);
        less.remove(id);
        return new QuorumView(version, less);
    }

    /**
     * Returns this server list with client ports added (without TLS) or removed (with TLS, where they are configured
     * separately). This is needed because TLS may have been enabled or disabled since the list was stored.
     */
    QuorumView withClientPortsOf(EmbeddedSettings settings) {
        SortedMap<Integer, String> lines = new TreeMap<>();
        servers.forEach((id, line) -> {
            String bare = line.replaceFirst(";.*", "");
            if (settings.tls().isPresent()) {
                lines.put(id, bare);
            } else if (settings.servers().containsKey(id)) {
                lines.put(id, bare + ";" + settings.servers().get(id).client());
            } else {
                lines.put(id, line);
            }
        });
        return new QuorumView(version, lines);
    }

    /** Returns the content of a dynamic configuration file. The version is part of the file name instead. */
    String fileText() {
        return servers.entrySet().stream()
                .map(entry -> SERVER + entry.getKey() + "=" + entry.getValue() + "\n")
                .collect(Collectors.joining());
    }
}
