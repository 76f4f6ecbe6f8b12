package org.pgregent.operations.backup;

import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.pgregent.admin.model.RestoreTarget;
import org.pgregent.admin.model.RestoredContent;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.WalEnd;
import org.pgregent.core.port.PostgresException;
import org.pgregent.operations.backup.BackupCatalog.Backup;

/**
 * The backup and the timeline with which a restore request is served, and how far the recovery must get. It does no
 * I/O.
 *
 * @param timeline the last timeline that the recovery follows
 * @param lastSegment the start of the last segment that the recovery can reach
 * @param gap describes missing WAL that keeps the recovery from reaching the end of the timeline
 * @param fork the WAL position at which the recovery must stop; see {@link ArchiveIndex.Reach}
 * @param rival a later timeline that may have begun before the requested time. It is ruled out if the recovery finds a
 *     commit after that time
 * @param unarchived a warning that says why the archive may lack the last commits
 */
record RestorePlan(
        RestoreTarget request,
        Backup base,
        Timeline timeline,
        Lsn lastSegment,
        Optional<String> gap,
        Optional<Lsn> fork,
        Optional<Timeline> rival,
        Optional<String> unarchived) {

    static final String ACCEPT_GAP = "to go on without the later commits, add --accept-gap";

    /**
     * Where a recovery has ended.
     *
     * @param atTarget whether it has stopped at its target, and not for lack of WAL
     */
    record Outcome(WalEnd end, Optional<Instant> lastTransaction, boolean atTarget) {}

    /**
     * Describes the restored data, and throws if it is not what was requested. PostgreSQL itself treats any gap in the
     * archive as the end of the WAL.
     */
    RestoredContent judge(Outcome outcome) throws PostgresException {
        Instant asOf = outcome.lastTransaction().orElse(base.start());
        if (request.time().isPresent() && asOf.isAfter(request.time().get())) {
            throw new PostgresException(
                    "the archive has changed during the recovery, which went past %s: repeat this command"
                            .formatted(request.time().get()));
        }
        List<String> warnings = new ArrayList<>();
        if (!outcome.atTarget()) {
            if (rival.isPresent()) {
                throw new PostgresException(
                        "the last commit of timeline %s is from %s, and timeline %s may have later ones: %s"
                                .formatted(timeline, asOf, rival.get(), "choose one with --timeline"));
            }
            Optional<String> obstacle = obstacleAt(outcome.end());
            if (obstacle.isPresent() && !request.acceptGap()) {
                throw new PostgresException("the recovery has only the commits up to %s, because %s: %s"
                        .formatted(asOf, obstacle.get(), ACCEPT_GAP));
            }
            obstacle.ifPresent(why -> warnings.add("Later commits are missing, because " + why + "."));
            unarchived.ifPresent(warnings::add);
        }
        if (base.hasChecksumErrors()) {
            warnings.add("The backup has pages with checksum errors. An earlier backup may be intact;"
                    + " choose it with --set.");
        }
        return new RestoredContent(
                request, outcome.atTarget(), asOf, outcome.end().timeline().number(), base.label(), warnings);
    }

    private Optional<String> obstacleAt(WalEnd end) {
        if (end.position().isAfter(lastSegment)) {
            return gap;
        }
        return Optional.of("the archived WAL after " + end + " is damaged, incomplete or could not be fetched");
    }
}
