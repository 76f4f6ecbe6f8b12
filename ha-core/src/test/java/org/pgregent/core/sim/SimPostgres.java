package org.pgregent.core.sim;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import org.pgregent.core.model.KeptCommits;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.model.Role;
import org.pgregent.core.model.SlotPlan;
import org.pgregent.core.model.StandbyCluster;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.model.SyncState;
import org.pgregent.core.model.TaskView.Divergence;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.port.Postgres;
import org.pgregent.core.port.PostgresException;
import org.pgregent.core.sim.PgServer.State;

/**
 * Executes an agent's commands on the {@link PgServer} of its machine. Like pg_ctl, it sends a command and then polls
 * for the result.
 */
final class SimPostgres extends SimPort implements Postgres {

    private static final long POLL = 100_000_000L;
    private static final long MILLI = 1_000_000L;

    /** The query timeout, which is the same as in the real PostgreSQL adapter. */
    private static final long QUERY_TIMEOUT = 2000 * MILLI;

    private final PgServer pg;
    private Optional<String> configuration = Optional.empty();

    SimPostgres(SimNode node, SimProcess process) {
        super(node, process);
        this.pg = node.postgres();
    }

    @Override
    public PostgresView observe(Duration timeout) {
        SimThread thread = enter("observe", 4 * MILLI);
        // Like the real adapter, the simulated one queries only a server whose postmaster exists.
        if (pg.isAlive() && pg.isUnresponsive() && !pg.rejectsAgent()) {
            thread.sleep(Math.min(QUERY_TIMEOUT, timeout.toNanos()));
        }
        PostgresView view = PgViews.of(node, configuration);
        thread.sleep(random.nextLong(4 * MILLI));
        return view;
    }

    @Override
    public void initialize(PostgresSettings settings, Duration timeout) throws PostgresException, InterruptedException {
        SimThread thread = enter("initdb", 20 * MILLI);
        requireFillable("initdb");
        pg.dataDir = DataDir.UNFINISHED;
        boolean fails = cluster.faults().isOn() && random.nextInt(4) == 0;
        work(thread, "initdb", 800 * MILLI, 2500 * MILLI, timeout, () -> !fails);
        pg.initialized(cluster.newSystemId());
        cluster.trace().add(node.name(), "postgres: initdb created cluster " + pg.systemId.orElseThrow());
        leave(thread, "initdb");
    }

    @Override
    public void startPrimary(PostgresSettings settings, Duration timeout)
            throws PostgresException, InterruptedException {
        cluster.ledger().aboutToBecomeWritable(node);
        start("start primary", true, settings, Optional.empty(), timeout);
    }

    @Override
    public void startReplica(PostgresSettings settings, Optional<Upstream> upstream, Duration timeout)
            throws PostgresException, InterruptedException {
        start("start replica", false, settings, upstream, timeout);
    }

    @Override
    public void startReplica(PostgresSettings settings, Optional<Upstream> upstream, Timeline last, Duration timeout)
            throws PostgresException, InterruptedException {
        startReplica(settings, upstream, timeout);
    }

    private void start(
            String what, boolean primary, PostgresSettings settings, Optional<Upstream> upstream, Duration timeout)
            throws PostgresException, InterruptedException {
        SimThread thread = enter(what, 30 * MILLI);
        interruptible(thread);
        if (pg.dataDir != DataDir.PRESENT || pg.isUnreadable()) {
            throw new PostgresException("the data directory is missing or unreadable");
        }
        if (pg.state == State.STOPPING || (pg.isAlive() && primary == pg.standbySignal)) {
            throw new PostgresException("a postmaster is still shutting down or runs in another role");
        }
        if (!pg.isAlive()) {
            pg.sync.starts(settings, primary);
        }
        if (!pg.isAlive() && !pg.start(primary, upstream)) {
            throw new PostgresException("could not start: no space left on device");
        }
        configuration = Optional.of(settings.fingerprint());
        await(thread, what, timeout, () -> pg.state != State.STARTING);
        if (pg.state != State.RUNNING) {
            throw new PostgresException("the postmaster exited during startup");
        }
        leave(thread, what);
    }

