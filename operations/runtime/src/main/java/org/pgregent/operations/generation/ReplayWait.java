package org.pgregent.operations.generation;

import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;

/**
 * Waits until a standby has caught up with WAL replay. An upgrade pauses the primary's clients only after this wait. A
 * long query that blocks replay therefore delays or aborts the upgrade without causing downtime.
 */
record ReplayWait(Upgrade upgrade) {
    /** Twice the default of max_standby_streaming_delay, after which PostgreSQL cancels a conflicting query. */
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private static final Duration ACCEPTED_LAG = Duration.ofSeconds(1);
    private static final Duration POLL = Duration.ofMillis(200);

    /** Blocks until the standby's replay lags by no more than {@link #ACCEPTED_LAG}. */
    void run(Consumer<String> progress) throws PostgresException, InterruptedException {
        Deadline deadline = Deadline.in(TIMEOUT);
        while (!catchesUp()) {
            requireUnpaused();
            if (deadline.hasPassed()) {
                throw new PostgresException("the standby's WAL replay has not caught up within " + TIMEOUT.toSeconds()
                        + " s: end any long query there, see 'regentctl health', and try again");
            }
            progress.accept("waiting until its replay has caught up");
        }
        requireUnpaused();
    }

    void requireUnpaused() throws PostgresException, InterruptedException {
        if (upgrade.query("SELECT pg_is_wal_replay_paused()").contains("t")) {
            throw new PostgresException("the standby's WAL replay is paused: run pg_wal_replay_resume() there");
        }
    }

    private boolean catchesUp() throws PostgresException, InterruptedException {
        List<String> ends = upgrade.query(
                "SELECT greatest(latest_end_lsn, flushed_lsn) FROM pg_stat_wal_receiver WHERE status = 'streaming'");
        Deadline deadline = Deadline.in(ACCEPTED_LAG);
        do {
            deadline.pause(POLL);
            if (!ends.isEmpty() && !Lsn.parse(ends.get(0)).isAfter(replayed())) {
                return true;
            }
        } while (!deadline.hasPassed());
        return false;
    }

    private Lsn replayed() throws PostgresException, InterruptedException {
        return Lsn.parse(upgrade.query("SELECT pg_last_wal_replay_lsn()").get(0));
    }
}
