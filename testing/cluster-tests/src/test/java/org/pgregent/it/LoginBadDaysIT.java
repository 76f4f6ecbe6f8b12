package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.launcher.demo.DemoNode;

/** PostgreSQL serves its clients, but the agent cannot log in or query it. */
@Tag("failover")
@Tag("synchronous")
@Execution(ExecutionMode.CONCURRENT)
@Timeout(600)
class LoginBadDaysIT {

    private static final String DISCONNECT_AGENT =
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'Patroni heartbeat'";

    /**
     * Starts a cluster with writers. Its agents use the superuser "agent", so that the test can still log in as
     * "postgres".
     */
    private static void start(ClusterHarness harness, String mode) throws Exception {
        SyncSteps.inMode(harness, mode).withDynamic("primary_start_timeout", 10).started();
        // Before creating the role "agent", wait until /primary returns 200. In strict synchronous mode, a new primary
        // rejects ordinary client connections until then, so the new role could not log in.
        DemoNode leader = harness.leader();
        harness.await("/primary", () -> SyncSteps.returnsStatus(harness, leader, "/primary", 200));
        harness.execute(
                leader,
                "CREATE ROLE agent SUPERUSER LOGIN PASSWORD '"
                        + harness.cluster().password() + "'");
        for (DemoNode node : harness.nodes()) {
            harness.awaitValue(node, "SELECT 1 FROM pg_roles WHERE rolname = 'agent'");
            harness.edit(node, config -> {
                var users = ClusterHarness.section(ClusterHarness.section(config, "postgresql"), "authentication");
                ClusterHarness.section(users, "superuser").put("username", "agent");
                return config;
            });
            harness.signalAgent(node, "HUP");
            harness.awaitValue(
                    node,
                    "SELECT 1 FROM pg_stat_activity WHERE usename ="
                            + " 'agent' AND application_name = 'Patroni heartbeat'");
        }
        if (!mode.equals("off")) {
            SyncSteps.awaitVoters(harness, mode.equals("quorum") ? "/quorum" : "/sync", mode.equals("quorum") ? 2 : 1);
        }
        harness.startWriters();
        SyncSteps.awaitWrites(harness);
    }

    private static ClusterHarness cluster(String name) throws Exception {
        return ClusterHarness.create(name, 3, ClusterHarness.SHORT_TTL);
    }

    /**
     * Asserts that the primary keeps accepting writes, without a restart, for longer than ttl and
     * primary_start_timeout.
     */
    private static void assertLeftRunning(ClusterHarness harness, DemoNode primary) throws Exception {
        Optional<Long> postmaster = harness.postmasterPid(primary);
        harness.awaitWritesOn(primary, System.nanoTime() + ClusterHarness.LEASE_EXPIRY_NANOS);
        assertThat(harness.postmasterPid(primary)).isEqualTo(postmaster);
        assertThat(harness.status(primary, "/primary")).contains(200);
    }

    private static void changePassword(ClusterHarness harness, DemoNode primary) throws Exception {
        harness.execute(primary, "ALTER ROLE agent PASSWORD 'changed'");
        String hash = harness.awaitValue(primary, "SELECT rolpassword FROM pg_authid WHERE rolname = 'agent'");
        for (DemoNode node : harness.nodes()) {
            harness.awaitValue(node, "SELECT 1 FROM pg_authid WHERE rolpassword = '" + hash + "'");
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"off", "on"})
    void afterAPasswordChangeThePrimaryKeepsRunningRestartsAndFailsOver(String mode) throws Exception {
        try (ClusterHarness harness = cluster("password-" + mode)) {
            start(harness, mode);
            if (mode.equals("off")) {
                harness.allowLostTail("an asynchronous primary is killed");
            }
            DemoNode first = harness.leader();
            changePassword(harness, first);
            for (DemoNode node : harness.nodes()) {
                harness.execute(node, DISCONNECT_AGENT);
            }
            assertLeftRunning(harness, first);
            harness.awaitInLog(first, "Authentication as \"agent\" failed");

            harness.killPostgres(first);
            assertThat(SyncSteps.awaitWrites(harness)).isEqualTo(first);

            harness.killAgentAndPostgres(first);
            DemoNode second = SyncSteps.awaitWrites(harness);
            harness.assertNoSplitBrain(first, second);
            if (!mode.equals("off")) {
                SyncSteps.assertNoRowIsLost(harness);
            }
        }
    }

