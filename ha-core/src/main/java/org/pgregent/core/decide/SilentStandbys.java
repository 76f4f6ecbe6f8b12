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
 * Tracks unresponsive ("silent") standbys, to replace them as synchronous standbys before {@code wal_sender_timeout}. A
 * standby is silent if it confirms nothing while commits wait whose WAL another standby has received. A slow
 * standby that makes progress is not silent. {@code missed} records when each standby was last silent.
 */
public record SilentStandbys(Optional<Stall> stall, Map<String, Position> missed) {

    public static final SilentStandbys NONE = new SilentStandbys(Optional.empty(), Map.of());

    private static final Duration STALL_THRESHOLD = Duration.ofSeconds(1);

    /** How long an unresponsive standby stays the last choice as synchronous standby, to prevent flapping. */
    private static final Duration PROBATION = Duration.ofMinutes(1);

    /** The end of the primary's WAL at a given time. */
    public record Position(long nanos, Lsn lsn) {}

    /** A period in which commits wait and none is acknowledged. {@code first} is the state at its start. */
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
                .filter(start -> s.now().since(start.nanos()).compareTo(STALL_THRESHOLD) >= 0)
                .map(Position::lsn)
                .filter(awaited -> state.asyncSenders().anyMatch(spare -> !awaited.isAfter(spare.confirmed())))
                .ifPresent(
                        awaited -> lacking(state, awaited).forEach(name -> next.put(name, new Position(now, awaited))));
        return new SilentStandbys(current, next);
    }

    /** Returns the synchronous and asynchronous standbys that have not confirmed the awaited LSN. */
    private static Stream<String> lacking(SyncState state, Lsn awaited) {
        return Stream.concat(
                        state.names().standbys().stream(), state.asyncSenders().map(SyncState.Sender::name))
                .filter(name -> awaited.isAfter(state.confirmedBy(name).orElse(Lsn.ZERO)));
    }

    public Duration sinceSilent(String name, Now now) {
        return Optional.ofNullable(missed.get(name))
                .map(position -> now.since(position.nanos()))
                .orElse(ChronoUnit.FOREVER.getDuration());
    }
}
