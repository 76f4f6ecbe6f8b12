package org.pgregent.dcs.zookeeper;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.curator.framework.api.CuratorEvent;
import org.apache.zookeeper.KeeperException.Code;
import org.apache.zookeeper.OpResult;
import org.apache.zookeeper.data.Stat;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.DcsUnavailableException;

/**
 * Reads a subtree in two round trips per level or, if it is a {@link KnownTree}, in one. It first commits a no-op write
 * ({@link Session#barrier}), so the result includes all earlier writes: ZooKeeper never shows a client older data than
 * it has seen, on any server.
 */
final class TreeReader {

    private record Request(String path, CompletableFuture<CuratorEvent> reply) {}

    private final Session session;
    private final DcsDeadline deadline;
    private final Map<String, DcsSnapshot.Entry> entries = new TreeMap<>();

    private final Set<String> found = new HashSet<>();

    TreeReader(Session session, DcsDeadline deadline) {
        this.session = session;
        this.deadline = deadline;
    }

    /** @param known the result of the previous read, which this one replaces */
    DcsSnapshot read(String prefix, AtomicReference<Optional<KnownTree>> known)
            throws DcsException, SessionEndedException {
        session.awaitConnected(deadline);
        // Wait for the no-op write to commit before reading, because Curator may delay it during a reconnect. NOAUTH on
        // the root node is ignored: that response also went through the quorum, and our nodes have their own ACLs.
        session.read(Replies.await(deadline, session.barrier()));
        // A read that fails leaves nothing known, so the next one does not fail in the same way.
        KnownTree tree = known.getAndSet(Optional.empty())
                .filter(last -> last.prefix().equals(prefix))
                .orElseGet(() -> KnownTree.empty(prefix));
        if (tree.nodes().isEmpty() || !readTogether(tree)) {
            readLevels(prefix);
        }
        DcsSnapshot snapshot = new DcsSnapshot(new TreeMap<>(entries));
        known.set(tree.with(found, snapshot));
        return snapshot;
    }

    private boolean readTogether(KnownTree tree) throws DcsException {
        Optional<Map<String, OpResult.GetDataResult>> nodes = Optional.ofNullable(
                        Replies.await(deadline, session.readTogether(tree.request())))
                .flatMap(tree::nodesIn);
        nodes.ifPresent(all -> all.forEach((path, node) -> addEntry(path, node.getStat(), node.getData())));
        return nodes.isPresent();
    }

    private void readLevels(String prefix) throws DcsException, SessionEndedException {
        session.awaitConnected(deadline);
        List<Request> parents = List.of(new Request(prefix, children(prefix)));
        while (!parents.isEmpty()) {
            parents = readValues(requestValues(parents));
        }
    }

    private List<Request> requestValues(List<Request> parents) throws DcsException, SessionEndedException {
        List<Request> values = new ArrayList<>();
        for (Request parent : parents) {
            CuratorEvent listing = Replies.await(deadline, parent.reply);
            for (String name : found(parent.path, listing) ? listing.getChildren() : List.<String>of()) {
                String path = parent.path + "/" + name;
                values.add(new Request(path, data(path)));
            }
        }
        return values;
    }

    /** Records the values, and requests the children of the few nodes that have any. */
    private List<Request> readValues(List<Request> values) throws DcsException, SessionEndedException {
        List<Request> parents = new ArrayList<>();
        for (Request value : values) {
            CuratorEvent data = Replies.await(deadline, value.reply);
            if (found(value.path, data)) {
                addEntry(value.path, data.getStat(), data.getData());
                if (data.getStat().getNumChildren() > 0) {
                    parents.add(new Request(value.path, children(value.path)));
                }
            }
        }
        return parents;
    }

    private CompletableFuture<CuratorEvent> data(String path) {
        return session.send(
                (client, answer) -> client.getData().inBackground(answer).forPath(path));
    }

    private CompletableFuture<CuratorEvent> children(String path) {
        return session.send(
                (client, answer) -> client.getChildren().inBackground(answer).forPath(path));
    }

    private boolean found(String path, CuratorEvent event) throws DcsException, SessionEndedException {
        Code code = session.read(event);
        return switch (code) {
            case OK -> true;
            case NONODE -> false;
            case NOAUTH -> throw session.accessDenied(path);
            default -> throw new DcsUnavailableException("ZooKeeper returned " + code + " when reading " + path);
        };
    }

    private void addEntry(String path, Stat stat, byte[] data) {
        found.add(path);
        if (!Nodes.isParentOnly(stat)) {
            // Other programs, such as zkCli, create nodes whose data is null.
            byte[] value = data == null ? new byte[0] : data;
            entries.put(path, new DcsSnapshot.Entry(value, Nodes.version(stat), Nodes.owner(stat)));
        }
    }
}
