package org.pgregent.pg.backup;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.GenerationKey;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.backup.BackupCatalog.Backup;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.process.AtomicFiles;
import org.pgregent.pg.process.GenerationFile;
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

    RestoreJobs(
            PgConfigFiles files,
            Programs programs,
            BackupRecords records,
            Backups.Members members,
            Supplier<ClusterView> cluster) {
        this.files = files;
        this.records = records;
        this.members = members;
        this.cluster = cluster;
        this.copy = new RestoredCopy(files, programs, "copy", 5433);
        this.drillCopy = new RestoredCopy(files, programs, "drill", 5434);
    }

    /** Removes what a killed agent has left, and cancels a restore before it fills the disk. */
    void protectDisk() throws IOException, PostgresException, InterruptedException {
        if (job.isRunning() && copy.lackOfRoom(0).isPresent()) {
            LOG.warn("Canceling any restore, because the cluster needs the remaining disk space");
            job.stop(name -> name.startsWith("restore"));
        } else if (!job.isRunning()
                && (Files.exists(drillCopy.directory())
                        || Files.exists(copy.directory()) && copy.target().isEmpty())) {
            job.start(
                    "removal of an unfinished copy",
                    progress -> discard(copy.target().isEmpty()));
        }
    }

    boolean hasRoomForDrill(Backup latest) throws IOException {
        return !job.isRunning() && drillCopy.lackOfRoom(latest.bytes()).isEmpty();
    }

    Map<String, Object> startDrill(Repository repository) throws PostgresException {
        return job.start(DRILL, progress -> drill(repository, progress));
    }

    Map<String, Object> startRestore(Repository repository, String time)
            throws PostgresException, InterruptedException {
        requireUnusedCopy();
        job.stop(DRILL::equals);
        return job.start(
                "restore to " + time,
                progress -> restoreTo(
                        repository,
                        Optional.of(time)
                                .filter(given -> !given.equals("latest"))
                                .map(Instant::parse),
                        progress));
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
        try {
            Backup last = repository
                    .catalog()
                    .currentIn(cluster.get())
                    .latest()
                    .orElseThrow(() -> new PostgresException("there is no backup yet: run 'regentctl backup now'"));
            drillCopy.restore(repository, last, "name", markOnPrimary(progress), progress);
            long seconds = Duration.between(began, Instant.now()).toSeconds();
            progress.accept("Checking tables and indexes");
            drillCopy.check();
            records.raise(BackupRecords.DRILL_BEGAN, began);
            records.raise(BackupRecords.DRILL_PASSED, Instant.now());
            return "The drill has passed: the backup %s was recovered up to the present in %s s, and its check found no damage."
                    .formatted(last.label(), seconds);
        } catch (PostgresException | IOException e) {
            records.raise(BackupRecords.DRILL_FAILED, Instant.now());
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

    private String restoreTo(Repository repository, Optional<Instant> time, Consumer<String> progress)
            throws PostgresException, IOException, InterruptedException {
        String target = time.map(RecoveryServer::target).orElse(RestoredCopy.LATEST);
        if (copy.target().filter(other -> !other.equals(target)).isPresent()) {
            throw new PostgresException(
                    "this node has a copy as of " + copy.target().get()
                            + ": remove it with 'regentctl restore --discard' first, or use it with --replace-cluster and without --to");
        } else if (copy.target().isEmpty()) {
            BackupCatalog catalog = repository
                    .catalog()
                    .restorableIn(cluster.get())
                    .having(backup -> time.filter(backup::reaches).isPresent());
            Backup base = catalog.baseFor(time);
            // This fails before the restore, which may take hours.
            copy.programsOf(catalog.version());
            try {
                markOnPrimary(progress);
            } catch (PostgresException e) {
                LOG.warn("Restoring from the WAL that is archived so far: {}", e.getMessage());
            }
            copy.restore(repository, base, "time", target, progress);
        }
        copy.server().start();
        return "A copy as of " + target + " is running on " + files.config().name() + ". The cluster is unchanged.";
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
        boolean linked = Files.exists(files.config().directories().stateDir().resolve(GenerationFile.WORK));
        if (change.kind() == GenerationKey.Kind.RESTORE && (change.isUnderWay() || linked)) {
            throw new PostgresException(
                    "the cluster is being replaced: follow that with 'regentctl restore --replace-cluster', or add --cancel");
        }
    }

    /** Stops the operator's copy on this timeline, after running the statements in it, and returns its data directory. Blocks. */
    public Path beginGeneration(long timeline, List<String> statements)
            throws PostgresException, IOException, InterruptedException {
        job.stop(any -> true);
        if (copy.target().isEmpty()) {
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
                && Files.deleteIfExists(copy.directory().resolve("target"))) {
            AtomicFiles.sync(copy.directory());
        }
    }
}
