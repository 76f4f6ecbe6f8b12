package org.pgregent.pg;

import java.time.Duration;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.SortedMap;
import org.pgregent.core.model.Callback;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.Role;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.config.ClientGate;
import org.pgregent.pg.config.ConfigChanges;
import org.pgregent.pg.config.ConfigPlan;
import org.pgregent.pg.config.Gucs;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.copy.PgRewind;
import org.pgregent.pg.copy.ServerFolders;
import org.pgregent.pg.observe.Observer;
import org.pgregent.pg.observe.Opening;
import org.pgregent.pg.observe.PgProbe;
import org.pgregent.pg.observe.SkippedTimelines;
import org.pgregent.pg.observe.StartParameters;
import org.pgregent.pg.process.ControlData;
import org.pgregent.pg.process.Deadline;
import org.pgregent.pg.process.Mark;
import org.pgregent.pg.process.PgProcess;
import org.pgregent.pg.process.PgVersions;
import org.pgregent.pg.process.ProcFs;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Starts and stops the server, writes its configuration files, and remembers which configuration it was given. */
final class PgServer {

    private static final Logger LOG = LoggerFactory.getLogger(PgServer.class);
    private static final Duration RELOAD = Duration.ofSeconds(5);
    private static final Duration UNCONFIRMED_RELOAD = Duration.ofSeconds(1);
    private static final Duration POLL = Duration.ofMillis(10);
    private static final Duration MAKING_READY = Duration.ofMinutes(10);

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
    private final Mark clientsHeld;
    private final Opening opening;
    private final StartParameters startParameters;
    private volatile Optional<PostgresSettings> applied = Optional.empty();
    private volatile Role writtenFor = Role.REPLICA;
    /** This node's own configuration changed since the files were written. */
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
        this.clientsHeld = new Mark(config.folders().stateDir().resolve("clients-held"), config.dataDir());
        this.opening = new Opening(config, process, probe);
        this.startParameters = new StartParameters(controlData);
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
                clientsHeld.isSet());
    }

    /** This node's own configuration has changed: {@link #applied} has no fingerprint until the files are written again. */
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
        // Making a standby's folder ready may take long; the server's time counts from its start on.
        Duration patience = deadline.left();
        Deadline ready = role.standby() ? Deadline.in(MAKING_READY) : deadline;
        // A file may have been deleted by mistake, or a clone may have been interrupted before this step.
        files.copies().restoreMissing();
        if (role.standby()) {
            skipped.dropUnused();
        }
        rewind.requireWhole(controlData, ready);
        rewind.archiveBeforeFollowing(role, controlData);
        writeFiles(settings, role, ready);
        Optional<SortedMap<String, String>> former =
                opening.wantsFormer() ? files.takeBack(settings, role) : Optional.empty();
        SortedMap<String, String> parameters = former.orElse(files.commandLine());
        ServerFolders.make(config.dataDir(), files.values());
        ServerFolders.removeSocketLocks(
                config.dataDir(), files.values(), Objects.requireNonNull(parameters.get("port")));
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
                // Should the wait end early, what is wanted is written once the server is up.
                reconfigured = true;
            }
            opening.await(role, role.standby() ? Deadline.in(patience) : deadline);
        });
        files.copies().keep();
        if (former.isPresent()) {
            // What is wanted stands in the file again, and is shown as waiting for a restart.
            Deadline rest = Deadline.in(MAKING_READY);
            writeFiles(settings, role, rest);
            reload(rest);
        }
    }

    /** The server runs already: waits for it if it has the wanted role, and fails otherwise. */
    private void continueStart(
            ProcFs.Stat running, PostgresSettings settings, PgConfigFiles.RunAs role, Deadline deadline)
            throws PostgresException, InterruptedException {
        boolean standby = files.isStandby();
        if (standby != role.standby()) {
            throw new PostgresException("cannot start as " + (role.standby() ? "standby" : "primary") + ": postmaster "
                    + running.pid() + " is running as " + (standby ? "standby" : "primary"));
        }
        opening.await(role, deadline);
        follow(settings, role, deadline);
    }

    void follow(PostgresSettings settings, PgConfigFiles.RunAs role, Deadline deadline)
            throws PostgresException, InterruptedException {
        Optional<String> conninfo = files.value("primary_conninfo");
        Optional<String> slot = files.value("primary_slot_name");
        Optional<String> restore = files.value("restore_command");
        writeFiles(settings, role, deadline);
        applied = Optional.of(settings);
        int major = PgVersions.ofFolder(config.dataDir());
        boolean upstreamChanged =
                !conninfo.equals(files.value("primary_conninfo")) || !slot.equals(files.value("primary_slot_name"));
        boolean restart = upstreamChanged && !PgVersions.CONNINFO_RELOADABLE.isIn(major)
                || !restore.equals(files.value("restore_command"))
                        && !PgVersions.RESTORE_COMMAND_RELOADABLE.isIn(major);
        if (restart) {
            stop(StopMode.FAST, deadline);
            start(settings, role, deadline);
        } else {
            // Also when nothing changed: a former agent may have written the files and died before the reload.
            reload(deadline);
            tellOfReload(settings);
        }
    }

    void applyConfiguration(PostgresSettings settings, Deadline deadline)
            throws PostgresException, InterruptedException {
        Map<String, String> former = files.values();
        // Files that this node's configuration names may have changed too, and only the server reads those.
        boolean asked = reconfigured;
        boolean changed = writeFiles(settings, files.role(), deadline);
        // The files of an earlier agent may be right and never have been read.
        boolean first = applied.isEmpty();
        applied = Optional.of(settings);
        if (settings.replacesNames()) {
            changes.tell(former, deadline);
            loadNames(settings, deadline);
        } else if (changed || first || asked) {
            changes.tell(former, deadline);
            if (changes.takesRules(deadline)) {
                files.copies().keepRules();
            }
            reload(deadline);
        } else {
            LOG.info("No PostgreSQL configuration items changed, nothing to reload.");
        }
        if ((changed || asked) && !first) {
            tellOfReload(settings);
        }
        if (files.usesLastValid() && !settings.replacesNames()) {
            // The task is repeated after a failure, and so the user's files are included again once they are correct.
            throw new PostgresException(
                    "a file that " + files.conf() + " should include has an error, so its last valid"
                            + " values are used instead; correct the error that the previous warning names");
        }
    }

    void stop(StopMode mode, Deadline deadline) throws PostgresException, InterruptedException {
        probe.close();
        process.stop(mode, deadline);
    }

    /** Clears {@link #reconfigured} first, so that a change during the write is not lost; sets it again if the write fails. */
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

    private void loadNames(PostgresSettings settings, Deadline deadline)
            throws PostgresException, InterruptedException {
        if (settings.isStrict() && files.isStandby()) {
            clientsHeld.set(true);
        }
        reloadAndWait(clientsHeld.isSet(), deadline);
        changes.requireNames(settings.synchronous().orElseThrow().names(), deadline);
    }

    void admitClients(Deadline deadline) throws PostgresException, InterruptedException {
        try {
            reloadAndWait(false, deadline);
        } catch (PostgresException e) {
            // The postmaster reloads pg_hba.conf whether or not the agent can log in to see that.
            LOG.warn("Admitting clients without a confirmation of the reload: {}", e.getMessage());
            gate.around(false, () -> signalReload(deadline));
        }
        clientsHeld.set(false);
    }

    private void reloadAndWait(boolean holdClients, Deadline deadline) throws PostgresException, InterruptedException {

        Deadline soon = deadline.atMost(RELOAD);
        gate.around(holdClients, () -> {
            String before;
            try {
                before = changes.lastRead(soon);
            } catch (PostgresException e) {
                // Waiting commits may have used up all connections, and only the new names can end that.
                signalReload(deadline);
                // The lines that refuse clients must stay in pg_hba.conf until the postmaster has read it.
                deadline.pause(holdClients ? UNCONFIRMED_RELOAD : Duration.ZERO);
                throw e;
            }
            signalReload(deadline);
            while (changes.lastRead(deadline).equals(before)) {
                if (soon.hasPassed()) {
                    throw new PostgresException(
                            "PostgreSQL does not take its configuration: correct the errors that the view pg_file_settings shows");
                }
                soon.pause(POLL);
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
            LOG.info("PostgreSQL reads its configuration anew");
            process.signal("HUP", postmaster.get(), deadline);
        }
    }

    private void tellOfReload(PostgresSettings settings) {
        scripts.tell(settings, new Callback(Callback.Event.ON_RELOAD, files.isStandby() ? Role.REPLICA : Role.PRIMARY));
    }
}