    @Test
    void aPrimaryInStrictModeAdmitsClientsAfterACrashWithoutTheAgentsLogin() throws Exception {
        try (ClusterHarness harness = cluster("password-strict")) {
            start(harness, "strict");
            DemoNode primary = harness.leader();
            changePassword(harness, primary);
            harness.killPostgres(primary);
            harness.await("a new postmaster", () -> harness.isPostgresAlive(primary));
            harness.awaitInLog(primary, "Admitting clients without a confirmation");
            harness.await("/primary", () -> SyncSteps.returnsStatus(harness, primary, "/primary", 200));
            assertThat(SyncSteps.assertNoRowIsLost(harness)).isEqualTo(primary);
        }
    }

    @Test
    void aStandbyIsPromotedInStrictModeAfterAPasswordChange() throws Exception {
        try (ClusterHarness harness = cluster("password-strict-failover")) {
            start(harness, "strict");
            DemoNode first = harness.leader();
            changePassword(harness, first);
            harness.killAgentAndPostgres(first);
            harness.assertNoSplitBrain(first, SyncSteps.assertNoRowIsLost(harness));
        }
    }

    /**
     * Restarts the leader's agent with wrong superuser and replication passwords, so that it cannot query PostgreSQL at
     * all. The agent must leave the primary running, log a warning, and still carry out a manual failover.
     */
    @Test
    void anAgentWithoutAnyValidPasswordRestartsWarnsAndFailsOver() throws Exception {
        try (ClusterHarness harness = cluster("no-password").withDynamic("ttl", 45)) {
            start(harness, "off");
            DemoNode first = harness.leader();
            Optional<Long> postmaster = harness.postmasterPid(first);
            restartWithWrongPasswords(harness, first);

            harness.awaitInLog(first, "No progress for", "regentctl reload");
            assertThat(SyncSteps.awaitWrites(harness)).isEqualTo(first);
            assertThat(harness.postmasterPid(first)).isEqualTo(postmaster);

            assertThat(SwitchoverIT.requestHandover(
                            harness,
                            first,
                            "/failover",
                            "{\"candidate\": \""
                                    + harness.nodesExcept(first).get(0).name() + "\"}"))
                    .startsWith("200");
            assertThat(SyncSteps.assertNoRowIsLost(harness)).isNotEqualTo(first);
        }
    }

    private static void restartWithWrongPasswords(ClusterHarness harness, DemoNode node) throws Exception {
        harness.killAgent(node);
        harness.edit(node, config -> {
            var users = ClusterHarness.section(ClusterHarness.section(config, "postgresql"), "authentication");
            ClusterHarness.section(users, "superuser").put("password", "wrong");
            ClusterHarness.section(users, "replication").put("password", "wrong");
            return config;
        });
        harness.start(node);
    }

    @Test
    void aPromotionStaysSynchronousIfTheAgentRestartsWithoutAValidPassword() throws Exception {
        try (ClusterHarness harness = cluster("promotion-no-password").withDynamic("ttl", 45)) {
            Path hold = harness.nodes().get(0).directory().resolve("hold");
            for (DemoNode node : harness.nodes()) {
                harness.edit(node, config -> {
                    var postgresql = ClusterHarness.section(config, "postgresql");
                    postgresql.put("pre_promote", "touch " + hold);
                    postgresql.put(
                            "recovery_conf",
                            Map.of("restore_command", "while test -e " + hold + "; do sleep 1; done; false"));
                    return config;
                });
            }
            start(harness, "on");
            SyncSteps.patch(harness, "{\"primary_start_timeout\": 600}");
            DemoNode old = harness.leader();
            DemoNode next = SyncSteps.awaitVoters(harness, "/sync", 1).get(0);
            SwitchoverIT.requestHandover(harness, old, "/switchover", SwitchoverIT.switchoverBody(old, next));
            harness.await(
                    "the promotion signal", () -> Files.exists(next.dataDir().resolve("promote")));

            restartWithWrongPasswords(harness, next);
            harness.awaitInLog(next, "the agent cannot query it");
            Files.delete(hold);

            assertThat(harness.awaitValue(
                            next, "SELECT current_setting('synchronous_standby_names') WHERE NOT pg_is_in_recovery()"))
                    .contains(old.name());
        }
    }

