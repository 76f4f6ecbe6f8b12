package org.pgregent.launcher.rest;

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
    private long beganNanos;
    private long lastNanos;

    CachedPostgresStatus(Postgres postgres, StatusBoard board, Clock clock) {
        this.postgres = postgres;
        this.board = board;
        this.clock = clock;
    }

    synchronized PostgresView get() {
        if (last.isPresent() && isRecent(lastNanos)) {
            return last.get();
        }
        Optional<Cycle> pass = board.last().filter(p -> isRecent(p.atNanos()));
        if (pass.isPresent()) {
            return pass.get().node().postgres();
        }
        return query();
    }

    private PostgresView query() {
        beganNanos = clock.monotonicNanos();
        last = Optional.of(postgres.observe(TIMEOUT));
        // Measure the age from the end of the query; otherwise the result of a slow query would already be expired.
        lastNanos = clock.monotonicNanos();
        return last.get();
    }

    /**
     * Returns the status for {@code GET /patroni}, which other members use in a leader election. In synchronous mode,
     * or while the DCS is unreachable, it bypasses the cache: a cached WAL position could miss an acknowledged commit.
     */
    PostgresView getForElection() {
        long asked = clock.monotonicNanos();
        boolean votes = board.last()
                .filter(pass -> pass.settings().sync().isOn() || !pass.cluster().reachable())
                .isPresent();
        return votes ? queriedAfter(asked) : get();
    }

    private synchronized PostgresView queriedAfter(long asked) {
        return last.isPresent() && beganNanos - asked > 0 ? last.get() : query();
    }

    private boolean isRecent(long nanos) {
        return clock.monotonicNanos() - nanos <= AGE_MAX.toNanos();
    }
}
