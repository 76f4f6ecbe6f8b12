package org.pgregent.dcs.zookeeper;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import org.apache.curator.framework.api.CuratorEvent;
import org.apache.zookeeper.KeeperException.Code;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.DcsUnavailableException;

/**
 * Reads a subtree in about one round trip per level. It first commits a no-op write ({@link Session#barrier}), so the
 * result includes all earlier writes: ZooKeeper never shows a client older data than it has seen, on any server.
 */
final class TreeReader {

    private record Node(String path, CompletableFuture<CuratorEvent> data, CompletableFuture<CuratorEvent> children) {}

    private final Session session;
    private final DcsDeadline deadline;
    private final Map<String, DcsSnapshot.Entry> entries = new TreeMap<>();

    TreeReader(Session session, DcsDeadline deadline) {
        this.session = session;
        this.deadline = deadline;
    }

    DcsSnapshot read(String prefix) throws DcsException, SessionEndedException {
        session.awaitConnected(deadline);
        // Wait for the no-op write to commit before reading, because Curator may delay it during a reconnect. NOAUTH on
        // the root node is ignored: that response also went through the quorum, and our nodes have their own ACLs.
        session.read(Replies.await(deadline, session.barrier()));
        List<Node> level = nodes(prefix, Replies.await(deadline, children(prefix)));
        while (!level.isEmpty()) {
            List<Node> next = new ArrayList<>();
            for (Node node : level) {
                CuratorEvent data = Replies.await(deadline, node.data);
                if (found(node.path, data)) {
                    addEntry(node.path, data);
                    next.addAll(nodes(node.path, Replies.await(deadline, node.children)));
                }
            }
            level = next;
        }
        return new DcsSnapshot(new TreeMap<>(entries));
    }

    private List<Node> nodes(String parent, CuratorEvent answer) throws DcsException, SessionEndedException {
        if (!found(parent, answer)) {
            return List.of();
        }
        return answer.getChildren().stream()
                .map(name -> parent + "/" + name)
                .map(path -> new Node(path, data(path), children(path)))
                .toList();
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

    private void addEntry(String path, CuratorEvent event) {
        if (!Nodes.isParentOnly(event.getStat())) {
            // Other programs, such as zkCli, create nodes whose data is null.
            byte[] value = event.getData() == null ? new byte[0] : event.getData();
            entries.put(
                    path, new DcsSnapshot.Entry(value, Nodes.version(event.getStat()), Nodes.owner(event.getStat())));
        }
    }
}
