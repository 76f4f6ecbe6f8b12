package org.pgregent.dcs.zookeeper.embedded;

import java.util.Arrays;
import java.util.Collections;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.stream.Collectors;

/** The desired server list; {@code nodeVersion} is the version of the znode it was read from, or -1 if none. */
record WantedServers(long version, SortedSet<Integer> ids, int nodeVersion) {

    WantedServers {
        ids = Collections.unmodifiableSortedSet(new TreeSet<>(ids));
    }

    static WantedServers configured(EmbeddedSettings settings) {
        return new WantedServers(
                settings.serversVersion(), new TreeSet<>(settings.servers().keySet()), -1);
    }

    static WantedServers parse(String text, int nodeVersion) {
        String[] fields = text.trim().split(" ");
        return new WantedServers(
                Long.parseLong(fields[0]),
                Arrays.stream(fields[1].split(","))
                        .map(Integer::valueOf)
                        .collect(Collectors.toCollection(TreeSet::new)),
                nodeVersion);
    }

    String text() {
        return version + " " + ids.stream().map(String::valueOf).collect(Collectors.joining(","));
    }

    boolean isSameAs(WantedServers other) {
        return version == other.version && ids.equals(other.ids);
    }

    /** Returns the number of servers that are in only one of the two lists. */
    int differenceTo(WantedServers other) {
        SortedSet<Integer> all = new TreeSet<>(ids);
        all.addAll(other.ids);
        SortedSet<Integer> both = new TreeSet<>(ids);
        both.retainAll(other.ids);
        return all.size() - both.size();
    }

    @Override
    public String toString() {
        return ids + " (version " + version + ")";
    }
}
