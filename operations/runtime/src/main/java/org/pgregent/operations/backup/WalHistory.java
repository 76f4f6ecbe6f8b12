package org.pgregent.operations.backup;

import java.util.List;
import java.util.Optional;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresView.HistoryLine;
import org.pgregent.core.model.Timeline;

/** A timeline and its ancestors, oldest first. */
record WalHistory(Timeline timeline, List<HistoryLine> ancestors) {

    /**
     * Returns the timeline from whose WAL file this segment must be read. If the timeline changes within the segment,
     * only the file of the newer timeline is complete.
     */
    Timeline timelineOf(long segment, WalSegments segments) {
        return ancestors.stream()
                .filter(line -> segment < segments.numberOf(line.switchPoint()))
                .map(HistoryLine::timeline)
                .findFirst()
                .orElse(timeline);
    }

    String nameOf(long segment, WalSegments segments) {
        return segments.name(timelineOf(segment, segments), segment);
    }

    /** Returns the history of this timeline or of one of its ancestors. */
    WalHistory upTo(Timeline last) {
        return new WalHistory(
                last,
                ancestors.stream()
                        .filter(line -> line.timeline().isBefore(last))
                        .toList());
    }

    /**
     * Returns the WAL position at which this history branches off {@code ancestor}, or empty if that timeline is not
     * one of its ancestors.
     */
    Optional<Lsn> endOf(Timeline ancestor) {
        return ancestors.stream()
                .filter(line -> line.timeline().equals(ancestor))
                .map(HistoryLine::switchPoint)
                .findFirst();
    }

    Lsn start() {
        return ancestors.isEmpty()
                ? Lsn.ZERO
                : ancestors.get(ancestors.size() - 1).switchPoint();
    }
}
