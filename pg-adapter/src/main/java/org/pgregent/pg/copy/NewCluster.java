package org.pgregent.pg.copy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.config.ConnInfo;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgConfig.CustomBootstrap;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.config.PgPass;
import org.pgregent.pg.process.AtomicFiles;
import org.pgregent.pg.process.Commands;
import org.pgregent.pg.process.DataFolder;
import org.pgregent.pg.process.Deadline;
import org.pgregent.pg.process.FolderNotes.Phase;
import org.pgregent.pg.process.UserCommand;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Makes the data of a new cluster, by initdb or by a command of the user's, and completes it before clients may connect. */
public final class NewCluster {

    private static final Logger LOG = LoggerFactory.getLogger(NewCluster.class);

    private static final String RECOVERY_SIGNAL = "recovery.signal";

    private final PgConfig config;
    private final DataFolder folder;
    private final Initdb initdb;
    private final Users users;
    private final PgConfigFiles files;
    private final PgPass passwords;
    private final PrivateServer server;

    public NewCluster(
            PgConfig config,
            DataFolder folder,
            Initdb initdb,
            Users users,
            PgConfigFiles files,
            PgPass passwords,
            PrivateServer server) {
        this.config = config;
        this.folder = folder;
        this.initdb = initdb;
        this.users = users;
        this.files = files;
        this.passwords = passwords;
        this.server = server;
    }

    public boolean isMadeByCommand() {
        return config.bootstrap().custom().isPresent();
    }

    public void make(PostgresSettings settings, Deadline deadline) throws PostgresException, InterruptedException {
        Optional<CustomBootstrap> custom = config.bootstrap().custom();
        if (folder.isSettingUp()) {
            LOG.info("the data in {} is whole: going on with what is done to a new cluster", config.dataDir());
        } else if (folder.state() == DataDir.INTERRUPTED) {
            throw new PostgresException("no new cluster is made: " + folder.interrupted());
        } else if (custom.isPresent()) {
            folder.leaveToCommand(false);
            folder.fillBy(Phase.COPYING, () -> runCommand(custom.get(), deadline));
            askForRecovery(custom.get());
            folder.beginSettingUp();
        } else {
            initdb.requireProgram();
            folder.beginFilling();
            folder.fillBy(Phase.INITDB, () -> initdb.run(folder.programs().marked(Map.of()), deadline));
            if (config.bootstrap().postBootstrap().isPresent()) {
                folder.beginSettingUp();
            }
        }
        if (custom.isPresent() || config.bootstrap().postBootstrap().isPresent()) {
            setUp(settings, custom, deadline);
        }
        users.create(deadline);
        folder.finished();
    }

    /** Once: PostgreSQL deletes the file when it has recovered, and a second try must not recover again. */
    private void askForRecovery(CustomBootstrap custom) throws PostgresException {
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
                    "cannot prepare the recovery of " + config.dataDir() + ": " + DataFolder.reason(e), e);
        }
    }

    private void runCommand(CustomBootstrap custom, Deadline deadline) throws PostgresException, InterruptedException {
        List<String> command = new ArrayList<>(UserCommand.words(custom.command()));
        command.addAll(custom.arguments(config.scope(), config.dataDir()));
        LOG.info("Running custom bootstrap script: {}", custom.command());
        Commands.run(
                        command,
                        folder.programs().marked(Map.of()),
                        deadline,
                        line -> LOG.info("{}: {}", custom.name(), line))
                .orThrow();
        folder.requireFilled("bootstrap." + custom.name());
    }

    /** With a server that only the superuser can reach, and only from here. */
    private void setUp(PostgresSettings settings, Optional<CustomBootstrap> custom, Deadline deadline)
            throws PostgresException, InterruptedException {
        Map<String, String> recovery = prepareRecovery(settings, custom, deadline);
        Path socketFolder = server.start(settings, recovery, deadline);
        try {
            if (custom.isPresent()) {
                users.setSuperuserPassword(deadline);
            }
            if (config.bootstrap().postBootstrap().isPresent()) {
                postBootstrap(config.bootstrap().postBootstrap().get(), socketFolder.toString(), deadline);
            }
        } finally {
            server.stop();
        }
    }

    /** Returns what the server is to be told of its recovery. */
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
                    "cannot prepare the recovery of " + config.dataDir() + ": " + DataFolder.reason(e), e);
        }
        // Then no client can connect before the end of recovery, and parameters that the backup's primary had larger do
        // not stop it.
        if (keep || "promote".equals(recovery.get("recovery_target_action"))) {
            recovery.put("hot_standby", "off");
        }
        return recovery;
    }

    /** @param host as the connection string and the environment name it */
    private void postBootstrap(String script, String host, Deadline deadline)
            throws PostgresException, InterruptedException {
        int port = config.network().port();
        passwords.write(new Upstream(config.name(), host, port, config.database()));
        Map<String, String> environment = new LinkedHashMap<>(passwords.forScripts());
        environment.put("PGOPTIONS", "-c synchronous_commit=local -c statement_timeout=0");
        environment.put("PGHOST", host);
        environment.put("PGPORT", Integer.toString(port));
        List<String> command = new ArrayList<>(UserCommand.words(script));
        command.add(ConnInfo.forScripts(config.database(), passwords.users().superuser(), host, port));
        LOG.info("running post_bootstrap");
        Commands.run(command, environment, deadline, line -> LOG.info("post_bootstrap: {}", line))
                .orThrow();
    }
}
