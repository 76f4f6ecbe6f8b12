package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.pgregent.core.cluster.Json;
import org.pgregent.host.LocalProcesses;
import org.pgregent.host.StateEntry;
import org.pgregent.launcher.demo.DemoNode;

/**
 * Tests the included poolers with the timers of {@code regent init}. It needs its own cluster, whose machines can be
 * cut off.
 */
@Tag("clients")
@Tag("heavy")
@Timeout(600)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class IncludedPoolerIT {

    private InitMachines machines;
    private ClusterHarness harness;
    private DemoNode primary;
    private DemoNode standby;
    private DemoNode other;

    @BeforeAll
    void start() throws Exception {
        machines = new InitMachines("pool");
        harness = machines.harness;
        assertThat(machines.ctl(harness.leader(), "pooler status")).contains("not enabled");
        assertThat(machines.ctl(harness.leader(), "pooler enable --port 8008 " + InitFiles.ANY_PGBOUNCER))
                .contains("cannot listen on", "Nothing was changed");
        assertThat(machines.ctl(harness.leader(), "pooler enable " + InitFiles.ANY_PGBOUNCER))
                .contains("All poolers lead to the primary", ":6432/postgres?", "Session state");
        harness.startWriters();
    }

    @BeforeEach
    void awaitOk() throws Exception {
        primary = machines.awaitOk();
        standby = harness.nodesExcept(primary).get(0);
        other = harness.nodesExcept(primary).get(1);
    }

    @AfterEach
    void repair() throws Exception {
        machines.network.heal();
        for (DemoNode node : harness.nodes()) {
            if (harness.cluster().agent(node).filter(Process::isAlive).isEmpty()) {
                harness.start(node);
            }
        }
    }

    @AfterAll
    void disableAndStop() throws Exception {
        try (InitMachines all = machines) {
            all.ctl(all.awaitOk(), "pooler disable --force");
            await(harness.nodes(), "", "refused");
        }
    }

    /** Returns what psql prints, which is "writes on ADDRESS" if all is well. */
    private String login(List<DemoNode> nodes, String parameters) throws IOException, InterruptedException {
        SetupProcess psql = machines.client(
                nodes, parameters, "psql", "-XAtwc", "SELECT 'writes on ' || host(inet_server_addr()), txid_current()");
        psql.process().waitFor();
        return psql.text();
    }

    private String login(String parameters) throws IOException, InterruptedException {
        return login(List.of(standby), parameters);
    }

    private void await(List<DemoNode> nodes, String parameters, String text) throws Exception {
        harness.await(text, () -> login(nodes, parameters).contains(text));
    }

    private void setRules(String... first) throws Exception {
        List<String> rules = new ArrayList<>(List.of(first));
        rules.addAll(List.of("hostssl replication replicator all scram-sha-256", "hostssl all all all scram-sha-256"));
        assertThat(CtlProgram.viaDcs(
                                primary, "", "edit-config", "--force", "-s", "postgresql.pg_hba=" + Json.spaced(rules))
                        .exit())
                .isZero();
    }

    private static long pgbouncer(DemoNode node) throws IOException {
        return LocalProcesses.of(StateEntry.POOLER.in(node.stateDir())).stream()
                .map(ProcessHandle::pid)
                .filter(pid -> LocalProcesses.title(pid).contains("pgbouncer.ini"))
                .findFirst()
                .orElseThrow();
    }

    @Test
    void aNewUserGetsInAtOnceButNoPrivilegedOrExpiredOne() throws Exception {
        harness.execute(primary, """
                CREATE USER fresh PASSWORD 'secret'; CREATE USER boss SUPERUSER PASSWORD 'secret';
                CREATE USER deputy IN ROLE boss PASSWORD 'secret'; CREATE USER copier REPLICATION PASSWORD 'secret'""");
        assertThat(login("&user=fresh")).contains("writes on");
        // PostgreSQL itself would not notice this, because the pooler has an open connection for the user.
        harness.execute(primary, "ALTER USER fresh VALID UNTIL '2000-01-01'");
        String own =
                Files.readString(standby.stateDir().resolve("pooler/users.txt")).split("\"", -1)[3];
        for (String refused : List.of(
                "user=fresh",
                "user=boss",
                "user=deputy",
                "user=copier",
                "password=wrong",
                "sslmode=disable",
                "dbname=pgregent_auth",
                "dbname=pgregent_probe",
                "dbname=pgbouncer",
                "dbname=pgbouncer&user=pgbouncer",
                "user=pgregent_pooler&password=" + own)) {
            assertThat(login("&" + refused)).as(refused).contains("FATAL");
        }
        assertThat(machines.client(
                                List.of(standby),
                                "&dbname=postgres",
                                "psql",
                                "-c",
                                "SELECT pgregent_pooler.credentials('app')")
                        .exitsWith(1))
                .contains("permission denied");
        assertThat(harness.logOf(primary) + machines.ctl(primary, "logs -n 1000 --postgres " + primary.name()))
                .contains("LOG:")
                .doesNotContain(own, "SCRAM-SHA-256$");
    }

    @Test
    void theRulesApplyToTheAddressOfTheClient() throws Exception {
        String client = primary.host().address().replaceFirst("\\d+$", "254");
        harness.execute(primary, """
                CREATE ROLE banned; CREATE USER member PASSWORD 'secret' IN ROLE banned;
                CREATE USER certified PASSWORD 'secret'; CREATE USER named PASSWORD 'secret'""");
        setRules(
                "host postgres app " + client + "/25 reject",
                "host all +banned " + client + "/32 reject",
                "host all certified " + client + "/32 ident",
                "host all named client.invalid reject");
        await(List.of(standby), "&dbname=postgres", "rejected");
        for (String user : List.of("member", "certified", "named")) {
            assertThat(login("&user=" + user)).as(user).contains("rejected");
        }
        assertThat(login("")).contains("writes on");
        assertThat(machines.ctl(primary, "health")).containsOnlyOnce("The pooler cannot enforce line");
        setRules();
        await(List.of(standby), "&user=member", "writes on");
        harness.execute(primary, "REVOKE CONNECT ON DATABASE app FROM PUBLIC");
        await(List.of(standby), "&user=member", "permission denied");
        harness.execute(primary, "GRANT CONNECT ON DATABASE app TO PUBLIC");

        setRules("host all all all nonsense");
        Headline.await(harness, primary, 1, "DEGRADED: .*pg_hba.conf has an error.*");
        assertThat(login("")).contains("writes on");
        harness.execute(primary, "REVOKE banned FROM member");
        await(List.of(standby), "", "Connection refused");
        setRules();
    }

    @Test
    void noTransactionFailsWhenServersAndAgentsRestart() throws Exception {
        machines.assertNoFailureDuring(harness.nodes(), () -> {
            assertThat(machines.ctl(primary, "restart --rolling --force")).contains("All nodes are up to date");
            awaitOk();
            for (DemoNode node : List.of(standby, primary)) {
                harness.terminate(node);
                harness.start(node);
                machines.awaitOk();
            }
        });
    }

    @Test
    void healthReportsAPoolerThatSilentConnectionsHaveFilled() throws Exception {
        machines.ctl(
                primary,
                "edit-config --force -s pooler.parameters.max_client_conn=5"
                        + " -s pooler.parameters.client_login_timeout=600");
        List<Socket> silent = new ArrayList<>();
        try {
            while (silent.size() < 5) {
                silent.add(new Socket(standby.host().address(), 6432));
            }
            await(List.of(standby), "", "no more connections");
            Headline.await(harness, primary, 1, "DEGRADED: .*The pooler of " + standby.name() + " is full.* 5 of .*");
            machines.ctl(primary, "edit-config --force -s pooler.parameters.client_login_timeout=5");
            await(List.of(standby), "", "writes on");
        } finally {
            for (Socket socket : silent) {
                socket.close();
            }
            machines.ctl(primary, "edit-config --force -s pooler.parameters=null");
        }
    }

    @Test
    void aPoolerThatCrashesOrHangsIsReplaced() throws Exception {
        for (String signal : List.of("STOP", "KILL")) {
            ClusterHarness.signal(signal, pgbouncer(standby));
            if (signal.equals("STOP")) {
                Headline.await(harness, primary, 1, "DEGRADED: .*The pooler of " + standby.name() + " does not work.*");
            }
            await(List.of(standby), "", "writes on");
        }
    }

    @Test
    void aPoolerWithoutItsAgentServesUntilThePrimaryChanges() throws Exception {
        // The eight clients leave no room for the probe.
        machines.ctl(primary, "edit-config --force -s pooler.parameters.max_client_conn=8");
        machines.assertNoFailureDuring(List.of(standby), () -> {
            harness.killAgent(standby);
            harness.awaitWritesOn(primary, System.nanoTime() + TimeUnit.SECONDS.toNanos(20));
        });
        machines.ctl(primary, "edit-config --force -s pooler.parameters=null");
        assertThat(machines.ctl(primary, "switchover --force")).contains("Successfully");
        await(List.of(standby), "", "Connection refused");
        assertThat(login(List.of(standby, primary), ""))
                .contains("writes on " + other.host().address());
    }

    @Test
    void aLostMachineDoesNotBlockASwitchover() throws Exception {
        DemoNode lost = machines.quorumLeader().equals(standby) ? other : standby;
        machines.assertNoFailureDuring(harness.nodesExcept(lost), () -> {
            machines.powerOff(lost);
            assertThat(machines.ctl(
                            primary, "switchover --force --candidate " + (lost.equals(other) ? standby : other).name()))
                    .contains("Successfully");
        });
        assertThat(Headline.await(
                        harness, primary, 1, "DEGRADED: .* for \\d+ s. " + lost.name() + " does not answer. Start .*"))
                .doesNotContain("DCS server");
    }

    /** The writers also check that the lease, which runs on through the quorum's election, gives no second primary. */
    @Test
    void aPrimaryThatLedTheQuorumIsCutOffAndItsPoolerSendsClientsOn() throws Exception {
        machines.ctl(
                primary,
                "switchover --force --candidate " + machines.quorumLeader().name());
        awaitOk();
        machines.cutOff(primary);
        DemoNode next = harness.awaitLeaderOtherThan(primary);
        Headline.awaitDown(harness, primary, "do not answer, and " + primary.name() + " alone is no majority");
        await(List.of(primary, standby, other), "", "writes on " + next.host().address());
        assertThat(machines.ctl(primary, "list")).contains("last known members", standby.name());
        harness.checkWrites();
    }

    @Test
    void theTokenOpensOnlyTheStatusPage() throws Exception {
        String token = machines.ctl(primary, "page").strip().replaceFirst(".*/regent/#token=", "");
        assertThat(status("GET", "/regent/health", token)).isEqualTo(200);
        assertThat(List.of(
                        status("GET", "/regent/health", "9" + token),
                        status("GET", "/regent/logs", token),
                        status("GET", "/regent/explain", token),
                        status("POST", "/restart", token)))
                .containsOnly(401);
    }

    private int status(String method, String path, String token) throws Exception {
        return HttpClient.newBuilder()
                .sslContext(InitFiles.tls(harness))
                .build()
                .send(
                        HttpRequest.newBuilder(URI.create("https://" + standby.at(8008) + path))
                                .header("Authorization", "Bearer " + token)
                                .method(method, HttpRequest.BodyPublishers.noBody())
                                .build(),
                        HttpResponse.BodyHandlers.discarding())
                .statusCode();
    }
}
