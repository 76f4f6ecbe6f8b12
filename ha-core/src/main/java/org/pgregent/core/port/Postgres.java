package org.pgregent.core.port;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.model.KeptCommits;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.SlotPlan;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.model.TaskView.Divergence;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Upstream;

/**
 * Controls this node's PostgreSQL.
 *
 * <p>{@link #observe} and {@link #syncSlots} return quickly and are called from the agent's thread; {@code observe} is
 * thread-safe because other threads call it too. All other methods may take long and are called from one task thread at
 * a time. They throw {@link PostgresException} soon after their timeout, or {@link InterruptedException} after an
 * interrupt, and leave no child process behind. All methods are idempotent.
 */
public interface Postgres {

    enum StopMode {
        FAST,
        IMMEDIATE
    }

    /** Collects PostgreSQL's state within about {@code timeout}. Errors are part of the result, never thrown. */
    PostgresView observe(Duration timeout);

    /**
     * Bootstraps an empty data directory, or resumes an unfinished one: creates the superuser and the replication and
     * rewind users, and runs the configured bootstrap steps. Meanwhile only the local superuser can connect.
     */
    void initialize(PostgresSettings settings, Duration timeout) throws PostgresException, InterruptedException;

    default boolean initializesByCommand() {
        return false;
    }

    /** Starts PostgreSQL as a primary, without standby.signal or an upstream. Returns when it accepts connections. */
    void startPrimary(PostgresSettings settings, Duration timeout) throws PostgresException, InterruptedException;

    /**
     * Starts PostgreSQL as a standby and returns when it accepts connections. The timeout applies only to that wait,
     * not to preparing the data directory, and the server continues to start after it.
     */
    void startReplica(PostgresSettings settings, Optional<Upstream> upstream, Duration timeout)
            throws PostgresException, InterruptedException;

    /** Starts a standby that follows no timeline later than {@code last} until it is restarted. */
    void startReplica(PostgresSettings settings, Optional<Upstream> upstream, Timeline last, Duration timeout)
            throws PostgresException, InterruptedException;

    /** Points a running standby to another upstream, or to none. Restarts it if its version requires that. */
    void follow(PostgresSettings settings, Optional<Upstream> upstream, Duration timeout)
            throws PostgresException, InterruptedException;

    /** Stops PostgreSQL and returns when all of its processes have exited. Succeeds if it is already stopped. */
    void stop(StopMode mode, Duration timeout) throws PostgresException, InterruptedException;

    /** Promotes a standby and waits until it has replayed all WAL and left recovery. Times out if replay stalls. */
    void promote(Timeline next, Duration stallTimeout) throws PostgresException, InterruptedException;

    /**
     * Whether the running server was signalled to promote, possibly by a previous agent process. A promotion cannot be
     * cancelled and may still be pending. Must be cheap, because every HA cycle calls it.
     */
    boolean isPromotionRequested();

    /** Returns the value last saved by {@link #recordCluster}, even before a restart. Called in every HA cycle. */
    Optional<String> recordedCluster();

    /**
     * Whether the record of {@link #recordCluster} was written on another machine and copied here along with the data
     * directory. Also true for a base backup that has not been started yet.
     */
    boolean isCopied();

    /** Records, outside the data directory, which cluster this node belongs to. */
    void recordCluster(String cluster) throws PostgresException;

    /** Returns the text last given to {@link #saveEvidence}. The text survives a restart of the agent. */
    Optional<String> savedEvidence();

    /** Saves the text outside the data directory. Returns at once, because the disk may hang; a failure is logged. */
    void saveEvidence(String text);

    /** Runs CHECKPOINT on a running primary. Does nothing if the server rejects the agent's connection. */
    void checkpoint(Duration timeout) throws PostgresException, InterruptedException;

    /** Clones into an empty or unfinished data directory. Without a source, only no_leader methods are tried. */
    void cloneFrom(PostgresSettings settings, Optional<Upstream> source, Duration timeout)
            throws PostgresException, InterruptedException;

    /** Fails unless the other server accepts replication connections and has this node's system identifier. */
    void requireReachable(PostgresSettings settings, Upstream other, Duration timeout)
            throws PostgresException, InterruptedException;

