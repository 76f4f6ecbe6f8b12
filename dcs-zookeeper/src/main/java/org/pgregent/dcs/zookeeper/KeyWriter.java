package org.pgregent.dcs.zookeeper;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.apache.curator.framework.api.CuratorEvent;
import org.apache.curator.framework.api.transaction.CuratorTransactionResult;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException.Code;
import org.apache.zookeeper.data.Stat;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Version;
import org.pgregent.dcs.spi.WriteResult;

/**
 * Writes a key conditionally: reads the node, then commits a transaction that fails without effect if it has changed.
 *
 * <p>ZooKeeper compares only the data version, which restarts at 0 when a node is recreated. So each create also
 * increments the parent's version, and each write checks the parent version that it read before the key. If another
 * program recreates the node between our read and write and reaches the same version, that goes undetected.
 */
final class KeyWriter {

    /** The state of a key and its parent as read before a write. A {@code Stat} is null if the node does not exist. */
    private record NodeState(Stat parent, byte[] parentData, Stat node) {

        boolean isKey() {
            return node != null && !Nodes.isParentOnly(node);
        }

        Optional<Version> version() {
            return isKey() ? Optional.of(Nodes.version(node)) : Optional.empty();
        }
    }

    private final Session session;
    private final String key;
    private final DcsDeadline deadline;

    KeyWriter(Session session, String key, DcsDeadline deadline) {
        this.session = session;
        this.key = key;
        this.deadline = deadline;
    }

    WriteResult put(byte[] value, Expect expect, CreateMode mode) throws DcsException, SessionEndedException {
        while (true) {
            NodeState seen = readState();
            if (!isExpected(seen, expect)) {
                return new WriteResult.Conflict(seen.version());
            }
            Optional<Version> written = write(planPut(seen, value, mode));
            if (written.isPresent()) {
                return new WriteResult.Written(written.get());
            }
        }
    }

    WriteResult delete(Expect expect) throws DcsException, SessionEndedException {
        while (true) {
            NodeState seen = readState();
            if (!isExpected(seen, expect)) {
                return new WriteResult.Conflict(seen.version());
            }
            if (!seen.isKey()) {
                return new WriteResult.Written(new Version("absent"));
            }
            if (write(planDelete(seen)).isPresent()) {
                return new WriteResult.Written(Nodes.version(seen.node));
            }
        }
    }

    /** Reads the key and its parent after a ZooKeeper sync, since stale data would cause a false conflict. */
    private NodeState readState() throws DcsException, SessionEndedException {
        session.awaitConnected(deadline);
        String parent = Nodes.parent(key);
        CompletableFuture<CuratorEvent> sync = session.send(
                (client, answer) -> client.sync().inBackground(answer).forPath(key));
        CompletableFuture<CuratorEvent> parentData = session.send(
                (client, answer) -> client.getData().inBackground(answer).forPath(parent));
        session.read(Replies.await(deadline, sync));
        CuratorEvent parentSeen = Replies.await(deadline, parentData);
        boolean parentThere = exists(parent, parentSeen);
        // Request the key only after the parent was read, because Curator may reorder requests during a reconnect.
        CuratorEvent nodeSeen = Replies.await(deadline, session.send((client, answer) -> client.checkExists()
                .inBackground(answer)
                .forPath(key)));
        boolean nodeThere = exists(key, nodeSeen);
        return new NodeState(
                parentThere ? parentSeen.getStat() : null,
                parentThere ? parentSeen.getData() : null,
                nodeThere && parentThere ? nodeSeen.getStat() : null);
    }

    private boolean exists(String path, CuratorEvent event) throws DcsException, SessionEndedException {
        Code code = session.read(event);
        return switch (code) {
            case OK -> true;
            case NONODE -> false;
            case NOAUTH -> throw session.accessDenied(path);
            default -> throw new DcsUnavailableException("ZooKeeper returned " + code + " when reading " + path);
        };
    }

