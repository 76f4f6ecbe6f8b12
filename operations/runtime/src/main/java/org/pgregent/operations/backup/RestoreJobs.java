package org.pgregent.operations.backup;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.BackupList;
import org.pgregent.admin.model.Completed;
import org.pgregent.admin.model.Copy;
import org.pgregent.admin.model.OperationKind;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.Problem.Reason;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.model.RestoreTarget;
import org.pgregent.admin.model.RestoredContent;
import org.pgregent.admin.protocol.Endpoint.Empty;
import org.pgregent.admin.protocol.PeerEndpoints;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.GenerationKey;
import org.pgregent.core.model.GenerationRequest;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.AtomicFiles;
import org.pgregent.host.StateEntry;
import org.pgregent.operations.backup.BackupCatalog.Backup;
import org.pgregent.operations.dispatch.Exclusions;
import org.pgregent.operations.dispatch.MemberCalls;
import org.pgregent.operations.dispatch.OperationRegistry;
import org.pgregent.operations.dispatch.Origin;
import org.pgregent.pg.config.BackupSettings;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.process.Programs;

/** Runs this node's drills and the restores that an operator requests, one at a time. Thread-safe. */
public final class RestoreJobs {

    private final OperationRegistry operations;
    final RestoredCopy copy;
    private final RestoredCopy drillCopy;
    private final PgConfigFiles files;
    private final BackupRecords records;
    private final MemberCalls members;
    private final Supplier<ClusterView> cluster;
    private final Supplier<Optional<BackupSettings>> settings;

    RestoreJobs(
            PgConfigFiles files,
            Programs programs,
            BackupRecords records,
            MemberCalls members,
            OperationRegistry operations,
            Supplier<ClusterView> cluster,
            Supplier<Optional<BackupSettings>> settings) {
        this.files = files;
        this.records = records;
        this.members = members;
        this.operations = operations;
        this.cluster = cluster;
        this.settings = settings;
        this.copy = new RestoredCopy(files, programs, "copy", 5433);
        this.drillCopy = new RestoredCopy(files, programs, "drill", 5434);
    }

    /** Removes unfinished copies that a killed agent has left, and cancels a restore before it fills the disk. */
    void protectDisk() throws AdminException, IOException, PostgresException, InterruptedException {
        if (operations.isRunning(Exclusions.OF_COPIES) && copy.lackOfRoom(0).isPresent()) {
            operations.stopAndWait(
                    Set.of(OperationKind.DRILL, OperationKind.RESTORE_COPY),
                    "the cluster needs the remaining disk space");
        } else if (!operations.isRunning(Exclusions.OF_COPIES) && hasUnfinishedCopy()) {
            operations.start(OperationKind.DISCARD_COPY, Origin.AGENT, progress -> discard(!copy.isComplete()));
        }
    }

    private boolean hasUnfinishedCopy() {
        return Stream.of(copy, drillCopy).anyMatch(each -> Files.exists(each.directory()) && !each.isComplete());
    }

    boolean hasRoomForDrill(Backup latest) throws IOException {
        return !operations.isRunning(Exclusions.OF_COPIES)
                && drillCopy.lackOfRoom(latest.bytes()).isEmpty();
    }

    OperationStatus startDrill(Repository repository, Origin origin) throws AdminException {
        return operations.startOrJoin(
                OperationKind.DRILL, origin, progress -> new Completed(drill(repository, progress)));
    }

    OperationStatus startRestore(Repository repository, boolean former, RestoreTarget target, Origin origin)
            throws AdminException, PostgresException, InterruptedException {
        requireUnusedCopy();
        operations.stopAndWait(Set.of(OperationKind.DRILL), "an operator has requested a restore");
        return operations.start(
                OperationKind.RESTORE_COPY, origin, progress -> restore(repository, former, target, progress));
    }

    OperationStatus startRemoval(Origin origin) throws AdminException, PostgresException, InterruptedException {
        requireUnusedCopy();
        operations.stopAndWait(Exclusions.OF_COPIES, "an operator has requested the removal of the copy");
        return operations.start(OperationKind.DISCARD_COPY, origin, progress -> {
            progress.pointOfNoReturn();
            return discard(true);
        });
    }

