package org.pgregent.operations.backup;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.pgregent.admin.model.BackupList;
import org.pgregent.admin.model.RestoreTarget;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.PostgresException;
import org.pgregent.operations.backup.ArchiveIndex.Reach;
import org.pgregent.operations.backup.BackupCatalog.Backup;

/**
 * Chooses the timeline and the backup for a restore request, or says why none fits. A "history" here is a timeline
 * together with its ancestors, and its "tip" is that timeline. This class does no I/O.
 *
 * @param cluster empty if the cluster is lost, or no longer runs the database that was backed up
 */
record RestorePlanner(BackupCatalog database, ArchiveIndex archive, Optional<Cluster> cluster) {

    /** How far the repository's clock may be ahead of the nodes' clocks. */
    private static final Duration CLOCK_TOLERANCE = Duration.ofMinutes(1);

    /**
     * Facts that come from the running cluster, because the repository does not record them.
     *
     * @param first the timeline on which the cluster's current data began, for example after a restore
     * @param last the cluster's highest timeline. Any higher timeline belongs to a copy of the cluster
     * @param flushed all commits before this time are archived
     * @param flushFailure why the latest WAL is not archived
     * @param gap when WAL was dropped or lost without being archived; empty if a backup was taken since
     */
    record Cluster(
            Timeline first,
            Timeline last,
            Optional<Instant> flushed,
            Optional<String> flushFailure,
            Optional<Instant> gap) {}

    RestorePlan plan(RestoreTarget request) throws PostgresException {
        if (database.backups().isEmpty() || ownTimelines().isEmpty()) {
            throw new PostgresException("there is no backup yet: run 'regentctl backup now'");
        }
        Timeline tip = history(request);
        Backup base = base(request, tip);
        Reach reach = archive.reach(base, tip);
        Optional<Cluster> writer = writerOf(tip);
        Optional<String> gap = describeGap(reach, writer);
        if (!request.acceptGap()) {
            requireReach(request, reach, gap, writer.flatMap(Cluster::flushed));
        }
        Lsn lastSegment = archive.segments().startOf(archive.segments().lastBefore(reach.end()));
        return new RestorePlan(
                request, base, tip, lastSegment, gap, reach.fork(), rival(request, tip), unarchived(tip));
    }

    private static Optional<String> describeGap(Reach reach, Optional<Cluster> writer) {
        if (reach.missing().isPresent()) {
            return Optional.of(
                    "the archive lacks the WAL segment " + reach.missing().get());
        }
        return writer.flatMap(Cluster::gap).map(time -> "the archive has had a gap since " + time);
    }

    /**
     * Returns a later timeline that may already have replaced {@code tip} at the requested time. This doubt arises if
     * the archive's files were copied or archived out of order, because their timestamps are then unreliable.
     */
    private Optional<Timeline> rival(RestoreTarget request, Timeline tip) {
        if (request.time().isEmpty() || request.timeline().isPresent()) {
            return Optional.empty();
        }
        boolean wasCopied = database.backups().stream()
                .filter(backup -> ownTimelines().contains(backup.timeline()))
                .anyMatch(backup ->
                        archive.begunBy(backup.timeline()).isAfter(backup.stop().plus(CLOCK_TOLERANCE)));
        return successorOf(tip)
                .filter(next -> wasCopied || lastArchived(tip).isAfter(begunBy(next)))
                .map(archive::tipOf);
    }

    private Optional<Timeline> successorOf(Timeline tip) {
        return ownTimelines().stream().filter(tip::isBefore).findFirst();
    }

    private String succession(Timeline tip) {
        return successorOf(tip)
                .map(next -> " Timeline " + next + " had begun by " + begunBy(next) + ".")
                .orElse("");
    }

