package org.pgregent.operations.provisioning;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.pgregent.host.Deadline;
import org.pgregent.pg.sql.LocalSql;
import org.pgregent.pg.sql.PoolerPassword;

/**
 * Replaces the passwords that are stored in a node's files, and terminates the local server's sessions that used the
 * old passwords.
 *
 * @param members the IP addresses of the machines that remain in the cluster
 */
public record PasswordChange(LocalServer server, ClusterSettings next, List<String> members) {

    /** The password of this role is derived from the superuser's. */
    private static final String POOLER = PoolerPassword.ROLE;

    private static final int ATTEMPTS = 3;
    private static final Duration LOGIN_GRACE = Duration.ofSeconds(2);
    private static final Duration EXIT_TIMEOUT = Duration.ofSeconds(30);
    private static final Duration POLL = Duration.ofMillis(100);

    /**
     * Lists the backends that are not in the middle of authentication. The filter is needed since PostgreSQL 18, where
     * pg_stat_activity also shows unauthenticated backends.
     */
    private static final String NOT_LOGGING_IN =
            "SELECT pid FROM pg_stat_activity WHERE usesysid IS NOT NULL OR client_addr IS NULL";

    /**
     * Terminates the TCP sessions of the given roles. It spares the members' physical replication connections, which
     * cannot run SQL, and optionally the sessions of the members' poolers.
     */
    private static final String TERMINATE = """
            SELECT pid, pg_terminate_backend(pid) FROM pg_stat_activity
            WHERE client_addr IS NOT NULL AND usename IN (%s)
              AND NOT (client_addr = ANY ('{%s}') AND (usename = %s AND datid IS NULL OR usename = '%s' AND %s))
            """;

    /** The roles that can read a node's files or all data, or can give themselves that privilege. */
    static final String STRONG_ROLES = """
            SELECT oid FROM pg_roles WHERE rolsuper OR rolreplication OR rolcreaterole
                OR rolname IN ('pg_read_server_files', 'pg_write_server_files', 'pg_execute_server_program')
            """;

    private static final String REVOCATIONS = """
            SELECT format('REVOKE %%s FROM %%s GRANTED BY %%I CASCADE',
                          roleid::regrole, member::regrole, pg_get_userbyid(grantor))
            FROM pg_auth_members
            WHERE pg_get_userbyid(member) IN (%s) AND pg_get_userbyid(member) <> %s
              AND EXISTS (SELECT FROM (%s) strong WHERE pg_has_role(roleid, strong.oid, 'MEMBER'))
            """;

    /**
     * Alters the roles, with retries. A session that alters its own role would make our ALTER ROLE wait, and then fail
     * with "tuple concurrently updated". So the same block terminates the sessions first, which leaves them little time
     * to reconnect. Errors are logged tersely, because their context would include the password verifiers.
     */
    private static final String CHANGE = """
            SET client_min_messages = error; SET log_error_verbosity = terse; SET lock_timeout = '200ms';
            DO $change$ DECLARE revocation text; BEGIN
                FOR remaining IN REVERSE 100..0 LOOP
                    BEGIN
                        PERFORM pg_stat_clear_snapshot();
                        PERFORM * FROM (%s) terminated;
                        %s
                        FOR revocation IN %s LOOP EXECUTE revocation; END LOOP;
                        RETURN;
                    EXCEPTION WHEN lock_not_available OR internal_error THEN
                        IF remaining = 0 THEN RAISE; END IF;
                    END;
                END LOOP;
            END $change$;
            """;

    /**
     * Whether to terminate the sessions of the members' poolers too. They must be kept while the agents are stopped,
     * because a pooler gets its new password from its agent.
     */
    public enum Poolers {
        KEEP,
        DISCONNECT
    }

    /**
     * Removes the superuser's password, so that no old password gives access to the node's files. The replication role
     * keeps its password, so that the standbys receive this change even if they reconnect. The pooler's role keeps its
     * password too, because it can read no more than a base backup contains.
     */
    void lockSuperuser() throws IOException, InterruptedException {
        alterRoles(
                "ALTER ROLE %s PASSWORD NULL;".formatted(quoted(next.superuser().name(), "\"")));
    }

    /**
     * Sets the new superuser and replication passwords, and removes the pooler's password. The primary's agent sets
     * that one again later, unless the pooler has been disabled.
     */
    void setPasswords() throws IOException, InterruptedException {
        StringBuilder statements = new StringBuilder();
        for (ClusterSettings.User user : List.of(next.superuser(), next.replication())) {
            statements.append("ALTER ROLE %s PASSWORD '%s';".formatted(quoted(user.name(), "\""), user.verifier()));
        }
        if (hasPooler()) {
            statements.append("ALTER ROLE " + POOLER + " PASSWORD NULL;");
        }
        alterRoles(statements.toString());
    }

    private boolean hasPooler() throws IOException, InterruptedException {
        return server.sql("SELECT to_regrole('" + POOLER + "') IS NOT NULL").equals("t");
    }

