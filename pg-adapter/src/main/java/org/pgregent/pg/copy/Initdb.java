package org.pgregent.pg.copy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.AtomicFiles;
import org.pgregent.host.Deadline;
import org.pgregent.host.StateEntry;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgPass;
import org.pgregent.pg.process.Commands;
import org.pgregent.pg.process.DataDirectory;
import org.pgregent.pg.process.PgVersions;
import org.pgregent.pg.process.Programs;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

public final class Initdb {

    private static final Logger LOG = LoggerFactory.getLogger(Initdb.class);

    private final PgConfig config;
    private final Programs programs;
    private final PgPass passwords;

    public Initdb(PgConfig config, Programs programs, PgPass passwords) {
        this.config = config;
        this.programs = programs;
        this.passwords = passwords;
    }

    /** Throws if initdb is not installed, so that a bootstrap fails before it modifies the data directory. */
    void requireProgram() throws PostgresException {
        programs.find("initdb");
    }

    void run(Map<String, String> environment, Deadline deadline) throws PostgresException, InterruptedException {
        Path initdb = programs.find("initdb");
        Path passwordFile = StateEntry.INITDB_PASSWORD.in(config.directories().stateDir());
        try {
            List<String> command = command(initdb, passwordFile);
            LOG.info("Running initdb to create the data directory {}", config.dataDir());
            // Do not force an English locale here: initdb takes the locale of the databases from the environment.
            Commands.run(command, environment, deadline).orThrow();
            admitMembers();
        } catch (IOException e) {
            throw new PostgresException(
                    "cannot create the data directory " + config.dataDir() + ": " + DataDirectory.reason(e), e);
        } finally {
            delete(passwordFile);
        }
    }

    List<String> command(Path initdb, Path passwordFile) throws IOException {
        List<String> command = new ArrayList<>(
                List.of(initdb.toString(), "-D", config.dataDir().toString()));
        config.bootstrap().initdb().forEach(option -> command.add("--" + option));
        command.add("--username=" + passwords.users().superuser().username());
        Optional<String> password = passwords.users().superuser().password();
        if (password.isPresent()) {
            command.addAll(authentication());
            AtomicFiles.write(passwordFile, password.get() + "\n", AtomicFiles.PRIVATE_FILE);
            command.add("--pwfile=" + passwordFile);
        }
        return command;
    }

    /**
     * Returns initdb's --auth options unless the user set some; by default, initdb would trust all local users. The
     * Unix socket gets "peer" if the superuser is named like the agent's OS user. Everything else gets scram-sha-256.
     */
    private List<String> authentication() {
        boolean chosen = config.bootstrap().initdb().stream().anyMatch(option -> option.startsWith("auth"));
        boolean peer = passwords.users().superuser().username().equals(System.getProperty("user.name"));
        return chosen
                ? List.of()
                : List.of("--auth-local=" + (peer ? "peer" : "scram-sha-256"), "--auth-host=scram-sha-256");
    }

    /** Sets up pg_hba.conf, unless the configuration has rules for it. */
    private void admitMembers() throws IOException, PostgresException {
        Path file = config.dataDir().resolve("pg_hba.conf");
        if (!config.pgHba().isEmpty() || !config.bootstrap().pgHba().isEmpty()) {
            return;
        }
        if (passwords.users().superuser().password().isEmpty()) {
            LOG.warn(
                    "postgresql.authentication.superuser has no password:"
                            + " {} keeps the rules from initdb, which admit no"
                            + " other node",
                    file);
            return;
        }
        int major = PgVersions.ofDataDirectory(config.dataDir());
        AtomicFiles.write(
                file,
                String.join("\n", safeHba(passwords.users(), major)) + "\n",
                AtomicFiles.modeIn(config.dataDir()));
    }

    /** Returns rules that always require a password. They allow any address, since future members are unknown. */
    public static List<String> safeHba(PgConfig.Authentication users, int major) {
        String method = PgVersions.SCRAM_BY_DEFAULT.isIn(major) ? "scram-sha-256" : "md5";
        String replication = '"' + users.replication().username().replace("\"", "\"\"") + '"';
        return List.of(
                "# TYPE  DATABASE  USER  ADDRESS  METHOD",
                "local   all  all  " + method,
                "host    all  all  all  " + method,
                "local   replication  " + replication + "  " + method,
                "host    replication  " + replication + "  all  " + method);
    }

    private static void delete(Path passwordFile) throws PostgresException {
        try {
            Files.deleteIfExists(passwordFile);
        } catch (IOException e) {
            throw new PostgresException(
                    "delete " + passwordFile + " manually, because it contains a password: " + e.getMessage(), e);
        }
    }
}
