package org.pgregent.core.sim;

import java.util.Optional;
import java.util.SplittableRandom;
import java.util.TreeMap;
import org.pgregent.core.model.Generation;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.model.Role;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.sim.Branch.Point;

/**
 * A simulated data directory and its postmaster. PostgreSQL keeps running when the agent exits, and every command takes
 * simulated time.
 */
final class PgServer {

    enum State {
        STOPPED,
        STARTING,
        RUNNING,
        /** A shutdown is in progress. Clients are disconnected, unless {@link #servesWhileStopping} is set. */
        STOPPING
    }

    static final long RECORD_BYTES = 64;
    private static final long MILLI = 1_000_000L;

    private final SimCluster cluster;
    private final SimNode node;
    private final Scheduler scheduler;

    final PgSync sync;
    DataDir dataDir = DataDir.EMPTY;

    /** The cluster identity that the agent saved in its state directory. It survives the loss of the data directory. */
    Optional<String> recordedCluster = Optional.empty();

    Optional<String> evidence = Optional.empty();

    Optional<String> systemId = Optional.empty();
    Optional<Generation> generation = Optional.empty();
    Point wal;
    long timelineSeen;
    boolean standbySignal;
    String control = "";
    State state = State.STOPPED;
    Optional<Role> role = Optional.empty();
    Optional<Upstream> upstream = Optional.empty();
    boolean streaming;
    boolean servesWhileStopping;

    /** Enables a deliberate bug: PostgreSQL is reported as stopped as soon as the shutdown was requested. */
    boolean reportedStoppedTooEarly;

    boolean promoting;
    long postmaster;
    /** The value of {@link #postmaster} when the guard last sent SIGKILL. That postmaster accepts no more writes. */
    long killedPostmaster = -1;

    long startedAt;
    long openedAt;
    long diskFullUntil;
    long slowUntil;
    boolean archiverIsIdle;
    long slowPromoteUntil;

    long unreadableUntil;

    /** The time until which PostgreSQL does not answer the agent's queries. */
    long unresponsiveUntil;

    /** The minimum duration of the next crash recovery. An interrupted recovery starts from the beginning. */
    long recoveryNanos;

    /**
     * Whether this standby has replayed its WAL and streams, but accepts no connections because it lacks a snapshot of
     * the running transactions. See {@link Fault#SUBTRANSACTIONS}.
     */
    private boolean awaitsSnapshot;

    /** Whether this server is a crashed primary that was started as a standby without an upstream. */
    boolean startedAloneAfterCrash;

    /** The time until which the agent's authentication fails. */
    long rejectsUntil;

    /** Whether the agent can still open a replication connection while its normal connections are rejected. */
    boolean admitsReplication;

    /** The time until which every checkpoint fails, as it does after the loss of a tablespace. */
    long checkpointsFailUntil;

    /** The minimum time that a promotion spends replaying WAL. */
    long backlogNanos;

    /**
     * Whether WAL replay is stalled during the promotion. This happens at random, or always if {@link #hangs} is set.
     */
    boolean replayStalled;

    boolean hangs;

    /** Whether the PostgreSQL processes hang in disk I/O. They then answer no queries and survive SIGKILL. */
    boolean hasDeadDisk;

    /** Whether a server with a dead disk still answers queries, because only its writes hang. */
    boolean readsWork;

    /** The position up to which this standby has received WAL that it cannot replay, or zero. */
    long damagedUpTo;

    /** Enables a deliberate bug: WAL that cannot be replayed counts as received. */
    boolean reportsDamagedWal;

    private boolean killedOnDeadDisk;

    /** How long it takes to write PostgreSQL's configuration files. */
    long writesFilesNanos;

    /**
     * Whether {@code max_connections} was raised on the primary and this standby has not replayed that WAL record yet.
     * If it is promoted, it exits when it reaches the record.
     */
    boolean hasTooFewConnections;

    boolean replayPaused;

    /** The {@code restart_lsn} of each slot, by name. */
    final TreeMap<String, Long> slots = new TreeMap<>();

