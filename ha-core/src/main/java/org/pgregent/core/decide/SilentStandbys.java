package org.pgregent.core.decide;

import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.Now;
import org.pgregent.core.model.SyncState;

/**
 * The standbys that confirmed nothing while commits waited, although another standby had those commits. PostgreSQL shows such a standby
 * as streaming until {@code wal_sender_timeout}. A standby that is slow but makes progress is not silent.
 *
 * @param stall the current wait, during which no commit has been acknowledged
 * @param missed for each silent standby, when it last lacked the waiting commits
 */
public record SilentStandbys(Optional<Stall> stall, Map<String, Position> missed) {

    public static final SilentStandbys NONE = new SilentStandbys(Optional.empty(), Map.of());

    private static final Duration PATIENCE = Duration.ofSeconds(1);

    /** Otherwise a standby with a high {@code sync_priority} and a bad network would be chosen again at once, over and over. */
    private static final Duration PROBATION = Duration.ofMinutes(1);

    /** Where the primary's WAL ended at that time. */
    public record Position(long nanos, Lsn lsn) {}

    /** @param first the state of replication when the wait was first seen */
    public record Stall(Position start, SyncState first) {}

    SilentStandbys updated(Situation s) {
        SyncState state = s.postgres().sync();
        long now = s.now().monotonicNanos();
        Map<String, Position> next = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
        next.putAll(missed);
        next.entrySet()
                .removeIf(entry -> s.now().since(entry.getValue().nanos()).compareTo(PROBATION) > 0
                        && state.confirmedBy(entry.getKey())
                                .filter(entry.getValue().lsn()::isAfter)
                                .isEmpty());
        Optional<Stall> current = stall.filter(known -> state.isStalledSince(known.first()))
                .or(() -> s.postgres().wal().written().map(end -> new Stall(new Position(now, end), state)))
                .filter(known -> state.clientsWait() && known.start().lsn().isAfter(state.acknowledged()));
        current.map(Stall::start)
                .filter(start -> s.now().since(start.nanos()).compareTo(PATIENCE) >= 0)
                .map(Position::lsn)
                .filter(awaited -> state.spareSenders().anyMatch(spare -> !awaited.isAfter(spare.confirmed())))
                .ifPresent(
                        awaited -> lacking(state, awaited).forEach(name -> next.put(name, new Position(now, awaited))));
        return new SilentStandbys(current, next);
    }

    /** Asynchronous standbys are included, because one that lacks the waiting commits is no replacement. */
    private static Stream<String> lacking(SyncState state, Lsn awaited) {
        return Stream.concat(
                        state.names().standbys().stream(), state.spareSenders().map(SyncState.Sender::name))
                .filter(name -> awaited.isAfter(state.confirmedBy(name).orElse(Lsn.ZERO)));
    }

    /** How long ago this standby was last silent; longer than for any other if it was not. */
    public Duration sinceSilent(String name, Now now) {
        return Optional.ofNullable(missed.get(name))
                .map(position -> now.since(position.nanos()))
                .orElse(ChronoUnit.FOREVER.getDuration());
    }
}
