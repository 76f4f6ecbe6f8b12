package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.it.ClusterHarness.WAIT_TIMEOUT;

import com.zaxxer.hikari.HikariConfig;
import com.zaxxer.hikari.HikariDataSource;
import java.net.URI;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import javax.sql.DataSource;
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
import org.pgregent.dcs.testkit.TcpProxy;
import org.pgregent.jdbc.Cluster;
import org.pgregent.jdbc.ClusterEvent;
import org.pgregent.jdbc.ClusterException;
import org.pgregent.jdbc.RegentDataSource;
import org.pgregent.jdbc.SwitchoverGate;
import org.pgregent.launcher.demo.DemoNode;

/** Tests the JDBC library on real clusters, as an unprivileged user with a password. The tests share one cluster. */
@Tag("clients")
@Timeout(1800)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SuppressWarnings("try")
class JdbcIT {

    private static final int ROUNDS = Integer.getInteger("pgregent.rounds", 4);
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
        } else {
            harness.checkWrites();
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
                harness.startWriters();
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
        harness.execute(leader, "CREATE USER app PASSWORD 'secret'");
        harness.execute(leader, "CREATE DATABASE app OWNER app");
    }

    private static RegentDataSource.Builder asApp(RegentDataSource.Builder builder) {
        return builder.database("app").credentials("app", "secret").maxWait(WAIT_TIMEOUT);
    }

    private DataSource primary() {
        return asApp(RegentDataSource.primary(cluster)).build();
    }

    static SwitchoverGate pool(DataSource source) {
        HikariConfig defaults = new HikariConfig();
        defaults.setDataSource(source);
        return new SwitchoverGate(new HikariDataSource(defaults));
    }

    private static String query(Connection connection, String sql) throws SQLException {
        try (Statement statement = connection.createStatement();
                ResultSet rows = statement.executeQuery(sql)) {
            assertThat(rows.next()).isTrue();
            return rows.getString(1);
        }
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
                SwitchoverIT.reportRepetition(e.getMessage());
            }
        }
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

    @Test
    void noTransactionFailsInSwitchovers() throws Exception {
        cluster.awaitPrimary(WAIT_TIMEOUT);
        List<ClusterEvent> events = new CopyOnWriteArrayList<>();
        cluster.subscribe(events::add);
        try (SwitchoverGate pool = pool(primary());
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

    /** On a busy primary the listing times out. A lock in the agent's database has the same effect. */
    @Test
    void noTransactionFailsIfTheLeaderCannotListItsSessions() throws Exception {
        try (SwitchoverGate pool = pool(primary());
                JdbcWriters writers = new JdbcWriters(pool)) {
            writers.awaitCommits(harness);
            try (Connection blocker = harness.login(harness.leader());
                    Statement statement = blocker.createStatement()) {
                statement.execute("BEGIN; LOCK pg_locks");
                switchover();
            }
            writers.awaitCommits(harness);
            writers.verify("unlisted sessions", true);
        }
    }

    @Test
    void noTransactionFailsWhenThePrimaryIsRestartedOrItsAgentStops() throws Exception {
        try (SwitchoverGate pool = pool(primary());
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
        try (SwitchoverGate pool = pool(primary());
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
        harness.allowLostTail("an asynchronous primary is killed");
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
                SwitchoverGate pool = pool(asApp(RegentDataSource.primary(unreachable))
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

    /** A machine that is reset does not close its connections. The proxy has the same effect. */
    @Test
    void aCallEndsIfThePrimaryReturnsAfterAResetOfItsMachine() throws Exception {
        DemoNode leader = harness.leader();
        try (TcpProxy proxy = new TcpProxy(leader.postgresPort());
                Cluster unreachable = Cluster.connect("http://127.0.0.1:" + FreePorts.take());
                Connection connection = asApp(RegentDataSource.primary(unreachable))
                        .hosts("127.0.0.1:" + proxy.port())
                        .build()
                        .getConnection()) {
            FutureTask<String> call = new FutureTask<>(() -> query(connection, "SELECT pg_sleep(3600)"));
            new Thread(call).start();
            harness.awaitValue(leader, "SELECT pid FROM pg_stat_activity WHERE wait_event = 'PgSleep'");
            proxy.silenceOpenConnections();

            assertThat(SwitchoverIT.request(leader, "POST", "/restart", "{}")).startsWith("200");

            assertThat(call)
                    .failsWithin(WAIT_TIMEOUT)
                    .withThrowableThat()
                    .withMessageContaining("the connection to the server was lost");
        }
    }

    @Test
    @Tag("patroni")
    void followsThePrimaryOfPatroni() throws Exception {
        try (PatroniAgent one = PatroniAgent.start(harness, harness.nodes().get(0));
                PatroniAgent two = PatroniAgent.start(harness, harness.nodes().get(1))) {
            cluster.awaitPrimary(WAIT_TIMEOUT);
            createUser();
            harness.startWriters();
            harness.allowLostTail("an asynchronous primary is killed");
            String url = "jdbc:pgregent://%s,%s/app?user=app&password=secret"
                    .formatted(
                            one.node().at(one.node().restPort()),
                            two.node().at(two.node().restPort()));
            HikariDataSource byUrl = new HikariDataSource();
            byUrl.setJdbcUrl(url);
            byUrl.setConnectionTimeout(WAIT_TIMEOUT.toMillis());
            try (SwitchoverGate pool = new SwitchoverGate(byUrl);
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
                harness.stopWriters();
            }
        }
    }

    @Test
    void readersLeaveAStandbyThatLagsOrIsPromoted() throws Exception {
        DataSource source =
                asApp(RegentDataSource.replicas(cluster)).maxLagBytes(1 << 20).build();
        try (SwitchoverGate reader = pool(source)) {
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
            while (serverOf(reader).equals(promoted)) {
                Thread.sleep(100);
            }
        }
    }

    @Test
    void readersAvoidAStandbyWithTheTagNoloadbalance() throws Exception {
        DataSource source = asApp(RegentDataSource.replicas(cluster)).build();
        try (SwitchoverGate reader = pool(source)) {
            DemoNode tagged = serverOf(reader);
            setTags(tagged, Map.of("noloadbalance", true));
            while (serverOf(reader).equals(tagged)) {
                Thread.sleep(100);
            }
            for (int i = 0; i < 10; i++) {
                try (Connection another = source.getConnection()) {
                    assertThat(serverOf(another)).isNotEqualTo(tagged);
                }
            }
            setTags(tagged, Map.of());
            harness.await(
                    "the tag to be removed",
                    () -> !harness.getJson(tagged, "/cluster").toString().contains("noloadbalance=true"));
        }
    }

    private void setTags(DemoNode node, Map<String, Object> tags) throws Exception {
        harness.edit(node, config -> {
            config.put("tags", tags);
            return config;
        });
        harness.signalAgent(node, "HUP");
    }

    private DemoNode serverOf(DataSource source) throws SQLException {
        try (Connection connection = source.getConnection()) {
            return serverOf(connection);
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
