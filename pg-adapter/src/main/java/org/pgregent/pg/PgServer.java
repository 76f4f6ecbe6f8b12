package org.pgregent.pg;

import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.SortedMap;
import org.pgregent.core.model.Callback;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.Role;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.host.ProcFs;
import org.pgregent.host.StateEntry;
import org.pgregent.pg.config.ClientGate;
import org.pgregent.pg.config.ConfigPlan;
import org.pgregent.pg.config.Gucs;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.copy.PgRewind;
import org.pgregent.pg.copy.ServerDirectories;
import org.pgregent.pg.copy.SlotCopier;
import org.pgregent.pg.observe.Observer;
import org.pgregent.pg.observe.PgProbe;
import org.pgregent.pg.observe.ReadinessWaiter;
import org.pgregent.pg.observe.StartParameters;
import org.pgregent.pg.process.ControlData;
import org.pgregent.pg.process.MarkerFile;
import org.pgregent.pg.process.PgProcess;
import org.pgregent.pg.process.PgVersions;
import org.pgregent.pg.process.RestoreTimeout;
import org.pgregent.pg.replication.SkippedTimelines;
import org.pgregent.pg.sql.ConfigChanges;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Starts and stops the server, writes its configuration files, and remembers which configuration it was given. */
final class PgServer {

    private static final Logger LOG = LoggerFactory.getLogger(PgServer.class);
    private static final Duration RELOAD = Duration.ofSeconds(5);
    private static final Duration UNCONFIRMED_RELOAD = Duration.ofSeconds(1);
    private static final Duration USUAL_RELOAD = Duration.ofMillis(100);
    private static final Duration POLL = Duration.ofMillis(10);
    private static final Duration PREPARATION_TIMEOUT = Duration.ofMinutes(10);

    private final PgConfig config;
    private final PgProcess process;
    private final PgProbe probe;
    private final ControlData controlData;
    private final PgConfigFiles files;
    private final ConfigChanges changes;
    private final PgRewind rewind;
    private final SkippedTimelines skipped;
    private final PgScripts scripts;
    private final ClientGate gate;
    private final MarkerFile clientsHeld;
    private final ReadinessWaiter readiness;
    private final StartParameters startParameters;
    private final RestoreTimeout restoreTimeout;
    private volatile Optional<PostgresSettings> applied = Optional.empty();
    private volatile Role writtenFor = Role.REPLICA;
    /** Whether the local configuration has changed since PostgreSQL's configuration files were written. */
    private volatile boolean reconfigured;

    PgServer(
            PgConfig config,
            PgProcess process,
            PgProbe probe,
            ControlData controlData,
            PgConfigFiles files,
            ConfigChanges changes,
            PgRewind rewind,
            SkippedTimelines skipped,
            PgScripts scripts,
            ClientGate gate) {
        this.config = config;
        this.process = process;
        this.probe = probe;
        this.controlData = controlData;
        this.files = files;
        this.changes = changes;
        this.rewind = rewind;
        this.skipped = skipped;
        this.scripts = scripts;
        this.gate = gate;
        this.clientsHeld =
                new MarkerFile(StateEntry.CLIENTS_HELD.in(config.directories().stateDir()), config.dataDir());
        this.readiness = new ReadinessWaiter(config, process, probe);
        this.startParameters = new StartParameters(controlData);
        this.restoreTimeout = new RestoreTimeout(config.dataDir(), process);
    }

    Observer.Applied applied() {
        Optional<PostgresSettings> settings = applied;
        Optional<String> fingerprint =
                reconfigured || files.usesLastValid() ? Optional.empty() : settings.map(PostgresSettings::fingerprint);
        Optional<Role> role = settings.filter(ConfigPlan::dependsOnRole).map(known -> writtenFor);
        return new Observer.Applied(
                fingerprint,
                role,
                settings.isPresent() ? files.commandLine() : Map.of(),
                files.synchronousCommit(),
                clientsHeld.isSet(),
                settings.filter(PostgresSettings::isStrict).isPresent());
    }

    /** Cancels a restore_command that has exceeded its time limit. This method does not block. */
    void limitRestoreCommand(PostgresView view) {
        boolean watched = !view.isPrimary()
                && !view.isStreaming()
                && RestoreTimeout.isWrapped(files.value("restore_command").orElse(""));
        // Use one minute if the configured limit is not known yet. That happens after a restart of the agent, which
        // applies no settings while the server is still starting.
        Optional<Duration> limit = applied.map(RestoreTimeout::of).orElse(Optional.of(Duration.ofMinutes(1)));
        restoreTimeout.enforce(view, watched ? limit : Optional.empty());
    }

