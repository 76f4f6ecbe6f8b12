package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.pgregent.it.ClusterHarness.WAIT_TIMEOUT;

import com.zaxxer.hikari.HikariConfig;
import com.zaxxer.hikari.HikariDataSource;
import java.io.ByteArrayInputStream;
import java.net.URI;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.sql.Timestamp;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import javax.sql.DataSource;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInfo;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.AfterTestExecutionCallback;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.pgregent.dcs.etcd.EtcdServer;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.jdbc.Cluster;
import org.pgregent.jdbc.ClusterEvent;
import org.pgregent.jdbc.ClusterException;
import org.pgregent.jdbc.RegentDataSource;
import org.pgregent.launcher.demo.DemoNode;
import org.postgresql.PGConnection;
import org.postgresql.core.BaseConnection;

/** Tests the JDBC library on real clusters, as an unprivileged user with a password. The tests share one cluster. */
@Tag("long")
@Timeout(1800)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SuppressWarnings("try")
class JdbcIT {

    private static final int ROUNDS = Integer.getInteger("pgregent.rounds", 20);
    private static final String PORT = "SELECT inet_server_port()";
    private static final String SESSIONS =
            "SELECT count(*) FROM pg_stat_activity WHERE usename = 'app' AND application_name NOT LIKE '%monitor'";
    private static final String DRAIN_LOCKS = "SELECT count(*) FROM pg_locks WHERE classid = 1919248229";

    private EtcdServer etcd;
    private ClusterHarness harness;
    private Cluster cluster;
    private boolean patroni;

    @RegisterExtension
    final AfterTestExecutionCallback cleanUp = context -> {
        cluster.close();
        if (patroni || context.getExecutionException().isPresent()) {
            closeCluster();
        }
    };

    @BeforeEach
    void startCluster(TestInfo test) throws Exception {
        patroni = test.getTags().contains("patroni");
        if (patroni) {
            closeCluster();
        }
        if (harness == null) {
            etcd = EtcdServer.start();
            harness = (patroni
                            ? ClusterHarness.create("jdbc-patroni", 2, MixedClusterIT.TIMERS)
                            : ClusterHarness.create("jdbc", 3, ClusterHarness.SHORT_TTL))
                    .withDcs("etcd3", etcd.section());
            if (!patroni) {
                harness.started();
                createUser();
            }
        }
        cluster = Cluster.connect(
                harness.nodes().stream().map(node -> URI.create(node.url(""))).toList());
        if (!patroni) {
            harness.awaitAllStreaming();
        }
    }

    @AfterAll
    void closeCluster() throws Exception {
        try (EtcdServer dcs = etcd;
                ClusterHarness nodes = harness) {
            etcd = null;
            harness = null;
        }
    }

    private void createUser() throws Exception {
        DemoNode leader = harness.leader();
        harness.execute(leader, "CREATE USER app PASSWORD 'secret'; CREATE ROLE reader ROLE app");
        harness.execute(leader, "CREATE DATABASE app OWNER app");
    }

    private static RegentDataSource.Builder asApp(RegentDataSource.Builder builder) {
        return builder.database("app").credentials("app", "secret").maxWait(WAIT_TIMEOUT);
    }

    private DataSource primary() {
        return asApp(RegentDataSource.primary(cluster)).build();
    }

    private static HikariDataSource pool(DataSource source) {
        HikariConfig defaults = new HikariConfig();
        defaults.setDataSource(source);
        return new HikariDataSource(defaults);
    }

