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
 * Lets a lease run on through a short election. A new ZooKeeper leader restarts the timeout of every session, which
 * delays a failover by the election's duration if the lost machine was the leader.
 *
 * <p>An agent relies on its lease only from before it sent a transaction that was then committed. A new leader's log
 * has all committed transactions. So no lease was renewed after this server logged its last one. See ADR 3.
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
     * Returns the milliseconds that are left of each lease. After a longer outage a lease is omitted, so that its agent
     * has the whole timeout to reconnect.
     *
     * @param lastZxid the end of this server's log. If it came with a snapshot, its time is unknown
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
