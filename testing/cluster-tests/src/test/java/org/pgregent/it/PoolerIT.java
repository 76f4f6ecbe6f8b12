package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.pgregent.host.StateEntry;
import org.pgregent.launcher.demo.DemoNode;

/** Tests the drain with real PgBouncers and pgbench. */
@Tag("current")
@Tag("clients")
@Execution(ExecutionMode.CONCURRENT)
@Timeout(900)
public class PoolerIT {

    private static ClusterHarness cluster(String name, String mode, int drainSeconds) throws Exception {
        ClusterHarness harness = SyncSteps.inMode(ClusterHarness.create(name, 3, ClusterHarness.SHORT_TTL), mode);
        for (DemoNode node : harness.nodes()) {
            harness.edit(node, config -> {
                ClusterHarness.section(config, "regent").put("drain_timeout", drainSeconds);
                return config;
            });
        }
        return harness;
    }

    public static void switchOverTwentyTimes(ClusterHarness harness, Pooler pooler, boolean synchronous)
            throws Exception {
        for (int round = 0; round < 20; round++) {
            DemoNode old = awaitCandidates(harness, synchronous);
            assertThat(SwitchoverIT.retryIfNoCandidate(() -> requestSwitchover(old)))
                    .startsWith("200 Successfully switched over");
            harness.awaitLeaderOtherThan(old);
            pooler.awaitProgress();
        }
    }

    private static DemoNode awaitCandidates(ClusterHarness harness, boolean synchronous) throws Exception {
        harness.awaitAllStreaming();
        SyncSteps.awaitVoters(harness, "/sync", synchronous ? 1 : 0);
        return harness.leader();
    }

    private static String requestSwitchover(DemoNode leader) throws IOException, InterruptedException {
        return SwitchoverIT.request(leader, "POST", "/switchover", "{\"leader\": \"" + leader.name() + "\"}");
    }

    @Test
    void noTransactionFailsInTwentySwitchoversThroughHaproxy() throws Exception {
        try (ClusterHarness harness = cluster("pooler-shared", "off", 20);
                Haproxy haproxy = Haproxy.inFrontOf(harness);
                Pooler pooler = Pooler.before(haproxy, harness)) {
            harness.started();
            haproxy.awaitRoutes(harness.leader(), harness.nodesExcept(harness.leader()));
            System.out.println(
                    "MEASURED " + pooler.assertNoFailureDuring(() -> switchOverTwentyTimes(harness, pooler, false)));
        }
    }

    @Test
    void noTransactionFailsInTwentySynchronousSwitchoversARestartAndAShutdown() throws Exception {
        try (ClusterHarness harness = cluster("pooler-local", "on", 20);
                Pooler pooler = Pooler.on(harness.nodes().get(0), harness)) {
            harness.started();
            DemoNode owner = harness.nodes().get(0);
            System.out.println("MEASURED "
                    + pooler.assertNoFailureDuring(() -> {
                        switchOverTwentyTimes(harness, pooler, true);
                        DemoNode primary = awaitCandidates(harness, true);
                        assertThat(SwitchoverIT.request(primary, "POST", "/restart", "{}"))
                                .isEqualTo("200 restarted successfully");
                        pooler.awaitProgress();
                        // The hardest case: the agent that shuts down is the only one that can resume the pooler.
                        DemoNode leader = awaitCandidates(harness, true);
                        if (!leader.equals(owner)) {
                            harness.edit(owner, config -> {
                                config.put("tags", Map.of("sync_priority", 9));
                                return config;
                            });
                            harness.signalAgent(owner, "HUP");
                            harness.await(
                                    "the pooler's node to be synchronous",
                                    () -> SyncSteps.returnsStatus(harness, owner, "/sync", 200));
                            assertThat(harness.terminate(leader)).isZero();
                            harness.awaitLeaderOtherThan(leader);
                            harness.start(leader);
                        }
                        assertThat(awaitCandidates(harness, true)).isEqualTo(owner);
                        assertThat(harness.terminate(owner)).isZero();
                        harness.awaitLeaderOtherThan(owner);
                    }));
        }
    }

