package org.pgregent.dcs.zookeeper.embedded;

import java.io.File;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.util.List;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.zookeeper.server.DataTree;
import org.apache.zookeeper.server.persistence.FileTxnSnapLog;

/**
 * Flushes each snapshot to disk. ZooKeeper flushes only its transaction log, but refuses to load that without a snapshot. A
 * power failure in the first half minute of a quorum would thus leave no server that can start.
 */
final class DurableSnapshots extends FileTxnSnapLog {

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
}
