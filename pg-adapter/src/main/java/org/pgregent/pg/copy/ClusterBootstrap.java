package org.pgregent.pg.copy;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.AtomicFiles;
import org.pgregent.host.Deadline;
import org.pgregent.pg.config.ConnInfo;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgConfig.CustomBootstrap;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.config.PgPass;
import org.pgregent.pg.process.Commands;
import org.pgregent.pg.process.DataDirectory;
import org.pgregent.pg.process.DataDirectoryMarkers.Phase;
import org.pgregent.pg.process.UserCommand;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Bootstraps a new cluster with initdb or a custom command, and completes the setup before clients may connect. */
public final class ClusterBootstrap {

    private static final Logger LOG = LoggerFactory.getLogger(ClusterBootstrap.class);

    private static final String RECOVERY_SIGNAL = "recovery.signal";

    private final PgConfig config;
    private final DataDirectory dataDirectory;
    private final Initdb initdb;
    private final Users users;
    private final PgConfigFiles files;
    private final PgPass passwords;
    private final BootstrapServer server;

    public ClusterBootstrap(
            PgConfig config,
            DataDirectory dataDirectory,
            Initdb initdb,
            Users users,
            PgConfigFiles files,
            PgPass passwords,
            BootstrapServer server) {
        this.config = config;
        this.dataDirectory = dataDirectory;
        this.initdb = initdb;
        this.users = users;
        this.files = files;
        this.passwords = passwords;
        this.server = server;
    }

    public boolean usesCustomBootstrap() {
        return config.bootstrap().custom().isPresent();
    }

    public void bootstrap(PostgresSettings settings, Deadline deadline) throws PostgresException, InterruptedException {
        Optional<CustomBootstrap> custom = config.bootstrap().custom();
        if (dataDirectory.isSettingUp()) {
            LOG.info("The data directory {} is complete; resuming the remaining bootstrap steps", config.dataDir());
        } else if (dataDirectory.state() == DataDir.INTERRUPTED) {
            throw new PostgresException("cannot bootstrap a new cluster: " + dataDirectory.interruptedCloneMessage());
        } else if (custom.isPresent()) {
            dataDirectory.prepareForCommand(false);
            dataDirectory.fillBy(Phase.COPYING, () -> runCommand(custom.get(), deadline));
            prepareSignalFiles(custom.get());
            dataDirectory.beginSettingUp();
        } else {
            initdb.requireProgram();
            dataDirectory.beginFilling();
            dataDirectory.fillBy(
                    Phase.INITDB,
                    () -> initdb.run(dataDirectory.orphanProcesses().marked(Map.of()), deadline));
            if (config.bootstrap().postBootstrap().isPresent()) {
                dataDirectory.beginSettingUp();
            }
        }
        if (custom.isPresent() || config.bootstrap().postBootstrap().isPresent()) {
            setUp(settings, custom, deadline);
        }
        appendRules();
        users.create(settings, deadline);
        dataDirectory.markComplete();
    }

    /** Appends bootstrap.pg_hba to the file that PostgreSQL will read, unless postgresql.pg_hba replaces that file. */
    private void appendRules() throws PostgresException {
        if (config.bootstrap().pgHba().isEmpty() || !config.pgHba().isEmpty()) {
            return;
        }
        // A backup may have the rules only in pg_hba.conf.backup.
        files.backups().restoreMissing();
        Path inConfigDir = config.directories().configDir().resolve("pg_hba.conf");
        Path file = Files.exists(inConfigDir) ? inConfigDir : config.dataDir().resolve("pg_hba.conf");
        String rules = "\n" + String.join("\n", config.bootstrap().pgHba()) + "\n";
        try {
            if (Files.notExists(file)) {
                AtomicFiles.write(file, rules, AtomicFiles.modeIn(config.dataDir()));
            } else if (!Files.isWritable(file)) {
                LOG.warn("Ignoring bootstrap.pg_hba, because {} is not writable", file);
            } else if (!new String(Files.readAllBytes(file), StandardCharsets.UTF_8).contains(rules)) {
                Files.writeString(file, rules, StandardOpenOption.APPEND);
            }
        } catch (IOException e) {
            throw new PostgresException("cannot add bootstrap.pg_hba to " + file + ": " + DataDirectory.reason(e), e);
        }
    }