    @Test
    void aLongTransactionIsNamedAndNothingIsSwitchedUnlessTheDrainIsSkipped() throws Exception {
        try (ClusterHarness harness = cluster("pooler-refused", "off", 2);
                Pooler pooler = Pooler.on(harness.nodes().get(0), harness)) {
            DemoNode leader = harness.started().leader();
            pooler.awaitLeadsTo(leader);
            assertThat(CtlProgram.viaDcs(leader, "", "switchover", "--check").stdout())
                    .contains("Nothing is in the way");
            pooler.command("SET pool_mode = 'session'");
            assertThat(CtlProgram.viaDcs(leader, "", "switchover", "--check").stdout())
                    .contains("In the way", "uses session pooling");
            pooler.command("SET pool_mode = 'transaction'");
            try (Connection batch = pooler.connect()) {
                String session = "pid " + beginTransaction(batch) + " (user postgres, in a transaction for ";
                assertThat(CtlProgram.viaDcs(leader, "", "switchover", "--force")
                                .stdout())
                        .contains("Switchover failed", session, "--no-drain");
                assertThat(SwitchoverIT.request(leader, "POST", "/restart", "{}"))
                        .startsWith("503 clients did not drain")
                        .contains(session);
                CtlProgram.Result check = CtlProgram.viaDcs(leader, "", "switchover", "--check");
                assertThat(check.stdout()).contains(session);
                assertThat(check.exit()).isEqualTo(1);
                pooler.awaitLeadsTo(leader);
                assertThat(batch.isValid(60)).isTrue();
                assertThat(CtlProgram.viaDcs(leader, "", "switchover", "--force", "--no-drain")
                                .stdout())
                        .contains("Successfully switched over");
                pooler.awaitLeadsTo(harness.awaitLeaderOtherThan(leader));
            }
            for (DemoNode node : harness.nodes()) {
                assertThat(harness.logOf(node)).doesNotContain(Pooler.ADMIN_PASSWORD);
            }
        }
    }

    @Test
    void aPauseEndsWhenTheLeaderDiesInTheDrainAndADeadPoolerBlocksNothing() throws Exception {
        try (ClusterHarness harness = cluster("pooler-death", "off", 20);
                Haproxy haproxy = Haproxy.inFrontOf(harness);
                Pooler pooler = Pooler.before(haproxy, harness)) {
            DemoNode old = harness.started().leader();
            haproxy.awaitRoutes(old, harness.nodesExcept(old));
            try (Connection batch = pooler.connect()) {
                beginTransaction(batch);
                FutureTask<?> request = new FutureTask<>(() -> CtlProgram.viaDcs(old, "", "switchover", "--force"));
                new Thread(request).start();
                harness.await("the pooler to be paused", () -> pooler.log().contains("PAUSE command issued"));
                harness.killAgentAndPostgres(old);
                pooler.awaitLeadsTo(harness.awaitLeaderOtherThan(old));
                request.get();
            }
            harness.start(old);
            pooler.kill();
            DemoNode leader = awaitCandidates(harness, false);
            assertThat(SwitchoverIT.retryIfNoCandidate(() -> requestSwitchover(leader)))
                    .startsWith("200 ");
            DemoNode next = harness.awaitLeaderOtherThan(leader);
            harness.awaitAllStreaming();
            harness.killAgentAndPostgres(next);
            harness.awaitLeaderOtherThan(next);
        }
    }

    @Test
    void aPauseEndsWhenThePoolersOnlyAgentIsRestartedAndAHangingPoolerDoesNotBlockAFailover() throws Exception {
        try (ClusterHarness harness = cluster("pooler-own-agent", "off", 20);
                Pooler pooler = Pooler.on(harness.nodes().get(0), harness)) {
            DemoNode owner = harness.nodes().get(0);
            DemoNode old = awaitCandidates(harness.started(), false);
            pooler.awaitLeadsTo(old);
            try (Connection batch = pooler.connect()) {
                beginTransaction(batch);
                FutureTask<?> request = new FutureTask<>(() -> CtlProgram.viaDcs(old, "", "switchover", "--force"));
                new Thread(request).start();
                harness.await("the pooler to be paused", () -> pooler.log().contains("PAUSE command issued"));
                harness.killAgent(owner);
                request.get();
                assertThat(pooler.log().split("PAUSE command issued", 2)[1]).doesNotContain("RESUME");
            }
            harness.start(owner);
            DemoNode leader = awaitCandidates(harness, false);
            pooler.awaitLeadsTo(leader);

            pooler.freeze();
            harness.killAgentAndPostgres(leader);

            harness.execute(harness.awaitLeaderOtherThan(leader), "CREATE TABLE written ()");
        }
    }