    /** The confirmed position of the logical slot, or zero without one. It also serves as the slot's catalog_xmin. */
    long logicalSlot;

    /** The position of a logical slot that was read from the primary and is loaded at the next start, or zero. */
    long stagedSlot;

    /** Enables a deliberate bug: the logical slot is created on a standby instead of being copied. */
    boolean slotBeginsAtOwnPosition;

    /** The value of hot_standby_feedback. */
    boolean feedback;

    final TreeMap<String, Long> connected = new TreeMap<>();
    Runnable exitListener = () -> {};
    private long checkpointTimeline;
    private boolean cleanShutdown;
    private long epoch;

    PgServer(SimNode node) {
        this.node = node;
        this.sync = new PgSync(node);
        this.cluster = node.cluster();
        this.scheduler = cluster.scheduler();
    }

    boolean isAlive() {
        return state != State.STOPPED;
    }

    boolean diskFull() {
        return diskFullUntil > scheduler.now();
    }

    boolean isUnreadable() {
        return unreadableUntil > scheduler.now();
    }

    /**
     * Simulates, at random, that {@code max_connections} was raised on the primary above this standby's value. In half
     * of those cases the standby reaches that WAL record within 20 s and pauses replay until PostgreSQL is restarted.
     * Otherwise it reaches the record only during a promotion.
     */
    void getsTooFewConnections(SplittableRandom random) {
        hasTooFewConnections = random.nextBoolean();
        boolean isReplayed = random.nextBoolean();
        scheduler.after(1 + random.nextLong(20_000 * MILLI), () -> {
            replayPaused = isReplayed && hasTooFewConnections && isReplica();
        });
    }

    boolean isUnresponsive() {
        return (hasDeadDisk && !readsWork) || unresponsiveUntil > scheduler.now() || rejectsUntil > scheduler.now();
    }

    boolean rejectsAgent() {
        return state == State.RUNNING
                && !hasDeadDisk
                && unresponsiveUntil <= scheduler.now()
                && rejectsUntil > scheduler.now();
    }

    /** Returns whether the agent can query the role, timeline and WAL position. */
    boolean reportsPosition() {
        return state == State.RUNNING && (!isUnresponsive() || (rejectsAgent() && admitsReplication));
    }

    /** Records that a standby has confirmed all WAL up to {@code lsn}. */
    void confirmed(String standby, long lsn) {
        connected.put(standby, lsn);
        slots.replace(standby, lsn);
    }

    boolean acceptsWrites() {
        return role.equals(Optional.of(Role.PRIMARY))
                && (state == State.RUNNING || (state == State.STOPPING && servesWhileStopping))
                && !hasDeadDisk
                && killedPostmaster != postmaster
                && !node.isFrozen();
    }

    /**
     * Returns whether this is a primary in a fast shutdown, which keeps sending WAL until all connected standbys have
     * received it.
     */
    boolean sendsRemainingWal() {
        return state == State.STOPPING && cleanShutdown && role.equals(Optional.of(Role.PRIMARY));
    }

    boolean isReplica() {
        return state == State.RUNNING && role.equals(Optional.of(Role.REPLICA));
    }

    boolean awaitsSnapshot() {
        return awaitsSnapshot && state == State.STARTING;
    }

    boolean takesWal() {
        return isReplica() || awaitsSnapshot();
    }

    /** Runs a transaction with more than 64 subtransactions on this primary for the given time. */
    void overflowsFor(long nanos) {
        Branch branch = wal.branch();
        cluster.replication().setOverflowed(wal, true);
        scheduler.after(nanos, () -> {
            if (state == State.RUNNING && !standbySignal && wal.branch().equals(branch)) {
                cluster.replication().setOverflowed(wal, false);
            }
        });
    }

    /** Returns whether PostgreSQL is a primary or will become one without a further command. */
    boolean isPrimaryOrBecoming() {
        return isAlive() && (promoting || !standbySignal);
    }

    /**
     * Returns whether pg_control shows the current timeline. After a promotion, pg_control shows the old timeline until
     * the next checkpoint.
     */
    boolean isCheckpointed() {
        return checkpointTimeline == wal.branch().timeline();
    }

