package org.pgregent.pg.observe;

import java.sql.ResultSet;
import java.sql.SQLException;
import java.time.Duration;
import java.util.Optional;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.pg.sql.LocalSql;

/** Finds out whether a transaction could commit on the local server now, without writing anything. */
public final class CommitProbe {

    /** Waiting commits count as blocked once the WAL position that they depend on has not advanced for this long. */
    private static final Duration STANDSTILL = Duration.ofMillis(1200);

    private static final Duration POLL = Duration.ofMillis(50);

    /** PostgreSQL assigns no transaction ID in the last three million before a wraparound. */
    private static final long XID_AGE_MAX = Integer.MAX_VALUE - 3_000_000L;

    /** The statistics views are avoided, because they could wait for a lock on pg_authid. */
    private static final String SAMPLE = """
            WITH senders AS (SELECT * FROM pg_stat_get_wal_senders() WHERE sync_priority > 0 AND state = 'streaming'),
                 activity AS (SELECT * FROM pg_stat_get_activity(NULL))
            SELECT standby, flushed, current_setting('synchronous_standby_names') AS names,
                   (SELECT setting = 'on' AND source = 'configuration file' FROM pg_settings
                    WHERE name = 'default_transaction_read_only') AS read_only,
                   extract(epoch FROM now() - pg_conf_load_time()) AS loaded,
                   (SELECT max(age(datfrozenxid)) FROM pg_database) AS xid_age,
                   ARRAY(SELECT replay_lsn::text FROM senders WHERE replay_lsn IS NOT NULL ORDER BY senders.replay_lsn DESC) AS replayed,
                   (SELECT count(*) FROM senders WHERE write_lsn >= flushed) AS caught_up,
                   (SELECT min(query_start)::text FROM activity WHERE wait_event = 'SyncRep') AS first_waiter,
                   ARRAY(SELECT write_lsn::text FROM senders WHERE write_lsn IS NOT NULL ORDER BY senders.write_lsn DESC) AS received,
                   EXISTS (SELECT FROM activity WHERE wait_event ~* '^wal(init)?(write|sync)$') AS writers_wait
            FROM pg_is_in_recovery() standby, LATERAL (SELECT CASE WHEN NOT standby THEN pg_current_wal_flush_lsn() END) wal (flushed)""";

    public enum State {
        COMMITS,
        STANDBY,
        STOPPED,
        HANGS,
        READ_ONLY,
        WRAPAROUND,
        WAITS_FOR_STANDBY,
        WAITS_FOR_DISK
    }

    /** @param atLeast for how long this state is known to have lasted */
    public record Result(State state, Duration atLeast) {
        public Result(State state) {
            this(state, Duration.ZERO);
        }
    }

    /**
     * One reading of the server's state.
     *
     * @param progress if present, the result is valid only if this progress marker stays the same in later samples
     */
    private record Sample(Result result, Optional<String> progress) {}

    private CommitProbe() {}

    static Result run(LocalSql sql, boolean commitsWait, Deadline deadline)
            throws PostgresException, InterruptedException {
        LocalSql.Work<Sample> query = statement -> {
            try (ResultSet row = statement.executeQuery(SAMPLE)) {
                row.next();
                return sample(row, commitsWait);
            }
        };
        Sample first = take(sql, deadline, query);
        for (Deadline end = Deadline.in(STANDSTILL); first.progress().isPresent() && !end.hasPassed(); ) {
            end.pause(POLL);
            Sample next = take(sql, deadline, query);
            if (!next.equals(first)) {
                return next.progress().isPresent() ? new Result(State.COMMITS) : next.result();
            }
        }
        return first.result();
    }

    /**
     * Takes a sample, and retries on a new connection if that fails. The agent's shared session may have been
     * terminated, for example by a password rotation, although the server is healthy.
     */
    private static Sample take(LocalSql sql, Deadline deadline, LocalSql.Work<Sample> query)
            throws PostgresException, InterruptedException {
        try {
            return sql.query("checking for commits", deadline, query);
        } catch (PostgresException e) {
            if (deadline.hasPassed()) {
                throw e;
            }
            return sql.runLong("checking for commits", deadline, query);
        }
    }

    private static Sample sample(ResultSet row, boolean commitsWait) throws SQLException {
        StandbyNames names = StandbyNames.parse(row.getString("names"));
        String waiter = row.getString("first_waiter");
        int needed = names.isEmpty() || !commitsWait ? 0 : names.count();
        String[] received = (String[]) row.getArray("received").getArray();
        String[] replayed = (String[]) row.getArray("replayed").getArray();
        if (row.getBoolean("standby")) {
            return new Sample(new Result(State.STANDBY), Optional.empty());
        } else if (row.getBoolean("read_only")) {
            return new Sample(
                    new Result(State.READ_ONLY, Duration.ofSeconds((long) row.getDouble("loaded"))), Optional.empty());
        } else if (row.getLong("xid_age") >= XID_AGE_MAX) {
            return new Sample(new Result(State.WRAPAROUND), Optional.empty());
        } else if (needed > 0 && standbysAreBehind(row, needed)) {
            // With remote_apply, commits can wait although the standby receives WAL.
            String[] positions = waiter != null ? replayed : received;
            return new Sample(
                    new Result(State.WAITS_FOR_STANDBY, STANDSTILL),
                    Optional.of(positions.length < needed ? "" : waiter + positions[needed - 1]));
        } else if (row.getBoolean("writers_wait")) {
            return new Sample(new Result(State.WAITS_FOR_DISK, STANDSTILL), Optional.of(row.getString("flushed")));
        }
        return new Sample(new Result(State.COMMITS), Optional.empty());
    }

    private static boolean standbysAreBehind(ResultSet row, int needed) throws SQLException {
        return row.getString("first_waiter") != null || row.getInt("caught_up") < needed;
    }
}