    private static String query(Connection connection, String sql) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            return statement.execute(sql) ? first(statement.getResultSet()) : "";
        }
    }

    private static String first(ResultSet rows) throws SQLException {
        assertThat(rows.next()).isTrue();
        return rows.getString(1);
    }

    private static void assertFails(String state, String text, ThrowingCallable call) {
        assertThatThrownBy(call)
                .isInstanceOfSatisfying(
                        SQLException.class, e -> assertThat(e.getSQLState()).isEqualTo(state))
                .hasMessageContaining(text);
    }

    /** On a busy machine, a standby may answer too late to be a candidate, so a refused request is repeated. */
    private DemoNode switchover() throws Exception {
        harness.awaitAllStreaming();
        for (int attempt = 1; ; attempt++) {
            try {
                return harness.cluster().node(cluster.switchover().name());
            } catch (ClusterException e) {
                if (attempt == 3
                        || !e.getMessage().matches("(?s).*(no good candidates|not reachable|no member confirmed).*")) {
                    throw e;
                }
            }
        }
    }

    private void terminate(Connection connection) throws Exception {
        int pid = connection.unwrap(PGConnection.class).getBackendPID();
        DemoNode leader = harness.leader();
        harness.execute(leader, "SELECT pg_terminate_backend(" + pid + ")");
        awaitResult(leader, "SELECT count(*) FROM pg_stat_activity WHERE pid = " + pid, "0");
    }

    private void awaitResult(DemoNode node, String sql, String expected) throws Exception {
        harness.await(
                sql + " to return " + expected, () -> harness.query(node, sql).equals(Optional.of(expected)));
    }

    private void awaitNoSessionOnStandbys() throws Exception {
        harness.awaitAllStreaming();
        for (DemoNode standby : harness.nodesExcept(harness.leader())) {
            awaitResult(standby, SESSIONS, "0");
        }
    }

    /** Opens a connection after the event streams have been established, so that it takes part in drains. */
    private Connection cooperating(DataSource source) throws Exception {
        Connection connection = source.getConnection();
        while (query(connection, DRAIN_LOCKS + " AND pid = pg_backend_pid()").equals("0")) {
            Thread.sleep(100);
        }
        return connection;
    }

    @Test
    void noTransactionFailsInSwitchovers() throws Exception {
        cluster.awaitPrimary(WAIT_TIMEOUT);
        List<ClusterEvent> events = new CopyOnWriteArrayList<>();
        cluster.subscribe(events::add);
        try (HikariDataSource pool = pool(primary());
                JdbcWriters writers = new JdbcWriters(pool)) {
            for (int round = 0; round < ROUNDS; round++) {
                writers.awaitCommits(harness);
                switchover();
            }
            writers.awaitCommits(harness);
            awaitNoSessionOnStandbys();
            writers.verify(ROUNDS + " switchovers", true);
        }
        assertThat(events)
                .filteredOn(ClusterEvent.SwitchoverBegins.class::isInstance)
                .hasSizeGreaterThanOrEqualTo(ROUNDS);
        assertThat(events)
                .filteredOn(ClusterEvent.LeaderChanged.class::isInstance)
                .hasSizeGreaterThanOrEqualTo(ROUNDS);
    }

    @Test
    void noTransactionFailsWhenThePrimaryIsRestartedOrItsAgentStops() throws Exception {
        try (HikariDataSource pool = pool(primary());
                JdbcWriters writers = new JdbcWriters(pool)) {
            DemoNode leader = harness.leader();
            writers.awaitCommits(harness);
            assertThat(SwitchoverIT.request(leader, "POST", "/restart", "{}")).startsWith("200");
            writers.awaitCommits(harness);
            harness.awaitAllStreaming();
            harness.terminate(leader);
            writers.awaitCommits(harness);
            harness.start(leader);
            writers.verify("restart and stop", true);
        }
    }

    /** The leader's machine alternately loses its processes, which closes the sockets, and freezes, which does not. */
    @Test
    void failoversReportTheOutcomeOfEveryTransaction() throws Exception {
        try (HikariDataSource pool = pool(primary());
                JdbcWriters writers = new JdbcWriters(pool)) {
            for (int round = 0; round < ROUNDS; round++) {
                awaitNoSessionOnStandbys();
                writers.awaitCommits(harness);
                DemoNode old = harness.leader();
                if (round % 2 == 0) {
                    whileFrozen(old, () -> writers.awaitCommits(harness));
                } else {
                    harness.killAgentAndPostgres(old);
                    writers.awaitCommits(harness);
                    harness.start(old);
                }
            }
            awaitNoSessionOnStandbys();
            writers.verify(ROUNDS + " failovers", false, "40001", "08007");
        }
    }

    private void whileFrozen(DemoNode node, SharedCluster.Step step) throws Exception {
        harness.freezeGuard(node);
        harness.freezeAgent(node);
        harness.freezePostgres(node);
        try {
            step.run();
        } finally {
            harness.killAgentAndPostgres(node);
            harness.thawGuard(node);
        }
        harness.start(node);
    }

    @Test
    void followsThePrimaryWithoutAnyAgent() throws Exception {
        String[] hosts = harness.nodes().stream()
                .map(node -> node.at(node.postgresPort()))
                .toArray(String[]::new);
        try (Cluster unreachable =
                        Cluster.connect("http://127.0.0.1:" + FreePorts.take(1).get(0));
                HikariDataSource pool = pool(asApp(RegentDataSource.primary(unreachable))
                        .hosts(hosts)
                        .build());
                JdbcWriters writers = new JdbcWriters(pool)) {
            writers.awaitCommits(harness);
            awaitResult(harness.leader(), DRAIN_LOCKS, "0");
            DemoNode next = switchover();
            writers.awaitCommits(harness);
            harness.awaitAllStreaming();
            whileFrozen(next, () -> writers.awaitCommits(harness));
            awaitNoSessionOnStandbys();
            writers.verify("without agents", false, "40001", "08007");
        }
    }

    @Test
    @Tag("patroni")
    void followsThePrimaryOfPatroni() throws Exception {
        try (PatroniAgent one = PatroniAgent.start(harness, harness.nodes().get(0));
                PatroniAgent two = PatroniAgent.start(harness, harness.nodes().get(1))) {
            cluster.awaitPrimary(WAIT_TIMEOUT);
            createUser();
            try (HikariDataSource pool = pool(primary());
                    JdbcWriters writers = new JdbcWriters(pool)) {
                writers.awaitCommits(harness);
                DemoNode next = switchover();
                writers.awaitCommits(harness);
                awaitNoSessionOnStandbys();
                (next.equals(one.node()) ? one : two).kill();
                harness.freezePostgres(next);
                try {
                    writers.awaitCommits(harness);
                } finally {
                    harness.killPostgres(next);
                }
                writers.verify("Patroni", false, "40001", "08007");
            }
        }
    }

    @Test
    void settingsAndStatementsMoveWithTheConnection() throws Exception {
        try (Connection connection = cooperating(primary());
                PreparedStatement select = connection.prepareStatement("SELECT ?::int + 1");
                PreparedStatement batch = connection.prepareStatement("INSERT INTO public.moved (time) VALUES (?)");
                PreparedStatement stream = connection.prepareStatement("INSERT INTO public.moved (data) VALUES (?)")) {
            query(connection, "CREATE TABLE moved (time timestamp, data bytea); GRANT ALL ON moved TO reader");
            query(connection, "SET work_mem = '7MB'; SET app.tenant = 'blue'; SET ROLE reader");
            query(connection, "DO 'BEGIN SET lock_timeout = 9000; END'");
            connection.setSchema("pg_catalog");
            connection.setClientInfo("ApplicationName", "billing");
            connection.setTransactionIsolation(Connection.TRANSACTION_REPEATABLE_READ);
            connection.setNetworkTimeout(Runnable::run, 123_000);
            select.setInt(1, 41);
            assertThat(first(select.executeQuery())).isEqualTo("42");
            Timestamp reused = new Timestamp(0);
            for (int i = 0; i < 2; i++) {
                reused.setTime(i * 1000L);
                batch.setTimestamp(1, reused);
                batch.addBatch();
            }
            stream.setBinaryStream(1, new ByteArrayInputStream(new byte[1]));
            stream.addBatch();
            connection.setAutoCommit(false);

            DemoNode next = switchover();

            assertFails("40001", "cannot be set again", stream::executeBatch);
            assertThat(first(select.executeQuery())).isEqualTo("42");
            assertThat(batch.executeBatch()).containsExactly(1, 1);
            assertThat(query(connection, "SELECT count(DISTINCT time) FROM public.moved"))
                    .isEqualTo("2");
            assertThat(query(connection, PORT)).isEqualTo(String.valueOf(next.postgresPort()));
            assertThat(query(connection, """
                    SELECT string_agg(current_setting(name), ' ') FROM unnest('{work_mem, app.tenant, role,
                        lock_timeout, search_path, application_name, transaction_isolation}'::text[]) name
                    """)).isEqualTo("7MB blue reader 9s pg_catalog billing repeatable read");
            assertThat(connection.unwrap(BaseConnection.class).getNetworkTimeout())
                    .isEqualTo(123_000);
            connection.rollback();
            assertThat(query(connection, "SELECT count(*) FROM public.moved")).isEqualTo("0");
        }
    }

    @Test
    void stateThatCannotMoveFailsItsConnection() throws Exception {
        DataSource source = primary();
        List<List<String>> cases = List.of(
                List.of("CREATE TEMP TABLE scratch (i int)", "temporary objects"),
                List.of("SELECT hidden_lock()", "an advisory lock"),
                List.of("DECLARE rows CURSOR WITH HOLD FOR SELECT 1", "a cursor WITH HOLD"),
                List.of("PREPARE one AS SELECT 1", "PREPARE"),
                List.of("SELECT set_config('app.' || 'user', 'x', false)", "set_config"),
                List.of("LISTEN news", "LISTEN"));
        Connection clean = cooperating(source);
        query(clean, "CREATE FUNCTION hidden_lock() RETURNS void LANGUAGE sql AS 'SELECT pg_advisory_lock(1)'");
        query(clean, "CREATE TEMP TABLE dropped (i int)");
        query(clean, "DROP TABLE dropped");
        List<Connection> connections = new ArrayList<>();
        for (List<String> example : cases) {
            connections.add(cooperating(source));
            query(connections.get(connections.size() - 1), example.get(0));
        }

        switchover();

        assertThat(query(clean, "SELECT 1")).isEqualTo("1");
        for (int i = 0; i < cases.size(); i++) {
            Connection connection = connections.get(i);
            assertFails("08003", cases.get(i).get(1), () -> query(connection, "SELECT 1"));
            assertThat(connection.isClosed()).isTrue();
        }
    }

    @Test
    void stateIsNotDroppedSilentlyWhileAStatementWaitsForTheNextPrimary() throws Exception {
        try (Connection connection = cooperating(primary())) {
            query(connection, "SELECT pg_advisory_lock(7)");
            String port = query(connection, PORT);
            FutureTask<DemoNode> switchover = new FutureTask<>(this::switchover);
            new Thread(switchover).start();
            assertFails("08003", "an advisory lock", () -> {
                while (query(connection, PORT).equals(port)) {
                    Thread.sleep(5);
                }
            });
            switchover.get();
        }
    }

    @Test
    void aPoolWithASchemaAndWithoutAutocommitDoesNotPreventASwitchover() throws Exception {
        HikariConfig config = new HikariConfig();
        DataSource source = primary();
        cooperating(source).close();
        config.setDataSource(source);
        config.setAutoCommit(false);
        config.setSchema("pg_catalog");
        try (HikariDataSource pool = new HikariDataSource(config)) {
            switchover();
            try (Connection connection = pool.getConnection()) {
                assertThat(connection.getSchema()).isEqualTo("pg_catalog");
            }
        }
    }

    @Test
    void aCommitInDoubtIsNeverReportedAsRolledBack() throws Exception {
        try (Connection connection = primary().getConnection()) {
            connection.setAutoCommit(false);
            assertFails(
                    "08007",
                    "check whether",
                    () -> query(connection, "COMMIT; SELECT pg_terminate_backend(pg_backend_pid()), pg_sleep(60)"));
            assertFails("08007", "check whether", () -> connection.setAutoCommit(true));
        }
    }

    @Test
    void aLongTransactionPreventsTheSwitchoverAndOtherSessionsContinue() throws Exception {
        DataSource source = primary();
        try (Connection open = cooperating(source);
                Connection idle = cooperating(source);
                Connection withState = cooperating(source)) {
            query(withState, "CREATE TEMP TABLE kept AS SELECT 1");
            open.setAutoCommit(false);
            String pid = query(open, "SELECT pg_backend_pid()");

            assertThatThrownBy(this::switchover)
                    .isInstanceOf(ClusterException.class)
                    .hasMessageContaining(pid);

            open.commit();
            assertThat(query(idle, "SELECT 1")).isEqualTo("1");
            assertThat(query(withState, "TABLE kept")).isEqualTo("1");
        }
    }

    @Test
    void aLostSessionReportsTheOutcomeOfItsTransaction() throws Exception {
        try (Connection connection = primary().getConnection()) {
            query(connection, "CREATE TABLE outcomes (i int); SET work_mem = '7MB'");
            String insert = "INSERT INTO outcomes VALUES (1)";
            String die = "SELECT pg_terminate_backend(pg_backend_pid()), pg_sleep(60)";
            assertFails("08007", "check whether", () -> query(connection, insert + "; COMMIT; " + die));
            assertFails("08007", "check whether", () -> query(connection, die));

            query(connection, "BEGIN");
            assertFails("40001", "rolled back", () -> query(connection, die));
            assertFails("40001", "rolled back", () -> query(connection, insert));
            query(connection, "ROLLBACK");

            connection.setAutoCommit(false);
            query(connection, insert);
            terminate(connection);
            assertFails("40001", "rolled back", () -> query(connection, insert));
            assertFails("40001", "rolled back", () -> query(connection, insert));
            assertFails("40001", "rolled back", connection::commit);

            query(connection, insert);
            terminate(connection);
            assertFails("08007", "check whether", connection::commit);

            query(connection, insert);
            terminate(connection);
            connection.rollback();

            assertThat(query(connection, "SELECT count(*) FROM outcomes")).isEqualTo("1");
            assertThat(query(connection, "SHOW work_mem")).isEqualTo("7MB");
        }
    }

    @Test
    void aWrongPasswordIsReportedAsSuch() {
        DataSource source = asApp(RegentDataSource.primary(cluster))
                .credentials("app", "wrong")
                .build();
        assertFails("28P01", "password authentication failed", source::getConnection);
    }

    @Test
    void readersLeaveAStandbyThatLagsOrIsPromoted() throws Exception {
        DataSource source =
                asApp(RegentDataSource.replicas(cluster)).maxLagBytes(1 << 20).build();
        try (Connection reader = source.getConnection()) {
            DemoNode lagging = serverOf(reader);
            harness.execute(lagging, "SELECT pg_wal_replay_pause()");
            harness.execute(harness.leader(), "SELECT pg_logical_emit_message(true, 'lag', repeat('x', 2000000))");
            while (serverOf(reader).equals(lagging)) {
                Thread.sleep(100);
            }
            harness.execute(lagging, "SELECT pg_wal_replay_resume()");

            DemoNode promoted = serverOf(reader);
            SwitchoverIT.requestHandover(
                    harness, harness.leader(), "/switchover", SwitchoverIT.switchoverBody(harness.leader(), promoted));
            awaitResult(promoted, "SELECT pg_is_in_recovery()", "f");
            awaitResult(promoted, SESSIONS, "0");
            assertThat(query(reader, "SELECT pg_is_in_recovery()")).isEqualTo("t");
        }
    }

    private DemoNode serverOf(Connection connection) throws SQLException {
        int port = Integer.parseInt(query(connection, PORT));
        return harness.nodes().stream()
                .filter(node -> node.postgresPort() == port)
                .findFirst()
                .orElseThrow();
    }
}
