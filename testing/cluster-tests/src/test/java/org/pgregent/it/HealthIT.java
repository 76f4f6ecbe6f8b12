package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.it.GuardBadDaysIT.asPostgres;

import com.zaxxer.hikari.HikariConfig;
import com.zaxxer.hikari.HikariDataSource;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.Statement;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.jdbc.Cluster;
import org.pgregent.jdbc.RegentDataSource;
import org.pgregent.jdbc.SwitchoverGate;
import org.pgregent.launcher.demo.DemoNode;

/**
 * Tests {@code regentctl health}, the causes in {@code history} and the rolling restart on one cluster with an embedded
 * quorum.
 */
@Tag("health")
@Timeout(900)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SuppressWarnings("try")
class HealthIT {

    private ClusterHarness harness;
    private DemoNode primary;
    private DemoNode standby;
    private DemoNode other;

    @BeforeAll
    void start() throws Exception {
        harness = ClusterHarness.create("health", 3, ClusterHarness.SHORT_TTL)
                .withDynamic("synchronous_mode", "quorum")
                .withDynamic(
                        "postgresql",
                        Map.of(
                                "use_pg_rewind",
                                true,
                                "parameters",
                                Map.of("archive_mode", "on", "archive_command", "test ! -e full")))
                .started();
    }

    @AfterAll
    void stop() throws IOException {
        harness.close();
    }

    @BeforeEach
    void awaitHealth() throws Exception {
        harness.awaitAllStreaming();
        primary = harness.leader();
        standby = harness.nodesExcept(primary).get(0);
        other = harness.nodesExcept(primary).get(1);
        awaitReport(standby, "status=ok", standby.name() + " or " + other.name());
    }

    private void awaitReport(DemoNode node, String... fragments) throws Exception {
        AtomicReference<String> last = new AtomicReference<>("");
        try {
            harness.await("a health report with " + List.of(fragments), () -> {
                last.set(String.valueOf(harness.client().document(node, "/regent/health")));
                Thread.sleep(300);
                return Stream.of(fragments).allMatch(last.get()::contains);
            });
        } finally {
            System.out.println(last.get());
        }
    }

    /** Repeats the command, because on a busy machine a check can time out, which is a finding too. */
    private void awaitHealthOutput(DemoNode node, int exit, String pattern, String... options) throws Exception {
        harness.await("regentctl health to print " + pattern, () -> {
            CtlProgram.Result result = CtlProgram.viaDcs(
                    node,
                    "",
                    Stream.concat(Stream.of("health"), Stream.of(options)).toArray(String[]::new));
            System.out.println(result);
            return result.exit() == exit && result.stdout().matches(pattern);
        });
    }

    private String ctl(DemoNode node, int exit, String... arguments) throws Exception {
        CtlProgram.Result result = CtlProgram.viaDcs(node, "", arguments);
        System.out.println(result.stdout() + result.stderr());
        assertThat(result.exit()).as(result.toString()).isEqualTo(exit);
        return result.stdout() + result.stderr();
    }

