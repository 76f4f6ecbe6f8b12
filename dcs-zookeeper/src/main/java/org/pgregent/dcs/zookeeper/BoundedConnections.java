package org.pgregent.dcs.zookeeper;

import java.io.IOException;
import java.nio.channels.SelectionKey;
import java.nio.channels.SocketChannel;
import java.util.List;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.data.ACL;
import org.apache.zookeeper.data.Stat;
import org.apache.zookeeper.server.NIOServerCnxn;
import org.apache.zookeeper.server.NIOServerCnxnFactory;
import org.apache.zookeeper.server.ServerCnxn;
import org.apache.zookeeper.server.ZooKeeperServer;

/**
 * The client port of an embedded server without TLS. It closes a connection that announces a large request before it has authenticated.
 * ZooKeeper allocates the announced length, up to 1 MB, as soon as it has read it, so a hundred connections that send four bytes each
 * would exhaust the agent's heap. With TLS, a client needs a certificate to get that far.
 *
 * <p>This class is public only because ZooKeeper instantiates it by name.
 */
public final class BoundedConnections extends NIOServerCnxnFactory {

    /** The requests that open a session and authenticate it have about a hundred bytes. */
    private static final int UNAUTHENTICATED_BYTES_MAX = 4096;

    @Override
    protected NIOServerCnxn createConnection(SocketChannel socket, SelectionKey key, SelectorThread selector)
            throws IOException {
        ZooKeeperServer server = zkServer;
        return new NIOServerCnxn(server, socket, key, this, selector) {
            /** ZooKeeper calls no other method of the connection between reading a length and allocating the buffer. */
            @Override
            public boolean isZKServerRunning() {
                boolean isLarge = incomingBuffer.capacity() == Integer.BYTES
                        && incomingBuffer.getInt(0) > UNAUTHENTICATED_BYTES_MAX;
                return super.isZKServerRunning() && (!isLarge || mayWrite(server, this));
            }
        };
    }

    /** ZooKeeper accepts any password and checks it only against ACLs. {@link TreeGuard} restricts the root node to the agents. */
    private static boolean mayWrite(ZooKeeperServer server, ServerCnxn connection) {
        try {
            List<ACL> root = server.getZKDatabase().getACL("/", new Stat());
            server.checkACL(connection, root, ZooDefs.Perms.WRITE, connection.getAuthInfo(), "/", null);
            return true;
        } catch (KeeperException refused) {
            return false;
        }
    }
}