    @Override
    public void follow(PostgresSettings settings, Optional<Upstream> upstream, Duration timeout)
            throws PostgresException, InterruptedException {
        SimThread thread = enter("follow", 30 * MILLI);
        interruptible(thread);
        if (!pg.standbySignal || pg.role.equals(Optional.of(Role.PRIMARY))) {
            throw new PostgresException("cannot change the upstream: the server is not a standby");
        }
        pg.upstream = upstream;
        pg.sync.write(settings, true);
        pg.sync.reload();
        configuration = Optional.of(settings.fingerprint());
        leave(thread, "follow");
    }

    @Override
    public void stop(StopMode mode, Duration timeout) throws PostgresException, InterruptedException {
        SimThread thread = enter("stop", 10 * MILLI);
        interruptible(thread);
        if (pg.isAlive()) {
            pg.stop(mode == StopMode.FAST);
            await(thread, "stop", timeout, () -> !pg.isAlive() || pg.reportedStoppedTooEarly);
        }
        leave(thread, "stop");
    }

    @Override
    public void promote(Timeline next, Duration standstill) throws PostgresException, InterruptedException {
        cluster.ledger().aboutToBecomeWritable(node);
        SimThread thread = enter("promote", 10 * MILLI);
        interruptible(thread);
        if (pg.state == State.RUNNING && pg.role.equals(Optional.of(Role.PRIMARY))) {
            return;
        }
        if (!pg.isReplica()) {
            throw new PostgresException("no running standby to promote");
        }
        pg.promote(next.number());
        long postmaster = pg.postmaster;
        Duration timeout = pg.replayStalled ? standstill : Duration.ofDays(1);
        await(thread, "promote", timeout, () -> !pg.promoting);
        if (pg.postmaster != postmaster || pg.state != State.RUNNING || !pg.role.equals(Optional.of(Role.PRIMARY))) {
            throw new PostgresException("the postmaster exited during the promotion");
        }
        leave(thread, "promote");
    }

    @Override
    public boolean isPromotionRequested() {
        return pg.promoting;
    }

    @Override
    public Optional<String> recordedCluster() {
        return pg.recordedCluster;
    }

    @Override
    public boolean isCopied() {
        return false;
    }

    @Override
    public void recordCluster(String cluster) throws PostgresException {
        if (pg.diskFull()) {
            throw new PostgresException("no space left on device");
        }
        pg.recordedCluster = Optional.of(cluster);
    }

    @Override
    public Optional<String> savedEvidence() {
        return pg.evidence;
    }

    @Override
    public void saveEvidence(String text) {
        if (!pg.diskFull() && !pg.hasDeadDisk) {
            pg.evidence = Optional.of(text);
        }
    }

    /** Every simulated WAL record counts as a commit, and the clients commit ten times a second. */
    @Override
    public boolean hasCommitsBeyond(PostgresSettings settings, Upstream leader, KeptCommits kept, Duration timeout)
            throws PostgresException, InterruptedException {
        SimThread thread = enter("look for commits", 30 * MILLI);
        SimNode other = cluster.node(leader.host());
        work(thread, "pg_waldump", 5 * MILLI, 100 * MILLI, timeout, () -> serves(other) && pg.wal != null);
        long fork = pg.wal.commonWith(other.postgres().wal);
        long commits = (pg.wal.lsn() - fork) / cluster.setup().commitBytes();
        return kept.span().filter(span -> commits * 100 > span.toMillis()).isPresent()
                || kept.floors().stream()
                        .map(floor -> Map.entry(
                                floor.timeline().number(),
                                pg.wal.backTo(
                                        Math.min(pg.wal.lsn(), floor.position().bytes()))))
                        .anyMatch(floor -> floor.getValue().lsn() > fork
                                && floor.getValue().branch().timeline() == floor.getKey());
    }

    @Override
    public void checkpoint(Duration timeout) throws PostgresException, InterruptedException {
        SimThread thread = enter("checkpoint", 30 * MILLI);
        if (pg.rejectsAgent()) {
            return;
        }
        if (pg.checkpointsFailUntil > scheduler.now()) {
            throw new PostgresException("checkpoint request failed");
        }
        work(
                thread,
                "checkpoint",
                20 * MILLI,
                1500 * MILLI,
                timeout,
                () -> pg.role.equals(Optional.of(Role.PRIMARY)) && pg.state == State.RUNNING && !pg.isUnresponsive());
        pg.checkpointed();
        leave(thread, "checkpoint");
    }