    /**
     * Runs the statements, and revokes the privileges that a thief may have granted to the replication and pooler
     * roles. Both roles are set to NOLOGIN meanwhile, because their sessions can undo a password change, but not
     * NOLOGIN.
     */
    private void alterRoles(String statements) throws IOException, InterruptedException {
        String restrict = "";
        String admit = "";
        if (!next.replication().name().equals(next.superuser().name())) {
            String alter = "ALTER ROLE " + quoted(next.replication().name(), "\"");
            restrict += alter + " NOLOGIN NOSUPERUSER NOCREATEROLE REPLICATION;";
            admit += alter + " LOGIN;";
        }
        if (hasPooler()) {
            restrict += "ALTER ROLE " + POOLER + " NOLOGIN NOSUPERUSER NOCREATEROLE NOREPLICATION;";
            admit += "ALTER ROLE " + POOLER + " LOGIN;";
        }
        try {
            enforce(statements + restrict);
        } finally {
            server.sql(change(admit));
        }
    }

    /**
     * Runs the statements and terminates the roles' sessions, and repeats both if a role was changed in between. That
     * can happen because every session may set its own role's password.
     */
    private void enforce(String statements) throws IOException, InterruptedException {
        String rowVersions =
                "SELECT array_agg(xmin ORDER BY oid) FROM pg_authid WHERE rolname IN (" + roleList() + ");";
        for (int attempt = 0; attempt < ATTEMPTS; attempt++) {
            String written =
                    server.sql(LocalSql.WITHOUT_LOGGING + "BEGIN;" + change(statements) + rowVersions + "COMMIT;");
            endSessions(Poolers.KEEP);
            if (written.equals(server.sql(rowVersions))
                    && server.sql(revocations()).isEmpty()) {
                return;
            }
        }
        throw new SetupException(
                "somebody keeps changing one of the roles " + roleList() + ": block that client in the firewall");
    }

    private String change(String statements) {
        return CHANGE.formatted(termination(Poolers.KEEP), statements, revocations());
    }

    private String revocations() {
        return REVOCATIONS.formatted(roleList(), quoted(next.superuser().name(), "'"), STRONG_ROLES);
    }

    private String termination(Poolers poolers) {
        return TERMINATE.formatted(
                roleList(),
                String.join(",", members),
                quoted(next.replication().name(), "'"),
                POOLER,
                poolers == Poolers.KEEP);
    }

    /**
     * Terminates the backends that are still authenticating, and then the sessions. In this order, a backend that
     * completes authentication meanwhile is found among the sessions.
     */
    void endSessions(Poolers poolers) throws IOException, InterruptedException {
        endLogins();
        String terminated = server.sql(termination(poolers));
        awaitExit(terminated.lines().map(row -> row.replaceFirst("\\|.*", "")).collect(Collectors.toSet()));
    }

    /**
     * Terminates the backends that stay in authentication for one of the changed roles. Such a backend may have read
     * the old verifier, and would accept the old password until authentication_timeout. SQL cannot identify it, but its
     * process title names the role, even with update_process_title off.
     */
    private void endLogins() throws IOException, InterruptedException {
        Set<String> unfinished = new TreeSet<>();
        for (Map.Entry<String, String> process : server.processTitles().entrySet()) {
            if (namesChangedRole(process.getValue())) {
                unfinished.add(process.getKey());
            }
        }
        // Wait briefly before terminating them, so that legitimate connections from members can finish authentication.
        Deadline deadline = Deadline.in(LOGIN_GRACE);
        while (!unfinished.isEmpty()) {
            server.sql(NOT_LOGGING_IN).lines().forEach(unfinished::remove);
            unfinished.retainAll(server.processTitles().keySet());
            if (!deadline.awaitNextAttempt(POLL)) {
                server.terminate(unfinished);
                awaitExit(unfinished);
                return;
            }
        }
    }

    private boolean namesChangedRole(String title) {
        return roles().stream()
                .anyMatch(role -> title.contains(": " + role + " ") || title.contains(": walsender " + role + " "));
    }

    private void awaitExit(Set<String> pids) throws IOException, InterruptedException {
        Set<String> running = new TreeSet<>(pids);
        Deadline deadline = Deadline.in(EXIT_TIMEOUT);
        while (!running.isEmpty()) {
            if (!deadline.awaitNextAttempt(POLL)) {
                throw new SetupException("the PostgreSQL processes " + running
                        + " may have used an old password, and do not exit: restart PostgreSQL on that node");
            }
            running.retainAll(server.processTitles().keySet());
        }
    }

    private List<String> roles() {
        return List.of(next.superuser().name(), next.replication().name(), POOLER);
    }

    private String roleList() {
        return roles().stream().map(role -> quoted(role, "'")).collect(Collectors.joining(", "));
    }

    static String quoted(String text, String quote) {
        return quote + text.replace(quote, quote + quote) + quote;
    }
}