    @Test
    void aLostMachineIsReportedAndSoIsTheLossOfTheDcs() throws Exception {
        awaitHealthOutput(
                primary,
                0,
                "OK: n. is the primary, and n. and n. are streaming.\nIf n. fails now, n."
                        + " or n. takes over after about \\d+ s, and no commit is lost.\n");
        assertThat(ctl(primary, 0, "version", "demo", "--extended"))
                .containsPattern("n1: Patroni 4.1.5 PostgreSQL \\S+ \\(pgregent ");

        harness.killAgentAndPostgres(other);
        awaitReport(primary, "absent_member", "the DCS would lose its majority");
        awaitHealthOutput(
                other,
                1,
                "DEGRADED: .* %s does not answer. Start %1$s .*\nIf n. fails now, no standby takes over.*\n"
                        .formatted(other.name()));
        harness.await("the member key to expire", () -> String.valueOf(harness.getJson(primary, "/regent/explain"))
                .contains(other.name() + " does not answer"));
        assertThat(onTerminal("list")).contains("DEGRADED", other.name() + " does not answer");
        assertThat(onTerminal("version demo")).contains("(pgregent ");
        assertThat(harness.client().get(primary, "/metrics").orElseThrow().body())
                .contains("check=\"dcs_server\"} 0", "check=\"absent_member\"} 1", "check=\"disk\"} 0");

        harness.killAgentAndPostgres(standby);
        Headline.awaitDown(harness, primary, "n. and n. do not answer, and n. alone is no majority. Start n. or n.");
        awaitHealthOutput(primary, 2, "\\{\"state\": \"DOWN\".*\n", "-f", "json");

        harness.killAgentAndPostgres(primary);
        assertThat(ctl(primary, 2, "health")).contains("UNKNOWN: no agent answers");
        try (ServerSocket occupied = new ServerSocket(primary.restPort(), 1, InetAddress.getLoopbackAddress())) {
            int before = harness.logOf(primary).length();
            harness.start(primary);
            harness.await(
                    "the agent to keep waiting without its REST port",
                    () -> harness.logOf(primary).substring(before).split("waiting on zookeeper", -1).length > 2);
        }
        Headline.awaitDown(harness, primary, "alone is no majority");
        harness.start(standby);
        harness.start(other);
    }

    @Test
    void reportsTheProblemsThatOnlyOneNodeCanSee() throws Exception {
        Path full = Files.createFile(primary.dataDir().resolve("full"));
        harness.execute(standby, "SELECT pg_wal_replay_pause()");
        harness.execute(primary, "SELECT pg_create_physical_replication_slot('forgotten', true)");
        LogicalSlotsIT.patch(primary, "{\"slots\": {\"forgotten\": {\"type\": \"physical\"}}}");
        harness.awaitValue(other, "SELECT 1 FROM pg_replication_slots WHERE slot_name = 'forgotten'");
        for (int segment = 0; segment < 10; segment++) {
            harness.execute(
                    primary,
                    "SELECT txid_current(), pg_logical_emit_message(true, 'fill', ''); SELECT pg_switch_wal()");
        }
        awaitReport(
                other,
                "WAL archiving on " + primary.name() + " fails",
                "inactive replication slot forgotten",
                "WAL replay is paused on " + standby.name());
        Files.delete(full);
        harness.execute(standby, "SELECT pg_wal_replay_resume()");
        LogicalSlotsIT.patch(primary, "{\"slots\": null}");
    }

    @Test
    void theCommandsOfTheRunbookWork(@TempDir Path directory) throws Exception {
        DocPage page = new DocPage("runbook.md", harness, TestedPostgres.binDir(), directory)
                .with("sudo -u postgres psql", "psql -h 127.0.0.1 -U postgres -p " + primary.postgresPort())
                .with("sudo ", "")
                .with(" main ", " demo ")
                .with("\\bn2\\b", "STANDBY")
                .with("\\bn3\\b", other.name())
                .with("STANDBY", standby.name());
        assertThat(page.run("health -f json")).contains("\"ok\"");
        assertThat(page.run("explain -m")).contains("because");
        assertThat(page.run("pg_stat_replication")).contains(standby.name());
        page.run("pg_stat_archiver");
        page.run("CHECKPOINT");

        LogicalSlotsIT.patch(
                primary, "{\"synchronous_mode_strict\": true, \"slots\": {\"cdc\": {\"type\": \"physical\"}}}");
        harness.await("the slot", () -> page.run("pg_replication_slots").contains("cdc"));
        page.run("slots.cdc=null");
        harness.await("the slot to be dropped", () -> !page.run("pg_replication_slots")
                .contains("cdc"));
        assertThat(page.run("synchronous_mode_strict")).contains("Configuration changed");

        ctl(primary, 0, "pause", "--wait");
        page.run("regentctl resume");
        awaitHealth();
        page.run("regentctl reinit", "y\ny\n");
        awaitHealth();
        page.run("--rolling", "y\n");
        page.run("regentctl failover", "y\ny\n");
        assertThat(harness.awaitLeaderOtherThan(primary)).isEqualTo(standby);
    }

