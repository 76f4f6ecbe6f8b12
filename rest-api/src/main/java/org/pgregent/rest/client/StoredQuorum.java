package org.pgregent.rest.client;

import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * The server IDs in each committed version of the quorum's membership, read from the local ZooKeeper server's files.
 * The other sources are unsuitable: the node's configuration may be outdated until {@code regent refresh}, and the DCS
 * cannot be read without a majority.
 */
record StoredQuorum(NavigableMap<Long, Set<Integer>> idsByVersion) {

    private static final Pattern COMMITTED = Pattern.compile("quorum\\.properties\\.dynamic\\.(\\p{XDigit}{1,16})");
    private static final Pattern SERVER = Pattern.compile("(?m)^server\\.(\\d{1,9})=");

    static StoredQuorum read(Path directory) throws IOException {
        NavigableMap<Long, Set<Integer>> idsByVersion = new TreeMap<>();
        try (DirectoryStream<Path> files = Files.newDirectoryStream(directory)) {
            for (Path file : files) {
                Matcher name = COMMITTED.matcher(file.getFileName().toString());
                if (name.matches()) {
                    idsByVersion.put(Long.parseUnsignedLong(name.group(1), 16), idsIn(Files.readString(file)));
                }
            }
        }
        return new StoredQuorum(idsByVersion);
    }

    private static Set<Integer> idsIn(String text) {
        return SERVER.matcher(text)
                .results()
                .map(line -> Integer.valueOf(line.group(1)))
                .collect(Collectors.toSet());
    }

    /**
     * Whether the server has been removed from the quorum. IDs are assigned in increasing order, so an ID above all
     * stored ones was not removed: that server joined while this node was down.
     */
    boolean hasRemoved(int serverId) {
        boolean wasAssigned =
                idsByVersion.values().stream().flatMap(Set::stream).anyMatch(id -> id >= serverId);
        return wasAssigned && !idsByVersion.lastEntry().getValue().contains(serverId);
    }
}