    /**
     * Creates a restore point on the primary, recovers a backup up to it, and checks the result. Without that target,
     * the recovery would stop at a gap in the archive and still appear successful.
     */
    private String drill(Repository repository, Consumer<String> progress)
            throws PostgresException, IOException, InterruptedException {
        Instant began = Instant.now();
        boolean suspectsBackup = false;
        try {
            // List the backups before creating the restore point, so that all listed backups end before it.
            BackupCatalog catalog = repository.catalog();
            String restorePoint = markOnPrimary(progress);
            RestorePlanner planner = planner(repository, catalog, catalog, Optional.of(began), Optional.empty());
            drillCopy.discard();
            drillCopy.requireRoom(catalog.requireLatest().bytes());
            // From here on, a failure may mean that the backup is damaged and a new full backup is needed.
            suspectsBackup = true;
            RestorePlan plan = planner.plan(RestoreTarget.LATEST);
            drillCopy.restoreFiles(repository, plan, progress).toRestorePoint(restorePoint);
            long seconds = Duration.between(began, Instant.now()).toSeconds();
            progress.accept("Checking tables and indexes");
            new DrillCheck(drillCopy).run();
            records.raise(BackupRecords.DRILL_BEGAN, began);
            records.raise(BackupRecords.DRILL_PASSED, Instant.now());
            return ("The drill has passed: the backup %s was recovered up"
                            + " to the present in %s s, and its check found no damage.")
                    .formatted(plan.base().label(), seconds);
        } catch (PostgresException | IOException e) {
            records.raise(BackupRecords.DRILL_FAILED, Instant.now());
            if (suspectsBackup && records.suspectedSince().isEmpty()) {
                records.raise(BackupRecords.SUSPECTED, Instant.now());
            }
            throw e;
        } finally {
            drillCopy.discard();
        }
    }

    private String markOnPrimary(Consumer<String> progress) throws PostgresException, InterruptedException {
        progress.accept("Waiting until the primary has archived its latest WAL");
        MemberView leader =
                cluster.get().leaderMember().orElseThrow(() -> new PostgresException("the cluster has no leader"));
        try {
            return members.ask(leader, PeerEndpoints.RESTORE_POINT, new Empty(), MemberCalls.SLOW)
                    .name();
        } catch (AdminException e) {
            throw new PostgresException(String.valueOf(e.getMessage()), e);
        }
    }

    private Copy restore(Repository repository, boolean former, RestoreTarget request, Consumer<String> progress)
            throws RefusedException, PostgresException, IOException, InterruptedException {
        if (!copy.isComplete()) {
            copy.restore(repository, plan(repository, former, request, progress), progress);
        } else if (!copy.content().atTarget() || !copy.content().target().equals(request)) {
            // An existing copy is reused only if it stopped at the requested target. A copy that was recovered to the
            // end of the archive may be outdated, because the archive keeps growing.
            throw new RefusedException(
                    "this node has a copy as of " + copy.content().asOf()
                            + ": remove it with 'regentctl restore --discard' first,"
                            + " or use it with --replace-cluster and without --to");
        }
        copy.server().start();
        return describeCopy();
    }

    public Copy describeCopy() throws RefusedException, PostgresException, IOException {
        if (!copy.isComplete()) {
            throw new RefusedException(
                    Reason.NOT_FOUND,
                    "this node has no restored copy:" + " add --to TIME, or name the node that has one with --member");
        }
        RestoredContent content = contentOfCopy();
        PgConfig config = files.config();
        return new Copy(
                config.name().value(),
                content,
                BackupSettings.directory(config).toString(),
                copy.port(),
                config.authentication().superuser().username(),
                content.describe("The copy") + "\nIt is running on " + config.name() + ". The cluster is unchanged.");
    }

    /**
     * Whether the copy comes from the current repository, and that repository is still trusted. A theft of its
     * credentials may have been noticed only after the restore.
     */
    public boolean isCopyTrusted() throws IOException {
        Optional<BackupSettings> present = settings.get();
        return present.isPresent() && present.get().trusted() && copy.isFrom(present.get());
    }

    private RestoredContent contentOfCopy() throws PostgresException, IOException {
        if (isCopyTrusted()) {
            return copy.content();
        }
        return copy.content()
                .withWarning("The copy is from a repository that is not trusted, or is no longer in use. "
                        + BackupSettings.RISK);
    }

