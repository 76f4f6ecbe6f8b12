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
import org.pgregent.pg.process.DataFolder;
import org.pgregent.pg.process.Deadline;
import org.pgregent.pg.process.FolderNotes.Phase;
import org.pgregent.pg.process.UserCommand;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Fills the data folder with a copy of the cluster's data, by the first of the configured ways that succeeds. */
public final class ReplicaCreation {

    private static final Logger LOG = LoggerFactory.getLogger(ReplicaCreation.class);

    private final PgConfig config;
    private final DataFolder folder;
    private final BaseBackup baseBackup;
    private final PgPass passwords;

    public ReplicaCreation(PgConfig config, DataFolder folder, BaseBackup baseBackup, PgPass passwords) {
        this.config = config;
        this.folder = folder;
        this.baseBackup = baseBackup;
        this.passwords = passwords;
    }

    /**
     * @param source the member to copy from; without one only methods are tried that need none
     * @throws PostgresException if none succeeded
     */
    public void run(PostgresSettings settings, Optional<Upstream> source, Deadline deadline)
            throws PostgresException, InterruptedException {
        List<String> failures = new ArrayList<>();
        for (ReplicaMethod method : ReplicaMethod.of(settings.dynamic())) {
            if (source.isEmpty() && !method.needsNobody()) {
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
                        ? "none of postgresql.create_replica_methods can do without a member to copy from"
                        : String.join("; ", failures));
    }

    private void runCommand(ReplicaMethod method, Optional<Upstream> source, Deadline deadline)
            throws PostgresException, InterruptedException {
        if (source.isPresent()) {
            passwords.write(source.get());
        }
        folder.leaveToCommand(method.keepsData());
        List<String> command = new ArrayList<>(UserCommand.words(method.command()));
        command.addAll(method.arguments(
                config.scope(),
                config.dataDir().toString(),
                source.map(this::connection).orElse("")));
        LOG.info("creating a replica by {}", method.name());
        folder.fillBy(Phase.COPYING, () -> {
            Map<String, String> environment = folder.programs().marked(passwords.forScripts());
            Commands.run(command, environment, deadline, line -> LOG.info("{}: {}", method.name(), line))
                    .orThrow();
            folder.requireFilled(method.name());
        });
    }

    /** As short as Patroni has it: scripts take it apart. */
    private String connection(Upstream source) {
        return ConnInfo.forScripts(source.database(), passwords.users().replication(), source.host(), source.port());
    }
}
