package org.pgregent.operations.backup;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresView.HistoryLine;
import org.pgregent.core.model.Timeline;
import org.pgregent.operations.backup.ArchiveIndex.HistoryFile;
import org.pgregent.operations.backup.ArchiveIndex.Run;

/**
 * Decides which archived WAL continues a node's own WAL. It does no I/O.
 *
 * @param end the end of the node's last complete record
 */
record ArchiveContinuation(ArchiveIndex archive, WalHistory own, Lsn end) {

    /**
     * Chooses the timeline history to follow: the latest one that contains all of the node's WAL. Timelines that result
     * from a later restore are excluded.
     */
    WalHistory history() {
        return archive.timelines().stream()
                .flatMap(timeline -> archivedHistory(timeline).stream())
                .filter(later -> containsOwnWal(later) && !passesThroughACopy(later))
                .reduce(own, (earlier, later) -> later);
    }

    private Optional<WalHistory> archivedHistory(Timeline timeline) {
        HistoryFile file = archive.historyFiles().get(timeline);
        return file == null ? Optional.empty() : Optional.of(new WalHistory(timeline, file.ancestors()));
    }

    private boolean containsOwnWal(WalHistory later) {
        Optional<Lsn> fork = later.endOf(own.timeline());
        return fork.isPresent()
                && !fork.get().isBefore(end)
                && later.upTo(own.timeline()).equals(own);
    }

    /**
     * Whether a restore lies between the node's timeline and {@code later}. A restored copy never archives its
     * timeline, so the history file of an ancestor is then missing from the archive or does not match.
     */
    private boolean passesThroughACopy(WalHistory later) {
        return later.ancestors().stream()
                .map(HistoryLine::timeline)
                .filter(own.timeline()::isBefore)
                .anyMatch(between -> !archivedHistory(between).equals(Optional.of(later.upTo(between))));
    }

    /**
     * Lists the archived segments along {@link #history}. The list starts with the segment in which the node's WAL
     * ends, and stops before the first missing one.
     */
    List<String> segments() {
        WalHistory history = history();
        WalSegments size = archive.segments();
        List<String> names = new ArrayList<>();
        for (long next = size.numberOf(end); has(history.timelineOf(next, size), next); next++) {
            names.add(history.nameOf(next, size));
        }
        return names;
    }

    private boolean has(Timeline timeline, long segment) {
        return archive.runs().stream()
                .anyMatch(run -> run.timeline().equals(timeline) && run.first() <= segment && segment <= run.last());
    }

    /**
     * Finds the timelines with archived WAL that the node still lacks after replaying up to {@code reachedEnd}. Returns
     * the last run of consecutive segments of each such timeline.
     */
    List<Run> leftOut(WalHistory reached, Lsn reachedEnd) {
        List<Run> runs = new ArrayList<>();
        for (Timeline timeline : archive.timelines()) {
            Run last = archive.lastRun(timeline);
            boolean isCovered;
            if (timeline.equals(reached.timeline())) {
                isCovered = last.last() <= archive.segments().lastBefore(reachedEnd);
            } else {
                Lsn switchPoint = reached.endOf(timeline).orElse(Lsn.ZERO);
                isCovered = last.last() < archive.segments().numberOf(switchPoint);
            }
            // Timelines before the node's own are ignored: the cluster had already abandoned their remaining WAL.
            if (!isCovered && !timeline.isBefore(own.timeline())) {
                runs.add(last);
            }
        }
        return runs;
    }
}
