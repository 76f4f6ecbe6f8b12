package org.pgregent.core.sim;

import java.util.Optional;
import java.util.SplittableRandom;
import java.util.TreeMap;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.model.Role;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.sim.Branch.Point;

/**
 * A data folder and its postmaster. They run independently of the agent: PostgreSQL goes on if the agent is gone, and every
 * command takes time.
 */
final class PgServer {

    enum State {
        STOPPED,
        STARTING,
        RUNNING,
        /** Told to stop; clients are cut, unless {@link #stubborn}. */
        STOPPING
    }

    static final long RECORD_BYTES = 64;
    private static final long MILLI = 1_000_000L;

    private final SimCluster cluster;
    private final SimNode node;
    private final Scheduler scheduler;

    final PgSync sync;
    DataDir folder = DataDir.EMPTY;

    /** The agent's note in its state folder; it survives the loss of the data folder. */
    Optional<String> noted = Optional.empty();

    Optional<String> systemId = Optional.empty();
    Point wal;
    long timelineSeen;
    boolean standbySignal;
    String control = "";
    State state = State.STOPPED;
    Optional<Role> role = Optional.empty();
    Optional<Upstream> upstream = Optional.empty();
    boolean streaming;
    boolean stubborn;

    /** Mutant: PostgreSQL looks stopped as soon as it was told to stop. */
    boolean looksStoppedTooEarly;

    boolean promoting;
    long postmaster;
    /** The postmaster that has received SIGKILL last. */
    long killedPostmaster = -1;

    long startedAt;
    long openedAt;
    long diskFullUntil;
    long slowUntil;
    boolean archiverIsIdle;
    long slowPromoteUntil;

    long unreadableUntil;

    /** Until then PostgreSQL does not answer the agent's queries. */
    long silentUntil;

    /** How long the next crash recovery takes, at least. One that is interrupted begins again. */
    long recoveryNanos;

    /** This standby has replayed its WAL and streams, but accepts no connections: see {@link Fault#SUBTRANSACTIONS}. */
    private boolean awaitsSnapshot;

    /** A crashed primary was started as a standby without an upstream. */
    boolean startedAloneAfterCrash;

    /** Until then PostgreSQL rejects the agent's login. */
    long rejectsUntil;

    /** Whether the agent can open a replication connection meanwhile. */
    boolean admitsReplication;

    /** Until then every checkpoint fails, as after the loss of a tablespace. */
    long checkpointsFailUntil;

    /** How long a promotion has to replay WAL, at least. */
    long backlogNanos;

    /** Replay makes no progress: in some promotions by chance, in all if {@link #hangs}. */
    boolean standsStill;

    boolean hangs;

    /** The PostgreSQL processes wait for the disk for ever: they answer nothing and survive SIGKILL. */
    boolean hasDeadDisk;

    private boolean killedOnDeadDisk;

    /** How long it takes to write PostgreSQL's configuration files. */
    long writesFilesNanos;

    /**
     * {@code max_connections} was raised on the primary, and this standby has not replayed that record yet. If it is promoted, it
     * ends when it comes to the record.
     */
    boolean hasTooFewConnections;

    boolean replayPaused;

    /** The {@code restart_lsn} of each slot, by name. */
    final TreeMap<String, Long> slots = new TreeMap<>();

    final TreeMap<String, Long> connected = new TreeMap<>();
    Runnable exitHint = () -> {};
    private long checkpointTimeline;
    private boolean inOrder;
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
     * In half of the cases the standby replays the record before any promotion. Replay then pauses until PostgreSQL is restarted.
     */
    void getsTooFewConnections(SplittableRandom chance) {
        hasTooFewConnections = chance.nextBoolean();
        boolean isReplayed = chance.nextBoolean();
        scheduler.after(1 + chance.nextLong(20_000 * MILLI), () -> {
            replayPaused = isReplayed && hasTooFewConnections && isReplica();
        });
    }

