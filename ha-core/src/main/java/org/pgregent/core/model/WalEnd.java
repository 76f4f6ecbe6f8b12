package org.pgregent.core.model;

import java.util.List;
import java.util.Optional;
import org.pgregent.core.model.PostgresView.HistoryLine;

/** The end of a node's WAL. */
public record WalEnd(Timeline timeline, Lsn position) {

    public static Optional<WalEnd> of(Optional<Timeline> timeline, Optional<Lsn> position) {
        return timeline.flatMap(known -> position.map(at -> new WalEnd(known, at)));
    }

    /** Compares timelines first, because a former primary may have a higher LSN than the node that replaced it. */
    public boolean isAheadOf(WalEnd other) {
        return timeline.equals(other.timeline) ? position.isAfter(other.position) : other.timeline.isBefore(timeline);
    }

    /**
     * Whether this WAL, whose timeline has the given history, contains the other. Without a history, that is assumed.
     */
    public boolean contains(WalEnd other, List<HistoryLine> history) {
        if (!other.timeline.isBefore(timeline)) {
            return !other.isAheadOf(this);
        }
        // If the history skips the other's timeline, the line before it says where the two have parted.
        return history.stream()
                .filter(line -> !other.timeline.isBefore(line.timeline()))
                .reduce((earlier, later) -> later)
                .map(line -> line.timeline().equals(other.timeline) && !other.position.isAfter(line.switchPoint()))
                .orElse(true);
    }

    @Override
    public String toString() {
        return position + " on timeline " + timeline;
    }
}
