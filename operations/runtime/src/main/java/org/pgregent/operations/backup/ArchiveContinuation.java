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

    /** Returns the latest history that contains all of the node's WAL, and that no restore has begun. */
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

    /** Another generation descends from a restored copy, whose timeline is never archived. */
    private boolean passesThroughACopy(WalHistory later) {
        return later.ancestors().stream()
                .map(HistoryLine::timeline)
                .filter(own.timeline()::isBefore)
                .anyMatch(between -> !archivedHistory(between).equals(Optional.of(later.upTo(between))));
    }

    /** Returns the segments of {@link #history} from the one in which the node's WAL ends, up to the first gap. */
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

    /** Returns the last run of each timeline with WAL that the node lacks after it has got this far. */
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
            // The cluster had abandoned the rest of earlier timelines before it lost its machines.
            if (!isCovered && !timeline.isBefore(own.timeline())) {
                runs.add(last);
            }
        }
        return runs;
    }
}
