package org.pgregent.pg;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Function;
import org.pgregent.core.model.Generation;
import org.pgregent.core.model.KeptCommits;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.model.SlotPlan;
import org.pgregent.core.model.StandbyCluster;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.model.TaskView.Divergence;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.port.Postgres;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.core.port.PostgresException;
import org.pgregent.core.port.Scripts;
import org.pgregent.host.AtomicFiles;
import org.pgregent.host.Deadline;
import org.pgregent.host.StateEntry;
import org.pgregent.pg.config.ClientGate;
import org.pgregent.pg.config.ConfigCheck;
import org.pgregent.pg.config.ParameterCheck;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.config.PgPass;
import org.pgregent.pg.copy.BackupRestorer;
import org.pgregent.pg.copy.BaseBackup;
import org.pgregent.pg.copy.BootstrapServer;
import org.pgregent.pg.copy.ClusterBootstrap;
import org.pgregent.pg.copy.CrashRecovery;
import org.pgregent.pg.copy.Initdb;
import org.pgregent.pg.copy.PgRewind;
import org.pgregent.pg.copy.ReplicaCreation;
import org.pgregent.pg.copy.SlotCopier;
import org.pgregent.pg.copy.Users;
import org.pgregent.pg.observe.Diagnostics;
import org.pgregent.pg.observe.Observer;
import org.pgregent.pg.observe.PgProbe;
import org.pgregent.pg.observe.ReplayedTimeline;
import org.pgregent.pg.observe.StallWatcher;
import org.pgregent.pg.observe.StartParameters;
import org.pgregent.pg.observe.TimelineCheck;
import org.pgregent.pg.observe.WalRecords;
import org.pgregent.pg.process.ControlData;
import org.pgregent.pg.process.DataDirectory;
import org.pgregent.pg.process.MarkerFile;
import org.pgregent.pg.process.PgProcess;
import org.pgregent.pg.process.PgVersions;
import org.pgregent.pg.process.Programs;
import org.pgregent.pg.process.VersionedBinDir;
import org.pgregent.pg.replication.HistoryArchiver;
import org.pgregent.pg.replication.SkippedTimelines;
import org.pgregent.pg.replication.Slots;
import org.pgregent.pg.replication.WalSenders;
import org.pgregent.pg.sql.ConfigChanges;
import org.pgregent.pg.sql.Connections;
import org.pgregent.pg.sql.LocalSql;
import org.pgregent.pg.state.ClusterIdentityFile;
import org.pgregent.pg.state.EvidenceFile;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Manages the PostgreSQL server of one data directory. Must run as the directory's owner, which cannot be root. */
public final class PgPostgres implements Postgres, AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(PgPostgres.class);

    private final PgConfig config;
    private final Programs programs;
    private final PgPass passwords;
    private final Connections connections;
    private final DataDirectory dataDirectory;
    private final PgProcess process;
    private final ControlData controlData;
    private final PgConfigFiles files;
    private final PgProbe probe;
    private final LocalSql sql;
    private final Observer observer;
    private final PgServer server;
    private final ClusterBootstrap newCluster;
    private final ReplicaCreation replicas;
    private final PgRewind rewind;
    private final CrashRecovery crashRecovery;
    private final WalRecords wal;
    private final TimelineCheck timelineCheck;
    private final Slots slots;
    private final SlotCopier slotCopier;
    private final NodeName name;
    private final HistoryArchiver archiver;
    private final PgPromotion promotion;
    private final PgScripts scripts;
    private final ClusterIdentityFile identityFile;
    private final EvidenceFile evidence;
    private final SkippedTimelines skipped;
    private final WalSenders senders;
    private final StallWatcher stalls;
    private final MarkerFile catchUpPending;
    private final ReplacedServer replaced;
    private final ServerParts parts;
    private final AtomicReference<Optional<Generation>> cloned = new AtomicReference<>(Optional.empty());

    private volatile PgConfig.Directories directories;

    public PgPostgres(PgConfig config) throws PostgresException {
        this(config, parts -> BackupRestorer.NONE);
    }

    public PgPostgres(PgConfig config, Function<ServerParts, BackupRestorer> restorer) throws PostgresException {
        this.config = config;
        try {
            AtomicFiles.createPrivateDirectory(config.directories().stateDir());
        } catch (IOException e) {
            throw new PostgresException(
                    "cannot create the state directory " + config.directories().stateDir() + ": "
                            + DataDirectory.reason(e),
                    e);
        }
        this.directories = config.directories();
        this.programs = new Programs(
                () -> VersionedBinDir.forData(
                        directories.binDir(),
                        directories.binDirTemplate(),
                        config.dataDir(),
                        cloned.get().map(Generation::version)),
                config.directories().binNames());
        this.passwords = new PgPass(config.directories(), config.authentication());
        this.connections = new Connections(config, passwords);
        this.dataDirectory =
                new DataDirectory(config.dataDir(), config.directories().stateDir());
        this.process =
                new PgProcess(programs, config.dataDir(), config.directories().stateDir());
        this.controlData = new ControlData(programs, config.dataDir());
        this.probe = new PgProbe(connections, process::hasOpenedPort);
        this.sql = new LocalSql(
                connections,
                probe::connection,
                () -> Files.exists(config.dataDir().resolve("standby.signal")));
        ConfigChanges changes = new ConfigChanges(sql);
        this.files = new PgConfigFiles(
                config, passwords, new ConfigCheck(programs, config.dataDir()), changes::lastValidFile);
        this.newCluster = new ClusterBootstrap(
                config,
                dataDirectory,
                new Initdb(config, programs, passwords),
                new Users(config, programs, sql, passwords, files.conf()),
                files,
                passwords,
                new BootstrapServer(
                        config, process, probe, files, passwords, connections, new StartParameters(controlData)));

        this.rewind = new PgRewind(config, dataDirectory, programs, files, passwords, connections);
        this.name = config.name();
        this.crashRecovery = new CrashRecovery(
                programs, config.dataDir(), config.directories().stateDir(), files, controlData);
        this.wal = new WalRecords(programs, config.dataDir());
        this.timelineCheck = new TimelineCheck(connections, controlData, wal);

        this.identityFile = new ClusterIdentityFile(config.directories().stateDir(), Path.of("/etc/machine-id"));
        this.skipped = new SkippedTimelines(config.dataDir());
        this.observer = new Observer(
                config,
                dataDirectory,
                process,
                controlData,
                files,
                probe,
                new ReplayedTimeline(timelineCheck, skipped),
                wal,
                changes);
        this.evidence = new EvidenceFile(config.directories().stateDir());
        this.slots = new Slots(sql);
        this.slotCopier = new SlotCopier(config.dataDir(), sql, connections, passwords);
        this.archiver = new HistoryArchiver(config.dataDir(), skipped, sql);
        this.promotion = new PgPromotion(
                config.dataDir(),
                new MarkerFile(StateEntry.PROMOTING.in(config.directories().stateDir()), config.dataDir()),
                process,
                controlData,
                files,
                skipped,
                sql);
        this.scripts = new PgScripts(config);
        this.server = new PgServer(
                config,
                process,
                probe,
                controlData,
                files,
                changes,
                rewind,
                skipped,
                scripts,
                new ClientGate(files, passwords));
        this.senders = new WalSenders(sql);
        this.stalls = new StallWatcher(() -> observer.replicationOfPrimary(server.applied()));
        this.catchUpPending =
                new MarkerFile(StateEntry.FRESH_COPY.in(config.directories().stateDir()));
        this.replaced =
                new ReplacedServer(process, dataDirectory, controlData, files, catchUpPending, this::observeNow);
        this.parts = new ServerParts(
                files, programs, sql, connections, timelineCheck, dataDirectory.orphanProcesses(), replaced, cloned);
        this.replicas = new ReplicaCreation(
                config,
                dataDirectory,
                new BaseBackup(config, programs, dataDirectory, passwords, connections),
                passwords,
                restorer.apply(parts));
    }

    public Diagnostics diagnostics() {
        return new Diagnostics(sql, files, process.log(), timelineCheck);
    }

    public ServerParts parts() {
        return parts;
    }

    public ParameterCheck parameterCheck() {
        return new ParameterCheck(files, programs);
    }

    @Override
    public PostgresView observe(Duration timeout) {
        return replaced.observe(timeout);
    }

    private PostgresView observeNow(Duration timeout) {
        process.log().truncateIfLarge();
        PostgresView view = observer.observe(server.applied(), catchUpPending, Deadline.in(timeout));
        crashRecovery.recordRole(name, view);
        server.limitRestoreCommand(view);
        if (view.isPrimary()) {
            view.postmasterId().ifPresent(promotion::markCompleted);
        }
        if (view.isPrimary() && !view.sync().names().isEmpty()) {
            stalls.watch();
        }
        if ((view.isReplica() || view.isStartingStandby()) && !view.isStreaming()) {
            view.upstream().ifPresent(passwords::restore);
        }
        return view;
    }

    /**
     * Applies a reloaded local configuration: parameters, pg_hba, pg_ident, recovery settings, users, addresses and
     * bin_dir. The caller must ensure that all other settings in {@code changed} keep their current values.
     */
    public void reconfigure(PgConfig changed) {
        directories = changed.directories();
        boolean connectionChanged = connections.reconfigure(changed);
        if (files.reconfigure(changed) || connectionChanged) {
            probe.settingsChanged();
        }
        server.markReconfigured();
    }

    /** Throws if a server is running that this process cannot supervise. */
    public void requireNoHiddenPostmaster() throws PostgresException {
        process.requireNoHiddenPostmaster();
    }

    public boolean listensOnConfiguredAddress() {
        return connections.listensAsConfigured();
    }

    /**
     * Kills the clone and rewind programs that the previous agent process left running, and starts archiving timeline
     * history files. Call this once, before the first HA cycle, and only when no other agent uses this data directory.
     */
    public void cleanUpAfterPreviousAgent() throws PostgresException, InterruptedException {
        dataDirectory.orphanProcesses().killAll();
        // Kill backends whose postmaster died with the previous agent: busy or stuck ones do not exit by themselves.
        process.killOrphans();
        dataDirectory.correctMode();
        archiver.start();
    }

    public Scripts scripts() {
        return scripts;
    }

    /** Returns PostgreSQL's error if it rejects the agent's login (user name, password or pg_hba.conf); else empty. */
    public Optional<String> authenticationError(Duration timeout) throws PostgresException {
        return observer.authenticationError(Deadline.in(timeout));
    }

    @Override
    public void onExit(Runnable hint) {
        process.onExit(hint);
    }

    @Override
    public void onStall(Runnable hint) {
        stalls.onStall(hint);
    }

    @Override
    public void initialize(PostgresSettings settings, Duration timeout) throws PostgresException, InterruptedException {
        process.requireStopped("initializing a new data directory");
        newCluster.bootstrap(settings, Deadline.in(timeout));
    }

    @Override
    public boolean initializesByCommand() {
        return newCluster.usesCustomBootstrap();
    }

    @Override
    public Optional<String> recordedCluster() {
        return identityFile.get();
    }

    @Override
    public boolean isCopied() {
        return identityFile.isCopied() || ClusterIdentityFile.isBaseBackup(config.dataDir());
    }

    @Override
    public void recordCluster(String cluster) throws PostgresException {
        identityFile.write(cluster);
    }

    @Override
    public Optional<String> savedEvidence() {
        return evidence.read();
    }

    @Override
    public void saveEvidence(String text) {
        evidence.save(text);
    }

    @Override
    public boolean hasCommitsBeyond(PostgresSettings settings, Upstream leader, KeptCommits kept, Duration timeout)
            throws PostgresException, InterruptedException {
        dataDirectory.requirePresent();
        files.beforeConnecting(settings);
        // Skip the check after an interrupted pg_rewind. The node passed it before that rewind began, and pg_wal may
        // now contain some of the leader's WAL.
        return !dataDirectory.isHalfRewound() && timelineCheck.hasCommitsBeyond(leader, kept, Deadline.in(timeout));
    }

    @Override
    public void checkpoint(Duration timeout) throws PostgresException, InterruptedException {
        sql.checkpoint(Deadline.in(timeout));
        // Clear the cached pg_control data, or the agent would miss this checkpoint and request another one.
        controlData.clearCache();
    }

    @Override
    public void startPrimary(PostgresSettings settings, Duration timeout)
            throws PostgresException, InterruptedException {
        dataDirectory.requirePresent();
        server.start(settings, PgConfigFiles.RunAs.PRIMARY, Deadline.in(timeout));
    }

    @Override
    public void startReplica(PostgresSettings settings, Optional<Upstream> upstream, Duration timeout)
            throws PostgresException, InterruptedException {
        startStandby(settings, PgConfigFiles.RunAs.standbyOf(upstream), timeout);
    }

    @Override
    public void startReplica(PostgresSettings settings, Optional<Upstream> upstream, Timeline last, Duration timeout)
            throws PostgresException, InterruptedException {
        // Changing recovery_target_timeline back needs a restart. It is therefore set to a fixed timeline only if a
        // later timeline exists that the standby must not follow.
        boolean needed = skipped.hasHistoryAfter(last);
        startStandby(
                settings,
                new PgConfigFiles.RunAs(true, upstream, Optional.of(last).filter(any -> needed)),
                timeout);
    }

    private void startStandby(PostgresSettings settings, PgConfigFiles.RunAs role, Duration timeout)
            throws PostgresException, InterruptedException {
        dataDirectory.requirePresent();
        if (settings.synchronous().isPresent() && Files.exists(config.dataDir().resolve("backup_label"))) {
            // Record that this standby must catch up before it may vote in a leader election, because it may lack
            // commits that it once confirmed. backup_label exists after a clone, pg_rewind or a manual restore.
            catchUpPending.set(true);
        }
        server.start(settings, role, Deadline.in(timeout));
    }

    @Override
    public void follow(PostgresSettings settings, Optional<Upstream> upstream, Duration timeout)
            throws PostgresException, InterruptedException {
        dataDirectory.requirePresent();
        if (!files.isStandby()) {
            throw new PostgresException("cannot follow another node: the local PostgreSQL is not a standby");
        }
        server.follow(settings, PgConfigFiles.RunAs.standbyOf(upstream), Deadline.in(timeout));
    }

    @Override
    public void applyConfiguration(PostgresSettings settings, Duration timeout)
            throws PostgresException, InterruptedException {
        dataDirectory.requirePresent();
        server.applyConfiguration(settings, Deadline.in(timeout));
    }

    @Override
    public void stop(StopMode mode, Duration timeout) throws PostgresException, InterruptedException {
        server.stop(mode, Deadline.in(timeout));
    }

    @Override
    public void promote(Timeline next, Duration stallTimeout) throws PostgresException, InterruptedException {
        promotion.run(next, stallTimeout, () -> observe(stallTimeout.dividedBy(3))
                .wal()
                .replayed());
        archiver.start();
    }

    @Override
    public boolean isPromotionRequested() {
        return promotion.wasRequested();
    }

    @Override
    public void cloneFrom(PostgresSettings settings, Optional<Upstream> source, Duration timeout)
            throws PostgresException, InterruptedException {
        process.requireStopped("cloning into the data directory");
        Deadline deadline = Deadline.in(timeout);
        files.beforeConnecting(settings);
        if (dataDirectory.state() == DataDir.INTERRUPTED) {
            // The directory is marked as an interrupted clone, but may hold the only copy of the data. Overwrite it
            // only if the clone source has the same system identifier.
            timelineCheck.requireSameCluster(
                    source.orElseThrow(() -> new PostgresException(dataDirectory.interruptedCloneMessage())),
                    Optional.empty(),
                    deadline);
        }
        process.removeStalePidFile(deadline);
        catchUpPending.set(settings.synchronous().isPresent());
        replicas.run(settings, source, deadline);
        controlData.clearCache();
        Optional<Generation> wanted = cloned.get();
        if (wanted.isPresent()
                && (PgVersions.ofDataDirectory(config.dataDir()) != wanted.get().version()
                        || !wanted.get().contains(controlData.read(deadline)))) {
            LOG.warn("The clone predates the last restore or upgrade; cloning again from a member");
            dataDirectory.remove();
            replicas.run(settings.withReplicaMethods(List.of()), source, deadline);
        }
        files.makeStandby();
        dataDirectory.markComplete();
        // The clone is already marked complete: if the next two steps fail, the server's start repeats them.
        files.backups().restoreMissing();
        files.write(settings, PgConfigFiles.RunAs.standbyOf(source), deadline);
    }

    @Override
    public void requireReachable(PostgresSettings settings, Upstream other, Duration timeout)
            throws PostgresException, InterruptedException {
        files.beforeConnecting(settings);
        timelineCheck.requireSameCluster(other, identityFile.systemId(), Deadline.in(timeout));
    }

    @Override
    public Divergence compareWith(PostgresSettings settings, Upstream leader, Duration timeout)
            throws PostgresException, InterruptedException {
        dataDirectory.requirePresent();
        files.beforeConnecting(settings);
        if (dataDirectory.isHalfRewound() && process.postmaster().isEmpty()) {
            return Divergence.DIVERGED;
        }
        Deadline deadline = Deadline.in(timeout);
        if (crashRecovery.isBaseBackup() && controlData.read(deadline).wasPrimary()) {
            // A base backup that was never started still has the primary's pg_control, which cannot be compared with
            // the leader's timeline. Report no divergence until the backup has been started.
            return Divergence.NONE;
        }
        boolean open =
                process.postmaster().isPresent() && process.announcedState().equals("ready");
        return timelineCheck.compare(
                open, leader, settings.replication().standbyCluster().isPresent(), deadline);
    }

    @Override
    public void rewindFrom(PostgresSettings settings, Upstream leader, Duration timeout)
            throws PostgresException, InterruptedException {
        dataDirectory.requirePresent();
        process.requireStopped("running pg_rewind");
        Deadline deadline = Deadline.in(timeout);
        if (!dataDirectory.isHalfRewound()) {
            // Run crash recovery first: pg_rewind does so itself only in version 13 and later, and never for a standby.
            recoverCrashWithAnyConfiguration(settings, deadline);
            rewind.archive(settings, deadline);
        }
        rewind.toStandbyOf(settings, leader, deadline);
    }

    /**
     * Runs crash recovery. If it fails, retries with the latest settings, then with the last working configuration,
     * because a bad value in postgresql.conf, such as a missing library, may be what prevents the start.
     */
    private void recoverCrashWithAnyConfiguration(PostgresSettings settings, Deadline deadline)
            throws PostgresException, InterruptedException {
        for (int attempt = 1; ; attempt++) {
            try {
                recoverCrash(deadline.left());
                return;
            } catch (PostgresException e) {
                boolean corrected = attempt == 1 && files.prepare(settings, files.role(), deadline);
                if (!corrected
                        && (attempt > 2
                                || files.restorePrevious(settings, files.role()).isEmpty())) {
                    throw e;
                }
                LOG.warn(
                        "Crash recovery failed; retrying with the new or the last working configuration: {}",
                        e.getMessage());
            }
        }
    }

    @Override
    public void recoverCrashIfNeeded(PostgresSettings settings, Duration timeout)
            throws PostgresException, InterruptedException {
        Deadline deadline = Deadline.in(timeout);
        ControlData.Listing listing = controlData.listing(deadline, Duration.ZERO);
        if ((crashRecovery.isBaseBackup() || !wal.sufficesForHotStandby(listing, deadline))
                && mayWriteCheckpoint(settings, listing.control().latestTimeline(), deadline)) {
            recoverCrashWithAnyConfiguration(settings, deadline);
            crashRecovery.recordCheckpoint(deadline);
        }
    }

    /**
     * In a standby cluster, a checkpoint would fork the source's WAL if the data directory is a snapshot of the source,
     * or if the source has been promoted. In both cases the source sends the WAL that the standby needs to open.
     */
    private boolean mayWriteCheckpoint(PostgresSettings settings, Timeline timeline, Deadline deadline)
            throws PostgresException {
        Optional<StandbyCluster> standbyCluster = settings.replication().standbyCluster();
        if (standbyCluster.isPresent() && !crashRecovery.wasPrimaryOn(name, timeline)) {
            return false;
        }
        Optional<Upstream> source = standbyCluster.flatMap(StandbyCluster::source);
        if (source.isEmpty()) {
            return true;
        }
        files.beforeConnecting(settings);
        try {
            TimelineCheck.Identity found = timelineCheck.identify(source.get(), deadline);
            return found.inRecovery() && !timeline.isBefore(found.timeline());
        } catch (PostgresException e) {
            LOG.info("Assuming that the source has not been promoted: {}", e.getMessage());
            return true;
        }
    }

    public void recoverCrash(Duration timeout) throws PostgresException, InterruptedException {
        dataDirectory.requirePresent();
        process.requireStopped("running crash recovery");
        Deadline deadline = Deadline.in(timeout);
        process.cleanUpDeadPostmaster(deadline);
        boolean own = crashRecovery.endsWithOwnCheckpoint(deadline);
        crashRecovery.run(deadline);
        if (own) {
            crashRecovery.recordCheckpoint(deadline);
        }
    }

    @Override
    public void setAside() throws PostgresException, InterruptedException {
        process.requireStopped("renaming the data directory");
        dataDirectory.setAside();
    }

    @Override
    public void removeData() throws PostgresException, InterruptedException {
        process.requireStopped("deleting the data directory");
        dataDirectory.remove();
    }

    @Override
    public void removeDivergedData(Duration timeout) throws PostgresException, InterruptedException {
        if (crashRecovery.endsWithOwnCheckpoint(Deadline.in(timeout))) {
            throw new PostgresException("the data directory is not removed automatically, because the checkpoint of its"
                    + " crash recovery may be the only cause of the divergence; run regentctl reinit");
        }
        removeData();
    }

    @Override
    public void keepDataForClone() throws PostgresException, InterruptedException {
        process.requireStopped("reinitializing the data directory");
        dataDirectory.beginRefilling();
    }

    @Override
    public void syncSlots(SlotPlan plan, Duration timeout) throws PostgresException, InterruptedException {
        slots.sync(plan, Deadline.in(timeout));
    }

    @Override
    public void fetchSlots(PostgresSettings settings, Upstream primary, List<String> names, Duration timeout)
            throws PostgresException, InterruptedException {
        files.beforeConnecting(settings);
        slotCopier.fetch(primary, names, Deadline.in(timeout));
    }

    @Override
    public ServerStatus statusOf(Upstream other, Duration timeout) throws PostgresException {
        TimelineCheck.Identity found = timelineCheck.identify(other, Deadline.in(timeout));
        return new ServerStatus(!found.inRecovery(), found.timeline(), found.flushed());
    }

    @Override
    public boolean endsWithShutdownCheckpoint(Timeline timeline, Lsn end, Duration timeout)
            throws PostgresException, InterruptedException {
        Deadline deadline = Deadline.in(timeout);
        return wal.endsWithShutdownCheckpoint(timeline, end, controlData.listing(deadline, Duration.ZERO), deadline);
    }

    @Override
    public void awaitStandbyNames(StandbyNames names, boolean wereEmpty, Duration timeout)
            throws PostgresException, InterruptedException {
        senders.awaitStandbyNames(names, wereEmpty, Deadline.in(timeout));
    }

    @Override
    public void admitClients(Duration timeout) throws PostgresException, InterruptedException {
        server.admitClients(Deadline.in(timeout));
    }

    @Override
    public void terminateSenders(List<Integer> pids, Duration timeout) throws PostgresException, InterruptedException {
        senders.terminate(pids, Deadline.in(timeout));
    }

    @Override
    public void markCaughtUp() throws PostgresException {
        catchUpPending.set(false);
    }

    /** Stops this object's threads and closes its connections. PostgreSQL keeps running. */
    @Override
    public void close() {
        evidence.close();
        archiver.close();
        stalls.close();
        slots.close();
        probe.shutDown();
        process.close();
        scripts.close();
    }
}
