package org.pgregent.dcs.zookeeper.embedded;

import java.io.IOException;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.server.Request;
import org.apache.zookeeper.server.ZKDatabase;
import org.apache.zookeeper.server.persistence.FileTxnSnapLog;

/**
 * Keeps a short ZooKeeper election from extending the leases. A new ZooKeeper leader normally restarts the timeout of
 * every session. If the lost machine ran both the primary and the ZooKeeper leader, that delays the failover by the
 * election's duration.
 *
 * <p>This class counts the timeouts from the last logged transaction instead. That is safe: an agent counts its lease
 * from the moment before it sent its last committed renewal, and a new leader's log has all committed transactions. See
 * ADR 3.
 */
final class LeaseAwareDatabase extends ZKDatabase {

    /** The sessions that have renewed a lease. Other clients, such as Patroni, rely on pings, which are not logged. */
    private final Set<Long> leases = ConcurrentHashMap.newKeySet();

    private record Logged(long zxid, long nanos) {}

    private final LongSupplier clock;
    private volatile Optional<Logged> last = Optional.empty();

    LeaseAwareDatabase(FileTxnSnapLog files, LongSupplier clock) {
        super(files);
        this.clock = clock;
    }

    @Override
    public boolean append(Request request) throws IOException {
        if (request.getHdr() != null) {
            last = Optional.of(new Logged(request.getHdr().getZxid(), clock.getAsLong()));
            if (request.getHdr().getType() == ZooDefs.OpCode.multi) {
                leases.add(request.getHdr().getClientId());
            } else if (request.getHdr().getType() == ZooDefs.OpCode.closeSession) {
                leases.remove(request.getHdr().getClientId());
            }
        }
        return super.append(request);
    }

    /**
     * Returns the milliseconds that are left of each lease, by session ID. A lease is omitted if more than half of its
     * timeout has passed, so that its agent gets the full timeout to reconnect.
     *
     * @param lastZxid the ID of this server's last transaction. If that transaction arrived in a snapshot, its time is
     *     unknown, and the result is empty
     */
    Map<Long, Integer> timeLeft(long lastZxid) {
        Map<Long, Integer> left = new HashMap<>();
        Optional<Logged> logged = last;
        if (logged.isEmpty() || logged.get().zxid() != lastZxid) {
            return left;
        }
        long passed =
                TimeUnit.NANOSECONDS.toMillis(clock.getAsLong() - logged.get().nanos());
        getSessionWithTimeOuts().forEach((session, timeout) -> {
            if (leases.contains(session) && passed <= timeout / 2) {
                left.put(session, (int) (timeout - passed));
            }
        });
        return left;
    }
}