    private RestorePlan plan(Repository repository, boolean former, RestoreTarget request, Consumer<String> progress)
            throws PostgresException, InterruptedException {
        BackupCatalog catalog = repository.catalog();
        BackupCatalog database = catalog.databaseFor(request);
        if (!catalog.isOf(cluster.get()) && request.time().isEmpty() && !request.acceptGap()) {
            throw new PostgresException(
                    "the repository has nothing since the last change of the major version, only version "
                            + database.version() + ": " + RestorePlan.ACCEPT_GAP);
        }
        // Check that this PostgreSQL version is installed before starting a restore that may take hours.
        copy.programsOf(database.version());
        if (former) {
            // Do not ask the primary to archive its latest WAL, because it no longer writes to this repository.
            return new RestorePlanner(database, ArchiveListing.read(repository, database), Optional.empty())
                    .plan(request);
        }
        Optional<Instant> flushed = Optional.of(Instant.now());
        Optional<String> flushFailure = Optional.empty();
        try {
            markOnPrimary(progress);
        } catch (PostgresException e) {
            flushed = Optional.empty();
            flushFailure = Optional.of(String.valueOf(e.getMessage()));
        }
        return planner(repository, catalog, database, flushed, flushFailure).plan(request);
    }

    /** Returns the restorable times of all databases in the catalog, the latest first. Blocks. */
    List<BackupList.Range> ranges(Repository repository, BackupCatalog catalog)
            throws PostgresException, InterruptedException {
        List<BackupList.Range> ranges = new ArrayList<>();
        for (BackupCatalog database : catalog.databases().toList()) {
            if (!database.backups().isEmpty()) {
                ranges.addAll(planner(repository, catalog, database, Optional.empty(), Optional.empty())
                        .ranges());
            }
        }
        return ranges;
    }

    private RestorePlanner planner(
            Repository repository,
            BackupCatalog catalog,
            BackupCatalog database,
            Optional<Instant> flushed,
            Optional<String> flushFailure)
            throws PostgresException, InterruptedException {
        ArchiveIndex archive = ArchiveListing.read(repository, database);
        ClusterView now = cluster.get();
        Timeline last = BackupCatalog.highestTimelineOf(now).orElse(new Timeline(archive.highestTimeline()));
        if (!database.equals(catalog) || !database.isOf(now)) {
            return new RestorePlanner(database, archive, Optional.empty());
        }
        Timeline first = now.generation().map(own -> own.start().timeline()).orElse(new Timeline(1));
        Instant lastBackup = database.latest().map(Backup::stop).orElse(Instant.EPOCH);
        Optional<Instant> gap = records.time(BackupRecords.GAP).filter(time -> !time.isBefore(lastBackup));
        return new RestorePlanner(
                database, archive, Optional.of(new RestorePlanner.Cluster(first, last, flushed, flushFailure, gap)));
    }

    private Completed discard(boolean operatorsCopy) throws PostgresException, InterruptedException {
        drillCopy.discard();
        if (operatorsCopy) {
            copy.discard();
        }
        return new Completed(
                files.config().name() + " has no " + (operatorsCopy ? "restored" : "unfinished") + " copy now.");
    }

    /**
     * Throws while the restored copy is replacing the cluster's data. The copy must not run during that time, because
     * the new data directory consists of hard links to its files.
     */
    private void requireUnusedCopy() throws PostgresException {
        GenerationKey change = cluster.get().change();
        boolean linked = Files.exists(
                StateEntry.GENERATION_WORK.in(files.config().directories().stateDir()));
        if (change.kind() == GenerationRequest.Kind.RESTORE && (change.isUnderWay() || linked)) {
            throw new PostgresException("the cluster is being replaced:"
                    + " watch the progress with 'regentctl restore --replace-cluster', or add --cancel");
        }
    }

    /**
     * Moves the restored copy to the given timeline, runs the statements in it, and leaves it shut down. Returns its
     * data directory. Blocks.
     */
    public Path beginGeneration(long timeline, List<String> statements)
            throws PostgresException, IOException, InterruptedException {
        operations.stopAndWait(Exclusions.OF_COPIES, "the cluster is being replaced");
        if (!copy.isComplete()) {
            throw new PostgresException("there is no restored copy: run 'regentctl restore --to TIME'");
        }
        if (copy.isOfAnotherVersion()) {
            throw new PostgresException("the copy is from before a major upgrade, so it cannot replace this cluster:"
                    + " copy its tables back, or run 'regent init --from-backup --to TIME' on new machines");
        }
        copy.server().beginGeneration(timeline, statements);
        return copy.data();
    }

    /**
     * Marks the restored copy as unusable if the data directory {@code successor} was made from it. The copy then never
     * starts again, and its files are removed in the background.
     */
    public void retireCopy(Path successor) throws IOException {
        Path own = copy.data().resolve("global/pg_control");
        Path other = successor.resolve("global/pg_control");
        if (Files.exists(own)
                && Files.exists(other)
                && Files.mismatch(own, other) < 0
                && Files.deleteIfExists(copy.contentFile())) {
            AtomicFiles.sync(copy.directory());
        }
    }
}