    /** Notes a change of the local configuration, so that PostgreSQL's files count as outdated until rewritten. */
    void markReconfigured() {
        reconfigured = true;
    }

    void start(PostgresSettings settings, PgConfigFiles.RunAs role, Deadline deadline)
            throws PostgresException, InterruptedException {
        Optional<ProcFs.Stat> running = process.postmaster();
        if (running.isPresent()) {
            continueStart(running.get(), settings, role, deadline);
            return;
        }
        // A standby's start timeout begins only at the postmaster's launch, as the steps before it may take long.
        Duration startTimeout = deadline.left();
        Deadline ready = role.standby() ? Deadline.in(PREPARATION_TIMEOUT) : deadline;
        // Restore missing configuration files from their backups, after a mistaken deletion or an interrupted clone.
        files.backups().restoreMissing();
        if (role.standby()) {
            skipped.dropUnused();
        }
        rewind.requireNoInterruptedRewind(controlData, role.standby() ? Deadline.never() : deadline);
        rewind.archiveBeforeFollowing(settings, role, controlData);
        writeFiles(settings, role, ready);
        Optional<SortedMap<String, String>> former =
                readiness.needsPreviousConfig() ? files.restorePrevious(settings, role) : Optional.empty();
        SortedMap<String, String> parameters = former.orElse(files.commandLine());
        ServerDirectories.createMissing(config.dataDir(), files.values());
        ServerDirectories.removeSocketLocks(
                config.dataDir(), files.values(), Objects.requireNonNull(parameters.get("port")));
        if (role.standby()) {
            SlotCopier.install(config.dataDir(), parameters);
        }
        clientsHeld.set(settings.isStrict() && !role.standby());
        gate.around(clientsHeld.isSet(), () -> {
            process.start(
                    Gucs.arguments(
                            config.dataDir(),
                            files.conf(),
                            role.standby() ? startParameters.ofStandby(parameters, ready) : parameters),
                    ready);
            applied = Optional.of(settings);
            if (former.isPresent()) {
                // PostgreSQL was started with its previous configuration. Mark the files as outdated, so that a later
                // HA cycle writes the new configuration even if the wait below fails.
                reconfigured = true;
            }
            readiness.await(role, role.standby() ? Deadline.in(startTimeout) : deadline);
        });
        files.backups().backUp();
        if (former.isPresent()) {
            // PostgreSQL started only with its previous configuration. Write the new configuration again and reload, so
            // that the changed parameters show as pending restart.
            Deadline rest = Deadline.in(PREPARATION_TIMEOUT);
            writeFiles(settings, role, rest);
            reload(rest);
        }
    }

    private void continueStart(
            ProcFs.Stat running, PostgresSettings settings, PgConfigFiles.RunAs role, Deadline deadline)
            throws PostgresException, InterruptedException {
        boolean standby = files.isStandby();
        if (standby != role.standby()) {
            throw new PostgresException("cannot start as " + (role.standby() ? "standby" : "primary") + ": postmaster "
                    + running.pid() + " is running as " + (standby ? "standby" : "primary"));
        }
        readiness.await(role, deadline);
        follow(settings, role, deadline);
    }

    void follow(PostgresSettings settings, PgConfigFiles.RunAs role, Deadline deadline)
            throws PostgresException, InterruptedException {
        Optional<String> conninfo = files.value("primary_conninfo");
        Optional<String> slot = files.value("primary_slot_name");
        String restore = files.value("restore_command").orElse("");
        writeFiles(settings, role, deadline);
        applied = Optional.of(settings);
        int major = PgVersions.ofDataDirectory(config.dataDir());
        boolean upstreamChanged =
                !conninfo.equals(files.value("primary_conninfo")) || !slot.equals(files.value("primary_slot_name"));
        boolean restart = (upstreamChanged && !PgVersions.CONNINFO_RELOADABLE.isIn(major))
                || (!restore.equals(files.value("restore_command").orElse(""))
                        && !PgVersions.RESTORE_COMMAND_RELOADABLE.isIn(major));
        if (restart) {
            stop(StopMode.FAST, deadline);
            start(settings, role, deadline);
        } else {
            // Reload even if nothing changed: a previous agent may have written the files and died before the reload.
            reloadOrRetry(() -> reload(deadline));
            runReloadCallback(settings);
        }
    }