    @Override
    public void cloneFrom(PostgresSettings settings, Optional<Upstream> upstream, Duration timeout)
            throws PostgresException, InterruptedException {
        Upstream source = upstream.orElseThrow(() -> new PostgresException("there is no source for the base backup"));
        SimThread thread = enter("clone", 30 * MILLI);
        requireFillable("clone");
        pg.sync.newClone = settings.synchronous().isPresent();
        SimNode from = cluster.node(source.host());
        pg.dataDir = DataDir.UNFINISHED;
        work(thread, "pg_basebackup", 1500 * MILLI, 6000 * MILLI, timeout, () -> serves(from));
        pg.copied(from.postgres(), from.postgres().control);
        if (cluster.syncGuarantee().isActive()) {
            // Move the WAL position back, as if the clone came from an older backup.
            pg.wal = pg.wal.backTo((pg.wal.branch().start() + pg.wal.lsn() + 1) / 2);
        }
        cluster.trace().add(node.name(), "postgres: cloned from " + from.name() + " at " + pg.wal);
        leave(thread, "clone");
    }

    @Override
    public void requireReachable(PostgresSettings settings, Upstream other, Duration timeout)
            throws PostgresException, InterruptedException {
        SimThread thread = enter("check reachability", 30 * MILLI);
        SimNode source = cluster.node(other.host());
        work(thread, "querying " + other.name(), 5 * MILLI, 100 * MILLI, timeout, () -> serves(source));
        leave(thread, "check reachability");
    }

    @Override
    public Divergence compareWith(PostgresSettings settings, Upstream leader, Duration timeout)
            throws PostgresException, InterruptedException {
        SimThread thread = enter("compare", 30 * MILLI);
        SimNode other = cluster.node(leader.host());
        work(thread, "querying the leader", 5 * MILLI, 100 * MILLI, timeout, () -> serves(other));
        if (pg.dataDir != DataDir.PRESENT) {
            throw new PostgresException("there is no data directory to compare");
        }
        boolean same = pg.systemId.equals(other.postgres().systemId) && pg.wal.isPrefixOf(other.postgres().wal);
        return same ? Divergence.NONE : Divergence.DIVERGED;
    }

    @Override
    public void rewindFrom(PostgresSettings settings, Upstream leader, Duration timeout)
            throws PostgresException, InterruptedException {
        SimThread thread = enter("rewind", 30 * MILLI);
        SimNode from = cluster.node(leader.host());
        if (pg.isAlive() || pg.dataDir != DataDir.PRESENT) {
            throw new PostgresException("pg_rewind: target server must be shut down");
        }
        if (!pg.control.startsWith("shut down")) {
            pg.recovered();
        }
        if (!cluster.setup().rewinds()) {
            throw new PostgresException("pg_rewind: needs data checksums or wal_log_hints");
        }
        work(
                thread,
                "pg_rewind",
                400 * MILLI,
                2500 * MILLI,
                timeout,
                () -> serves(from) && !from.postgres().standbySignal);
        if (from.postgres().wal.branch().timeline() == pg.wal.branch().timeline()) {
            cluster.trace()
                    .add(
                            node.name(),
                            "postgres: pg_rewind: source and target are on the same timeline, no rewind required");
        } else if (from.postgres().isCheckpointed()) {
            cluster.floors().discards(node);
            cluster.trace().add(node.name(), "postgres: rewound from " + pg.wal + " to " + from.postgres().wal);
            pg.copied(from.postgres(), "in archive recovery");
            pg.sync.newClone |= settings.synchronous().isPresent();
        } else {
            // pg_rewind reads the source's timeline from its last checkpoint. The source has not checkpointed since its
            // promotion, so pg_rewind sees the same timeline on both sides and does nothing.
            cluster.trace().add(node.name(), "postgres: pg_rewind saw the source on its old timeline and did nothing");
        }
        leave(thread, "rewind");
    }

    @Override
    public void recoverCrashIfNeeded(PostgresSettings settings, Duration timeout)
            throws PostgresException, InterruptedException {
        SimThread thread = enter("single-user mode", 30 * MILLI);
        requireStopped("single-user mode");
        work(thread, "pg_waldump", 10 * MILLI, 300 * MILLI, timeout, () -> true);
        boolean sourceIsPromoted = settings.replication()
                .standbyCluster()
                .flatMap(StandbyCluster::source)
                .filter(source -> serves(cluster.node(source.host())))
                .isPresent();
        if (cluster.replication().isOverflowed(pg.wal) && !sourceIsPromoted) {
            long begun = scheduler.now();
            await(thread, "single-user mode", timeout, () -> scheduler.now() - begun >= pg.recoveryNanos);
            work(thread, "single-user mode", 500 * MILLI, 3000 * MILLI, timeout, () -> !pg.diskFull());
            pg.recovered();
        }
        leave(thread, "single-user mode");
    }

