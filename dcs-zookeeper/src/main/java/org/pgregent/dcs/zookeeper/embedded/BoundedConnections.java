package org.pgregent.dcs.zookeeper.embedded;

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
 * Accepts plaintext client connections, and closes unauthenticated ones that announce a large request. ZooKeeper allocates the announced length (up to 1 MB) at once, so a hundred such connections would exhaust the agent's heap. With TLS, client certificates prevent this. The class is public because ZooKeeper instantiates it by name.
 */
public final class BoundedConnections extends NIOServerCnxnFactory {

    /** The request size limit before authentication. The connect and authentication requests have about 100 bytes. */
    private static final int UNAUTHENTICATED_BYTES_MAX = 4096;

    @Override
    protected NIOServerCnxn createConnection(SocketChannel socket, SelectionKey key, SelectorThread selector)
            throws IOException {
        ZooKeeperServer server = zkServer;
        return new NIOServerCnxn(server, socket, key, this, selector) {
            /**
             * Returns false for a large unauthenticated request, which makes ZooKeeper close the connection. This is
             * the only method that ZooKeeper calls between reading a request's length and allocating its buffer.
             */
            @Override
            public boolean isZKServerRunning() {
                boolean isLarge = incomingBuffer.capacity() == Integer.BYTES
                        && incomingBuffer.getInt(0) > UNAUTHENTICATED_BYTES_MAX;
                return super.isZKServerRunning() && (!isLarge || mayWrite(server, this));
            }
        };
    }

    /**
     * Returns whether the connection may write the root node, which {@code RootAclInitializer} restricts to the agents. This
     * serves as the authentication check, because ZooKeeper accepts any password and only compares it with ACLs.
     */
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
