package org.pgregent.operations.pooler;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.pg.PgFixture.await;

import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.PoolerPlan;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.Settings;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.host.StateEntry;
import org.pgregent.pg.PgFixture;
import org.pgregent.pg.config.PgBouncerVersion;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.copy.Users;
import org.pgregent.pg.sql.LocalSql;

/** Attacks the included pooler in front of one PostgreSQL server. */
@Tag("clients")
@Tag("current")
@Tag("current-only")
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class PoolerLoginsIT {

    private static final List<String> RULES = List.of(
            "host all +banned,bärbel all reject",
            "host replication all all scram-sha-256",
            "host all all all scram-sha-256");

    private PgFixture server;
    private Path files;
    private int port;
    private PgClients clients;
    private IncludedPooler pooler;

    @BeforeAll
    void startServer(@TempDir Path directory) throws Exception {
        PgConfig.Authentication users = new PgConfig.Authentication(
                PgFixture.USERS.superuser(),
                new PgConfig.Credentials("replicator", Optional.of("secret"), Map.of("require_auth", "")),
                PgFixture.USERS.rewind());
        server = new PgFixture(PgFixture.withRules(PgFixture.config(directory, "n1", FreePorts.take(), users), RULES));
        server.primary().sql("CREATE USER app PASSWORD 'secret'");
        files = StateEntry.POOLER.in(server.config.directories().stateDir());
        port = FreePorts.take();
    }

    @AfterAll
    void stopServer() throws Exception {
        process().stop();
        server.close();
    }

    @BeforeEach
    void startServing() throws Exception {
        startAgent();
        leadToServer(Optional.empty());
        awaitServing();
    }

    private void startAgent() {
        clients = new PgClients(server.postgres.parts(), () -> {});
        pooler = new IncludedPooler(server.postgres.parts(), clients);
        pooler.use(Optional.of(TestedPostgres.tool("pgbouncer")));
        runCycle(PgBouncerVersion.OLDEST_SUPPORTED);
    }

    @AfterEach
    void stopAgent() throws Exception {
        pooler.close();
        clients.close();
        await("the pooler's thread has exited", () -> Thread.getAllStackTraces().keySet().stream()
                .noneMatch(thread -> thread.getName().equals("included-pooler")));
    }

    private void runCycle(PgBouncerVersion minimum) {
        DynamicConfig dynamic = new DynamicConfig(
                Map.of("pooler", Map.of("enabled", true, "port", port, "minimum_version", minimum.toString())));
        pooler.update(dynamic, Settings.from(dynamic, Settings.CONTRACT_SHORTEST_TTL), server.view());
    }

    private void leadToServer(Optional<String> drain) {
        clients.apply(
                new PoolerPlan(drain, false, Optional.of(server.upstream()), false, List.of(server.config.name())));
    }

    private IncludedPooler.Status status() {
        return pooler.status().orElseThrow();
    }

    private void awaitServing() throws Exception {
        await("the pooler serves clients", () -> status().problem().isEmpty());
    }

    private PoolerProcess process() {
        PoolerProcess process = new PoolerProcess(files);
        process.adopt();
        return process;
    }

    private boolean authenticates(String user, String password) throws Exception {
        try (WireClient client = new WireClient(port)) {
            return client.authenticates(user, password);
        }
    }

    private Connection connect(String user) throws SQLException {
        return DriverManager.getConnection("jdbc:postgresql://127.0.0.1:" + port + "/postgres", user, "secret");
    }

    private void assertWorks(String user) throws Exception {
        assertThat(authenticates(user, "secret")).as(user).isTrue();
        try (Connection connection = connect(user);
                Statement statement = connection.createStatement()) {
            assertThat(LocalSql.text(statement, "SELECT session_user")).isEqualTo(user);
        }
    }

    /** PgBouncer takes a missing row for the empty password, and NULL for the password "md5". */
    private void assertRefused(String user) throws Exception {
        for (String password : List.of("", "md5", "secret")) {
            assertThat(authenticates(user, password))
                    .as("%s with the password '%s'", user, password)
                    .isFalse();
        }
    }

    @Test
    void aRoleThatHasLostItsAccessGetsInWithNoPassword() throws Exception {
        Map<String, String> changes = Map.of(
                "locked", "ALTER ROLE locked NOLOGIN",
                "expired", "ALTER ROLE expired VALID UNTIL '2000-01-01'",
                "cleared", "ALTER ROLE cleared PASSWORD NULL",
                "promoted", "ALTER ROLE promoted SUPERUSER",
                "renamed", "ALTER ROLE renamed RENAME TO other",
                "dropped", "DROP ROLE dropped");
        for (Map.Entry<String, String> change : changes.entrySet()) {
            server.sql("CREATE USER " + change.getKey() + " PASSWORD 'secret'");
            assertWorks(change.getKey());
            server.sql(change.getValue());
            assertRefused(change.getKey());
        }
        for (String user : List.of("postgres", "pgbouncer", "pgregent_pooler", "pg_unknown_role", "stranger")) {
            assertRefused(user);
        }
        server.sql("ALTER ROLE locked LOGIN");
        assertWorks("locked");
    }

    /** A restore can bring back a database from before the pooler was enabled. */
    @Test
    void nobodyGetsInWhileTheFunctionIsMissing() throws Exception {
        assertWorks("app");
        stopAgent();
        server.sql("DROP SCHEMA pgregent_pooler CASCADE");
        assertRefused("app");
        startServing();
        assertWorks("app");
    }

    @Test
    void anEmptyOptionDoesNotFreezeThePooler() throws Exception {
        try (WireClient attacker = new WireClient(port);
                WireClient driver = new WireClient(port)) {
            assertThat(attacker.startUp("user", "app", "options", "-c=").body()).containsAnyOf("unsupported", "SCRAM");
            assertThat(driver.startUp("user", "app", "extra_float_digits", "2").body())
                    .contains("SCRAM");
        }
        // Only versions before 1.26.1 freeze, and only with this setting.
        for (String file : List.of("pgbouncer.ini", "listen.ini")) {
            assertThat(files.resolve(file)).content().doesNotContain("ignore_startup_parameters");
        }
    }

    @Test
    void anAgentKeepsACurrentPoolerButStopsAnOutdatedOneEvenWithoutALeader() throws Exception {
        try (Connection session = connect("app")) {
            stopAgent();
            startServing();
            assertThat(session.isValid(0)).isTrue();

            stopAgent();
            // The script must not be the one that stops the pooler.
            process().confirm(Duration.ofDays(1), new PoolerAccount.Server("primary", "", Optional.empty(), "", ""));
            Files.writeString(
                    files.resolve("listen.ini"),
                    "listen_addr = 127.0.0.1\nlisten_port = %s\nunix_socket_dir = %s\n".formatted(port, files));
            startAgent();
            await("the session, which may be an intruder's, is closed", () -> !session.isValid(0));
        }
        leadToServer(Optional.empty());
        awaitServing();
        assertWorks("app");
    }

    @Test
    void aVersionBelowTheMinimumIsNotStarted() throws Exception {
        PgBouncerVersion installed = status().state().orElseThrow().version();
        PgBouncerVersion next = new PgBouncerVersion(installed.major(), installed.minor(), installed.patch() + 1);
        runCycle(next);
        process().stop();
        await("the version is refused", () -> status().problem().orElse("").contains("Install " + next));
        assertThat(process().isRunning()).isFalse();
        runCycle(installed);
        awaitServing();
    }

    @Test
    void anUnusualNameInARejectedGroupBarsOnlyThatRole() throws Exception {
        List<String> names =
                List.of("o'brien", "a\",b #\\", "@file", "+plus", "/slash", "all", "samerole", "müller", "two\nlines");
        StringBuilder roles = new StringBuilder("""
                CREATE ROLE banned; CREATE USER plain PASSWORD 'secret' IN ROLE banned;
                CREATE USER "bärbel" PASSWORD 'secret'; CREATE USER "jörg" PASSWORD 'secret';
                CREATE USER "o'neil" PASSWORD 'secret';""");
        for (String name : names) {
            roles.append("CREATE USER \"" + name.replace("\"", "\"\"") + "\" PASSWORD 'secret' IN ROLE banned;");
        }
        server.sql(roles.toString());
        await("the pooler has the new rules", () -> !authenticates("plain", "secret"));

        for (String name : List.of("app", "o'neil", "jörg")) {
            assertWorks(name);
        }
        for (String name : names) {
            assertRefused(name);
        }
        assertRefused("bärbel");
    }

    @Test
    void restoredDataHasThePresentPasswordBeforeAnyAgentSeesIt() throws Exception {
        String query = "SELECT rolpassword FROM pg_authid WHERE rolname = 'pgregent_pooler'";
        String present = server.query(query);
        stopAgent();
        server.sql("ALTER ROLE pgregent_pooler PASSWORD 'before the rotation'");
        server.sql(String.join(";", Users.afterRestore(server.config.authentication())));
        String restored = server.query(query);
        startServing();
        assertThat(restored).isEqualTo(present);
    }

    @Test
    void aNewPrimaryGetsTheCurrentFunctionsWhileTheClientsStillWait() throws Exception {
        leadToServer(Optional.of("drain"));
        await(
                "the pooler has paused",
                () -> clients.poolers().orElseThrow().drainedFor().isPresent());
        server.sql("COMMENT ON SCHEMA pgregent_pooler IS 'outdated'");
        server.postgres.stop(StopMode.FAST, PgFixture.LONG);
        server.postgres.startPrimary(PostgresSettings.NONE, PgFixture.LONG);
        await("the functions are replaced", () -> {
            runCycle(PgBouncerVersion.OLDEST_SUPPORTED);
            return server.query("SELECT obj_description('pgregent_pooler'::regnamespace, 'pg_namespace')")
                    .startsWith("Maintained");
        });
        leadToServer(Optional.empty());
        assertWorks("app");
    }
}