    @Test
    void reportsAStandbyWhoseWalReceiverHangs() throws Exception {
        long receiver = Long.parseLong(harness.awaitValue(standby, "SELECT pid FROM pg_stat_wal_receiver"));
        ClusterHarness.signal("STOP", receiver);
        try {
            // The primary would do this itself after wal_sender_timeout.
            harness.execute(
                    primary,
                    "SELECT pg_terminate_backend(pid) FROM pg_stat_replication WHERE application_name = '%s'"
                            .formatted(standby.name()));
            awaitReport(other, standby.name() + " does not stream WAL: it has no connection to " + primary.name());
        } finally {
            ClusterHarness.signal("CONT", receiver);
        }
    }

    @Test
    void reportsAnAgentThatDoesNotAnswer() throws Exception {
        Map<String, Object> original = harness.configuration(standby);
        // An agent that hangs would soon be reported as absent. This one publishes an address that never answers.
        try (ServerSocket silent = new ServerSocket(0)) {
            harness.edit(standby, config -> {
                ClusterHarness.section(config, "restapi").put("connect_address", standby.at(silent.getLocalPort()));
                return config;
            });
            harness.signalAgent(standby, "HUP");
            awaitHealthOutput(primary, 1, "(?s)DEGRADED: .*The agent of " + standby.name() + " does not answer.*");
        } finally {
            harness.edit(standby, config -> original);
            harness.signalAgent(standby, "HUP");
        }
    }

    @Test
    void reportsASlotThatHasLostItsWal() throws Exception {
        LogicalSlotsIT.patch(primary, """
                {"ignore_slots": [{"name": "overrun"}],
                 "postgresql": {"parameters": {"max_slot_wal_keep_size": "128MB"}}}""");
        harness.awaitValue(primary, "SELECT 1 WHERE current_setting('max_slot_wal_keep_size') = '128MB'");
        harness.execute(primary, "SELECT pg_create_physical_replication_slot('overrun', true)");
        SetupProcess.await("the slot to lose its WAL", () -> {
            harness.execute(primary, "SELECT txid_current(), pg_switch_wal(); CHECKPOINT");
            // The standbys and their slots must keep up.
            Thread.sleep(1000);
            return harness.query(primary, "SELECT wal_status FROM pg_replication_slots WHERE slot_name = 'overrun'")
                    .equals(Optional.of("lost"));
        });
        awaitReport(other, "slot overrun on " + primary.name() + " has lost its WAL");
        LogicalSlotsIT.patch(primary, """
                {"ignore_slots": null, "postgresql": {"parameters": {"max_slot_wal_keep_size": null}}}""");
    }

    @Test
    void aPrimaryThatRunsButCannotCommitIsDown() throws Exception {
        ctl(primary, 0, "edit-config", "--force", "-p", "default_transaction_read_only=on");
        Headline.awaitDown(harness, other, "refuses writes.*edit-config -p default_transaction_read_only=off");
        ctl(primary, 0, "edit-config", "--force", "-p", "default_transaction_read_only=null");
        awaitHealth();
        harness.freezePostgres(primary);
        try {
            Headline.awaitDown(
                    harness,
                    other,
                    "PostgreSQL on " + primary.name() + " does not answer.*regentctl failover --candidate");
        } finally {
            harness.thawPostgres(primary);
        }
    }

