package org.pgregent.pg.copy;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.ProgramOptions.Program;
import org.pgregent.core.model.ReplicaMethod;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.config.ConnInfo;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgPass;
import org.pgregent.pg.process.Commands;
import org.pgregent.pg.process.DataDirectory;
import org.pgregent.pg.process.DataDirectoryMarkers.Phase;
import org.pgregent.pg.process.Deadline;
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

    public ReplicaCreation(PgConfig config, DataDirectory dataDirectory, BaseBackup baseBackup, PgPass passwords) {
        this.config = config;
        this.dataDirectory = dataDirectory;
        this.baseBackup = baseBackup;
        this.passwords = passwords;
    }

    /** Tries each replica creation method in turn. Without a {@code source}, skips the methods that need one. */
    public void run(PostgresSettings settings, Optional<Upstream> source, Deadline deadline)
            throws PostgresException, InterruptedException {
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
