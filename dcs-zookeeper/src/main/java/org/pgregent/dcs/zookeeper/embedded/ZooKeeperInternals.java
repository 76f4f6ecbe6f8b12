package org.pgregent.dcs.zookeeper.embedded;

import io.netty.bootstrap.ServerBootstrap;
import java.io.IOException;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.List;
import org.apache.zookeeper.common.QuorumX509Util;
import org.apache.zookeeper.server.NettyServerCnxnFactory;
import org.apache.zookeeper.server.ServerCnxnFactory;
import org.apache.zookeeper.server.quorum.Leader;
import org.apache.zookeeper.server.quorum.PrependableSocket;
import org.apache.zookeeper.server.quorum.QuorumCnxManager.Message;
import org.apache.zookeeper.server.quorum.QuorumPeer;
import org.apache.zookeeper.server.quorum.UnifiedServerSocket.UnifiedSocket;
import org.apache.zookeeper.server.quorum.auth.QuorumAuthServer;

/** The fields of ZooKeeper that have no public accessors. If a version lacks one, no embedded server starts. */
final class ZooKeeperInternals {

    private static final VarHandle SENDER = field(Message.class, "sid", long.class);
    private static final VarHandle CONTENT = field(Message.class, "buffer", ByteBuffer.class);
    private static final VarHandle LISTENERS = field(Leader.class, "serverSockets", List.class);
    private static final VarHandle AUTHENTICATOR = field(QuorumPeer.class, "authServer", QuorumAuthServer.class);
    private static final VarHandle TLS = field(QuorumPeer.class, "x509Util", QuorumX509Util.class);
    private static final VarHandle BOOTSTRAP = field(NettyServerCnxnFactory.class, "bootstrap", ServerBootstrap.class);
    private static final VarHandle TRANSPORT = field(UnifiedSocket.class, "prependableSocket", PrependableSocket.class);

    private ZooKeeperInternals() {}

    static long sender(Message message) {
        return (long) SENDER.get(message);
    }

    static ByteBuffer content(Message message) {
        return (ByteBuffer) CONTENT.get(message);
    }

    /** Closes the sockets that a new leader has bound, and makes it accept its followers on {@code listener}. */
    static void replaceListeners(Leader leader, ServerSocket listener) throws IOException {
        List<ServerSocket> listeners = (List<ServerSocket>) LISTENERS.get(leader);
        for (ServerSocket unused : listeners) {
            unused.close();
        }
        listeners.clear();
        listeners.add(listener);
    }

    /** Replaces the authentication that the leader performs on each socket that it accepts. */
    static void setAuthenticator(QuorumPeer peer, QuorumAuthServer authenticator) {
        AUTHENTICATOR.set(peer, authenticator);
    }

    static QuorumX509Util tls(QuorumPeer peer) {
        return (QuorumX509Util) TLS.get(peer);
    }

    static ServerBootstrap bootstrap(ServerCnxnFactory factory) {
        return (ServerBootstrap) BOOTSTRAP.get((NettyServerCnxnFactory) factory);
    }

    /**
     * Returns the plain TCP socket underneath an accepted socket, which must not have been read from yet. Closing the
     * TCP socket returns at once, whereas closing a TLS socket can block.
     */
    static Socket transport(Socket accepted) {
        return accepted instanceof UnifiedSocket tls ? (PrependableSocket) TRANSPORT.get(tls) : accepted;
    }

    private static VarHandle field(Class<?> owner, String name, Class<?> type) {
        try {
            return MethodHandles.privateLookupIn(owner, MethodHandles.lookup()).findVarHandle(owner, name, type);
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(
                    "unsupported ZooKeeper version: cannot access " + owner.getSimpleName() + "." + name, e);
        }
    }
}
