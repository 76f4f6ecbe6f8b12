package org.pgregent.pg;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.model.SlotPlan;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.model.TaskView.Divergence;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.port.Postgres;
import org.pgregent.core.port.PostgresException;
import org.pgregent.core.port.Scripts;
import org.pgregent.pg.config.ClientGate;
import org.pgregent.pg.config.ConfigChanges;
import org.pgregent.pg.config.ConfigCheck;
import org.pgregent.pg.config.Connections;
import org.pgregent.pg.config.LocalSql;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.config.PgPass;
import org.pgregent.pg.copy.BaseBackup;
import org.pgregent.pg.copy.CrashRecovery;
import org.pgregent.pg.copy.Initdb;
import org.pgregent.pg.copy.NewCluster;
import org.pgregent.pg.copy.PgRewind;
import org.pgregent.pg.copy.PrivateServer;
import org.pgregent.pg.copy.ReplicaCreation;
import org.pgregent.pg.copy.Users;
import org.pgregent.pg.observe.HistoryArchiver;
import org.pgregent.pg.observe.NotedCluster;
import org.pgregent.pg.observe.Observer;
import org.pgregent.pg.observe.PgProbe;
import org.pgregent.pg.observe.ReplayedTimeline;
import org.pgregent.pg.observe.SkippedTimelines;
import org.pgregent.pg.observe.Slots;
import org.pgregent.pg.observe.StallWatcher;
import org.pgregent.pg.observe.TimelineCheck;
import org.pgregent.pg.observe.WalRecords;
import org.pgregent.pg.observe.WalSenders;
import org.pgregent.pg.process.AtomicFiles;
import org.pgregent.pg.process.ControlData;
import org.pgregent.pg.process.DataFolder;
import org.pgregent.pg.process.Deadline;
import org.pgregent.pg.process.Mark;
import org.pgregent.pg.process.PgProcess;
import org.pgregent.pg.process.Programs;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The PostgreSQL of one data folder on this machine. Run it as the user who owns the folder; PostgreSQL refuses root. */
public final class PgPostgres implements Postgres, AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(PgPostgres.class);

    private final PgConfig config;
    private final Programs programs;
    private final Connections connections;
    private final DataFolder folder;
    private final PgProcess process;
    private final ControlData controlData;
    private final PgConfigFiles files;
    private final PgProbe probe;
    private final LocalSql sql;
    private final Observer observer;
    private final PgServer server;
    private final NewCluster newCluster;
    private final ReplicaCreation replicas;
    private final PgRewind rewind;
    private final CrashRecovery crashRecovery;
    private final WalRecords wal;
    private final TimelineCheck timelineCheck;
    private final Slots slots;
    private final HistoryArchiver archiver;
    private final PgPromotion promotion;
    private final PgScripts scripts;
    private final NotedCluster noted;
    private final WalSenders senders;
    private final StallWatcher stalls;
    private final Mark freshCopy;

    /** @throws PostgresException if the state folder cannot be made */
    public PgPostgres(PgConfig config) throws PostgresException {
        this.config = config;
        try {
            AtomicFiles.makePrivateFolder(config.folders().stateDir());
        } catch (IOException e) {
            throw new PostgresException(
                    "cannot make the state folder " + config.folders().stateDir() + ": " + DataFolder.reason(e), e);
        }
        this.programs = new Programs(config.folders().binDir(), config.folders().binNames());
        PgPass passwords = new PgPass(config.folders(), config.authentication());
        this.connections = new Connections(config, passwords);
        this.folder = new DataFolder(config.dataDir(), config.folders().stateDir());
        this.process =
                new PgProcess(programs, config.dataDir(), config.folders().stateDir());
        this.controlData = new ControlData(programs, config.dataDir());
        this.probe = new PgProbe(connections);
        this.sql = new LocalSql(
                connections,
                probe::connection,
                () -> Files.exists(config.dataDir().resolve("standby.signal")));
        ConfigChanges changes = new ConfigChanges(sql);
        this.files = new PgConfigFiles(config, passwords, new ConfigCheck(programs, config.dataDir()), changes);
        this.newCluster = new NewCluster(
                config,
                folder,
                new Initdb(config, programs, passwords),
                new Users(config, programs, sql, passwords, files.conf()),
                files,
                passwords,
                new PrivateServer(config, process, probe, files, passwords, connections));
        this.replicas = new ReplicaCreation(
                config, folder, new BaseBackup(config, programs, folder, passwords, connections), passwords);
        this.rewind = new PgRewind(config, folder, programs, files, passwords, connections);
        this.crashRecovery =
                new CrashRecovery(programs, config.dataDir(), config.folders().stateDir(), files, controlData);
        this.wal = new WalRecords(programs, config.dataDir());
        this.timelineCheck = new TimelineCheck(connections, controlData, wal);
        this.noted = new NotedCluster(config.folders().stateDir(), Path.of("/etc/machine-id"));
        SkippedTimelines skipped = new SkippedTimelines(config.dataDir());
        this.observer = new Observer(
                config,
                folder,
                process,
                controlData,
                files,
                probe,
                new ReplayedTimeline(timelineCheck, skipped),
                changes);
        this.slots = new Slots(sql);

        this.archiver = new HistoryArchiver(config.dataDir(), skipped, sql);
        this.promotion = new PgPromotion(
                config.dataDir(),
                new Mark(config.folders().stateDir().resolve("promoting"), config.dataDir()),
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
        this.freshCopy = new Mark(config.folders().stateDir().resolve("fresh-copy"));
    }

    @Override
    public PostgresView observe(Duration timeout) {
        process.log().keepSmall();
        PostgresView view = observer.observe(server.applied(), freshCopy, Deadline.in(timeout));
        if (view.isPrimary()) {
            view.postmasterId().ifPresent(promotion::isOver);
        }
        if (view.isPrimary() && !view.sync().names().isEmpty()) {
            stalls.watch();
        }
        return view;
    }

    /**
     * Takes over parameters, rules, recovery settings, users, where the server is to listen, how it is reached and where its
     * programs are; what else is in it must be as it was. The view has no fingerprint of the configuration then, until it has been
     * applied again.
     */
    public void reconfigure(PgConfig changed) {
        programs.lookIn(changed.folders().binDir());
        boolean otherWay = connections.reconfigure(changed);
        if (files.reconfigure(changed) || otherWay) {
            probe.wayChanged();
        }
        server.markReconfigured();
    }

    /** Whether the server listens where it is to; if not, it does after its next start. */
    public boolean listensWhereWanted() {
        return connections.isWhereWanted();
    }

    /**
     * Completes what a former agent left: ends programs that still fill or rewind the data folder, and archives history files. To be called once, by the only
     * agent of this folder, before its first pass.
     */
    public void beginAfterFormer() throws PostgresException, InterruptedException {
        folder.programs().end();
        // A backend that is busy or stuck does not notice that its postmaster died together with the former agent.
        process.killOrphans();
        folder.correctMode();
        archiver.start();
    }

    /** What the configuration has run beside this server. */
    public Scripts scripts() {
        return scripts;
    }

    /** Why a running server does not let us in, if that is on account of user, password or pg_hba.conf. Asked at the start. */
    public Optional<String> refusal(Duration timeout) throws PostgresException {
        return observer.refusal(Deadline.in(timeout));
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
        process.requireStopped("making a new data folder");
        newCluster.make(settings, Deadline.in(timeout));
    }

    @Override
    public boolean initializesByCommand() {
        return newCluster.isMadeByCommand();
    }

    @Override
    public Optional<String> notedCluster() {
        return noted.get();
    }

    @Override
    public boolean isCopied() {
        return noted.isCopied() || NotedCluster.isBaseBackup(config.dataDir());
    }

    @Override
    public void noteCluster(String cluster) throws PostgresException {
        noted.write(cluster);
    }

    @Override
    public void checkpoint(Duration timeout) throws PostgresException, InterruptedException {
        sql.checkpoint(Deadline.in(timeout));
        // With the former checkpoint in the next view, the agent would order another one.
        controlData.forget();
    }

    @Override
    public void startPrimary(PostgresSettings settings, Duration timeout)
            throws PostgresException, InterruptedException {
        folder.requirePresent();
        server.start(settings, PgConfigFiles.RunAs.PRIMARY, Deadline.in(timeout));
    }

    @Override
    public void startReplica(PostgresSettings settings, Optional<Upstream> upstream, Duration timeout)
            throws PostgresException, InterruptedException {
        folder.requirePresent();
        if (settings.synchronous().isPresent() && Files.exists(config.dataDir().resolve("backup_label"))) {
            // Also after pg_rewind, and if a person has restored a backup.
            freshCopy.set(true);
        }
        server.start(settings, PgConfigFiles.RunAs.standbyOf(upstream), Deadline.in(timeout));
    }

    @Override
    public void follow(PostgresSettings settings, Optional<Upstream> upstream, Duration timeout)
            throws PostgresException, InterruptedException {
        folder.requirePresent();
        if (!files.isStandby()) {
            throw new PostgresException("cannot follow another node: this one does not run as a standby");
        }
        server.follow(settings, PgConfigFiles.RunAs.standbyOf(upstream), Deadline.in(timeout));
    }

    @Override
    public void applyConfiguration(PostgresSettings settings, Duration timeout)
            throws PostgresException, InterruptedException {
        folder.requirePresent();
        server.applyConfiguration(settings, Deadline.in(timeout));
    }

    @Override
    public void stop(StopMode mode, Duration timeout) throws PostgresException, InterruptedException {
        server.stop(mode, Deadline.in(timeout));
    }

    @Override
    public void promote(Timeline next, Duration standstill) throws PostgresException, InterruptedException {
        promotion.run(
                next, standstill, () -> observe(standstill.dividedBy(3)).wal().replayed());
        archiver.start();
    }

    @Override
    public boolean wasAskedToPromote() {
        return promotion.wasAsked();
    }

    @Override
    public void cloneFrom(PostgresSettings settings, Optional<Upstream> source, Duration timeout)
            throws PostgresException, InterruptedException {
        process.requireStopped("cloning into it");
        Deadline deadline = Deadline.in(timeout);
        files.beforeConnecting(settings);
        if (folder.state() == DataDir.INTERRUPTED) {
            // It may be a restored backup, and the only copy: it goes only if the source has the same cluster.
            timelineCheck.requireAnswerOf(
                    source.orElseThrow(() -> new PostgresException(folder.interrupted())), Optional.empty(), deadline);
        }
        freshCopy.set(settings.synchronous().isPresent());
        replicas.run(settings, source, deadline);
        files.makeStandby();
        folder.finished();
        // Should the rest fail, the copy is there all the same, and each start writes the files anew.
        files.copies().restoreMissing();
        files.write(settings, PgConfigFiles.RunAs.standbyOf(source), deadline);
    }

    @Override
    public void requireAnswerOf(PostgresSettings settings, Upstream other, Duration timeout)
            throws PostgresException, InterruptedException {
        files.beforeConnecting(settings);
        timelineCheck.requireAnswerOf(other, noted.systemId(), Deadline.in(timeout));
    }

    @Override
    public Divergence compareWith(PostgresSettings settings, Upstream leader, Duration timeout)
            throws PostgresException, InterruptedException {
        folder.requirePresent();
        files.beforeConnecting(settings);
        if (folder.isHalfRewound() && process.postmaster().isEmpty()) {
            return Divergence.DIVERGED;
        }
        Deadline deadline = Deadline.in(timeout);
        if (crashRecovery.isBaseBackup() && controlData.read(deadline).wasPrimary()) {
            // Its pg_control is the source's. It is compared while it runs.
            return Divergence.NONE;
        }
        boolean open =
                process.postmaster().isPresent() && process.announcedState().equals("ready");
        return timelineCheck.compare(open, leader, deadline);
    }

    @Override
    public void rewindFrom(PostgresSettings settings, Upstream leader, Duration timeout)
            throws PostgresException, InterruptedException {
        folder.requirePresent();
        process.requireStopped("rewinding it");
        Deadline deadline = Deadline.in(timeout);
        if (!folder.isHalfRewound()) {
            // pg_rewind recovers a crashed folder itself only from version 13 on, and never that of a standby.
            recoverCrashWithAnyConfiguration(settings, deadline);
            rewind.archive(deadline);
        }
        rewind.toStandbyOf(settings, leader, deadline);
    }

    /** The files may have a value that prevents a start, such as a missing library, and that may have been corrected since. */
    private void recoverCrashWithAnyConfiguration(PostgresSettings settings, Deadline deadline)
            throws PostgresException, InterruptedException {
        try {
            recoverCrash(deadline.left());
        } catch (PostgresException e) {
            boolean corrected = files.prepare(settings, files.role(), deadline);
            if (files.takeBack(settings, files.role()).isEmpty() && !corrected) {
                throw e;
            }
            LOG.warn("Repeating crash recovery with another configuration, because {}", e.getMessage());
            recoverCrash(deadline.left());
        }
    }

    @Override
    public void recoverCrashIfNeeded(PostgresSettings settings, Duration timeout) throws PostgresException, InterruptedException {
        Deadline deadline = Deadline.in(timeout);
        if (crashRecovery.isBaseBackup()
                || !wal.sufficesForHotStandby(controlData.listing(deadline, Duration.ZERO), deadline)) {
            recoverCrashWithAnyConfiguration(settings, deadline);
 crashRecovery.noteCheckpoint(deadline);
        }
    }

    /** Recovers a stopped, crashed data directory in single-user mode, which ends with a shutdown checkpoint. */
    public void recoverCrash(Duration timeout) throws PostgresException, InterruptedException {
        folder.requirePresent();
        process.requireStopped("recovering it");
        Deadline deadline = Deadline.in(timeout);
        process.clearTheWay(deadline);
        boolean own = crashRecovery.endsWithOwnCheckpoint(deadline);
        crashRecovery.run(deadline);
        if (own) {
            crashRecovery.noteCheckpoint(deadline);
        }
    }

    @Override
    public void setAside() throws PostgresException, InterruptedException {
        process.requireStopped("setting it aside");
        folder.setAside();
    }

    @Override
    public void removeData() throws PostgresException, InterruptedException {
        process.requireStopped("deleting it");
        folder.remove();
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
    public void leaveDataToCopy() throws PostgresException, InterruptedException {
        process.requireStopped("copying into it");
        folder.beginRefilling();
    }

    @Override
    public void syncSlots(SlotPlan plan, Duration timeout) throws PostgresException, InterruptedException {
        slots.sync(plan, Deadline.in(timeout));
    }

    @Override
    public void awaitStandbyNames(StandbyNames names, boolean wereEmpty, Duration timeout)
            throws PostgresException, InterruptedException {
        senders.awaitNames(names, wereEmpty, Deadline.in(timeout));
    }

    @Override
    public void admitClients(Duration timeout) throws PostgresException, InterruptedException {
        server.admitClients(Deadline.in(timeout));
    }

    @Override
    public void endSenders(List<Integer> pids, Duration timeout) throws PostgresException, InterruptedException {
        senders.end(pids, Deadline.in(timeout));
    }

    @Override
    public void noteCaughtUp() throws PostgresException {
        freshCopy.set(false);
    }

    /** Ends this object's threads and connections. The server goes on. */
    @Override
    public void close() {
        archiver.close();
        stalls.close();
        probe.shutDown();
        process.close();
        scripts.close();
    }
}
