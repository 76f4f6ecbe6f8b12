package org.pgregent.dcs.zookeeper;

import java.util.List;
import org.pgregent.dcs.spi.HostPort;

/** What the client knows of a ZooKeeper server in the same JVM. */
public interface InProcessServer {
    HostPort clientAddress();

    /** Returns whether the server is part of a quorum and accepts clients. Thread-safe; does not block. */
    boolean isServing();

    /** Returns the client addresses of the servers that vote. */
    List<HostPort> votingServers();

    void close();
}
