package org.pgregent.pg.copy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.Role;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.config.Connections;
import org.pgregent.pg.config.Gucs;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.config.PgPass;
import org.pgregent.pg.observe.PgProbe;
import org.pgregent.pg.process.AtomicFiles;
import org.pgregent.pg.process.DataFolder;
import org.pgregent.pg.process.Deadline;
import org.pgregent.pg.process.FolderContent;
import org.pgregent.pg.process.PgProcess;
import org.pgregent.pg.process.PgVersions;
import org.pgregent.pg.process.ProcFs;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The server of a folder that is not yet of any cluster. It listens only on a socket in a folder that no other user of this machine
 * may enter, so it can let in without a password who comes that way. The kernel ends it with the thread that started it, so it cannot
 * outlive the agent and take writes that no cluster will ever have.
 */
public final class PrivateServer {

    private static final Logger LOG = LoggerFactory.getLogger(PrivateServer.class);
    private static final Duration POLL = Duration.ofMillis(100);
    private static final Duration STOP = Duration.ofMinutes(5);

    private final PgConfig config;
    private final PgProcess process;
    private final PgProbe probe;
    private final PgConfigFiles files;
    private final PgPass passwords;
    private final Connections connections;
    private Path socketFolder;

    public PrivateServer(
            PgConfig config,
            PgProcess process,
            PgProbe probe,
            PgConfigFiles files,
            PgPass passwords,
            Connections connections) {
        this.config = config;
        this.process = process;
        this.probe = probe;
        this.files = files;
        this.passwords = passwords;
        this.connections = connections;
    }

    /**
     * Returns when it is a primary, be it after a recovery of hours.
     *
     * @param overrides parameters beside those it will always have
     * @return the folder of its socket, which stands for a host in a connection string
     */
    Path start(PostgresSettings settings, Map<String, String> overrides, Deadline deadline)
            throws PostgresException, InterruptedException {
        makeSocketFolder();
        SortedMap<String, String> parameters = files.commandLine();
        parameters.put("listen_addresses", "");
        parameters.put("unix_socket_directories", socketFolder.toString());
        parameters.put("hba_file", rules().toString());
        parameters.putAll(overrides);
        List<String> arguments =
                new ArrayList<>(List.of("-D", config.dataDir().toString(), "--config-file=" + files.conf()));
        arguments.addAll(Gucs.arguments(parameters));
        ServerFolders.make(config.dataDir(), files.values());
        connections.goOnlyThrough(
                Optional.of(socketFolder.resolve(".s.PGSQL." + config.network().port())));
        try {
            process.startBound(arguments, deadline);
            awaitPrimary(deadline);
            return socketFolder;
        } catch (PostgresException | InterruptedException e) {
            stop();
            throw e;
        }
    }

    /** Among the temporary files, for the path of a socket may have no more than 107 bytes. */
    private void makeSocketFolder() throws PostgresException {
        try {
            socketFolder = Files.createTempDirectory(
                    "pgregent", PosixFilePermissions.asFileAttribute(AtomicFiles.PRIVATE_FOLDER));
        } catch (IOException e) {
            throw new PostgresException(
                    "cannot make a folder for the socket of PostgreSQL in " + System.getProperty("java.io.tmpdir")
                            + ": " + DataFolder.reason(e),
                    e);
        }
    }

    private Path rules() throws PostgresException {
        String user = '"' + passwords.users().superuser().username().replace("\"", "\"\"") + '"';
        Path file = config.folders().stateDir().resolve("bootstrap_hba.conf");
        try {
            AtomicFiles.write(file, "local all " + user + " trust\n", AtomicFiles.PRIVATE_FILE);
            return file;
        } catch (IOException e) {
            throw new PostgresException("cannot write " + file + ": " + DataFolder.reason(e), e);
        }
    }

    private void awaitPrimary(Deadline deadline) throws PostgresException, InterruptedException {
        int major = PgVersions.ofFolder(config.dataDir());
        boolean told = false;
        while (true) {
            Optional<ProcFs.Stat> postmaster = process.postmaster();
            if (postmaster.isEmpty()) {
                throw new PostgresException(
                        "PostgreSQL ended while starting: " + process.log().lastWords());
            }
            PgProbe.Answer answer = probe.look(postmaster.get().id(), major, deadline);
            if (answer.outcome() == PgProbe.Outcome.ANSWERED
                    && answer.row().orElseThrow().role() == Role.PRIMARY) {
                return;
            }
            if (answer.outcome() == PgProbe.Outcome.REFUSED) {
                throw new PostgresException(answer.trouble().orElse("PostgreSQL does not let us in"));
            }
            if (answer.row().isPresent() && !told) {
                LOG.info("waiting for end of recovery after bootstrap");
                told = true;
            }
            deadline.require("waiting for end of recovery after bootstrap");
            deadline.pause(POLL);
        }
    }

    /** In order, whatever became of what it was started for. */
    void stop() throws PostgresException, InterruptedException {
        probe.close();
        try {
            process.stop(StopMode.FAST, Deadline.in(STOP));
        } finally {
            connections.goOnlyThrough(Optional.empty());
        }
        try {
            FolderContent.empty(socketFolder);
            Files.delete(socketFolder);
        } catch (IOException e) {
            LOG.debug("the folder {} stays", socketFolder, e);
        }
    }
}
