package org.pgregent.pg.copy;

import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgConfig.Credentials;
import org.pgregent.pg.config.PgPass;
import org.pgregent.pg.process.Commands;
import org.pgregent.pg.process.Programs;
import org.pgregent.pg.sql.LocalSql;
import org.pgregent.pg.sql.PoolerPassword;
import org.postgresql.core.Utils;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Creates the replication and rewind users in single-user mode: no client may connect before there is a leader. */
public final class Users {

    private static final Logger LOG = LoggerFactory.getLogger(Users.class);

    private static final String ENCRYPTION = "password_encryption";

    /** The functions that pg_rewind calls on the source server; see the notes in the pg_rewind manual page. */
    private static final List<String> REWIND_FUNCTIONS = List.of(
            "pg_ls_dir(text, boolean, boolean)",
            "pg_stat_file(text, boolean)",
            "pg_read_binary_file(text)",
            "pg_read_binary_file(text, bigint, bigint, boolean)");

    private final PgConfig config;
    private final Programs programs;
    private final LocalSql sql;
    private final PgPass passwords;
    private final Path conf;

    public Users(PgConfig config, Programs programs, LocalSql sql, PgPass passwords, Path conf) {
        this.config = config;
        this.programs = programs;
        this.sql = sql;
        this.passwords = passwords;
        this.conf = conf;
    }

    /** Sets the configured superuser password on the running server, since restored data may have a different one. */
    void setSuperuserPassword(Deadline deadline) throws PostgresException, InterruptedException {
        Credentials superuser = passwords.users().superuser();
        if (superuser.password().isEmpty()) {
            return;
        }
        String change = "ALTER ROLE " + identifier(superuser.username()) + " PASSWORD "
                + literal(superuser.username(), superuser.password().get());
        sql.run("setting the superuser's password", deadline, statement -> {
            // Keep the password out of the server log, whatever logging is configured.
            statement.execute("SET log_statement = none");
            statement.execute("SET log_min_duration_statement = -1");
            statement.execute("SET log_min_error_statement = panic");
            statement.execute(change);
            return null;
        });
    }

    /** Creates the users, or updates their privileges and passwords if they exist. The server must be stopped. */
    void create(PostgresSettings settings, Deadline deadline) throws PostgresException, InterruptedException {
        List<String> statements = statements(settings);
        if (statements.isEmpty()) {
            return;
        }
        List<String> command = command();
        // The output is the server log and is discarded; only the exit status matters.
        Commands.Result result =
                Commands.run(command, Commands.C_LOCALE, String.join("\n", statements) + "\n", deadline, line -> {});
        if (!result.isSuccess()) {
            throw new PostgresException("the users could not be created: " + result.outputTail());
        }
        LOG.info("Created the replication and rewind users as configured ({} SQL statements)", statements.size());
    }

    public List<String> command() throws PostgresException {
        List<String> command = new ArrayList<>(List.of(
                programs.find("postgres").toString(),
                "--single",
                "-D",
                config.dataDir().toString()));
        // Pass postgresql.conf only if it exists: a data directory from a backup or pg_createcluster may have none.
        if (Files.exists(conf)) {
            command.add("--config-file=" + conf);
        }
        // Keep the passwords out of the server log, whatever logging is configured.
        command.addAll(List.of(
                "--log_statement=none",
                "--log_min_duration_statement=-1",
                "--log_min_error_statement=panic",
                "--log_error_verbosity=terse",
                "--exit_on_error=on",
                // Even in single-user mode, a commit would wait for synchronous_standby_names.
                "--synchronous_commit=local",
                "postgres"));
        return command;
    }

