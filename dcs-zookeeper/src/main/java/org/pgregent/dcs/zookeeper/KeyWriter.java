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
            NodeState state = readState();
            if (!isExpected(state, expect)) {
                return new WriteResult.Conflict(state.version());
            }
            Optional<Version> written = write(planPut(state, value, mode));
            if (written.isPresent()) {
                return new WriteResult.Written(written.get());
            }
        }
    }

    WriteResult delete(Expect expect) throws DcsException, SessionEndedException {
        while (true) {
            NodeState state = readState();
            if (!isExpected(state, expect)) {
                return new WriteResult.Conflict(state.version());
            }
            if (!state.isKey()) {
                return new WriteResult.Written(new Version("absent"));
            }
            if (write(planDelete(state)).isPresent()) {
                return new WriteResult.Written(Nodes.version(state.node));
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
        CuratorEvent parentEvent = Replies.await(deadline, parentData);
        boolean parentExists = exists(parent, parentEvent);
        // Request the key only after the parent was read, because Curator may reorder requests during a reconnect.
        CuratorEvent nodeEvent = Replies.await(deadline, session.send((client, answer) -> client.checkExists()
                .inBackground(answer)
                .forPath(key)));
        boolean nodeExists = exists(key, nodeEvent);
        return new NodeState(
                parentExists ? parentEvent.getStat() : null,
                parentExists ? parentEvent.getData() : null,
                nodeExists && parentExists ? nodeEvent.getStat() : null);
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

    private static boolean isExpected(NodeState state, Expect expect) {
        if (expect instanceof Expect.Absent) {
            return !state.isKey();
        }
        if (expect instanceof Expect.At at) {
            return state.version().equals(Optional.of(at.version()));
        }
        if (expect instanceof Expect.HeldBy by) {
            return state.isKey()
                    && Nodes.owner(state.node).equals(Optional.of(by.lease().id()));
        }
        return true;
    }

    private TransactionBuilder planPut(NodeState state, byte[] value, CreateMode mode)
            throws DcsException, SessionEndedException {
        TransactionBuilder transaction = new TransactionBuilder(session.curator());
        String owner = mode == CreateMode.EPHEMERAL ? session.name() : "";
        if (state.node != null && Nodes.owner(state.node).orElse("").equals(owner)) {
            return transaction
                    .check(Nodes.parent(key), state.parent.getVersion())
                    .set(key, state.node.getVersion(), value);
        }
        if (state.parent == null) {
            missingParents().forEach(missing -> transaction.create(missing, CreateMode.PERSISTENT));
        } else {
            transaction.set(Nodes.parent(key), state.parent.getVersion(), state.parentData);
        }
        if (state.node != null) {
            // A znode cannot change its owning session, so delete and recreate it, atomically in this transaction.
            transaction.delete(key, state.node.getVersion());
        }
        // In a transaction, only setData returns the new version, so create the node empty and then set its value.
        return transaction.create(key, mode).set(key, 0, value);
    }

    private TransactionBuilder planDelete(NodeState state) {
        TransactionBuilder transaction =
                new TransactionBuilder(session.curator()).check(Nodes.parent(key), state.parent.getVersion());
        return state.node.getNumChildren() > 0
                ? transaction.set(key, state.node.getVersion(), new byte[0])
                : transaction.delete(key, state.node.getVersion());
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
    private Optional<Version> write(TransactionBuilder transaction) throws DcsException, SessionEndedException {
        if (deadline.isOver()) {
            throw new DcsUnavailableException(
                    "could not write " + key + " within " + deadline.timeout().toMillis() + " ms");
        }
        CuratorEvent event = Replies.await(deadline, session.multi(transaction.operations()));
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
        NodeState state = readState();
        if (state.node != null && state.node.getNumChildren() > 0) {
            throw new DcsRefusedException(key + " has child nodes, so ZooKeeper cannot attach it to a lease");
        }
        return Optional.empty();
    }

    private static Version lastVersion(List<CuratorTransactionResult> results) {
        Stat stat = results.get(results.size() - 1).getResultStat();
        return stat == null ? new Version("gone") : Nodes.version(stat);
    }
}