    @Override
    public void setAside() throws PostgresException, InterruptedException {
        SimThread thread = enter("rename data directory", 30 * MILLI);
        requireStopped("rename data directory");
        interruptible(thread);
        cluster.ledger().dataDirectoryGone(node, false);
        pg.emptied();
    }

    @Override
    public void removeData() throws PostgresException, InterruptedException {
        SimThread thread = enter("remove data", 30 * MILLI);
        requireStopped("remove data");
        interruptible(thread);
        cluster.ledger().dataDirectoryGone(node, true);
        pg.emptied();
    }

    @Override
    public void applyConfiguration(PostgresSettings settings, Duration timeout)
            throws PostgresException, InterruptedException {
        enter("apply configuration", 5 * MILLI).sleep(pg.writesFilesNanos);
        if (pg.diskFull()) {
            throw new PostgresException("no space left on device");
        }
        pg.sync.write(settings, pg.standbySignal);
        if (settings.replacesNames()) {
            requireAnswer(enter("reload", 50 * MILLI));
            pg.sync.clientsHeld |= settings.isStrict() && pg.standbySignal;
        }
        pg.sync.reload();
        configuration = Optional.of(settings.fingerprint());
    }

    @Override
    public void awaitStandbyNames(StandbyNames names, boolean wereEmpty, Duration timeout)
            throws PostgresException, InterruptedException {
        SimThread thread = enter("await synchronous_standby_names", 20 * MILLI);
        requireAnswer(thread);
        await(thread, "reloading synchronous_standby_names", timeout, () -> pg.sync.usesOnly(names, wereEmpty));
    }

    @Override
    public void admitClients(Duration timeout) throws InterruptedException {
        interruptible(enter("admit clients", 20 * MILLI));
        pg.sync.clientsHeld = false;
        if (pg.acceptsWrites()) {
            cluster.syncGuarantee().admitsClients(node);
        }
    }

    @Override
    public void terminateSenders(List<Integer> pids, Duration timeout) throws PostgresException {
        requireAnswer(enter("terminate walsenders", 20 * MILLI));
        pg.sync.terminateSenders(pids);
    }

    @Override
    public void markCaughtUp() {
        enter("caught up", 5 * MILLI);
        pg.sync.newClone = false;
    }

    @Override
    public void syncSlots(SlotPlan plan, Duration timeout) throws PostgresException, InterruptedException {
        enter("slots", 5 * MILLI);
        if (pg.state != State.RUNNING || pg.diskFull() || pg.isUnresponsive()) {
            throw new PostgresException("slots need a running PostgreSQL");
        }
        plan.drop().forEach(pg.slots::remove);
        pg.logicalSlot = plan.drop().contains(SlotConsumer.SLOT) ? 0 : pg.logicalSlot;
        for (String name : plan.create()) {
            if (!plan.logical().containsKey(name)) {
                pg.slots.putIfAbsent(name, pg.wal.lsn());
            } else if (pg.logicalSlot == 0 && !pg.standbySignal) {
                pg.logicalSlot = pg.wal.lsn();
                cluster.consumer().slotCreated(pg.wal);
            }
        }
        plan.advance().forEach((name, target) -> {
            if (target.bytes() > pg.wal.lsn()) {
                throw new IllegalStateException("slot " + name + " would lose WAL that is not yet replayed");
            }
            if (!plan.logical().containsKey(name)) {
                pg.slots.merge(name, target.bytes(), Math::max);
            } else if (pg.logicalSlot != 0 && pg.standbySignal) {
                pg.logicalSlot = Math.max(pg.logicalSlot, target.bytes());
            }
        });
    }