    /** Checks whether this node's WAL has diverged from the leader's. Read-only; PostgreSQL may be stopped. */
    Divergence compareWith(PostgresSettings settings, Upstream leader, Duration timeout)
            throws PostgresException, InterruptedException;

    /**
     * Whether the part of this node's WAL that the leader lacks contains any of the {@code kept} commits. Returns true
     * if that WAL cannot be read.
     */
    boolean hasCommitsBeyond(PostgresSettings settings, Upstream leader, KeptCommits kept, Duration timeout)
            throws PostgresException, InterruptedException;

    /** Runs pg_rewind on the stopped server's data directory, undoing its changes since it diverged from the leader. */
    void rewindFrom(PostgresSettings settings, Upstream leader, Duration timeout)
            throws PostgresException, InterruptedException;

    /**
     * Runs crash recovery of a former primary in single-user mode, but only if the server, started as a standby without
     * an upstream, would otherwise never accept connections. In a standby cluster, it does nothing if the source has a
     * later timeline, or if the data directory is a snapshot of another server.
     */
    void recoverCrashIfNeeded(PostgresSettings settings, Duration timeout)
            throws PostgresException, InterruptedException;

    /** Renames the stopped server's data directory to {@code <data_dir>.failed}, numbered if that name exists. */
    void setAside() throws PostgresException, InterruptedException;

    /** Deletes the stopped server's data directory. Called only if the configuration or an operator requests it. */
    void removeData() throws PostgresException, InterruptedException;

    /**
     * Deletes a data directory that has diverged from the leader. Fails instead if its WAL ends with the checkpoint of
     * the agent's own crash recovery, because that checkpoint may be the only cause of the divergence.
     */
    default void removeDivergedData(Duration timeout) throws PostgresException, InterruptedException {
        removeData();
    }

    /** Marks the data directory as unfinished but keeps its files, for a clone method with keep_data. */
    default void keepDataForClone() throws PostgresException, InterruptedException {
        removeData();
    }

    /** Writes the settings to the configuration files and reloads PostgreSQL if it is running. */
    void applyConfiguration(PostgresSettings settings, Duration timeout) throws PostgresException, InterruptedException;

    /**
     * Waits until every server process uses these synchronous_standby_names, which is later than {@code SHOW} suggests.
     * If the old value was empty, that includes the checkpointer, which sets the flag that makes commits wait.
     */
    void awaitStandbyNames(StandbyNames names, boolean wereEmpty, Duration timeout)
            throws PostgresException, InterruptedException;

    /** Lets the primary accept new sessions. With synchronous_mode_strict, a new primary refuses them at first. */
    void admitClients(Duration timeout) throws PostgresException, InterruptedException;

    /** Terminates these processes if they still are WAL senders. */
    void terminateSenders(List<Integer> pids, Duration timeout) throws PostgresException, InterruptedException;

    /** Removes the marker file with which {@link #cloneFrom} flags a standby that has not caught up yet. */
    void markCaughtUp() throws PostgresException;

    /**
     * Drops replication slots, then creates and advances others. Failed changes wait for the next call. Logical slots
     * are created and advanced in the background, because that waits for open transactions or decodes WAL.
     */
    void syncSlots(SlotPlan plan, Duration timeout) throws PostgresException, InterruptedException;

    /**
     * Reads logical slots from the primary while this standby keeps running. Its next start as a standby loads them.
     * Fails only if none of the slots can be copied.
     */
    void fetchSlots(PostgresSettings settings, Upstream primary, List<String> names, Duration timeout)
            throws PostgresException, InterruptedException;

    record ServerStatus(boolean primary, Timeline timeline, Lsn position) {}

    /** Queries another server over a replication connection. Thread-safe. */
    ServerStatus statusOf(Upstream other, Duration timeout) throws PostgresException;

    /** Whether the local WAL, which ends at this position, ends with a primary's shutdown checkpoint. Thread-safe. */
    boolean endsWithShutdownCheckpoint(Timeline timeline, Lsn end, Duration timeout)
            throws PostgresException, InterruptedException;

    /** Sets the listener that is called promptly, on any thread, when any postmaster of this directory exits. */
    void onExit(Runnable listener);

    /**
     * Sets the listener that is called several times a second, on any thread, while clients wait for a synchronous
     * standby and no commit is acknowledged. The first call comes within a second.
     */
    void onStall(Runnable listener);
}