    void checkpointed() {
        checkpointTimeline = wal.branch().timeline();
    }

    long checkpointTimeline() {
        return checkpointTimeline;
    }

    private void clearSlots() {
        slots.clear();
        logicalSlot = 0;
        stagedSlot = 0;
    }

    void initialized(String newSystemId) {
        dataDir = DataDir.PRESENT;
        systemId = Optional.of(newSystemId);
        wal = new Point(cluster.newBranch(1, null, 0), 0x1000000L);
        timelineSeen = 1;
        checkpointed();
        control = "shut down";
        standbySignal = false;
        clearSlots();
    }

    /** Makes the data directory a copy of the source's, ready to be started as a standby. */
    void copied(PgServer source, String controlState) {
        dataDir = DataDir.PRESENT;
        systemId = source.systemId;
        generation = source.generation;
        wal = source.wal;
        timelineSeen = source.timelineSeen;
        checkpointed();
        control = controlState;
        standbySignal = true;
        clearSlots();
    }

    /** Returns an action that puts the data directory back into its present state. The server must be stopped then. */
    Runnable image() {
        Point end = wal;
        long seen = timelineSeen;
        long checkpoint = checkpointTimeline;
        boolean signal = standbySignal;
        boolean clone = sync.newClone;
        String state = control;
        Optional<Upstream> from = upstream;
        StandbyNames names = sync.inFile;
        return () -> {
            dataDir = DataDir.PRESENT;
            systemId = cluster.ledger().clusterId();
            wal = end;
            timelineSeen = seen;
            checkpointTimeline = checkpoint;
            standbySignal = signal;
            sync.newClone = clone;
            control = state;
            upstream = from;
            sync.inFile = names;
            clearSlots();
        };
    }

    void installed(Generation data, Point start) {
        dataDir = DataDir.PRESENT;
        generation = Optional.of(data);
        systemId = Optional.of(data.system().value());
        wal = start;
        timelineSeen = start.branch().timeline();
        checkpointed();
        control = "shut down";
        standbySignal = true;
        upstream = Optional.empty();
        sync.newClone = false;
        sync.inFile = StandbyNames.NONE;
    }

    void emptied() {
        generation = Optional.empty();
        dataDir = DataDir.EMPTY;
        systemId = Optional.empty();
        wal = null;
        control = "";
        standbySignal = false;
        recoveryNanos = 0;
        clearSlots();
    }

    /** Simulates {@code pg_ctl start}. Returns false if the postmaster exits immediately. */
    boolean start(boolean asPrimary, Optional<Upstream> from) {
        startedAloneAfterCrash = !standbySignal
                && !control.startsWith("shut down")
                && from.isEmpty()
                && !node.tags().noStream();
        standbySignal = !asPrimary;
        upstream = asPrimary ? Optional.empty() : from;
        if (diskFull()) {
            return false;
        }
        if (!asPrimary && logicalSlot == 0 && stagedSlot != 0) {
            logicalSlot = slotBeginsAtOwnPosition ? wal.lsn() : stagedSlot;
        }
        stagedSlot = 0;
        boolean crashed = !control.startsWith("shut down");
        if (asPrimary && crashed) {
            control = "in crash recovery";
        }
        state = State.STARTING;
        awaitsSnapshot = false;
        role = Optional.empty();
        promoting = false;
        servesWhileStopping = false;
        hasTooFewConnections &= !replayPaused;
        replayPaused = false;
        postmaster++;
        startedAt = scheduler.now();
        long took = 200 * MILLI + cluster.random().nextLong((crashed ? 4000 : 1200) * MILLI);
        recoveryNanos = crashed ? recoveryNanos : 0;
        later(took, () -> recover(asPrimary));
        cluster.trace().add(node.name(), "postgres: starting as " + (asPrimary ? "primary" : "standby") + " at " + wal);
        node.guard().sawPostmaster();
        return true;
    }