    /**
     * Refuses a request that the archived WAL cannot satisfy. Otherwise it would fail only after the restore, which may
     * take hours.
     */
    private void requireReach(RestoreTarget request, Reach reach, Optional<String> gap, Optional<Instant> flushed)
            throws PostgresException {
        Optional<Instant> time = request.time();
        boolean isArchived = time.isPresent() && covers(reach.until(), time.get());
        if (isArchived) {
            return;
        }
        if (gap.isPresent()) {
            throw new PostgresException("a recovery gets no further than %s, because %s: %s"
                    .formatted(reach.until(), gap.get(), RestorePlan.ACCEPT_GAP));
        }
        if (time.isEmpty()) {
            return;
        }
        boolean isFlushed = flushed.isPresent() && time.get().isBefore(flushed.get());
        if (!isFlushed) {
            throw outside(time.get(), "add --accept-gap for the commits that were archived before it");
        }
    }

    /**
     * Returns whether WAL archived at {@code archived} may reach {@code time}. One second is added, because the
     * repository rounds its timestamps down to seconds.
     */
    private static boolean covers(Instant archived, Instant time) {
        return time.isBefore(archived.plusSeconds(1));
    }

    private Timeline history(RestoreTarget request) throws PostgresException {
        if (request.timeline().isPresent()) {
            Timeline chosen = new Timeline(request.timeline().get());
            if (!archive.timelines().contains(chosen)) {
                throw new PostgresException("the archive has no timeline " + chosen + ". " + choices());
            }
            return chosen;
        }
        Set<Timeline> tips =
                request.time().isPresent() ? currentAt(request.time().get()) : latest();
        if (tips.size() > 1) {
            throw new PostgresException(
                    "the timelines %s have different commits for that time: choose one with --timeline.%s %s"
                            .formatted(tips, succession(Collections.min(tips)), choices()));
        }
        return tips.iterator().next();
    }

    /**
     * Returns the last timeline of each history that may have been in use at this time. Of the timelines that had begun
     * by then, the highest counts, and so does any other that still archived WAL afterwards.
     */
    private Set<Timeline> currentAt(Instant time) throws PostgresException {
        List<Timeline> begun = ownTimelines().stream()
                .filter(each -> !begunBy(each).isAfter(time))
                .toList();
        if (begun.isEmpty()) {
            throw outside(time);
        }
        Set<Timeline> tips = new TreeSet<>(Set.of(archive.tipOf(Collections.max(begun))));
        begun.stream()
                .filter(each -> covers(lastArchived(each), time))
                .map(archive::tipOf)
                .forEach(tips::add);
        return tips;
    }

    /**
     * Returns the history of the highest timeline, and every other history that, according to the repository, was
     * written concurrently with it.
     */
    private Set<Timeline> latest() throws PostgresException {
        Timeline highest = Collections.max(ownTimelines());
        if (cluster.isPresent()) {
            if (writerOf(highest).isEmpty()) {
                throw new PostgresException("nothing was archived since the cluster's data was replaced: "
                        + "choose an earlier history with --timeline. " + choices());
            }
            return Set.of(highest);
        }
        Set<Timeline> tips = new TreeSet<>(Set.of(highest));
        for (Timeline other : ownTimelines()) {
            boolean archivedLater = lastArchived(other).isAfter(lastArchived(highest));
            boolean backedUpMeanwhile = startsOfBackups(other).anyMatch(begunBy(highest)::isBefore);
            if (archivedLater || backedUpMeanwhile) {
                tips.add(archive.tipOf(other));
            }
        }
        return tips;
    }

    private Backup base(RestoreTarget request, Timeline tip) throws PostgresException {
        BackupCatalog inHistory = database.keeping(backup -> archive.isInHistory(backup, tip));
        Optional<Backup> base =
                inHistory.keeping(backup -> backup.suits(request)).latest();
        if (base.isPresent()) {
            return base.get();
        } else if (request.backup().isPresent()) {
            throw new PostgresException("no backup %s precedes that time on timeline %s, which has the backups %s"
                    .formatted(
                            request.backup().get(),
                            tip,
                            inHistory.backups().stream().map(Backup::label).toList()));
        } else if (request.time().isPresent()) {
            throw outside(request.time().get());
        }
        throw new PostgresException("timeline " + tip + " has no backup: choose another with --timeline. " + choices());
    }

    private Optional<String> unarchived(Timeline tip) {
        Optional<Cluster> writer = writerOf(tip);
        if (writer.isPresent()) {
            return flushFailure().map(failure -> "Later commits may be missing. " + failure);
        }
        return Optional.of("The archive of timeline " + tip
                + " has no later commit. Any that were not archived are missing." + succession(tip));
    }

