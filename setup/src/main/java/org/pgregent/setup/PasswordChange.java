package org.pgregent.setup;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.pgregent.pg.sql.LocalSql;
import org.pgregent.pg.sql.PoolerPassword;

/**
 * Replaces the passwords that a node's files give away, and ends what the former ones have opened on the local server.
 *
 * @param members the IP addresses of the machines that remain in the cluster
 */
record PasswordChange(LocalServer server, ClusterSettings next, List<String> members) {

    /** The password of this role is derived from the superuser's. */
    private static final String POOLER = PoolerPassword.ROLE;

    private static final int ATTEMPTS = 3;
    private static final Duration LOGIN_GRACE = Duration.ofSeconds(2);
    private static final Duration EXIT_TIMEOUT = Duration.ofSeconds(30);
    private static final Duration POLL = Duration.ofMillis(100);

    /** Since PostgreSQL 18, the view also has the backends that are not authenticated yet. */
    private static final String NOT_LOGGING_IN =
            "SELECT pid FROM pg_stat_activity WHERE usesysid IS NOT NULL OR client_addr IS NULL";

    /** A physical WAL sender has no database, so it cannot run SQL. */
    private static final String TERMINATE = """
            SELECT pid, pg_terminate_backend(pid) FROM pg_stat_activity
            WHERE client_addr IS NOT NULL AND usename IN (%s)
              AND NOT (client_addr = ANY ('{%s}') AND (usename = %s AND datid IS NULL OR usename = '%s' AND %s))
            """;

    /** While the agents are stopped, the members' poolers cannot get their new password, and need their sessions. */
    enum Poolers {
        KEEP,
        DISCONNECT
    }

    /** The standbys keep their replication password, so that they receive this change even if they reconnect. */
    void lockSuperuser() throws IOException, InterruptedException {
        alterRoles(
                "ALTER ROLE %s PASSWORD NULL;".formatted(quoted(next.superuser().name(), "\"")));
    }

    /** The primary's agent sets the pooler's password again, unless the pooler has been disabled. */
    void setPasswords() throws IOException, InterruptedException {
        StringBuilder statements = new StringBuilder();
        for (ClusterSettings.User user : List.of(next.superuser(), next.replication())) {
            statements.append("ALTER ROLE %s PASSWORD '%s';".formatted(quoted(user.name(), "\""), user.verifier()));
        }
        if (server.sql("SELECT to_regrole('" + POOLER + "') IS NOT NULL").equals("t")) {
            statements.append("ALTER ROLE " + POOLER + " PASSWORD NULL;");
        }
        alterRoles(statements.toString());
    }

    /** Every session can set its own role's password, so a change holds only if it has outlasted the sessions. */
    private void alterRoles(String statements) throws IOException, InterruptedException {
        String rowVersions =
                "SELECT array_agg(xmin ORDER BY oid) FROM pg_authid WHERE rolname IN (" + roleList() + ");";
        // An open transaction could hold the lock on its role.
        endSessions(Poolers.KEEP);
        for (int attempt = 0; attempt < ATTEMPTS; attempt++) {
            String written = server.sql(LocalSql.WITHOUT_LOGGING + "BEGIN;" + statements + rowVersions + "COMMIT;");
            endSessions(Poolers.KEEP);
            if (written.equals(server.sql(rowVersions))) {
                return;
            }
        }
        throw new SetupException(
                "somebody keeps changing one of the roles " + roleList() + ": block that client in the firewall");
    }

    /** The logins come first, because one that finishes meanwhile is then found among the sessions. */
    void endSessions(Poolers poolers) throws IOException, InterruptedException {
        endLogins();
        String terminated = server.sql(TERMINATE.formatted(
                roleList(),
                String.join(",", members),
                quoted(next.replication().name(), "'"),
                POOLER,
                poolers == Poolers.KEEP));
        awaitExit(terminated.lines().map(row -> row.replaceFirst("\\|.*", "")).collect(Collectors.toSet()));
    }

    /**
     * A backend reads the verifier when the login begins, and accepts that password until authentication_timeout. SQL
     * cannot find it, but its process title names the role, even with update_process_title off.
     */
    private void endLogins() throws IOException, InterruptedException {
        Set<String> unfinished = new TreeSet<>();
        for (Map.Entry<String, String> process : server.processTitles().entrySet()) {
            if (roles().stream()
                    .anyMatch(role -> process.getValue().contains(": " + role + " ")
                            || process.getValue().contains(": walsender " + role + " "))) {
                unfinished.add(process.getKey());
            }
        }
        // The members' own logins get the time to finish.
        long start = System.nanoTime();
        while (!unfinished.isEmpty()) {
            server.sql(NOT_LOGGING_IN).lines().forEach(unfinished::remove);
            unfinished.retainAll(server.processTitles().keySet());
            if (System.nanoTime() - start > LOGIN_GRACE.toNanos()) {
                server.terminate(unfinished);
                awaitExit(unfinished);
                return;
            }
            Thread.sleep(POLL.toMillis());
        }
    }

    private void awaitExit(Set<String> pids) throws IOException, InterruptedException {
        Set<String> running = new TreeSet<>(pids);
        long start = System.nanoTime();
        while (!running.isEmpty()) {
            if (System.nanoTime() - start > EXIT_TIMEOUT.toNanos()) {
                throw new SetupException("the PostgreSQL processes " + running
                        + " may have used a former password, and do not exit: restart that server");
            }
            Thread.sleep(POLL.toMillis());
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
