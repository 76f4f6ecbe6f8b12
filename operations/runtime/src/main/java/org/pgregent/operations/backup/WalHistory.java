package org.pgregent.operations.backup;

import java.util.List;
import java.util.Optional;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresView.HistoryLine;
import org.pgregent.core.model.Timeline;

/** A timeline and its ancestors, oldest first. */
record WalHistory(Timeline timeline, List<HistoryLine> ancestors) {

    /** Returns the timeline whose file has this segment. The segment of a switch is complete only on the later one. */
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

    /** Returns where this history leaves the timeline, or empty if that is no ancestor. */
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