    private Optional<String> flushFailure() {
        return cluster.flatMap(Cluster::flushFailure).map(why -> "The primary has not archived its latest WAL: " + why);
    }

    private PostgresException outside(Instant time) {
        return outside(time, "'latest'");
    }

    private PostgresException outside(Instant time, String alternative) {
        return new PostgresException(time + " is outside the restorable range: give another time, or " + alternative
                + ". " + choices() + flushFailure().map(". "::concat).orElse(""));
    }

    private String choices() {
        return "The repository can restore "
                + ranges().stream().map(BackupList.Range::describe).collect(Collectors.joining("; "));
    }

    /**
     * Returns the time ranges that can be restored, the latest first. Each timeline history has one range, or several
     * if its WAL has gaps.
     */
    List<BackupList.Range> ranges() {
        Map<Timeline, Instant> beginnings = new TreeMap<>();
        ownTimelines().forEach(each -> beginnings.putIfAbsent(archive.tipOf(each), begunBy(each)));
        List<BackupList.Range> ranges = new ArrayList<>();
        beginnings.forEach((tip, begun) -> ranges.addAll(rangesOf(tip, begun)));
        Collections.reverse(ranges);
        return ranges;
    }

    private List<BackupList.Range> rangesOf(Timeline tip, Instant begun) {
        List<BackupList.Range> ranges = new ArrayList<>();
        Map<Lsn, List<Backup>> byEnd = database.keeping(each -> archive.isInHistory(each, tip)).backups().stream()
                .filter(backup -> !archive.reach(backup, tip).end().isBefore(backup.end()))
                .collect(Collectors.groupingBy(
                        backup -> archive.reach(backup, tip).end(), TreeMap::new, Collectors.toList()));
        for (List<Backup> backups : byEnd.values()) {
            Backup last = backups.get(backups.size() - 1);
            Reach reach = archive.reach(last, tip);
            // The range starts no earlier than this history began. Earlier times belong to its parent's range.
            Instant from = Collections.max(List.of(begun, backups.get(0).restorableFrom()));
            if (!from.isAfter(reach.until())) {
                ranges.add(new BackupList.Range(
                        database.version(),
                        tip.number(),
                        from,
                        reach.until(),
                        reach.end().bytes(),
                        last.label(),
                        ending(tip, reach)));
            }
        }
        return ranges;
    }

    private BackupList.Ending ending(Timeline tip, Reach reach) {
        Optional<Cluster> writer = writerOf(tip);
        if (reach.missing().isPresent() || writer.flatMap(Cluster::gap).isPresent()) {
            return BackupList.Ending.GAP;
        }
        return writer.isPresent() ? BackupList.Ending.OPEN : BackupList.Ending.CLOSED;
    }

    /** Returns the running cluster if {@code tip} is the latest archived timeline of the cluster's current data. */
    private Optional<Cluster> writerOf(Timeline tip) {
        if (!tip.equals(Collections.max(ownTimelines()))) {
            return Optional.empty();
        }
        return cluster.filter(running -> !tip.isBefore(running.first()));
    }

    private List<Timeline> ownTimelines() {
        return archive.timelines().stream()
                .filter(each -> cluster.isEmpty() || !cluster.get().last().isBefore(each))
                .toList();
    }

    /**
     * Returns the earliest time at which the timeline is known to have existed. The start times of its backups count
     * too, because copying a repository may change the timestamps of the WAL files.
     */
    private Instant begunBy(Timeline timeline) {
        return Stream.concat(Stream.of(archive.begunBy(timeline)), startsOfBackups(timeline))
                .min(Comparator.naturalOrder())
                .orElseThrow();
    }

    private Stream<Instant> startsOfBackups(Timeline timeline) {
        return database.backups().stream()
                .filter(backup -> backup.timeline().equals(timeline))
                .map(Backup::start);
    }

    private Instant lastArchived(Timeline timeline) {
        return archive.lastRun(timeline).lastArchived();
    }
}