    @Test
    void aPoolerThatWasDownDuringASwitchoverAndBackLeadsToThePrimary() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("pooler-down", 2, ClusterHarness.LONG_TTL);
                Pooler pooler = Pooler.on(harness.nodes().get(0), harness)) {
            DemoNode first = harness.started().leader();
            pooler.awaitLeadsTo(first);
            pooler.kill();
            for (int round = 0; round < 2; round++) {
                DemoNode old = awaitCandidates(harness, false);
                assertThat(SwitchoverIT.retryIfNoCandidate(() -> requestSwitchover(old)))
                        .startsWith("200 ");
                String address = "port=" + harness.awaitLeaderOtherThan(old).postgresPort();
                harness.await(address + " in the databases file", () -> pooler.databases()
                        .contains(address));
            }

            pooler.start();

            pooler.awaitLeadsTo(first);
        }
    }

    @Test
    void aDatabasesFileThatIsDeployedWithAStandbysAddressIsCorrected() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("pooler-deployed", 2, ClusterHarness.LONG_TTL);
                Pooler pooler = Pooler.on(harness.nodes().get(0), harness)) {
            DemoNode leader = harness.started().leader();
            pooler.awaitLeadsTo(leader);

            pooler.deploy("[databases]\npostgres = host=127.0.0.1 port=%d pool_size=3\n"
                    .formatted(harness.nodesExcept(leader).get(0).postgresPort()));

            harness.await("the file to be corrected", () -> pooler.databases()
                    .contains("port=" + leader.postgresPort() + " pool_size=3"));
            pooler.awaitLeadsTo(leader);
        }
    }

    @Test
    void aPauseDoesNotAbortThePoolersLogin() throws Exception {
        try (ClusterHarness harness = cluster("pooler-login", "off", 20);
                Pooler pooler = Pooler.on(harness.nodes().get(0), harness)) {
            DemoNode old = awaitCandidates(harness.started(), false);
            pooler.awaitLeadsTo(old);
            pooler.configure("server_login_retry = 3600");
            // For PgBouncer, the login lasts until connect_query has finished.
            String slowLogin = "SELECT pg_sleep(4) WHERE inet_server_port() = " + old.postgresPort();
            pooler.deploy("[databases]\npostgres = host=127.0.0.1 port=%d connect_query='%s'\n"
                    .formatted(old.postgresPort(), slowLogin));
            harness.await("the reload", () -> pooler.log().contains("got SIGHUP"));
            pooler.command("RECONNECT");
            FutureTask<Integer> client = new FutureTask<>(() -> {
                try (Connection connection = pooler.connect();
                        Statement statement = connection.createStatement()) {
                    return statement.executeUpdate("CREATE TABLE written AS SELECT 1");
                }
            });
            new Thread(client).start();
            harness.awaitValue(old, "SELECT pid FROM pg_stat_activity WHERE wait_event = 'PgSleep'");

            assertThat(requestSwitchover(old)).startsWith("200 ");

            assertThat(client.get()).isOne();
        }
    }

    /** After a drain has timed out, RESUME needs a new connection, which may reach another process. */
    @Test
    void noProcessStaysPausedIfSeveralShareTheConsolesPort() throws Exception {
        try (ClusterHarness harness = cluster("pooler-reuseport", "off", 2);
                Haproxy haproxy = Haproxy.inFrontOf(harness);
                Pooler pooler = Pooler.before(haproxy, harness)) {
            pooler.restartAsProcesses(4);
            DemoNode leader = awaitCandidates(harness.started(), false);
            haproxy.awaitRoutes(leader, harness.nodesExcept(leader));
            for (int round = 0; round < 2; round++) {
                List<Connection> clients = new ArrayList<>();
                for (int i = 0; i < 30; i++) {
                    clients.add(pooler.connect());
                    beginTransaction(clients.get(i));
                }
                assertThat(requestSwitchover(leader)).contains("did not drain");
                for (Connection client : clients) {
                    try (client) {
                        client.commit();
                        assertThat(beginTransaction(client)).isPositive();
                        client.commit();
                    }
                }
            }
        }
    }

    @Test
    void aFailoverClosesThePoolersConnectionsToTheFormerPrimary() throws Exception {
        try (ClusterHarness harness = cluster("pooler-reconnect", "off", 2);
                Pooler pooler = Pooler.on(harness.nodes().get(0), harness)) {
            DemoNode old = awaitCandidates(harness.started(), false);
            pooler.awaitLeadsTo(old);
            DemoNode next = harness.nodesExcept(old).get(0);

            SwitchoverIT.requestHandover(harness, old, "/failover", "{\"candidate\": \"" + next.name() + "\"}");

            pooler.awaitLeadsTo(next);
            harness.await("RECONNECT", () -> pooler.log().contains("RECONNECT command issued"));
            assertThat(pooler.log()).doesNotContain("PAUSE");
        }
    }

    @Test
    void aLeaderThatShutsDownWritesItsBuffersBeforeClientsWait() throws Exception {
        try (ClusterHarness harness = cluster("pooler-checkpoint", "off", 20);
                Pooler pooler = Pooler.on(harness.nodes().get(0), harness)) {
            DemoNode leader = harness.started().leader();
            pooler.awaitLeadsTo(leader);
            harness.execute(leader, "CREATE TABLE dirty AS SELECT generate_series(1, 200000)");

            assertThat(harness.terminate(leader)).isZero();

            // Without an earlier checkpoint, the table leaves hundreds of dirty buffers.
            assertThat(StateEntry.SERVER_LOG.in(leader.stateDir()))
                    .content()
                    .containsPattern("(?s)checkpoint starting: shutdown.*checkpoint complete: wrote \\d{1,2} buffers");
            pooler.awaitLeadsTo(harness.awaitLeaderOtherThan(leader));
        }
    }

    /** Returns the pid of the backend. */
    private static int beginTransaction(Connection connection) throws SQLException {
        connection.setAutoCommit(false);
        try (Statement statement = connection.createStatement();
                ResultSet row = statement.executeQuery("SELECT pg_backend_pid()")) {
            row.next();
            return row.getInt(1);
        }
    }
}
