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
     * Whether the WAL that ends here includes all WAL up to {@code other}. If {@code other} is on an earlier timeline,
     * this timeline's {@code history} decides; with an empty history, the result is true.
     */
    public boolean contains(WalEnd other, List<HistoryLine> history) {
        if (!other.timeline.isBefore(timeline)) {
            return !other.isAheadOf(this);
        }
        // Find the last history line at or before the other timeline. If that line is for an earlier timeline, this WAL
        // branched off without ever being on the other timeline.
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
