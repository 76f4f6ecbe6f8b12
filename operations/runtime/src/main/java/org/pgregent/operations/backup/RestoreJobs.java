package org.pgregent.operations.backup;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.pgregent.admin.model.BackupList;
import org.pgregent.admin.model.RestoreTarget;
import org.pgregent.admin.model.RestoredContent;
import org.pgregent.admin.protocol.ApiJson;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.GenerationKey;
import org.pgregent.core.model.GenerationRequest;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.AtomicFiles;
import org.pgregent.host.StateEntry;
import org.pgregent.operations.backup.BackupCatalog.Backup;
import org.pgregent.pg.config.BackupSettings;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.process.Programs;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs this node's drills and the operator's copy, one at a time. The methods that start a job return its state. Thread-safe. */
public final class RestoreJobs {

    private static final Logger LOG = LoggerFactory.getLogger(RestoreJobs.class);

    private static final String DRILL = "restore drill";

    final Job job = new Job();
    final RestoredCopy copy;
    private final RestoredCopy drillCopy;
    private final PgConfigFiles files;
    private final BackupRecords records;
    private final Backups.Members members;
    private final Supplier<ClusterView> cluster;
    private final Supplier<Optional<BackupSettings>> settings;

    RestoreJobs(
            PgConfigFiles files,
            Programs programs,
            BackupRecords records,
            Backups.Members members,
            Supplier<ClusterView> cluster,
            Supplier<Optional<BackupSettings>> settings) {
        this.files = files;
        this.records = records;
        this.members = members;
        this.cluster = cluster;
        this.settings = settings;
        this.copy = new RestoredCopy(files, programs, "copy", 5433);
        this.drillCopy = new RestoredCopy(files, programs, "drill", 5434);
    }

    /** Removes what a killed agent has left, and cancels a restore before it fills the disk. */
    void protectDisk() throws IOException, PostgresException, InterruptedException {
        if (job.isRunning() && copy.lackOfRoom(0).isPresent()) {
            LOG.warn("Canceling any restore, because the cluster needs the remaining disk space");
            job.stop(name -> name.startsWith("restore"));
        } else if (!job.isRunning() && hasUnfinishedCopy()) {
            job.start("removal of an unfinished copy", progress -> discard(!copy.isComplete()));
        }
    }

    private boolean hasUnfinishedCopy() {
        return Stream.of(copy, drillCopy).anyMatch(each -> Files.exists(each.directory()) && !each.isComplete());
    }

    boolean hasRoomForDrill(Backup latest) throws IOException {
        return !job.isRunning() && drillCopy.lackOfRoom(latest.bytes()).isEmpty();
    }

    Map<String, Object> startDrill(Repository repository) throws PostgresException {
        return job.start(DRILL, progress -> drill(repository, progress));
    }

    Map<String, Object> startRestore(Repository repository, boolean former, RestoreTarget request)
            throws PostgresException, InterruptedException {
        requireUnusedCopy();
        job.stop(DRILL::equals);
        return job.start(
                "restore " + ApiJson.text(request), progress -> restore(repository, former, request, progress));
    }

    Map<String, Object> startRemoval() throws PostgresException, InterruptedException {
        requireUnusedCopy();
        job.stop(any -> true);
        return job.start("removal of the copy", progress -> discard(true));
    }