    @Test
    void aPrimaryWithoutAFreeConnectionOrWithABrokenSessionSettingKeepsRunning() throws Exception {
        try (ClusterHarness harness = cluster("no-connection")) {
            start(harness, "off");
            DemoNode primary = harness.leader();
            List<Connection> sessions = new ArrayList<>(List.of(harness.login(primary)));
            try (Statement admin = sessions.get(0).createStatement()) {
                harness.await("a client to take the agent's connection slot", () -> {
                    takeAgentsConnection(harness, primary, admin, sessions);
                    return harness.logOf(primary).contains("(53300)");
                });
                assertLeftRunning(harness, primary);
                admin.execute("ALTER ROLE agent SET session_preload_libraries = 'missing'");
            } finally {
                for (Connection session : sessions) {
                    session.close();
                }
            }
            harness.awaitInLog(primary, "(58P01)");
            assertLeftRunning(harness, primary);
        }
    }

    private static void takeAgentsConnection(
            ClusterHarness harness, DemoNode primary, Statement admin, List<Connection> sessions)
            throws java.io.IOException, InterruptedException {
        harness.freezeAgent(primary);
        try {
            admin.execute(DISCONNECT_AGENT);
            while (sessions.size() < 1000) {
                sessions.add(harness.client().connect(primary));
            }
        } catch (SQLException full) {
            assertThat(full.getSQLState()).isIn("53300", "08001");
        } finally {
            harness.thawAgent(primary);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"off", "quorum", "strict"})
    void aStandbyIsPromotedWhileItHoldsTheDeadPrimarysLockOnPgAuthid(String mode) throws Exception {
        try (ClusterHarness harness = cluster("catalog-lock-" + mode)) {
            start(harness, mode);
            if (mode.equals("off")) {
                harness.allowLostTail("an asynchronous primary is killed");
            }
            DemoNode first = harness.leader();
            try (Connection vacuum = harness.login(first);
                    Statement statement = vacuum.createStatement()) {
                // Hold an exclusive lock on pg_authid, as VACUUM FULL would, so that logins block on the standbys that
                // replay the lock. A real VACUUM FULL would finish too soon for the test.
                statement.execute("BEGIN; LOCK TABLE pg_authid");
                for (DemoNode standby : harness.nodesExcept(first)) {
                    harness.await("logins on " + standby.name() + " to block", () -> harness.isInRecovery(standby)
                            .isEmpty());
                }
                harness.killAgentAndPostgres(first);
            }
            harness.assertNoSplitBrain(first, SyncSteps.awaitWrites(harness));
        }
    }

    @Test
    void standbysWithSerializableAsTheDefaultIsolationLevelAreElected() throws Exception {
        try (ClusterHarness harness = cluster("serializable")) {
            start(harness, "off");
            harness.allowLostTail("an asynchronous primary is killed");
            DemoNode first = harness.leader();
            harness.execute(first, "ALTER ROLE agent SET default_transaction_isolation = serializable");
            for (DemoNode standby : harness.nodesExcept(first)) {
                harness.awaitValue(standby, "SELECT 1 FROM pg_db_role_setting");
                harness.execute(standby, DISCONNECT_AGENT);
            }
            harness.killAgentAndPostgres(first);
            DemoNode second = SyncSteps.awaitWrites(harness);
            assertThat(harness.logOf(second)).doesNotContain("serializable");
        }
    }

    @Test
    void aPrimaryThatHangsIsStillReplaced() throws Exception {
        try (ClusterHarness harness = cluster("hanging")) {
            start(harness, "off");
            harness.allowLostTail("an asynchronous primary is killed");
            DemoNode first = harness.leader();
            harness.freezePostgres(first);

            harness.awaitInLog(first, "PostgreSQL has not responded");
            harness.awaitInLog(first, "Leader key released");
            DemoNode next = SyncSteps.awaitWrites(harness);
            harness.awaitInLog(next, "PostgreSQL has been promoted");
            // If the former primary is back as a standby before the promotion, it may win, because it has the most WAL.
            if (!next.equals(first)) {
                harness.assertNoSplitBrain(first, next);
            }
        }
    }
}
