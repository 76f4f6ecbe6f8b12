package org.pgregent.pg.copy;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.ProgramOptions.Program;
import org.pgregent.core.model.ReplicaMethod;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.pg.config.BackupSettings;
import org.pgregent.pg.config.ConnInfo;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgPass;
import org.pgregent.pg.process.Commands;
import org.pgregent.pg.process.DataDirectory;
import org.pgregent.pg.process.DataDirectoryMarkers.Phase;
import org.pgregent.pg.process.UserCommand;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Creates the data directory of a standby with the first of {@code create_replica_methods} that succeeds. */
public final class ReplicaCreation {

    private static final Logger LOG = LoggerFactory.getLogger(ReplicaCreation.class);

    private final PgConfig config;
    private final DataDirectory dataDirectory;
    private final BaseBackup baseBackup;
    private final PgPass passwords;
    private final BackupRestorer backups;

    public ReplicaCreation(
            PgConfig config,
            DataDirectory dataDirectory,
            BaseBackup baseBackup,
            PgPass passwords,
            BackupRestorer backups) {
        this.backups = backups;
        this.config = config;
        this.dataDirectory = dataDirectory;
        this.baseBackup = baseBackup;
        this.passwords = passwords;
    }

    /** Tries each replica creation method in turn. Without a {@code source}, skips the methods that need one. */
    public void run(PostgresSettings settings, Optional<Upstream> source, Deadline deadline)
            throws PostgresException, InterruptedException {
        if (BackupSettings.forbidRestores(settings.dynamic())) {
            // Use only pg_basebackup, because custom create_replica_methods may read the untrusted repository too.
            Upstream member = source.orElseThrow(() -> new PostgresException(
                    "the backup repository is not trusted, and there is no member to clone from"));
            LOG.info("Cloning from {}, because the backup repository is not trusted", member.name());
            baseBackup.run(settings.options(Program.BASEBACKUP), member, deadline);
            return;
        }
        if (source.isPresent() && restoreBackup(settings, source.get(), deadline)) {
            return;
        }
        List<String> failures = new ArrayList<>();
        for (ReplicaMethod method : ReplicaMethod.of(settings.dynamic())) {
            if (source.isEmpty() && !method.needsNoSource()) {
                continue;
            }
            try {
                if (method.isBaseBackup() && source.isPresent()) {
                    baseBackup.run(settings.options(Program.BASEBACKUP), source.get(), deadline);
                } else {
                    runCommand(method, source, deadline);
                }
                LOG.info("replica has been created using {}", method.name());
                return;
            } catch (PostgresException e) {
                LOG.warn("Error creating replica using method {}: {}", method.name(), e.getMessage());
                failures.add(method.name() + ": " + e.getMessage());
            }
        }
        throw new PostgresException(
                failures.isEmpty()
                        ? "none of postgresql.create_replica_methods works without a member to clone from"
                        : String.join("; ", failures));
    }

    /** Uses the backups of {@code regentctl backup}, unless other methods are configured or requested. */
    private boolean restoreBackup(PostgresSettings settings, Upstream source, Deadline deadline)
            throws InterruptedException {
        Optional<BackupSettings> backup = BackupSettings.of(settings.dynamic());
        // Options for pg_basebackup also rule out the backup: they may relocate WAL or tablespaces, and a restore would
        // ignore them.
        if (backup.isEmpty()
                || Stream.of("create_replica_methods", "create_replica_method", "basebackup")
                        .anyMatch(settings.dynamic()::containsKey)) {
            return false;
        }
        try {
            LOG.info("Creating a replica from the latest backup");
            dataDirectory.prepareForCommand(false);
            dataDirectory.fillBy(
                    Phase.COPYING, () -> backups.run(backup.get(), settings.parameters(), source, deadline));
            LOG.info("replica has been created using the latest backup");
            return true;
        } catch (PostgresException e) {
            LOG.warn("Cloning from {} instead of the backup, whose restore failed: {}", source.name(), e.getMessage());
            return false;
        }
    }

    private void runCommand(ReplicaMethod method, Optional<Upstream> source, Deadline deadline)
            throws PostgresException, InterruptedException {
        if (source.isPresent()) {
            passwords.write(source.get());
        }
        dataDirectory.prepareForCommand(method.keepsData());
        List<String> command = new ArrayList<>(UserCommand.splitArguments(method.command()));
        command.addAll(method.arguments(
                config.scope(),
                config.dataDir().toString(),
                source.map(this::connection).orElse("")));
        LOG.info("Creating a replica using method {}", method.name());
        dataDirectory.fillBy(Phase.COPYING, () -> {
            Map<String, String> environment = dataDirectory.orphanProcesses().marked(passwords.forScripts());
            Commands.run(command, environment, deadline, line -> LOG.info("{}: {}", method.name(), line))
                    .orThrow();
            dataDirectory.requireFilled(method.name());
        });
    }

    /** Returns the connection string in Patroni's short form, because scripts parse it. */
    private String connection(Upstream source) {
        return ConnInfo.forScripts(source.database(), passwords.users().replication(), source.host(), source.port());
    }
}