    private List<String> statements(PostgresSettings settings) throws PostgresException {
        PgConfig.Authentication users = passwords.users();
        List<String> statements = new ArrayList<>();
        // initdb may have chosen MD5, and a scram-sha-256 rule in pg_hba.conf rejects a user with an MD5 hash.
        String encryption = config.parameters()
                .getOrDefault(ENCRYPTION, settings.parameters().get(ENCRYPTION));
        if ("scram-sha-256".equalsIgnoreCase(encryption)) {
            statements.add("SET password_encryption = 'scram-sha-256'");
            statements.add(user(users.superuser(), "LOGIN"));
        }
        statements.addAll(otherUsers(users));
        return statements;
    }

    /** Returns the statements, one line each, that give restored data the present users and passwords. */
    public static List<String> afterRestore(PgConfig.Authentication users) throws PostgresException {
        List<String> statements = new ArrayList<>(List.of(
                setAside(users.superuser(), "rolsuper"),
                setAside(users.replication(), "(rolreplication OR rolsuper)"),
                user(users.superuser(), "LOGIN SUPERUSER")));
        statements.addAll(otherUsers(users));
        statements.add(PoolerPassword.afterRestore(users));
        return statements;
    }

    /**
     * Returns SQL that renames an existing role of this name if it lacks the privilege. A user with CREATEROLE may have
     * created that role, and would gain the privilege once the agent grants it to the role.
     */
    private static String setAside(Credentials user, String privilege) throws PostgresException {
        String name = user.username();
        return "DO "
                + literal(
                        name,
                        "BEGIN IF EXISTS (SELECT FROM pg_roles WHERE rolname = " + literal(name, name) + " AND NOT "
                                + privilege + ") THEN ALTER ROLE " + identifier(name) + " RENAME TO "
                                + identifier("former_" + UUID.randomUUID()) + "; END IF; END");
    }

    private static List<String> otherUsers(PgConfig.Authentication users) throws PostgresException {
        String superuser = users.superuser().username();
        List<String> statements = new ArrayList<>();
        if (!users.replication().username().equals(superuser)) {
            statements.add(user(users.replication(), "LOGIN REPLICATION"));
        }
        if (!users.rewind().username().equals(superuser)) {
            if (!users.rewind().username().equals(users.replication().username())) {
                statements.add(user(users.rewind(), "LOGIN"));
            }
            for (String function : REWIND_FUNCTIONS) {
                statements.add("GRANT EXECUTE ON FUNCTION pg_catalog." + function + " TO "
                        + identifier(users.rewind().username()));
            }
        }
        return statements;
    }

    private static String user(Credentials user, String rights) throws PostgresException {
        Optional<String> password = user.password();
        String secret = password.isPresent() ? " PASSWORD " + literal(user.username(), password.get()) : "";
        String role = identifier(user.username()) + " WITH " + rights + secret;
        String body =
                "BEGIN IF EXISTS (SELECT FROM pg_roles WHERE rolname = " + literal(user.username(), user.username())
                        + ") THEN ALTER ROLE " + role + "; ELSE CREATE ROLE " + role + "; END IF; END";
        return "DO " + literal(user.username(), body);
    }

    private static String identifier(String name) throws PostgresException {
        try {
            return Utils.escapeIdentifier(null, oneLine(name, name)).toString();
        } catch (SQLException e) {
            throw new PostgresException("user name '" + name + "' cannot be used: " + e.getMessage(), e);
        }
    }

    private static String literal(String user, String secret) throws PostgresException {
        try {
            return "'" + Utils.escapeLiteral(null, oneLine(user, secret), true) + "'";
        } catch (SQLException e) {
            // The cause is omitted, because it could contain the password.
            throw new PostgresException("the password of user '" + user + "' cannot be used: it contains a zero byte");
        }
    }

    /** Rejects line breaks, because a newline terminates the statement in single-user mode. */
    private static String oneLine(String user, String text) throws PostgresException {
        if (text.indexOf('\n') >= 0 || text.indexOf('\r') >= 0) {
            throw new PostgresException("name and password of user '" + user + "' must not contain line breaks");
        }
        return text;
    }
}