    @Test
    void invalidSettingsAreRefusedByEditConfigAndReportedIfTheyCameThroughRest() throws Exception {
        assertThat(ctl(
                        primary,
                        1,
                        "edit-config",
                        "--force",
                        "-p",
                        "work_mem=8M",
                        "-p",
                        "work_mme=8MB",
                        "-p",
                        "shared_buffers=4TB",
                        "-p",
                        "max_connections=3",
                        "-p",
                        "shared_preload_libraries=auto_explain,missing"))
                .contains(
                        "n1, n2, n3: invalid value for parameter \"work_mem\"",
                        "parameter \"work_mme\"",
                        "MB of memory",
                        "max_connections=3",
                        "library \"missing\"",
                        "Nothing was changed")
                .doesNotContain("library \"auto_explain\"");
        assertThat(ctl(primary, 0, "show-config")).doesNotContain("work_m");
        LogicalSlotsIT.patch(primary, "{\"postgresql\": {\"parameters\": {\"work_mem\": \"8M\"}}}");
        assertThat(Headline.await(harness, other, 1, "DEGRADED: .*not in effect.*work_mem.*"))
                .containsOnlyOnce("not in effect");
        ctl(primary, 0, "edit-config", "--force", "-p", "work_mem=null");
        harness.execute(primary, "ALTER SYSTEM SET work_mem = '9MB'");
        Headline.await(harness, other, 1, "DEGRADED: .*ALTER SYSTEM has set: work_mem on " + primary.name() + ".*");
        harness.execute(primary, "ALTER SYSTEM RESET work_mem");
    }

    @Test
    void aFailedRestartNamesTheErrorAndLogsNeedAPassword() throws Exception {
        ctl(primary, 0, "edit-config", "--force", "--no-check", "-p", "shared_preload_libraries=missing");
        awaitReport(primary, "restart of n1, n2, n3");
        assertThat(ctl(primary, 0, "restart", standby.name(), "--force"))
                .contains("(restart failed)", standby.name() + ": FATAL:  could not access file \"missing\"");
        ctl(primary, 0, "edit-config", "--force", "-p", "shared_preload_libraries=null");
        assertThat(ctl(primary, 1, "logs", standby.name())).contains("needs a password");
    }

    @Test
    void reportsChangedPasswords() throws Exception {
        try (Connection open = harness.login(primary);
                Statement statement = open.createStatement()) {
            statement.execute("SET synchronous_commit = local;"
                    + " ALTER USER postgres PASSWORD 'other'; ALTER USER replicator NOLOGIN");
            statement.execute("SELECT pg_terminate_backend(pid) FROM pg_stat_replication");
            awaitReport(
                    other,
                    "The agent of " + primary.name() + " cannot query PostgreSQL",
                    standby.name() + " does not stream WAL",
                    "no standby takes over");
            statement.execute(
                    "ALTER USER postgres PASSWORD '" + harness.cluster().password() + "'; ALTER USER replicator LOGIN");
        }
    }

    @Test
    void theFirstLineMindsSynchronousCommitAndStrictModeIsCriticalWithoutAStandby() throws Exception {
        LogicalSlotsIT.patch(primary, "{\"postgresql\": {\"parameters\": {\"synchronous_commit\": \"local\"}}}");
        awaitReport(other, "status=ok", "commits may be lost where synchronous_commit is lowered");
        LogicalSlotsIT.patch(
                primary,
                "{\"synchronous_mode_strict\": true, \"postgresql\":"
                        + " {\"parameters\": {\"synchronous_commit\": null}}}");
        awaitReport(other, "no commit is lost");
        try (Connection open = harness.login(primary);
                Statement statement = open.createStatement()) {
            statement.execute("SET synchronous_commit = local; ALTER USER replicator NOLOGIN");
            statement.execute("SELECT pg_terminate_backend(pid) FROM pg_stat_replication");
            Headline.awaitDown(harness, other, "wait for a synchronous standby.*synchronous_mode_strict=false");
            statement.execute("ALTER USER replicator LOGIN");
        }
        LogicalSlotsIT.patch(primary, "{\"synchronous_mode_strict\": null}");
    }