    private void recover(boolean asPrimary) {
        if (scheduler.now() - startedAt < recoveryNanos) {
            later(1000 * MILLI, () -> recover(asPrimary));
        } else {
            endRecovery();
            started(asPrimary);
        }
    }

    private void endRecovery() {
        if (recoveryNanos > 0) {
            recoveryNanos = 0;
            cluster.liveness().disturbed();
        }
    }

    void openIfPossible() {
        if (awaitsSnapshot() && !node.isFrozen() && !cluster.replication().isOverflowed(wal)) {
            state = State.RUNNING;
            role = Optional.of(Role.REPLICA);
        }
    }

    private void started(boolean asPrimary) {
        openedAt = scheduler.now();
        if (asPrimary) {
            state = State.RUNNING;
            wal = new Point(
                    cluster.newBranch(wal.branch().timeline(), wal.branch(), wal.lsn()), wal.lsn() + RECORD_BYTES);
            checkpointed();
            becamePrimary("started");
        } else {
            control = "in archive recovery";
            awaitsSnapshot = true;
            openIfPossible();
        }
    }

    private void becamePrimary(String how) {
        role = Optional.of(Role.PRIMARY);
        standbySignal = false;
        control = "in production";
        streaming = false;
        cluster.trace().add(node.name(), "postgres: " + how + ", accepts writes at " + wal);
        cluster.ledger().becamePrimary(node, how);
    }

    long nextTimeline() {
        return Math.max(timelineSeen, wal.branch().timeline()) + 1;
    }

    /**
     * Simulates {@code pg_promote()}. Once requested, the promotion completes unless the postmaster exits first.
     *
     * @param next the number of the new timeline; a higher one is used if this server already knows that number
     */
    void promote(long next) {
        if (promoting) {
            return;
        }
        promoting = true;
        // Simulate a slow promotion: a standby that is far behind first replays all WAL, which may take minutes and
        // cannot be interrupted. A third of the slow promotions make no replay progress at all.
        boolean slowly = slowPromoteUntil > scheduler.now();
        replayStalled = hangs || (slowly && cluster.random().nextInt(3) == 0);
        long slow = Math.max(backlogNanos, slowly ? cluster.random().nextLong(120_000 * MILLI) : 0);
        cluster.trace().add(node.name(), "postgres: promotion requested at " + wal);
        cluster.ledger().promotionRequested(node, Math.max(next, nextTimeline()));
        cluster.faults().callFaults().promotionBegins(node, slow);
        if (slow > 0) {
            cluster.liveness().suspendUntil(scheduler.now() + slow);
        }
        later(100 * MILLI + cluster.random().nextLong(1500 * MILLI) + slow, () -> {
            promoting = false;
            if (diskFull()) {
                kill("PANIC: no space left on device");
                return;
            }
            if (hasTooFewConnections) {
                hasTooFewConnections = false;
                kill("FATAL: recovery aborted because of insufficient parameter settings");
                return;
            }
            timelineSeen = Math.max(next, nextTimeline());
            cluster.ledger().timelineBegins(node, timelineSeen);
            wal = new Point(cluster.newBranch(timelineSeen, wal.branch(), wal.lsn()), wal.lsn() + RECORD_BYTES);
            becamePrimary("promoted");
            long now = postmaster;
            scheduler.after(cluster.random().nextLong(20_000 * MILLI), () -> {
                if (postmaster == now && role.equals(Optional.of(Role.PRIMARY))) {
                    checkpointed();
                }
            });
        });
    }

