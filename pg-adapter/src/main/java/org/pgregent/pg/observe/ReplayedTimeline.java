package org.pgregent.pg.observe;

import java.time.Duration;
import java.util.Optional;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresView.Wal;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.pg.replication.SkippedTimelines;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Determines a standby's current timeline, because a node that seems to be on an old timeline is not promoted. Without
 * a WAL receiver, SQL shows only the timeline in pg_control, which dates from the last restartpoint. So this class runs
 * IDENTIFY_SYSTEM, which needs a new connection, and caches the result until the WAL position changes.
 */
public final class ReplayedTimeline {

    private static final Logger LOG = LoggerFactory.getLogger(ReplayedTimeline.class);
    private static final Duration QUERY_TIMEOUT = Duration.ofSeconds(2);

    /**
     * The delay before reconnecting after a timeout. A login blocked by a catalog lock would otherwise delay every
     * status query, and thus this member's vote in an election.
     */
    private static final Duration PAUSE_AFTER_TIMEOUT = Duration.ofSeconds(10);

    private record Known(String postmasterId, Optional<Lsn> received, Optional<Lsn> replayed, Timeline timeline) {}

    private final TimelineCheck check;
    private final SkippedTimelines histories;
    private volatile Known known;
    private volatile Known streamed;
    private volatile Deadline nextLogin = Deadline.in(Duration.ZERO);

    /** A WAL position. {@code sure} is false if the real timeline may be later; the standby then must not vote. */
    record Corrected(Wal wal, boolean certain) {}

    public ReplayedTimeline(TimelineCheck check, SkippedTimelines histories) {
        this.histories = histories;
        this.check = check;
    }

    /** Records the timeline of a primary or a streaming standby. SQL reports it correctly in these two cases. */
    Corrected remember(String postmasterId, Wal wal) {
        streamed = new Known(
                postmasterId, wal.received(), wal.replayed(), wal.timeline().orElseThrow());
        return new Corrected(wal, true);
    }

    Wal withNewestTimeline(Wal wal) {
        return wal.withNewestTimeline(histories.newest().filter(wal.timeline().orElseThrow()::isBefore));
    }

    /** Returns the WAL position with the replayed timeline, if that can be determined. Never lowers the timeline. */
    Corrected correct(String postmasterId, Wal wal, Deadline deadline) {
        if (!histories.hasHistoryAfter(wal.timeline().orElseThrow())) {
            // Replay cannot be on a later timeline without its history file, so skip the connection, which may block.
            return new Corrected(wal, true);
        }
        Known last = known;
        if (last == null
                || !last.postmasterId.equals(postmasterId)
                || !last.received.equals(wal.received())
                || !last.replayed.equals(wal.replayed())) {
            if (!nextLogin.hasPassed()) {
                return estimated(postmasterId, wal);
            }
            Deadline limit = deadline.atMost(QUERY_TIMEOUT);
            try {
                last = new Known(
                        postmasterId,
                        wal.received(),
                        wal.replayed(),
                        check.ownPosition(limit).timeline());
                known = last;
            } catch (PostgresException e) {
                LOG.debug(
                        "Cannot query the replayed timeline; using the one from pg_control or the last WAL receiver",
                        e);
                nextLogin = Deadline.in(limit.hasPassed() ? PAUSE_AFTER_TIMEOUT : Duration.ZERO);
                return estimated(postmasterId, wal);
            }
        }
        return new Corrected(atLeast(last.timeline, wal), true);
    }

    private Corrected estimated(String postmasterId, Wal wal) {
        Known before = streamed;
        Wal best = before != null && before.postmasterId.equals(postmasterId) ? atLeast(before.timeline, wal) : wal;
        return new Corrected(best, !histories.hasHistoryAfter(best.timeline().orElseThrow()));
    }

    private static Wal atLeast(Timeline minimum, Wal wal) {
        return new Wal(
                wal.written(),
                wal.received(),
                wal.replayed(),
                wal.timeline().filter(t -> minimum.isBefore(t)).or(() -> Optional.of(minimum)),
                wal.replayTimestamp(),
                wal.replayPaused(),
                wal.latestEnd());
    }
}