    void applyConfiguration(PostgresSettings settings, Deadline deadline)
            throws PostgresException, InterruptedException {
        if (replaceOnlyStandbyNames(settings, deadline)) {
            return;
        }
        Map<String, String> former = files.values();
        // After the agent has reloaded its own configuration, reload PostgreSQL even if no generated file changes,
        // because the user may have edited files that only PostgreSQL reads.
        boolean reloadRequested = reconfigured;
        boolean changed = writeFiles(settings, files.role(), deadline);
        // Always reload the first time: a previous agent may have written the files without reloading PostgreSQL.
        boolean first = applied.isEmpty();
        applied = Optional.of(settings);
        if (settings.replication().standbyCluster().isPresent()
                && files.isStandby()
                && !Objects.equals(former.get("restore_command"), files.values().get("restore_command"))
                && !PgVersions.RESTORE_COMMAND_RELOADABLE.isIn(PgVersions.ofDataDirectory(config.dataDir()))) {
            // This node may become the standby leader, and the archive may then be its only source of WAL.
            PgConfigFiles.RunAs role = files.role();
            stop(StopMode.FAST, deadline);
            start(settings, role, deadline);
        } else if (settings.replacesNames()) {
            changes.logChanges(former, deadline);
            reloadStandbyNames(settings, deadline);
        } else if (changed || first || reloadRequested) {
            reloadOrRetry(() -> {
                changes.logChanges(former, deadline);
                if (changes.isHbaValid(deadline)) {
                    files.backups().backUpAuthFiles();
                }
                reload(deadline);
            });
        } else {
            LOG.info("No PostgreSQL configuration items changed, nothing to reload.");
        }
        if ((changed || reloadRequested) && !first) {
            runReloadCallback(settings);
        }
        if (files.usesLastValid() && !settings.replacesNames()) {
            // Throw, so that the agent keeps retrying and applies the user's include files once they are corrected.
            throw new PostgresException("a file included by " + files.conf() + " has an error, so its last valid"
                    + " values are used instead; correct the error that the previous warning names");
        }
    }

    /**
     * Changes synchronous_standby_names with one login and without validating the configuration, because commits are
     * waiting. Returns false if more must be done: other settings have changed too, clients must be held back, or the
     * server has ignored the reload, for example because of an error in one of the user's files.
     */
    private boolean replaceOnlyStandbyNames(PostgresSettings settings, Deadline deadline)
            throws PostgresException, InterruptedException {
        PgConfigFiles.RunAs role = files.role();
        if (!settings.replacesNames()
                || settings.isStrict()
                || clientsHeld.isSet()
                || !applied().configuration().equals(Optional.of(settings.fingerprint()))
                || !files.writeIfOnlyNamesDiffer(settings, role)) {
            return false;
        }
        writtenFor = role.standby() ? Role.REPLICA : Role.PRIMARY;
        StandbyNames names = settings.synchronous().orElseThrow().names();

        gate.around(false, () -> signalReload(deadline));
        runReloadCallback(settings);
        if (role.standby() && hasSignaledAllProcesses(names, deadline.atMost(RELOAD))) {
            return true;
        }
        boolean loaded = changes.loadedStandbyNames(deadline.atMost(RELOAD)).equals(names);
        if (!loaded) {
            files.markReloadIgnored();
        }
        return loaded;
    }

    /**
     * Confirms a reload without the login that would delay a promotion. A postmaster that has signaled one session does
     * not sleep until it has signaled all its processes.
     */
    private boolean hasSignaledAllProcesses(StandbyNames names, Deadline deadline) throws InterruptedException {
        Deadline worthWaiting = deadline.atMost(USUAL_RELOAD);
        try {
            while (worthWaiting.awaitNextAttempt(POLL)) {
                if (changes.standbyNamesOfOpenSession(deadline).equals(names) && isPostmasterAsleep()) {
                    return true;
                }
            }
        } catch (PostgresException e) {
            LOG.debug("The heartbeat session cannot confirm the reload, so a new session will", e);
        }
        return false;
    }

