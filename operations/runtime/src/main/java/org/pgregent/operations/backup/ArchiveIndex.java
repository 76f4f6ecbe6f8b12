package org.pgregent.operations.backup;

import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresView.HistoryLine;
import org.pgregent.core.model.Timeline;
import org.pgregent.operations.backup.BackupCatalog.Backup;

/**
 * The timelines and segments in the WAL archive of one database. {@link ArchiveListing} reads it.
 *
 * <p>A <em>history</em> is a timeline together with its ancestors. An archive has several when a cluster has gone on
 * without some of its archived WAL, as after a restore or the promotion of a standby that lagged.
 *
 * <p>The times are those at which files were archived, so they only tell that the content is not newer.
 *
 * @param runs ordered by timeline and segment
 */
record ArchiveIndex(WalSegments segments, Map<Timeline, HistoryFile> historyFiles, List<Run> runs) {

    record HistoryFile(List<HistoryLine> ancestors, Instant archived) {}

    /** Consecutive segments of one timeline. */
    record Run(Timeline timeline, long first, long last, Instant firstArchived, Instant lastArchived) {}

    /**
     * How far a recovery from a backup gets.
     *
     * @param end the end of the last segment
     * @param until an upper bound for the time of the last commit that is recovered
     * @param missing the next segment, if the history goes on after it
     * @param fork where the history leaves an ancestor in the missing segment, if the ancestor's version of that
     *     segment is archived. PostgreSQL would replay that version instead, with commits that the history does not
     *     have
     */
    record Reach(Lsn end, Instant until, Optional<String> missing, Optional<Lsn> fork) {}

    /** Returns the timelines that have segments, in ascending order. */
    List<Timeline> timelines() {
        return runs.stream().map(Run::timeline).distinct().toList();
    }

    /** Returns the highest timeline that any file has used. */
    long highestTimeline() {
        return Stream.concat(timelines().stream(), historyFiles.keySet().stream())
                .mapToLong(Timeline::number)
                .max()
                .orElse(1);
    }

    /** The timeline must have segments. */
    Run lastRun(Timeline timeline) {
        List<Run> own = runsOf(timeline);
        return own.get(own.size() - 1);
    }

    private List<Run> runsOf(Timeline timeline) {
        return runs.stream().filter(run -> run.timeline().equals(timeline)).toList();
    }

    /** Returns a time by which the timeline had certainly begun. It must have segments. */
    Instant begunBy(Timeline timeline) {
        Instant firstSegment = runsOf(timeline).get(0).firstArchived();
        HistoryFile file = historyFiles.get(timeline);
        return file != null && file.archived().isBefore(firstSegment) ? file.archived() : firstSegment;
    }

    /**
     * Returns the ancestors through which a recovery can reach the timeline, oldest first. If an ancestor's archived
     * history file does not match, the list begins after that ancestor. This happens when a restored copy, which
     * archives nothing, and the cluster have both used the same timeline number.
     */
    List<HistoryLine> ancestors(Timeline timeline) {
        HistoryFile file = historyFiles.get(timeline);
        List<HistoryLine> lines = file == null ? List.of() : file.ancestors();
        for (int i = lines.size() - 1; i > 0; i--) {
            HistoryFile archived = historyFiles.get(lines.get(i).timeline());
            if (archived != null && !archived.ancestors().equals(lines.subList(0, i))) {
                return lines.subList(i + 1, lines.size());
            }
        }
        return lines;
    }

    /**
     * Follows the timeline through later promotions that lost no archived WAL, and returns the last timeline reached.
     */
    Timeline tipOf(Timeline timeline) {
        for (Timeline later : timelines()) {
            if (timeline.isBefore(later) && continues(later, timeline)) {
                return tipOf(later);
            }
        }
        return timeline;
    }

    private boolean continues(Timeline later, Timeline earlier) {
        List<HistoryLine> since = ancestors(later).stream()
                .dropWhile(line -> !line.timeline().equals(earlier))
                .toList();
        if (since.isEmpty()) {
            return false;
        }
        boolean hasAllWal =
                lastRun(earlier).last() < segments.numberOf(since.get(0).switchPoint());
        boolean cameFromACopy = since.stream().skip(1).anyMatch(line -> !historyFiles.containsKey(line.timeline()));
        return hasAllWal && !cameFromACopy;
    }

    boolean isInHistory(Backup backup, Timeline tip) {
        if (backup.timeline().equals(tip)) {
            return true;
        }
        return ancestors(tip).stream()
                .filter(line -> line.timeline().equals(backup.timeline()))
                .anyMatch(line -> !line.switchPoint().isBefore(backup.end()));
    }

    /** Follows the history from the backup to its first missing segment. */
    Reach reach(Backup backup, Timeline tip) {
        List<HistoryLine> path = new ArrayList<>(ancestors(tip));
        path.add(new HistoryLine(tip, segments.startOf(lastRun(tip).last() + 1), ""));
        long next = segments.lastBefore(backup.end());
        Instant until = backup.restorableFrom();
        for (HistoryLine line : path) {
            // The segment in which a timeline ends is complete only on the next timeline.
            long end = segments.numberOf(line.switchPoint());
            while (next < end) {
                Optional<Run> run = runWith(line.timeline(), next);
                if (run.isEmpty()) {
                    String missing = segments.name(line.timeline(), next);
                    return new Reach(segments.startOf(next), until, Optional.of(missing), forkIn(next, tip));
                }
                next = Math.min(end, run.get().last() + 1);
                until = Collections.max(List.of(until, run.get().lastArchived()));
            }
        }
        return new Reach(segments.startOf(next), until, Optional.empty(), Optional.empty());
    }

    private Optional<Lsn> forkIn(long segment, Timeline tip) {
        return ancestors(tip).stream()
                .filter(line -> segments.numberOf(line.switchPoint()) == segment)
                .filter(line -> runWith(line.timeline(), segment).isPresent())
                .map(HistoryLine::switchPoint)
                .max(Comparator.naturalOrder());
    }

    private Optional<Run> runWith(Timeline timeline, long segment) {
        return runsOf(timeline).stream()
                .filter(run -> run.first() <= segment && segment <= run.last())
                .findFirst();
    }
}