    boolean isSilent() {
        return hasDeadDisk || silentUntil > scheduler.now() || rejectsUntil > scheduler.now();
    }

    boolean rejectsAgent() {
        return state == State.RUNNING
                && !hasDeadDisk
                && silentUntil <= scheduler.now()
                && rejectsUntil > scheduler.now();
    }

    /** The agent learns role, timeline and position. */
    boolean reportsPosition() {
        return state == State.RUNNING && (!isSilent() || rejectsAgent() && admitsReplication);
    }

    /** A standby has confirmed that it has all WAL up to {@code lsn}. */
    void confirmed(String standby, long lsn) {
        connected.put(standby, lsn);
        slots.replace(standby, lsn);
    }

    boolean acceptsWrites() {
        return role.equals(Optional.of(Role.PRIMARY))
                && (state == State.RUNNING || (state == State.STOPPING && stubborn))
                && !hasDeadDisk
                && killedPostmaster != postmaster
                && !node.isFrozen();
    }

    /** In a fast shutdown, a primary goes on sending WAL until all connected standbys have received everything. */
    boolean sendsToTheEnd() {
        return state == State.STOPPING && inOrder && role.equals(Optional.of(Role.PRIMARY));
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

    /** This primary runs a transaction with many subtransactions. */
    void overflowsFor(long nanos) {
        Branch branch = wal.branch();
        cluster.replication().setOverflowed(wal, true);
        scheduler.after(nanos, () -> {
            if (state == State.RUNNING && !standbySignal && wal.branch().equals(branch)) {
                cluster.replication().setOverflowed(wal, false);
            }
        });
    }

    /** PostgreSQL is primary, or will be without any further command. */
    boolean isPrimaryOrBecoming() {
        return isAlive() && (promoting || !standbySignal);
    }

    /** Whether pg_control shows the present timeline. After a promotion it does so only from the next checkpoint on. */
    boolean isCheckpointed() {
        return checkpointTimeline == wal.branch().timeline();
    }

    void checkpointed() {
        checkpointTimeline = wal.branch().timeline();
    }

    long checkpointTimeline() {
        return checkpointTimeline;
    }

    void initialized(String newSystemId) {
        folder = DataDir.PRESENT;
        systemId = Optional.of(newSystemId);
        wal = new Point(cluster.newBranch(1, null, 0), 0x1000000L);
        timelineSeen = 1;
        checkpointed();
        control = "shut down";
        standbySignal = false;
        slots.clear();
    }

    /** Makes the folder a copy of the source's, to be started as its standby. */
    void copied(PgServer source, String controlState) {
        folder = DataDir.PRESENT;
        systemId = source.systemId;
        wal = source.wal;
        timelineSeen = source.timelineSeen;
        checkpointed();
        control = controlState;
        standbySignal = true;
        slots.clear();
    }

    void emptied() {
        folder = DataDir.EMPTY;
        systemId = Optional.empty();
        wal = null;
        control = "";
        standbySignal = false;
        recoveryNanos = 0;
        slots.clear();
    }

    /** pg_ctl start; false if the postmaster ends at once. */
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
        boolean crashed = !control.startsWith("shut down");
        if (asPrimary && crashed) {
            control = "in crash recovery";
        }
        state = State.STARTING;
        awaitsSnapshot = false;
        role = Optional.empty();
        promoting = false;
        stubborn = false;
        hasTooFewConnections &= !replayPaused;
        replayPaused = false;
        postmaster++;
        startedAt = scheduler.now();
        long took = 200 * MILLI + cluster.chance().nextLong((crashed ? 4000 : 1200) * MILLI);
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

    /** pg_promote: once asked, it happens unless the postmaster ends before. */
    /** @param next the new timeline's number, unless this server has already seen it */
    void promote(long next) {
        if (promoting) {
            return;
        }
        promoting = true;
        // A standby that is far behind replays all WAL first, which may take minutes and cannot be interrupted. In some
        // cases replay hangs.
        boolean slowly = slowPromoteUntil > scheduler.now();
        standsStill = hangs || slowly && cluster.chance().nextInt(3) == 0;
        long slow = Math.max(backlogNanos, slowly ? cluster.chance().nextLong(120_000 * MILLI) : 0);
        cluster.trace().add(node.name(), "postgres: promotion asked for at " + wal);
        cluster.ledger().promotionAsked(node, Math.max(next, nextTimeline()));
        cluster.faults().strikes().promotionBegins(node, slow);
        if (slow > 0) {
            cluster.liveness().troubledUntil(scheduler.now() + slow);
        }
        later(100 * MILLI + cluster.chance().nextLong(1500 * MILLI) + slow, () -> {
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
            scheduler.after(cluster.chance().nextLong(20_000 * MILLI), () -> {
                if (postmaster == now && role.equals(Optional.of(Role.PRIMARY))) {
                    checkpointed();
                }
            });
        });
    }

    /** pg_ctl stop, in one of its two modes. */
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
        inOrder = fast && wasRunning;
        stubborn = slow && role.isPresent() && !control.equals("shut down");
        state = State.STOPPING;
        epoch++;
        promoting = false;
        long took = slow
                ? cluster.chance().nextLong(40_000 * MILLI)
                : fast
                        ? 30 * MILLI + cluster.chance().nextLong(700 * MILLI)
                        : 10 * MILLI + cluster.chance().nextLong(150 * MILLI);
        cluster.trace()
                .add(
                        node.name(),
                        "postgres: stopping" + (fast ? "" : " at once") + (slow ? ", and does not hurry" : ""));
        if (slow) {
            cluster.liveness().troubledUntil(scheduler.now() + took);
        }
        boolean archives = fast
                && wasRunning
                && role.equals(Optional.of(Role.PRIMARY))
                && cluster.chance().nextInt(4) == 0
                && !archiverIsIdle;
        boolean clean = fast && wasRunning && checkpointsFailUntil <= scheduler.now();
        later(took, archives && clean ? this::archive : () -> ended(clean, "stopped"));
    }