    private boolean isPostmasterAsleep() {
        return process.postmaster()
                .flatMap(known -> ProcFs.stat(known.pid()))
                .filter(now -> now.state() == 'S')
                .isPresent();
    }

    /** The files are already written, so without this mark no later HA cycle would see that the reload is missing. */
    private void reloadOrRetry(ClientGate.ReloadAction reload) throws PostgresException, InterruptedException {
        try {
            reload.run();
        } catch (PostgresException | InterruptedException e) {
            reconfigured = true;
            throw e;
        }
    }

    void stop(StopMode mode, Deadline deadline) throws PostgresException, InterruptedException {
        try {
            process.stop(mode, deadline);
        } finally {
            // If it were closed first, the next HA cycle would log in again while the server shuts down.
            probe.close();
        }
    }

    /** Writes the configuration files. Clears {@link #reconfigured} first, so a concurrent change sets it again. */
    private boolean writeFiles(PostgresSettings settings, PgConfigFiles.RunAs role, Deadline deadline)
            throws PostgresException, InterruptedException {
        boolean wasReconfigured = reconfigured;
        reconfigured = false;
        boolean written = false;
        try {
            boolean changed = files.write(settings, role, deadline);
            writtenFor = role.standby() ? Role.REPLICA : Role.PRIMARY;
            written = true;
            return changed;
        } finally {
            if (wasReconfigured && !written) {
                reconfigured = true;
            }
        }
    }

    private void reloadStandbyNames(PostgresSettings settings, Deadline deadline)
            throws PostgresException, InterruptedException {
        if (settings.isStrict() && files.isStandby()) {
            clientsHeld.set(true);
        }
        reloadAndWait(clientsHeld.isSet(), deadline);
        StandbyNames loaded = changes.loadedStandbyNames(deadline);
        if (!loaded.equals(settings.synchronous().orElseThrow().names())) {
            throw new PostgresException("synchronous_standby_names is still '" + loaded
                    + "' after a reload: check pg_file_settings for errors, and the server's command line");
        }
    }

    void admitClients(Deadline deadline) throws PostgresException, InterruptedException {
        try {
            reloadAndWait(false, deadline);
        } catch (PostgresException e) {
            // Send SIGHUP without waiting for confirmation: that suffices to load pg_hba.conf without the reject rules.
            LOG.warn("Admitting clients without a confirmation that pg_hba.conf was reloaded: {}", e.getMessage());
            gate.around(false, () -> signalReload(deadline));
        }
        clientsHeld.set(false);
    }

    private void reloadAndWait(boolean holdClients, Deadline deadline) throws PostgresException, InterruptedException {

        Deadline reloadDeadline = deadline.atMost(RELOAD);
        gate.around(holdClients, () -> {
            String before;
            try {
                before = changes.lastReloadTime(reloadDeadline);
            } catch (PostgresException e) {
                // The query failed, but send SIGHUP anyway: sessions that wait for a synchronous standby may occupy all
                // connection slots until the new synchronous_standby_names is loaded.
                signalReload(deadline);
                // Pause, so that the postmaster reads the temporary reject rules in pg_hba.conf before they are
                // removed.
                deadline.pause(holdClients ? UNCONFIRMED_RELOAD : Duration.ZERO);
                throw e;
            }
            signalReload(deadline);
            while (changes.lastReloadTime(deadline).equals(before)) {
                if (reloadDeadline.hasPassed()) {
                    files.markReloadIgnored();
                    throw new PostgresException("PostgreSQL did not reload its configuration:"
                            + " correct the errors shown in the pg_file_settings view");
                }
                reloadDeadline.pause(POLL);
            }
        });
    }

    private void reload(Deadline deadline) throws PostgresException, InterruptedException {
        if (clientsHeld.isSet() && process.postmaster().isPresent()) {
            reloadAndWait(true, deadline);
        } else {
            signalReload(deadline);
        }
    }

    private void signalReload(Deadline deadline) throws PostgresException, InterruptedException {
        Optional<ProcFs.Stat> postmaster = process.postmaster();
        if (postmaster.isPresent()) {
            LOG.info("Reloading the PostgreSQL configuration");
            process.signal("HUP", postmaster.get(), deadline);
        }
    }

    private void runReloadCallback(PostgresSettings settings) {
        scripts.runCallback(settings, new Callback(Callback.Event.ON_RELOAD, settings.role(files.isStandby())));
    }
}
