package org.pgregent.dcs.etcd;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Keeps the agent from moving to another etcd cluster when one of its addresses is wrong. Thread-safe. */
final class ClusterIdentity {

    private static final Logger LOG = LoggerFactory.getLogger(ClusterIdentity.class);

    /**
     * How long the etcd cluster must be unreachable before it counts as gone. A shorter outage may be a network
     * partition, during which the other members keep using that cluster.
     */
    private static final Duration GONE_AFTER = Duration.ofMinutes(2);

    private final Map<Endpoint, Long> reported = new HashMap<>();
    private long current;
    private long answeredNanos;

    /** Records a response of the cluster that is in use. */
    synchronized void answered(long nanos) {
        answeredNanos = nanos;
    }

    /**
     * Returns whether a server that reports this cluster ID may be used. An unknown ID, given as zero, is accepted. A
     * different ID than the current one is accepted only if etcd seems to have been rebuilt: this server had the
     * current ID before, or most servers report the new ID, or the current cluster has not answered for two minutes.
     */
    synchronized boolean admits(Endpoint server, long id, int servers, long nanos) {
        if (id == 0) {
            return true;
        }
        Long before = reported.put(server, id);
        if (current != 0 && id != current) {
            boolean clusterIsSilent = nanos - answeredNanos > GONE_AFTER.toNanos();
            boolean serverChangedId = before != null && before == current;
            boolean majorityHasNewId =
                    2 * reported.values().stream().filter(each -> each == id).count() > servers;
            boolean rebuilt = clusterIsSilent || serverChangedId || majorityHasNewId;
            if (!rebuilt) {
                if (before == null || before != id) {
                    LOG.warn(
                            "Not using the etcd server {}: its cluster ID is {}, and that of the others is {}",
                            server,
                            Long.toHexString(id),
                            Long.toHexString(current));
                }
                return false;
            }
            LOG.warn(
                    "The etcd cluster has been rebuilt: its ID has changed from {} to {}",
                    Long.toHexString(current),
                    Long.toHexString(id));
        }
        current = id;
        answeredNanos = nanos;
        return true;
    }
}
