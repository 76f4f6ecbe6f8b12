package org.pgregent.dcs.zookeeper;

import java.util.HashMap;
import java.util.HashSet;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.apache.zookeeper.KeeperException.Code;
import org.apache.zookeeper.Op;
import org.apache.zookeeper.OpResult;
import org.pgregent.dcs.spi.DcsSnapshot;

/**
 * The nodes that earlier reads have found below a prefix. They can all be read with one request, which costs much less
 * than a request for each.
 *
 * @param parents the nodes whose children are listed, to find out whether there are new ones
 * @param nodes they may no longer exist
 */
record KnownTree(String prefix, SortedSet<String> parents, SortedSet<String> nodes) {
    private static final int NODES_MAX = 100;

    /** The client closes its connection if a response exceeds 1 MiB. */
    private static final int BYTES_MAX = 128 << 10;

    static KnownTree empty(String prefix) {
        return new KnownTree(prefix, new TreeSet<>(Set.of(prefix)), new TreeSet<>());
    }

    /** Adds the nodes of a complete read, or returns empty if the tree has become too large. */
    Optional<KnownTree> with(Set<String> found, DcsSnapshot snapshot) {
        KnownTree next = new KnownTree(prefix, new TreeSet<>(parents), new TreeSet<>(nodes));
        next.nodes.addAll(found);
        found.forEach(path -> next.parents.add(path.substring(0, path.lastIndexOf('/'))));
        long bytes = snapshot.entries().values().stream()
                .mapToLong(entry -> entry.value().length)
                .sum();
        return next.nodes.size() <= NODES_MAX && bytes <= BYTES_MAX ? Optional.of(next) : Optional.empty();
    }

    List<Op> request() {
        return Stream.concat(
                        parents.stream().map(Op::getChildren), nodes.stream().map(Op::getData))
                .toList();
    }

    /** Returns the existing nodes by path, or empty unless the response is known to have all of them. */
    Optional<Map<String, OpResult.GetDataResult>> nodesIn(List<OpResult> response) {
        if (response.size() != parents.size() + nodes.size()
                || response.stream().anyMatch(KnownTree::hasFailed)) {
            return Optional.empty();
        }
        Iterator<OpResult> results = response.iterator();
        Set<String> listed = new HashSet<>();
        for (String parent : parents) {
            if (results.next() instanceof OpResult.GetChildrenResult listing) {
                listing.getChildren().forEach(name -> listed.add(parent + "/" + name));
            }
        }
        Map<String, OpResult.GetDataResult> found = new HashMap<>();
        for (String path : nodes) {
            if (results.next() instanceof OpResult.GetDataResult data) {
                found.put(path, data);
            }
        }
        boolean hasNewParent = found.entrySet().stream()
                .anyMatch(node -> node.getValue().getStat().getNumChildren() > 0 && !parents.contains(node.getKey()));
        return listed.equals(found.keySet()) && !hasNewParent ? Optional.of(found) : Optional.empty();
    }

    private static boolean hasFailed(OpResult result) {
        return result instanceof OpResult.ErrorResult error && error.getErr() != Code.NONODE.intValue();
    }
}
