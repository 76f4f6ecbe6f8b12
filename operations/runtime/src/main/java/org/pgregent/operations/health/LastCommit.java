package org.pgregent.operations.health;

import java.time.Duration;
import java.util.Optional;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.PostgresView;

/**
 * Estimates from the HA cycles when the cluster last accepted writes. On a standby, newly received WAL shows that the
 * primary is writing now. The leader key shows only that it was alive one ttl ago, because the key outlasts a lost
 * primary by that long. Thread-safe.
 */
public final class LastCommit {

    private Optional<Cycle> previous = Optional.empty();
    private long nanos;

    public synchronized void onCycle(Cycle cycle) {
        PostgresView now = cycle.node().postgres();
        PostgresView before = previous.orElse(cycle).node().postgres();
        boolean commits = now.isPrimary()
                && !now.sync().isStalledSince(before.sync())
                && now.sync().senders().size() >= now.sync().names().count()
                && cycle.decision().memory().leader().brokenSince().isEmpty();
        boolean receives = now.isStreaming() && hasReceivedWal(before, now);
        boolean couldWrite = previous.isPresent()
                && hasOtherPrimary(previous.get())
                && cycle.cluster().reachable();
        boolean reportedItsEnd = couldWrite
                && !hasOtherPrimary(cycle)
                && previous.flatMap(last -> last.cluster().leader())
                        .flatMap(key -> cycle.cluster().member(key.name()))
                        .isPresent();
        if (previous.isEmpty() || commits || receives || reportedItsEnd) {
            nanos = cycle.atNanos();
        } else if (couldWrite) {
            nanos += Math.max(0, cycle.atNanos() - cycle.settings().ttl().toNanos() - nanos);
        }
        previous = Optional.of(cycle);
    }

    private static boolean hasReceivedWal(PostgresView before, PostgresView now) {
        Optional<Lsn> oldEnd = before.wal().received();
        Optional<Lsn> newEnd = now.wal().received();
        return oldEnd.isPresent() && newEnd.isPresent() && newEnd.get().isAfter(oldEnd.get());
    }

    private static boolean hasOtherPrimary(Cycle cycle) {
        if (!cycle.cluster().reachable() || cycle.cluster().leaderMember().isEmpty()) {
            return false;
        }
        MemberView leader = cycle.cluster().leaderMember().get();
        return leader.isRunning()
                && leader.reportsPrimary()
                && !leader.name().equals(cycle.node().name());
    }

    /**
     * Returns the time since the cluster was last seen to accept writes or, if it never was, since the first HA cycle.
     * The result is empty before the first cycle.
     */
    public synchronized Optional<Duration> ago(long nowNanos) {
        return previous.isEmpty() ? Optional.empty() : Optional.of(Duration.ofNanos(nowNanos - nanos));
    }
}