    /**
     * The shutdown checkpoint is written and sent, pg_control says "shut down", but the postmaster still waits for the archiver.
     */
    private void archive() {
        stubborn = false;
        writeShutdownCheckpoint();
        cluster.trace().add(node.name(), "postgres: shut down at " + wal + ", but still archiving");
        long archiving = cluster.chance().nextLong(10_000 * MILLI);
        cluster.liveness().troubledUntil(scheduler.now() + archiving);
        later(archiving, () -> ended(false, "archived all"));
    }

    /** Ends PostgreSQL at once: SIGKILL, a crash, or the end of the machine. */
    void kill(String why) {
        killedOnDeadDisk = hasDeadDisk;
        if (isAlive() && !hasDeadDisk) {
            ended(false, why);
        }
    }

    /** Processes that were killed while the disk hung end before they do anything else. */
    void diskIsBack() {
        hasDeadDisk = false;
        if (killedOnDeadDisk) {
            kill("it was killed while its disk was dead");
        }
    }

    private void ended(boolean clean, String why) {
        if (clean) {
            writeShutdownCheckpoint();
        }
        cluster.trace().add(node.name(), "postgres: ended (" + why + ") at " + wal);
        state = State.STOPPED;
        role = Optional.empty();
        streaming = false;
        stubborn = false;
        promoting = false;
        connected.clear();
        epoch++;
        node.postmasterEnded(exitHint);
    }

    /** A primary's clean shutdown waits until the connected standbys have received all WAL, including the shutdown checkpoint. */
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

    /** Crash recovery in single-user mode leaves a clean folder that is one record longer. */
    void recovered() {
        endRecovery();
        wal = new Point(cluster.newBranch(wal.branch().timeline(), wal.branch(), wal.lsn()), wal.lsn() + RECORD_BYTES);
        checkpointed();
        control = "shut down";
    }

    /** A client's commit; true if it was written. */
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
