package org.pgregent.dcs.zookeeper;

import java.io.IOException;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.client.HostProvider;
import org.apache.zookeeper.client.ZKClientConfig;
import org.apache.zookeeper.proto.RequestHeader;

/**
 * A ZooKeeper handle that Curator cannot close, as it would after a long disconnection. {@link ZooKeeper#close} ends
 * the session and deletes its ephemeral nodes, which must survive both a disconnection and a restart of the agent.
 */
final class ResumableZooKeeper extends ZooKeeper {

    ResumableZooKeeper(HostProvider hosts, int timeoutMs, Watcher watcher, ZKClientConfig config) throws IOException {
        super(hosts.toString(), timeoutMs, watcher, false, hosts, config);
    }

    ResumableZooKeeper(HostProvider hosts, SavedSession saved, Watcher watcher, ZKClientConfig config)
            throws IOException {
        super(
                hosts.toString(),
                Math.toIntExact(saved.ttl().toMillis()),
                watcher,
                saved.id(),
                saved.password(),
                false,
                hosts,
                config);
    }

    /** Does nothing, so that Curator cannot close the session. Use {@link #disconnect} to disconnect. */
    @Override
    public void close() {}

    @Override
    public boolean close(int waitMs) {
        return true;
    }

    /** Does nothing, so that Curator cannot replace our connection watcher, as it tries to before {@code close}. */
    @Override
    public void register(Watcher watcher) {}

    /** Disconnects and leaves the session to expire on the server. Idempotent. */
    void disconnect() {
        cnxn.disconnect();
    }

    /** Requests that the server close the session. This blocks without a timeout, so call it on a background thread. */
    KeeperException.Code closeSession() throws InterruptedException {
        RequestHeader header = new RequestHeader();
        header.setType(ZooDefs.OpCode.closeSession);
        return KeeperException.Code.get(
                cnxn.submitRequest(header, null, null, null).getErr());
    }

    /** Closes the socket, so that the client tries another server now instead of after two thirds of the ttl. */
    void breakConnection() throws IOException {
        getTestable().closeSocket();
    }
}