    /**
     * Creates or removes recovery.signal and standby.signal after a custom bootstrap command. A retried bootstrap must
     * skip this step, or it would recreate the recovery.signal that PostgreSQL deleted when recovery finished.
     */
    private void prepareSignalFiles(CustomBootstrap custom) throws PostgresException {
        try {
            if (!custom.recovery().isEmpty()) {
                AtomicFiles.write(config.dataDir().resolve(RECOVERY_SIGNAL), "", AtomicFiles.modeIn(config.dataDir()));
            } else if (!custom.keepRecoverySettings()) {
                Files.deleteIfExists(config.dataDir().resolve(RECOVERY_SIGNAL));
            }
            if (!custom.keepRecoverySettings()) {
                Files.deleteIfExists(config.dataDir().resolve("standby.signal"));
            }
        } catch (IOException e) {
            throw new PostgresException(
                    "cannot prepare the recovery of " + config.dataDir() + ": " + DataDirectory.reason(e), e);
        }
    }

    private void runCommand(CustomBootstrap custom, Deadline deadline) throws PostgresException, InterruptedException {
        List<String> command = new ArrayList<>(UserCommand.splitArguments(custom.command()));
        command.addAll(custom.arguments(config.scope(), config.dataDir()));
        LOG.info("Running custom bootstrap script: {}", custom.command());
        Commands.run(
                        command,
                        dataDirectory.orphanProcesses().marked(Map.of()),
                        deadline,
                        line -> LOG.info("{}: {}", custom.name(), line))
                .orThrow();
        dataDirectory.requireFilled("bootstrap." + custom.name());
    }

    /** Runs recovery and post_bootstrap on a temporary server that accepts only local superuser connections. */
    private void setUp(PostgresSettings settings, Optional<CustomBootstrap> custom, Deadline deadline)
            throws PostgresException, InterruptedException {
        Map<String, String> recovery = prepareRecovery(settings, custom, deadline);
        Path socketDir = server.start(settings, recovery, deadline);
        try {
            if (custom.isPresent()) {
                users.setSuperuserPassword(deadline);
            }
            if (config.bootstrap().postBootstrap().isPresent()) {
                postBootstrap(config.bootstrap().postBootstrap().get(), socketDir.toString(), deadline);
            }
        } finally {
            server.stop();
        }
    }

    /** Writes the configuration files and returns the recovery parameters for the server's command line. */
    private Map<String, String> prepareRecovery(
            PostgresSettings settings, Optional<CustomBootstrap> custom, Deadline deadline)
            throws PostgresException, InterruptedException {
        boolean keep = custom.map(CustomBootstrap::keepRecoverySettings).orElse(false);
        Map<String, String> recovery =
                new LinkedHashMap<>(custom.map(CustomBootstrap::recovery).orElse(Map.of()));
        Path settingsOfCommand = config.dataDir().resolve("postgresql.auto.conf");
        try {
            boolean left = keep && Files.exists(settingsOfCommand);
            byte[] kept = left ? Files.readAllBytes(settingsOfCommand) : new byte[0];
            files.prepare(settings, PgConfigFiles.RunAs.PRIMARY, deadline);
            if (left) {
                AtomicFiles.write(settingsOfCommand, kept, AtomicFiles.modeIn(config.dataDir()));
            }
        } catch (IOException e) {
            throw new PostgresException(
                    "cannot prepare the recovery of " + config.dataDir() + ": " + DataDirectory.reason(e), e);
        }
        // Turn hot_standby off, so that no client can connect during recovery, and so that recovery does not stop if
        // the backup's primary had higher limits, such as max_connections.
        if (keep || "promote".equals(recovery.get("recovery_target_action"))) {
            recovery.put("hot_standby", "off");
        }
        return recovery;
    }

    private void postBootstrap(String script, String host, Deadline deadline)
            throws PostgresException, InterruptedException {
        int port = config.network().port();
        passwords.write(new Upstream(config.name(), host, port, config.database()));
        Map<String, String> environment = new LinkedHashMap<>(passwords.forScripts());
        environment.put("PGOPTIONS", "-c synchronous_commit=local -c statement_timeout=0");
        environment.put("PGHOST", host);
        environment.put("PGPORT", Integer.toString(port));
        List<String> command = new ArrayList<>(UserCommand.splitArguments(script));
        command.add(
                ConnInfo.forScripts(config.database(), passwords.users().superuser(), host, Integer.toString(port)));
        LOG.info("running post_bootstrap");
        Commands.run(command, environment, deadline, line -> LOG.info("post_bootstrap: {}", line))
                .orThrow();
    }
}