    @Override
    public void fetchSlots(PostgresSettings settings, Upstream primary, List<String> names, Duration timeout)
            throws PostgresException, InterruptedException {
        SimThread thread = enter("fetch slots", 30 * MILLI);
        SimNode from = cluster.node(primary.host());
        PgServer source = from.postgres();
        work(
                thread,
                "reading the slot",
                20 * MILLI,
                2000 * MILLI,
                timeout,
                () -> serves(from)
                        && source.logicalSlot != 0
                        && !source.standbySignal
                        && !source.sync.clientsHeld
                        && !pg.diskFull());
        Branch.Point confirmed = source.wal.backTo(source.logicalSlot);
        await(
                thread,
                "receiving the slot's WAL",
                Duration.ofSeconds(30),
                () -> pg.wal != null && confirmed.isPrefixOf(pg.wal));
        pg.stagedSlot = confirmed.lsn();
        leave(thread, "fetch slots");
    }

    @Override
    public ServerStatus statusOf(Upstream other, Duration timeout) {
        throw new IllegalStateException("only the REST API queries other servers");
    }

    @Override
    public boolean endsWithShutdownCheckpoint(Timeline timeline, Lsn end, Duration timeout) {
        throw new IllegalStateException("only the REST API checks the source");
    }

    @Override
    public void onExit(Runnable listener) {
        requireAlive();
        pg.exitListener = () -> process.deliver(MILLI + random.nextLong(40 * MILLI), listener);
    }

    @Override
    public void onStall(Runnable listener) {
        if (cluster.setup().isSynchronous()) {
            pollForStalls(SyncState.NONE, listener);
        }
    }

    private void pollForStalls(SyncState before, Runnable listener) {
        process.deliver((before.clientsWait() ? 250 : 500) * MILLI, () -> {
            SyncState state = pg.acceptsWrites() && !pg.isUnresponsive() ? pg.sync.view(true) : SyncState.NONE;
            if (state.isStalledSince(before)) {
                listener.run();
            }
            pollForStalls(state, listener);
        });
    }

    private boolean serves(SimNode other) {
        return other != node
                && other.postgres().state == State.RUNNING
                && !other.isFrozenForLong()
                && cluster.replication().reaches(node, other);
    }

    private void requireAnswer(SimThread thread) throws PostgresException {
        if (pg.isUnresponsive()) {
            thread.sleep(QUERY_TIMEOUT);
            throw new PostgresException("PostgreSQL does not respond");
        }
    }

    private void requireFillable(String what) throws PostgresException {
        if (pg.isUnreadable() || (pg.dataDir != DataDir.EMPTY && pg.dataDir != DataDir.UNFINISHED)) {
            throw new PostgresException(what + ": the data directory is not empty");
        }
        if (pg.diskFull()) {
            throw new PostgresException(what + ": no space left on device");
        }
    }

    private void requireStopped(String what) throws PostgresException {
        if (pg.isAlive() || pg.isUnreadable()) {
            throw new PostgresException(what + ": PostgreSQL is running, or the data directory is unreadable");
        }
    }

    private void interruptible(SimThread thread) throws InterruptedException {
        if (thread.takeCancelled()) {
            throw new InterruptedException();
        }
    }

    /** Polls every tenth of a second, as pg_ctl does. */
    private void await(SimThread thread, String what, Duration timeout, BooleanSupplier reached)
            throws PostgresException, InterruptedException {
        long deadline = scheduler.now() + timeout.toNanos();
        while (!reached.getAsBoolean()) {
            if (scheduler.now() >= deadline) {
                throw new PostgresException(what + " did not finish within " + timeout.toMillis() + " ms");
            }
            thread.awaitUntil(Math.min(deadline, scheduler.now() + POLL));
            interruptible(thread);
        }
    }

    /**
     * Simulates an external program that runs for a random time. It fails as soon as {@code possible} returns false.
     */
    private void work(
            SimThread thread, String what, long nanosMin, long nanosMax, Duration timeout, BooleanSupplier possible)
            throws PostgresException, InterruptedException {
        long begun = scheduler.now();
        long end = begun + nanosMin + random.nextLong(nanosMax - nanosMin);
        while (true) {
            interruptible(thread);
            if (!possible.getAsBoolean()) {
                throw new PostgresException(what + " failed");
            }
            if (scheduler.now() >= end) {
                return;
            }
            if (scheduler.now() - begun >= timeout.toNanos()) {
                throw new PostgresException(what + " did not finish within " + timeout.toMillis() + " ms");
            }
            cluster.faults().callFaults().at(node, process, what);
            thread.awaitUntil(Math.min(end, scheduler.now() + 5 * POLL));
        }
    }
}