    /** Simulates {@code pg_ctl stop} in fast or immediate mode. */
    void stop(boolean fast) {
        boolean slow = slowUntil > scheduler.now() && node.guard().isAlive();
        boolean wasRunning = state == State.RUNNING;
        if (hasDeadDisk) {
            killedOnDeadDisk |= !fast;
            return;
        }
        if (state == State.STOPPING && fast) {
            return;
        }
        cleanShutdown = fast && wasRunning;
        servesWhileStopping = slow && role.isPresent() && !control.equals("shut down");
        state = State.STOPPING;
        epoch++;
        promoting = false;
        long took = slow
                ? cluster.random().nextLong(40_000 * MILLI)
                : fast
                        ? 30 * MILLI + cluster.random().nextLong(700 * MILLI)
                        : 10 * MILLI + cluster.random().nextLong(150 * MILLI);
        cluster.trace()
                .add(node.name(), "postgres: stopping" + (fast ? "" : " in immediate mode") + (slow ? ", slowly" : ""));
        if (slow) {
            cluster.liveness().suspendUntil(scheduler.now() + took);
        }
        boolean archives = fast
                && wasRunning
                && role.equals(Optional.of(Role.PRIMARY))
                && cluster.random().nextInt(4) == 0
                && !archiverIsIdle;
        boolean clean = fast && wasRunning && checkpointsFailUntil <= scheduler.now();
        later(took, archives && clean ? this::archive : () -> exited(clean, "stopped"));
    }

    /**
     * Simulates the last phase of a shutdown: the shutdown checkpoint is written and sent and pg_control shows "shut
     * down", but the postmaster still waits for the archiver.
     */
    private void archive() {
        servesWhileStopping = false;
        writeShutdownCheckpoint();
        cluster.trace().add(node.name(), "postgres: shut down at " + wal + ", but still archiving");
        long archiving = cluster.random().nextLong(10_000 * MILLI);
        cluster.liveness().suspendUntil(scheduler.now() + archiving);
        later(archiving, () -> exited(false, "archiving finished"));
    }

    /** Terminates PostgreSQL immediately, as SIGKILL, a crash or a power failure does. */
    void kill(String reason) {
        killedOnDeadDisk = hasDeadDisk;
        readsWork = false;
        if (isAlive() && !hasDeadDisk) {
            exited(false, reason);
        }
    }

    /** Makes the disk respond again. Processes that were killed while it hung exit immediately. */
    void diskIsBack() {
        hasDeadDisk = false;
        readsWork = false;
        if (killedOnDeadDisk) {
            kill("killed while its disk was hung");
        }
    }

    private void exited(boolean clean, String reason) {
        if (clean) {
            writeShutdownCheckpoint();
        }
        cluster.trace().add(node.name(), "postgres: exited (" + reason + ") at " + wal);
        state = State.STOPPED;
        role = Optional.empty();
        streaming = false;
        servesWhileStopping = false;
        promoting = false;
        connected.clear();
        epoch++;
        node.postmasterExited(exitListener);
    }

    /**
     * Completes a clean shutdown and updates pg_control. A primary first writes its shutdown checkpoint and sends all
     * WAL to the connected standbys.
     */
    private void writeShutdownCheckpoint() {
        if (role.equals(Optional.of(Role.PRIMARY))) {
            cluster.replication().setOverflowed(wal, false);
            wal = new Point(wal.branch(), wal.lsn() + RECORD_BYTES);
            cluster.replication().flushFrom(node);
            checkpointed();
            control = "shut down";
        } else {
            control = "shut down in recovery";
        }
    }

    /**
     * Simulates crash recovery in single-user mode, which appends one WAL record and leaves the data directory cleanly
     * shut down.
     */
    void recovered() {
        endRecovery();
        wal = new Point(cluster.newBranch(wal.branch().timeline(), wal.branch(), wal.lsn()), wal.lsn() + RECORD_BYTES);
        checkpointed();
        control = "shut down";
    }

    /** Simulates a client's commit. Returns whether it was written to the WAL. */
    boolean commit() {
        if (!acceptsWrites() || sync.clientsHeld) {
            return false;
        }
        if (diskFull()) {
            kill("PANIC: no space left on device");
            return false;
        }
        wal = new Point(wal.branch(), wal.lsn() + cluster.setup().commitBytes());
        return true;
    }

    private void later(long nanos, Runnable change) {
        long then = ++epoch;
        scheduler.after(nanos, () -> {
            if (epoch == then) {
                node.whenThawed(() -> {
                    if (epoch == then) {
                        change.run();
                    }
                });
            }
        });
    }
}