    @Test
    void aRollingRestartFailsNoTransaction() throws Exception {
        ctl(primary, 0, "edit-config", "--force", "-p", "max_connections=120");
        awaitReport(primary, "restart of n1, n2, n3");
        try (Cluster cluster = Cluster.connect(primary.url(""))) {
            HikariConfig config = new HikariConfig();
            config.setDataSource(RegentDataSource.primary(cluster)
                    .database("postgres")
                    .credentials("postgres", harness.cluster().password())
                    .maxWait(ClusterHarness.WAIT_TIMEOUT)
                    .build());
            try (HikariDataSource pool = new HikariDataSource(config);
                    JdbcWriters writers = new JdbcWriters(new SwitchoverGate(pool))) {
                writers.awaitCommits(harness);
                assertThat(ctl(primary, 0, "restart", "--rolling", "--pending", "--force"))
                        .containsSubsequence(
                                "Restarting " + standby.name(),
                                "Restarting " + other.name(),
                                "Switched over from " + primary.name(),
                                "All nodes are up to date");
                writers.awaitCommits(harness);
                writers.verify("rolling restart", true);
            }
        }
        for (DemoNode node : harness.nodes()) {
            assertThat(harness.awaitValue(node, "SHOW max_connections")).isEqualTo("120");
        }
        assertThat(lastCause(primary)).contains(primary.name() + ": switchover");
    }

    @Test
    void historyNamesTheCauseOfAFailoverAndAnOccupiedPortIsNamed() throws Exception {
        harness.killAgentAndPostgres(primary);
        assertThat(ctl(standby, 0, "explain")).contains("because");
        DemoNode next = harness.awaitLeaderOtherThan(primary);
        harness.await("the history", () -> harness.client()
                .get(next, "/history")
                .filter(history -> history.body().endsWith(next.name() + "\"]]"))
                .isPresent());
        assertThat(lastCause(next)).contains(primary.name() + " lost the leader key");

        try (AutoCloseable occupied = startAnotherServer(primary)) {
            int before = harness.logOf(primary).length();
            harness.start(primary);
            harness.awaitInLog(primary, "Address already in use");
            awaitReport(next, "PostgreSQL on " + primary.name() + " is in the state");
            assertThat(ctl(next, 1, "restart", "demo", "--rolling", "--force"))
                    .contains("the restart of " + primary.name() + " failed")
                    .doesNotContain("Switched over");
            assertThat(harness.logOf(primary).substring(before))
                    .contains("FATAL")
                    .doesNotContain("password authentication failed");
        }
    }

    /** Starts an unrelated PostgreSQL on the node's port, as Debian's package does. It rejects the agent's password. */
    private static AutoCloseable startAnotherServer(DemoNode node) throws Exception {
        String pgCtl = TestedPostgres.binDir().resolve("pg_ctl").toString();
        Path data = node.directory().resolve("another");
        asPostgres(pgCtl, "init", "-D", data.toString(), "-o", "--no-sync --auth-host=scram-sha-256");
        String options = "-h 127.0.0.1 -p " + node.postgresPort() + " -k " + data;
        asPostgres(pgCtl, "start", "-D", data.toString(), "-l", data + "/log", "-o", options);
        return () -> asPostgres(pgCtl, "stop", "-D", data.toString(), "-m", "immediate");
    }

    @Test
    void aRestartInPatronisOrderRecommendsRolling() throws Exception {
        if (!primary.name().equals("n1")) {
            ctl(primary, 0, "switchover", "--candidate", "n1", "--force");
            awaitHealth();
        }
        // A standby whose max_connections, for example, is below the primary's would restart by itself.
        ctl(primary, 0, "edit-config", "--force", "-p", "max_files_per_process=900");
        awaitReport(primary, "restart of n1, n2, n3");
        assertThat(onTerminal("restart demo --pending --force"))
                .containsSubsequence("With --rolling", "on member n1", "on member n2", "on member n3");
    }

    /** Runs regentctl on a pseudo-terminal, where it prints more than Patroni's output. */
    private String onTerminal(String arguments) throws Exception {
        String command = BuildArtifacts.command("regentctl") + " -c " + primary.configFile() + " " + arguments;
        return SetupProcess.start(
                        harness.cluster().directory(), List.of("script", "-qec", command, "/dev/null"), Map.of(), "")
                .succeeds();
    }

    private String lastCause(DemoNode node) throws Exception {
        return ctl(node, 0, "history", "--causes", "-f", "tsv")
                .lines()
                .reduce((earlier, later) -> later)
                .orElseThrow();
    }
}
