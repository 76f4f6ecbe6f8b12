package org.pgregent.core.port;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.SlotPlan;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.model.TaskView.Divergence;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Upstream;

/**
 * This node's PostgreSQL.
 *
 * <p>{@link #observe} and {@link #syncSlots} are short and called from the agent's thread ({@code observe} from others too, so it
 * is safe for use by many threads). All other calls may take long and are made from
 * one task thread at a time. They end soon after their timeout with a {@link PostgresException}, or after an interrupt with
 * {@link InterruptedException}, leaving no child program of theirs behind. All are idempotent: doing again what is done
 * already succeeds.
 */
public interface Postgres {

    /** How to stop. */
    enum StopMode {
        /** Clients are cut, a checkpoint is written. */
        FAST,
        /** At once, as if it had crashed. */
        IMMEDIATE
    }

    /** Looks at all of it, within about {@code timeout}. Never throws on account of PostgreSQL: what fails is in the view. */
    PostgresView observe(Duration timeout);

    /**
     * Makes a new data folder with the superuser, the replication and the rewind user, and with all that the configuration wants
     * done to a new cluster, ready to be started. Meanwhile only the superuser on this machine can connect. Only into
     * an empty or unfinished folder. If an earlier try got as far as the data, this one goes on from there.
     *
     * @throws PostgresException also if the folder is neither
     */
    void initialize(PostgresSettings settings, Duration timeout) throws PostgresException, InterruptedException;

    /** Whether {@link #initialize} runs a command of the user's instead of initdb. */
    default boolean initializesByCommand() {
        return false;
    }

    /** Starts as primary: no standby signal, no upstream. Returns when it lets clients in. */
    void startPrimary(PostgresSettings settings, Duration timeout) throws PostgresException, InterruptedException;

    /**
     * Starts as standby of the upstream, or without one. Returns when it lets clients in.
     *
     * @param timeout for that; what has to be done to the folder first has its own time, and after a timeout the server goes on
     *     starting
     */
    void startReplica(PostgresSettings settings, Optional<Upstream> upstream, Duration timeout)
            throws PostgresException, InterruptedException;

    /** Points a running standby to another upstream, or to none; restarts it where its version needs that. */
    void follow(PostgresSettings settings, Optional<Upstream> upstream, Duration timeout)
            throws PostgresException, InterruptedException;

    /** Stops, and returns when no process of it lives. Stopping a stopped one succeeds. */
    void stop(StopMode mode, Duration timeout) throws PostgresException, InterruptedException;

    /**
     * Promotes a running standby; returns when it is out of recovery. It replays all it has before, and as long as that moves on it is
     * waited for.
     *
     * @param standstill ends the wait: for so long nothing moved on
     */
    void promote(Timeline next, Duration standstill) throws PostgresException, InterruptedException;

    /**
     * The server that runs now was asked to promote, be it by a former process of this agent: that cannot be taken back, and may
     * not have happened yet. Cheap; asked in every pass.
     */
    boolean wasAskedToPromote();

    /** What {@link #noteCluster} was last given, by this process or a former one. Cheap; asked in every pass. */
    Optional<String> notedCluster();

    /**
     * Whether that was noted on another machine, from which the data folder and what lies beside it were copied. Also true for a base
     * backup that has not been started yet.
     */
    boolean isCopied();

    /** Notes outside of the data folder which cluster this node belongs to. */
    void noteCluster(String cluster) throws PostgresException;

    /** Writes a checkpoint on a running primary. If the agent cannot log in, this returns without one. */
    void checkpoint(Duration timeout) throws PostgresException, InterruptedException;

    /**
     * Copies the cluster's data into an empty or unfinished folder, ready to be started as a standby, in one of the ways that the
     * settings name.
     *
     * @param source the member to copy from; without one only methods are tried that need no member
     */
    void cloneFrom(PostgresSettings settings, Optional<Upstream> source, Duration timeout)
            throws PostgresException, InterruptedException;

    /** @throws PostgresException unless that PostgreSQL is there, lets a standby in, and has the cluster whose data lies here, if any */
    void requireAnswerOf(PostgresSettings settings, Upstream other, Duration timeout)
            throws PostgresException, InterruptedException;

    /**
     * Whether the WAL of this node (a standby, or stopped in any way) left the path of the leader's timeline. Asks the
     * leader over a replication connection, and changes nothing.
     */
    Divergence compareWith(PostgresSettings settings, Upstream leader, Duration timeout)
            throws PostgresException, InterruptedException;

    /** Takes the stopped data folder back to where the leader's history and its own parted. */
    void rewindFrom(PostgresSettings settings, Upstream leader, Duration timeout)
            throws PostgresException, InterruptedException;

    /**
     * Recovers a crashed primary in single-user mode if it could not accept connections as a standby without an upstream. Otherwise
     * the data directory is left unchanged.
     */
    void recoverCrashIfNeeded(PostgresSettings settings, Duration timeout) throws PostgresException, InterruptedException;

    /** Renames the stopped data folder to {@code <data_dir>.failed}, with a number if that is taken. */
    void setAside() throws PostgresException, InterruptedException;

    /** Deletes the stopped data folder. Only ever called because the configuration or a person asked for it. */
    void removeData() throws PostgresException, InterruptedException;

    /** The same after a divergence. It fails if the checkpoint of {@link #recoverCrashIfNeeded} may be the only cause. */
    default void removeDivergedData(Duration timeout) throws PostgresException, InterruptedException {
        removeData();
    }

    /** The same for a program that makes the next copy out of what is there: until that is done, the folder is unfinished. */
    default void leaveDataToCopy() throws PostgresException, InterruptedException {
        removeData();
    }

    /**
     * Brings the configuration files in line and, when running, reloads. The fingerprint of the settings is in the view
     * afterwards.
     */
    void applyConfiguration(PostgresSettings settings, Duration timeout) throws PostgresException, InterruptedException;

    /**
     * Returns when no process acknowledges commits by other names than these. That is later than {@code SHOW} says.
     *
     * @param wereEmpty then the checkpointer has to read them, too, because it tells the sessions that they must wait
     */
    void awaitStandbyNames(StandbyNames names, boolean wereEmpty, Duration timeout)
            throws PostgresException, InterruptedException;

    /** Ends the refusal of new sessions with which a primary begins in strict mode. */
    void admitClients(Duration timeout) throws PostgresException, InterruptedException;

    /** Terminates these processes if they still are WAL senders. */
    void endSenders(List<Integer> pids, Duration timeout) throws PostgresException, InterruptedException;

    /** Removes the mark that {@link #cloneFrom} leaves on the disk; see {@link org.pgregent.core.model.SyncState#freshCopy}. */
    void noteCaughtUp() throws PostgresException;

    /** Drops slots, then creates and advances physical ones. What cannot be done now is left for the next time. */
    void syncSlots(SlotPlan plan, Duration timeout) throws PostgresException, InterruptedException;

    /**
     * Calls the hint, on any thread and within tens of milliseconds, when a postmaster of this data folder has ended, however
     * it was started. One hint at a time; a new one replaces the old.
     */
    void onExit(Runnable hint);

    /**
     * Calls the hint, on any thread and several times a second, while clients wait for a synchronous standby and no commit is
     * acknowledged. The first call comes within a second. A new hint replaces the old one.
     */
    void onStall(Runnable hint);
}
