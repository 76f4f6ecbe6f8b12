package org.pgregent.rest;

import java.time.Duration;
import java.util.Optional;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.port.Clock;
import org.pgregent.core.port.Postgres;

/** Caches the PostgreSQL status briefly, so that concurrent health checks share one query. Thread-safe. */
final class CachedPostgresStatus {

    static final Duration AGE_MAX = Duration.ofMillis(250);
    private static final Duration TIMEOUT = Duration.ofSeconds(2);

    private final Postgres postgres;
    private final StatusBoard board;
    private final Clock clock;
    private Optional<PostgresView> last = Optional.empty();
    private long queryStartNanos;
    private long queryEndNanos;

    CachedPostgresStatus(Postgres postgres, StatusBoard board, Clock clock) {
        this.postgres = postgres;
        this.board = board;
        this.clock = clock;
    }

    synchronized PostgresView get() {
        if (last.isPresent() && isRecent(queryEndNanos)) {
            return last.get();
        }
        Optional<Cycle> cycle = board.last().filter(p -> isRecent(p.atNanos()));
        if (cycle.isPresent()) {
            return cycle.get().node().postgres();
        }
        return query();
    }

    private PostgresView query() {
        queryStartNanos = clock.monotonicNanos();
        last = Optional.of(postgres.observe(TIMEOUT));
        // Measure the age from the end of the query; otherwise the result of a slow query would already be expired.
        queryEndNanos = clock.monotonicNanos();
        return last.get();
    }

    /**
     * Returns the status for {@code GET /patroni}, which other members use in a leader election or a switchover. It
     * bypasses the cache: an old WAL position could miss an acknowledged commit or the shutdown checkpoint.
     */
    PostgresView getForElection() {
        return queriedAfter(clock.monotonicNanos());
    }

    private synchronized PostgresView queriedAfter(long requestNanos) {
        return last.isPresent() && queryStartNanos - requestNanos > 0 ? last.get() : query();
    }

    private boolean isRecent(long nanos) {
        return clock.monotonicNanos() - nanos <= AGE_MAX.toNanos();
    }
}
