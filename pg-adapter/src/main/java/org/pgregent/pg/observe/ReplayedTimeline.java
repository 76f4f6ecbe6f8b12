package org.pgregent.pg.observe;

import java.time.Duration;
import java.util.Optional;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresView.Wal;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.process.Deadline;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The timeline a standby has really replayed. While it streams SQL tells it; without a WAL receiver SQL has only pg_control,
 * which is as old as the last restart point. The replication protocol knows better, but costs a connection, so its answer is
 * kept until the standby moves. An election hangs on this: a node that seems to be on an old timeline must not lead.
 */
public final class ReplayedTimeline {

    private static final Logger LOG = LoggerFactory.getLogger(ReplayedTimeline.class);
    private static final Duration LONGEST = Duration.ofSeconds(2);

    /** A login that waits for a lock on a catalog would delay every status query, and with them the member's vote. */
    private static final Duration PAUSE_AFTER_TIMEOUT = Duration.ofSeconds(10);

    private record Known(String postmasterId, Optional<Lsn> received, Optional<Lsn> replayed, Timeline timeline) {}

    private final TimelineCheck check;
    private final SkippedTimelines histories;
    private volatile Known known;
    private volatile Known streamed;
    private volatile Deadline nextLogin = Deadline.in(Duration.ZERO);

    /** @param sure false: the standby may be on a later timeline, so its position must not count as a vote */
    record Corrected(Wal wal, boolean sure) {}

    public ReplayedTimeline(TimelineCheck check, SkippedTimelines histories) {
        this.histories = histories;
        this.check = check;
    }

    /** While it streams. */
    Corrected seen(String postmasterId, Wal wal) {
        streamed = new Known(
                postmasterId, wal.received(), wal.replayed(), wal.timeline().orElseThrow());
        return new Corrected(wal, true);
    }

    /** The view with the timeline corrected, if it could be learned; never a lower one than it has. */
    Corrected correct(String postmasterId, Wal wal, Deadline deadline) {
        if (!histories.knowsLaterThan(wal.timeline().orElseThrow())) {
            // Replay cannot be on a timeline whose history file is missing. A login is avoided, because it may block.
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
            Deadline limit = deadline.atMost(LONGEST);
            try {
                last = new Known(
                        postmasterId,
                        wal.received(),
                        wal.replayed(),
                        check.ownPosition(limit).timeline());
                known = last;
            } catch (PostgresException e) {
                LOG.debug("the timeline comes from pg_control, or from the last WAL receiver", e);
                nextLogin = Deadline.in(limit.hasPassed() ? PAUSE_AFTER_TIMEOUT : Duration.ZERO);
                return estimated(postmasterId, wal);
            }
        }
        return new Corrected(atLeast(last.timeline, wal), true);
    }

    private Corrected estimated(String postmasterId, Wal wal) {
        Known before = streamed;
        Wal best = before != null && before.postmasterId.equals(postmasterId) ? atLeast(before.timeline, wal) : wal;
        return new Corrected(best, !histories.knowsLaterThan(best.timeline().orElseThrow()));
    }

    private static Wal atLeast(Timeline asked, Wal wal) {
        return new Wal(
                wal.written(),
                wal.received(),
                wal.replayed(),
                wal.timeline().filter(t -> asked.isBefore(t)).or(() -> Optional.of(asked)),
                wal.replayTimestamp(),
                wal.replayPaused(),
                wal.latestEnd());
    }
}