    /** A recovery to the end of the archive would pass despite a gap, so the drill must reach a restore point that is new. */
    private String drill(Repository repository, Consumer<String> progress)
            throws PostgresException, IOException, InterruptedException {
        Instant began = Instant.now();
        boolean suspectsBackup = false;
        try {
            // A backup that ends after the restore point could not be recovered to it.
            BackupCatalog catalog = repository.catalog();
            String restorePoint = markOnPrimary(progress);
            RestorePlanner planner = planner(repository, catalog, catalog, Optional.of(began), Optional.empty());
            drillCopy.discard();
            drillCopy.requireRoom(catalog.requireLatest().bytes());
            // A new backup cures none of the failures up to here.
            suspectsBackup = true;
            RestorePlan plan = planner.plan(RestoreTarget.LATEST);
            drillCopy.restoreFiles(repository, plan, progress).toRestorePoint(restorePoint);
            long seconds = Duration.between(began, Instant.now()).toSeconds();
            progress.accept("Checking tables and indexes");
            new DrillCheck(drillCopy).run();
            records.raise(BackupRecords.DRILL_BEGAN, began);
            records.raise(BackupRecords.DRILL_PASSED, Instant.now());
            return "The drill has passed: the backup %s was recovered up to the present in %s s, and its check found no damage."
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
        return String.valueOf(members.ask(leader, Map.of("action", "mark"), Duration.ofSeconds(90))
                .get("name"));
    }

    private String restore(Repository repository, boolean former, RestoreTarget request, Consumer<String> progress)
            throws PostgresException, IOException, InterruptedException {
        if (!copy.isComplete()) {
            copy.restore(repository, plan(repository, former, request, progress), progress);
        } else if (!copy.content().atTarget() || !copy.content().target().equals(request)) {
            // The archive goes on, so a copy that has reached its end may lack what the same request would get now.
            throw new PostgresException(
                    "this node has a copy as of " + copy.content().asOf()
                            + ": remove it with 'regentctl restore --discard' first, or use it with --replace-cluster and without --to");
        }
        copy.server().start();
        return contentOfCopy().describe("The copy") + "\nIt is running on "
                + files.config().name() + ". The cluster is unchanged.";
    }

    /** Trust is judged now, because a theft may have been noticed only after the restore. */
    RestoredContent contentOfCopy() throws PostgresException, IOException {
        RestoredContent content = copy.content();
        Optional<BackupSettings> present = settings.get();
        boolean fromPresent = present.isPresent() && copy.isFrom(present.get());
        if (fromPresent && present.get().trusted()) {
            return content;
        }
        return content.withWarning(
                "The copy is from a repository that is not trusted, or is no longer in use. " + BackupSettings.RISK);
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
        // This fails before the restore, which may take hours.
        copy.programsOf(database.version());
        if (former) {
            // The primary archives elsewhere by now, so its flush would not make this archive complete.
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

    private String discard(boolean operatorsCopy) throws PostgresException, InterruptedException {
        drillCopy.discard();
        if (operatorsCopy) {
            copy.discard();
        }
        return files.config().name() + " has no " + (operatorsCopy ? "restored" : "unfinished") + " copy now.";
    }

    /** The files of a new generation are hard links to those of the copy, so it must not run meanwhile. */
    private void requireUnusedCopy() throws PostgresException {
        GenerationKey change = cluster.get().change();
        boolean linked = Files.exists(
                StateEntry.GENERATION_WORK.in(files.config().directories().stateDir()));
        if (change.kind() == GenerationRequest.Kind.RESTORE && (change.isUnderWay() || linked)) {
            throw new PostgresException(
                    "the cluster is being replaced: follow that with 'regentctl restore --replace-cluster', or add --cancel");
        }
    }

    /** Stops the operator's copy on this timeline, after running the statements in it, and returns its data directory. Blocks. */
    public Path beginGeneration(long timeline, List<String> statements)
            throws PostgresException, IOException, InterruptedException {
        job.stop(any -> true);
        if (!copy.isComplete()) {
            throw new PostgresException("there is no restored copy: run 'regentctl restore --to TIME'");
        }
        if (copy.isOfAnotherVersion()) {
            throw new PostgresException(
                    "the copy is from before a major upgrade, so it cannot replace this cluster: copy its tables back, or run 'regent init --from-backup --to TIME' on new machines");
        }
        copy.server().beginGeneration(timeline, statements);
        return copy.data();
    }

    /** Keeps the copy from ever running again, if it has become this data directory. Its files are then removed in the background. */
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
