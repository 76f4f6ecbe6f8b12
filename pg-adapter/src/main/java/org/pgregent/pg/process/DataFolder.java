package org.pgregent.pg.process;

import java.io.IOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.process.FolderNotes.Phase;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The data folder as a folder. Its content is deleted only by {@link #remove}, or if this agent began to fill it when it was empty.
 * The file {@code unfinished} in the state folder says so: it names the folder and how far the agent came, the phase.
 */
public final class DataFolder {

    private static final Logger LOG = LoggerFactory.getLogger(DataFolder.class);

    /** From its start initdb takes so long at most until it gives the cluster its system identifier. */
    private static final long INITDB_SECONDS = 30;

    private final Path dataDir;
    private final FolderContent content;
    private final FolderNotes notes;
    private final Leftovers leftovers;

    public DataFolder(Path dataDir, Path stateDir) {
        this.dataDir = dataDir;
        this.content = new FolderContent(dataDir);
        this.notes = new FolderNotes(dataDir, stateDir);
        this.leftovers = new Leftovers(stateDir);
    }

    public DataDir state() {
        try {
            Phase phase = notes.phase();
            if (content.hasControl()) {
                return stateOfDatabase(phase);
            }
            if (FolderContent.isEmpty(dataDir)) {
                return DataDir.EMPTY;
            }
            return phase == Phase.NONE ? DataDir.INVALID : DataDir.UNFINISHED;
        } catch (IOException e) {
            LOG.debug("cannot look into {}", dataDir, e);
            return DataDir.INACCESSIBLE;
        }
    }

    private DataDir stateOfDatabase(Phase phase) throws IOException {
        return switch (phase) {
            case NONE, FAILED -> DataDir.PRESENT;
            case COPYING -> DataDir.INTERRUPTED;
            case SETTING_UP -> DataDir.UNFINISHED;
            // A backup that was restored since is of an older cluster.
            case INITDB -> {
                long created = content.createdAtSecond();
                long age = created - notes.since().to(TimeUnit.SECONDS);
                boolean isOfInitdb = created == 0 || age >= -1 && age <= INITDB_SECONDS;
                // A former version of this program does not know this note, and may have used the cluster since.
                yield isOfInitdb && !content.wasStartedSince(notes.since()) ? DataDir.UNFINISHED : DataDir.PRESENT;
            }
        };
    }

    /** PostgreSQL starts only with mode 700 or 750, but Kubernetes makes a volume writable for the group (fsGroup). */
    public void correctMode() {
        try {
            if (Files.isDirectory(dataDir)
                    && !PosixFilePermissions.fromString("rwxr-x---")
                            .containsAll(Files.getPosixFilePermissions(dataDir))) {
                Files.setPosixFilePermissions(dataDir, AtomicFiles.PRIVATE_FOLDER);
                LOG.info("changed the mode of the data folder {} to 700, as PostgreSQL requires", dataDir);
            }
        } catch (IOException e) {
            LOG.warn(
                    "cannot change the mode of the data folder {} to 700; make the agent's user its owner: {}",
                    dataDir,
                    reason(e));
        }
    }

    /** Empties the folder for initdb or pg_basebackup. */
    public void beginFilling() throws PostgresException {
        fill(false);
        try {
            // Both programs refuse a directory with this entry. fsck creates it again when it needs it.
            Files.deleteIfExists(dataDir.resolve("lost+found"));
        } catch (IOException e) {
            throw new PostgresException(
                    "cannot remove " + dataDir.resolve("lost+found")
                            + ": empty it, or set postgresql.data_dir to a directory below the mount point",
                    e);
        }
        try {
            if (!Files.isDirectory(dataDir)) {
                Files.createDirectory(dataDir, PosixFilePermissions.asFileAttribute(AtomicFiles.PRIVATE_FOLDER));
            }
        } catch (IOException e) {
            throw new PostgresException("cannot make the data folder " + dataDir + ": " + reason(e), e);
        }
    }

    /**
     * The same for a command of the user's, which makes the folder itself: there is none when it begins, except for a mount point.
     *
     * @param keep whether it can use what an earlier try left
     */
    public void leaveToCommand(boolean keep) throws PostgresException {
        fill(keep);
        content.deleteEmptyFolder();
    }

    /** From now on its content counts for nothing but what a command makes of it that keeps data. */
    public void beginRefilling() throws PostgresException {
        try {
            notes.begin(Phase.COPYING);
        } catch (IOException e) {
            throw new PostgresException("cannot note that " + dataDir + " is to be copied anew: " + reason(e), e);
        }
    }

    /** For programs that write into this folder: ends those that a killed agent left, and marks those of this one. */
    public Leftovers programs() {
        return leftovers;
    }

    private void fill(boolean keep) throws PostgresException {
        DataDir state = state();
        if (state != DataDir.EMPTY && state != DataDir.UNFINISHED && state != DataDir.INTERRUPTED) {
            throw new PostgresException("the data folder " + dataDir + " is " + describe(state)
                    + ": it is not touched. " + "Move it away, or set postgresql.data_dir to another folder");
        }
        try {
            Phase phase = notes.phase();
            if (content.hasControl() && (!keep || phase == Phase.SETTING_UP)) {
                spare(phase);
                phase = notes.phase();
            }
            if (!keep && phase != Phase.NONE) {
                emptyTablespaces();
            }
            if (!keep || phase == Phase.NONE) {
                notes.forgetTablespaces();
            }
            if (!Files.isDirectory(dataDir.getParent())) {
                Files.createDirectories(dataDir.getParent());
            }
            if (keep && content.hasControl()) {
                return;
            }
            notes.begin(Phase.FAILED);
            // Without a note of this agent the folder was empty a moment ago.
            // If it has content now, a disk was just mounted.
            if (!keep && phase != Phase.NONE && Files.exists(dataDir) && !FolderContent.isEmpty(dataDir)) {
                LOG.info("emptying the data folder {}, which was not finished", dataDir);
                content.emptyWithLinkTargets();
            }
        } catch (IOException e) {
            throw new PostgresException("cannot prepare the data folder " + dataDir + ": " + reason(e), e);
        }
    }

    /**
     * A copy that breaks leaves tablespaces without the links to them, which come last. What is empty now may be emptied before
     * the next try, which would refuse it otherwise.
     *
     * @param targets where they are going to be
     */
    public void expectTablespaces(List<Path> targets) throws PostgresException {
        try {
            List<Path> free = new ArrayList<>();
            for (Path target : targets) {
                if (!Files.exists(target) || Files.isDirectory(target) && FolderContent.isEmpty(target)) {
                    free.add(target);
                }
            }
            notes.expectTablespaces(free);
        } catch (IOException e) {
            throw new PostgresException("cannot prepare the tablespaces of " + dataDir + ": " + reason(e), e);
        }
    }

    private void emptyTablespaces() throws IOException {
        for (Path target : notes.expectedTablespaces()) {
            if (Files.isDirectory(target)) {
                LOG.info("emptying the tablespace {}, which was not finished", target);
                FolderContent.emptyTablespace(target, "PG_");
            }
        }
    }

    /** Sets a database aside before the folder is filled anew. Where it cannot be renamed, a copy that was interrupted is given up. */
    private void spare(Phase phase) throws PostgresException {
        if (!content.isFixed()) {
            LOG.warn("the data folder {} was not finished, but holds a database cluster: it is set aside", dataDir);
            setAside();
        } else if (phase == Phase.SETTING_UP) {
            throw new PostgresException(
                    "the data folder " + dataDir + " holds a new database cluster that was not set up:"
                            + " it is not touched, and cannot be renamed. To use it, delete " + notes.marker()
                            + "; to have it made anew, empty it");
        }
    }

    /** What a person can do about {@link DataDir#INTERRUPTED}. */
    public String interrupted() {
        return "copying into the data folder " + dataDir
                + " was interrupted. What is there may be complete, and may be the only copy. If another node has the data, empty the"
                + " folder. Else keep a copy of it and delete " + notes.marker() + ": then it is used as it is";
    }

    /** Something that writes a database cluster into the folder. */
    public interface Filling {
        void run() throws PostgresException, InterruptedException;
    }

    /**
     * Runs it in an emptied folder. If it fails, pg_control gets another name in what it leaves, so that this can be told from a backup
     * that a person restores afterwards.
     */
    public void fillBy(Phase phase, Filling program) throws PostgresException, InterruptedException {
        boolean done = false;
        boolean nothingThere = Files.notExists(content.pgControl());
        try {
            notes.begin(phase);
            program.run();
            done = true;
        } catch (IOException e) {
            throw new PostgresException("cannot note that " + dataDir + " is being filled: " + reason(e), e);
        } finally {
            if (!done) {
                spoil(nothingThere);
            }
        }
    }

    /** @param nothingThere there was no pg_control when the program began */
    private void spoil(boolean nothingThere) {
        // Files are not written to the disk by an interrupted thread.
        boolean interrupted = Thread.interrupted();
        try {
            if (nothingThere && content.hasControl() && content.controlChanged().compareTo(notes.since()) < 0) {
                LOG.warn(
                        "{} is older than the copy that failed: a disk was mounted meanwhile, and its data is kept",
                        dataDir);
                notes.forgetFilling();
                return;
            }
            content.hideControl();
            notes.begin(Phase.FAILED);
        } catch (IOException e) {
            LOG.warn("cannot note that the database cluster in {} was not finished", dataDir, e);
        } finally {
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    /** The data of a new cluster is whole: from now on it is kept, whatever becomes of the rest. */
    public void beginSettingUp() throws PostgresException {
        try {
            AtomicFiles.sync(dataDir);
            notes.begin(Phase.SETTING_UP);
        } catch (IOException e) {
            throw new PostgresException("cannot note that " + dataDir + " is to be set up: " + reason(e), e);
        }
    }

    /** An earlier try came that far. */
    public boolean isSettingUp() throws PostgresException {
        try {
            return notes.phase() == Phase.SETTING_UP && content.hasControl();
        } catch (IOException e) {
            throw new PostgresException("cannot tell how far " + dataDir + " was filled: " + reason(e), e);
        }
    }

    /** Throws unless the folder is complete; it counts as in use from then on. */
    public void requirePresent() throws PostgresException {
        DataDir state = state();
        if (state != DataDir.PRESENT) {
            throw new PostgresException("there is no complete data folder at " + dataDir + ", it is " + state);
        }
        correctMode();
        takeIntoUse();
    }

    /** A database that a person restored after a failed copy is in use now, and no trace of that copy may count against it. */
    public void takeIntoUse() {
        try {
            Files.deleteIfExists(content.hiddenControl());
            if (notes.phase() != Phase.NONE) {
                LOG.info("the data folder {} was restored after a copy had failed: it is in use now", dataDir);
                notes.forgetFilling();
            }
        } catch (IOException e) {
            LOG.warn("delete {} by hand, for the data folder {} is in use: {}", notes.marker(), dataDir, reason(e));
        }
    }

    /** After a program of the user's that ended well. */
    public void requireFilled(String program) throws PostgresException {
        if (!Files.exists(content.pgControl())) {
            throw new PostgresException(program + " ended well, but left no database cluster in " + dataDir
                    + ": global/pg_control is missing");
        }
    }

    /** The programs that fill a folder write it to the disk themselves; so the marker goes last. */
    public void finished() throws PostgresException {
        try {
            Files.deleteIfExists(content.hiddenControl());
            AtomicFiles.sync(dataDir);
            notes.clear();
        } catch (IOException e) {
            throw new PostgresException("cannot complete the data folder " + dataDir + ": " + reason(e), e);
        }
    }

    /** pg_rewind is about to change it: until {@link #rewound} it is part this node's and part the leader's. */
    public void beginRewinding() throws PostgresException {
        try {
            notes.beginRewinding();
        } catch (IOException e) {
            throw new PostgresException("cannot note that " + dataDir + " is being rewound: " + reason(e), e);
        }
    }

    /** The file to delete if a backup was restored after a rewind that was interrupted. */
    public Path rewindingNote() {
        return notes.rewindingNote();
    }

    public boolean isHalfRewound() throws PostgresException {
        try {
            return notes.isRewinding();
        } catch (IOException e) {
            throw new PostgresException("cannot tell whether " + dataDir + " was being rewound: " + reason(e), e);
        }
    }

    public void rewound() throws PostgresException {
        try {
            notes.rewound();
        } catch (IOException e) {
            throw new PostgresException("cannot note that " + dataDir + " was rewound: " + reason(e), e);
        }
    }

    /** Renames it, and what its links lead to, to {@code .failed}, {@code .failed.2}, and so on. */
    public void setAside() throws PostgresException {
        if (!Files.exists(dataDir, LinkOption.NOFOLLOW_LINKS)) {
            return;
        }
        if (content.isFixed()) {
            throw new PostgresException(
                    "cannot rename the data folder " + dataDir
                            + ": it is a mount point, or its parent folder is not writable. Set postgresql.data_dir to a folder below it");
        }
        try {
            content.setLinkTargetsAside();
            Path aside = Files.move(dataDir, FolderContent.aside(dataDir));
            notes.clear();
            LOG.warn("the data folder {} is now {}", dataDir, aside);
        } catch (IOException e) {
            throw new PostgresException("cannot rename the data folder " + dataDir + ": " + reason(e), e);
        }
    }

    /** Deletes all of it, and what its links to WAL and tablespaces lead to; a mount point is emptied. */
    public void remove() throws PostgresException {
        try {
            if (!Files.exists(dataDir)) {
                return;
            }
            LOG.warn("deleting the data folder {}", dataDir);
            // pg_control is deleted first. If the agent stops before that, the data is whole and stays in use;
            // if it stops later, the rest may be deleted.
            notes.begin(Phase.FAILED);
            content.emptyWithLinkTargets();
            content.deleteEmptyFolder();
            notes.clear();
        } catch (IOException e) {
            throw new PostgresException("cannot delete the data folder " + dataDir + ": " + reason(e), e);
        }
    }

    private static String describe(DataDir state) {
        return switch (state) {
            case PRESENT -> "in use by a database cluster";
            case INVALID -> "neither empty nor a database cluster";
            case INACCESSIBLE -> "not accessible";
            case EMPTY -> "empty";
            case UNFINISHED -> "unfinished";
            case INTERRUPTED -> "a copy that was interrupted";
        };
    }

    public static String reason(IOException e) {
        if (e instanceof java.nio.file.AccessDeniedException) {
            return "permission denied: " + e.getMessage();
        }
        if (e instanceof FileAlreadyExistsException) {
            return "exists already: " + e.getMessage();
        }
        return e.getMessage() == null ? e.getClass().getSimpleName() : e.getMessage();
    }
}
