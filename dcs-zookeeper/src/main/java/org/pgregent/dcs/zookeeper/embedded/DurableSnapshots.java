package org.pgregent.dcs.zookeeper.embedded;

import java.io.File;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.zookeeper.server.DataTree;
import org.apache.zookeeper.server.persistence.FileTxnSnapLog;

/**
 * Flushes each snapshot to disk. ZooKeeper flushes only its transaction log, but refuses to load that without a
 * snapshot. A power failure in the first half minute of a quorum would thus leave no server that can start.
 */
final class DurableSnapshots extends FileTxnSnapLog {

    private volatile boolean closed;

    DurableSnapshots(File logDir, File dataDir) throws IOException {
        super(logDir, dataDir);
    }

    @Override
    public File save(DataTree tree, ConcurrentHashMap<Long, Integer> sessions, boolean sync) throws IOException {
        File snapshot = super.save(tree, sessions, sync);
        for (File file : List.of(snapshot, getSnapDir(), getSnapDir().getParentFile())) {
            try (FileChannel channel = FileChannel.open(file.toPath())) {
                channel.force(true);
            }
        }
        return snapshot;
    }

    /**
     * Throws an IOException if the transaction log is already closed. A server calls this method during its shutdown,
     * and any other exception would make the shutdown fail and prevent a restart.
     */
    @Override
    public long fastForwardFromEdits(DataTree tree, Map<Long, Integer> sessions, PlayBackListener listener)
            throws IOException {
        if (closed) {
            throw new IOException("the transaction log is closed");
        }
        return super.fastForwardFromEdits(tree, sessions, listener);
    }

    @Override
    public void close() throws IOException {
        closed = true;
        super.close();
    }
}