    private static boolean isExpected(NodeState seen, Expect expect) {
        if (expect instanceof Expect.Absent) {
            return !seen.isKey();
        }
        if (expect instanceof Expect.At at) {
            return seen.version().equals(Optional.of(at.version()));
        }
        if (expect instanceof Expect.HeldBy by) {
            return seen.isKey()
                    && Nodes.owner(seen.node).equals(Optional.of(by.lease().id()));
        }
        return true;
    }

    private TransactionBuilder planPut(NodeState seen, byte[] value, CreateMode mode)
            throws DcsException, SessionEndedException {
        TransactionBuilder plan = new TransactionBuilder(session.curator());
        String owner = mode == CreateMode.EPHEMERAL ? session.name() : "";
        if (seen.node != null && Nodes.owner(seen.node).orElse("").equals(owner)) {
            return plan.check(Nodes.parent(key), seen.parent.getVersion()).set(key, seen.node.getVersion(), value);
        }
        if (seen.parent == null) {
            missingParents().forEach(missing -> plan.create(missing, CreateMode.PERSISTENT));
        } else {
            plan.set(Nodes.parent(key), seen.parent.getVersion(), seen.parentData);
        }
        if (seen.node != null) {
            // A znode cannot change its owning session, so delete and recreate it, atomically in this transaction.
            plan.delete(key, seen.node.getVersion());
        }
        // In a transaction, only setData returns the new version, so create the node empty and then set its value.
        return plan.create(key, mode).set(key, 0, value);
    }

    private TransactionBuilder planDelete(NodeState seen) {
        TransactionBuilder plan =
                new TransactionBuilder(session.curator()).check(Nodes.parent(key), seen.parent.getVersion());
        return seen.node.getNumChildren() > 0
                ? plan.set(key, seen.node.getVersion(), new byte[0])
                : plan.delete(key, seen.node.getVersion());
    }

    private List<String> missingParents() throws DcsException, SessionEndedException {
        List<String> all = new ArrayList<>();
        for (int slash = key.indexOf('/', 1); slash > 0; slash = key.indexOf('/', slash + 1)) {
            all.add(key.substring(0, slash));
        }
        List<CompletableFuture<CuratorEvent>> answers = all.stream()
                .map(path -> session.send((client, answer) ->
                        client.checkExists().inBackground(answer).forPath(path)))
                .toList();
        List<String> missing = new ArrayList<>();
        for (int i = 0; i < all.size(); i++) {
            if (!exists(all.get(i), Replies.await(deadline, answers.get(i)))) {
                missing.add(all.get(i));
            }
        }
        return missing;
    }

    /** Commits the transaction. Returns the key's new version (ignore it for a delete), or empty on a conflict. */
    private Optional<Version> write(TransactionBuilder plan) throws DcsException, SessionEndedException {
        if (deadline.isOver()) {
            throw new DcsUnavailableException(
                    "could not write " + key + " within " + deadline.timeout().toMillis() + " ms");
        }
        CuratorEvent event = Replies.await(deadline, session.multi(plan.operations()));
        Code code = session.write(event, deadline);
        return switch (code) {
            case OK -> Optional.of(lastVersion(event.getOpResults()));
            case BADVERSION, NONODE, NODEEXISTS -> Optional.empty();
            case NOTEMPTY -> nowNotEmpty();
            case NOAUTH -> throw session.accessDenied(key);
            case NOCHILDRENFOREPHEMERALS ->
                throw new DcsRefusedException("ZooKeeper cannot create a node under " + Nodes.parent(key)
                        + ", because that node is ephemeral (attached to a lease)");
            default -> throw new DcsIndeterminateException("ZooKeeper returned " + code + " when writing " + key);
        };
    }

    private Optional<Version> nowNotEmpty() throws DcsException, SessionEndedException {
        NodeState seen = readState();
        if (seen.node != null && seen.node.getNumChildren() > 0) {
            throw new DcsRefusedException(key + " has child nodes, so ZooKeeper cannot attach it to a lease");
        }
        return Optional.empty();
    }

    private static Version lastVersion(List<CuratorTransactionResult> results) {
        Stat stat = results.get(results.size() - 1).getResultStat();
        return stat == null ? new Version("gone") : Nodes.version(stat);
    }
}
