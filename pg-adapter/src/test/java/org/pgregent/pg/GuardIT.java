package org.pgregent.pg;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.pg.PgFixture.LONG;
import static org.pgregent.pg.PgFixture.await;
import static org.pgregent.pg.PgFixture.signal;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.model.GuardView;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.host.ProcFs;
import org.pgregent.host.StateEntry;
import org.pgregent.pg.process.BootClock;
import org.pgregent.pg.sql.LocalSql;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Tests the guard, the process that kills PostgreSQL when the lease expires, with a real server. */
@Tag("ci")
class GuardIT {

    private static final Logger LOG = LoggerFactory.getLogger(GuardIT.class);

    /**
     * The guard starts to terminate PostgreSQL this long before the deadline, and sends SIGKILL after half of this
     * time. The margin is long because a busy machine may delay any process for seconds.
     */
    private static final Duration MARGIN = Duration.ofSeconds(15);

    /**
     * How long a test has to renew or cancel the guard's deadline. After this time, the guard starts to terminate
     * PostgreSQL.
     */
    private static final Duration RENEWAL = Duration.ofSeconds(10);

    /**
     * A short replacement for {@link #MARGIN}, for tests that only need the deadline to pass and do not check the
     * timing.
     */
    private static final Duration BRIEF = Duration.ofSeconds(1);

    private static final BootClock CLOCK = new BootClock();

    @TempDir
    Path tempDir;

    private PgFixture node;

    @BeforeEach
    void makeNode() throws Exception {
        node = new PgFixture(tempDir, "a");
    }

    @AfterEach
    void removeNode() throws Exception {
        node.close();
        await("no guard is left", () -> guards(tempDir) == 0);
    }

    private static long guards(Path tempDir) {
        return ProcFs.all().stream()
                .filter(stat -> ProcFs.title(stat.pid()).contains("guard.sh " + tempDir))
                .count();
    }

    private static long in(Duration time) {
        return CLOCK.monotonicNanos() + time.toNanos();
    }

    private Path guardFile(String name) {
        return StateEntry.GUARD.in(node.config.directories().stateDir()).resolve(name);
    }

    private long guardPid() throws Exception {
        return Long.parseLong(Files.readString(guardFile("pid")).split(" ")[0]);
    }

    private void arm(long deadline) {
        assertThat(node.guard.arm(deadline, MARGIN, LONG)).isTrue();
    }

    /**
     * Asserts that the guard killed PostgreSQL by the deadline. Takes the time from the guard's log, because the test
     * process may notice the exit later.
     */
    private void assertKilledBy(long deadline) throws Exception {
        long millis = deadline / 1_000_000;
        Pattern logLine = Pattern.compile("deadline " + millis + ":.*; all server processes gone at (\\d+)");
        AtomicLong goneAtMillis = new AtomicLong();
        await("the guard logs that PostgreSQL has exited", () -> {
            Matcher found = logLine.matcher(Files.readString(guardFile("guard.log")));
            if (found.find()) {
                goneAtMillis.set(Long.parseLong(found.group(1)));
            }
            return goneAtMillis.get() != 0;
        });
        assertThat(node.serverProcesses()).isEmpty();
        assertThat(goneAtMillis.get())
                .as("PostgreSQL exits within the margin before the deadline")
                .isBetween(millis - MARGIN.toMillis(), millis);
    }

    /**
     * Gives the guard process a near deadline for killing PostgreSQL, and waits until it has passed. From then on, the
     * guard immediately kills any server in this data directory.
     */
    private void letADeadlinePass() throws Exception {
        long deadline = in(BRIEF.plusSeconds(1));
        assertThat(node.guard.arm(deadline, BRIEF, LONG)).isTrue();
        await("PostgreSQL is gone", () -> node.serverProcesses().isEmpty());
        await("the deadline has passed", () -> CLOCK.monotonicNanos() > deadline);
    }

    /** The guard recognizes such a server by the titles of its processes, which differ between versions. */
    @Test
    @Tag("versions")
    void aServerThatHasOnlyItsShutdownCheckpointLeftIsSpared() throws Exception {
        PostgresSettings collecting =
                new PostgresSettings(new TreeMap<>(Map.of("logging_collector", "on")), Map.of(), List.of());
        node.postgres.initialize(collecting, LONG);
        node.postgres.startPrimary(collecting, LONG);
        node.guard.ensure(LONG);
        String checkpointer = "SELECT max(pid) FROM pg_stat_activity WHERE backend_type = 'checkpointer'";
        PgFixture.signal("STOP", Long.parseLong(node.query(checkpointer)));
        PgFixture.signal("INT", node.postmasterPid());
        await("the other processes have exited", () -> node.serverProcesses().stream()
                .noneMatch(process ->
                        ProcFs.title(process.pid()).matches("(?s)postgres: .*(writer|launcher|127.0.0.1).*")));

        arm(in(MARGIN.plusSeconds(1)));

        await("the server has exited", () -> node.serverProcesses().isEmpty());
        await("the guard has logged its action", () -> Files.readString(guardFile("guard.log"))
                .contains("deadline "));
        assertThat(guardFile("guard.log")).content().contains("may finish its shutdown");
    }

    @Test
    void killsAtTheDeadlineAndReportsItsState() throws Exception {
        assertThat(node.guard.observe()).isEqualTo(GuardView.ABSENT);
        assertThat(node.guard.arm(in(LONG), MARGIN, LONG)).as("without a guard").isFalse();
        node.primary();
        assertThat(node.guard.ensure(LONG)).isTrue();
        assertThat(node.guard.ensure(LONG)).isTrue();
        assertThat(node.guard.observe().isArmed()).isFalse();
        assertThat(node.guard.observe().alive()).isTrue();
        long deadline = in(MARGIN.plusSeconds(4));
        arm(deadline);
        assertThat(node.guard.observe().deadlineNanos()).contains(deadline);
        long earlier = deadline - 1_000_000_000;
        assertThat(node.guard.arm(earlier, MARGIN, LONG))
                .as("the guard accepts the earlier deadline of a shorter lease")
                .isTrue();
        assertThat(node.guard.observe().deadlineNanos()).contains(earlier);
        assertKilledBy(earlier);
        // pg_control must show a crashed primary, because the guard terminates PostgreSQL without a shutdown
        // checkpoint.
        assertThat(node.view().control().orElseThrow().crashedAsPrimary()).isTrue();
    }

    @Test
    void killsStoppedProcessesWithManyBackends() throws Exception {
        node.primary();
        List<Connection> clients = new ArrayList<>();
        try {
            for (int i = 0; i < 50; i++) {
                clients.add(node.connect());
            }
            try (Statement statement = clients.get(0).createStatement()) {
                signal("STOP", Long.parseLong(LocalSql.text(statement, "SELECT pg_backend_pid()")));
            }
            signal("STOP", node.postmasterPid());
            node.guard.ensure(LONG);
            long deadline = in(MARGIN.plusSeconds(2));
            arm(deadline);
            assertKilledBy(deadline);
        } finally {
            for (Connection client : clients) {
                client.abort(Runnable::run);
            }
        }
    }

    @Test
    void killsInTimeUnderCpuLoad() throws Exception {
        node.primary();
        List<Process> load = new ArrayList<>();
        List<Connection> clients = new ArrayList<>();
        try {
            for (int i = 0; i < 50; i++) {
                clients.add(node.connect());
            }
            for (int i = 0; i < 4; i++) {
                load.add(new ProcessBuilder("bash", "-c", "while :; do :; done").start());
            }
            node.guard.ensure(LONG);
            long deadline = in(MARGIN.plusSeconds(3));
            arm(deadline);
            assertKilledBy(deadline);
        } finally {
            load.forEach(Process::destroyForcibly);
            for (Connection client : clients) {
                client.abort(Runnable::run);
            }
        }
    }

    @Test
    void aRenewedDeadlineKeepsPostgresAlive() throws Exception {
        node.primary();
        node.guard.ensure(LONG);
        long postmaster = node.postmasterPid();
        long renewed = in(MARGIN.plus(RENEWAL));
        arm(renewed);
        arm(in(Duration.ofMinutes(5)));
        assertSurvivesDeadline(renewed, postmaster);

        long disarmed = in(MARGIN.plus(RENEWAL));
        arm(disarmed);
        assertThat(node.guard.disarm(LONG)).isTrue();
        assertThat(node.guard.observe()).isEqualTo(new GuardView(true, java.util.Optional.empty()));
        assertSurvivesDeadline(disarmed, postmaster);

        long enforced = in(MARGIN.plusSeconds(2));
        arm(enforced);
        assertKilledBy(enforced);
    }

    private void assertSurvivesDeadline(long deadline, long postmaster) throws Exception {
        long kill = deadline - MARGIN.toNanos();
        await(
                "the kill time of the canceled deadline has passed",
                () -> CLOCK.monotonicNanos() > kill + Duration.ofSeconds(2).toNanos());
        assertThat(node.query("SELECT 1")).isEqualTo("1");
        assertThat(node.postmasterPid()).isEqualTo(postmaster);
    }

    @Test
    void killsServersStartedAfterTheDeadlineUntilRearmed() throws Exception {
        node.primary();
        node.guard.ensure(LONG);
        ProcFs.Stat first = ProcFs.stat(node.postmasterPid()).orElseThrow();
        letADeadlinePass();
        // Wait until the killed postmaster is reaped. Before that, a new server would take the zombie for the live
        // owner of postmaster.pid and refuse to start.
        await("the postmaster is reaped", () -> ProcFs.stat(first.pid()).isEmpty());
        for (int i = 0; i < 2; i++) {
            long started = CLOCK.monotonicNanos();
            Process manualServer = startManually();
            assertThat(manualServer.waitFor(LONG.toSeconds(), TimeUnit.SECONDS))
                    .as("the manually started server has exited")
                    .isTrue();
            // Accept two signs that the guard killed the server: the postmaster died of SIGKILL, or it logged that its
            // startup process did and then exited by itself.
            String output = Files.readString(tempDir.resolve("by-hand.log"));
            assertThat(manualServer.exitValue() == 128 + 9 || output.contains("terminated by signal 9"))
                    .as("exit code %d after a kill: %s", manualServer.exitValue(), output)
                    .isTrue();
            await("all server processes have exited", () -> node.serverProcesses()
                    .isEmpty());
            LOG.info(
                    "MEASURED new postmaster dead {} ms after its start",
                    (CLOCK.monotonicNanos() - started) / 1_000_000);
        }
        arm(in(Duration.ofMinutes(5)));
        node.postgres.startPrimary(PostgresSettings.NONE, LONG);
        Thread.sleep(1500);
        assertThat(node.query("SELECT 1")).isEqualTo("1");
    }

    private Process startManually() throws Exception {
        Path bin = PgFixture.PROGRAMS.find("postgres");
        return new ProcessBuilder(
                        "setsid",
                        bin.toString(),
                        "-D",
                        node.dataDir().toString(),
                        "--port=" + node.config.network().port())
                .redirectErrorStream(true)
                .redirectOutput(tempDir.resolve("by-hand.log").toFile())
                .start();
    }

    /**
     * The guard finds the server processes by their working directory, even after it was renamed. PostgreSQL itself
     * would take up to a minute to notice the rename.
     */
    @Test
    void killsAfterTheDataDirectoryWasMoved() throws Exception {
        node.primary();
        ProcFs.Stat postmaster = ProcFs.stat(node.postmasterPid()).orElseThrow();
        node.guard.ensure(LONG);
        arm(in(MARGIN.plusSeconds(4)));
        Path elsewhere = node.dataDir().resolveSibling("moved");
        Files.move(node.dataDir(), elsewhere);
        try {
            await("PostgreSQL is gone", () -> !ProcFs.isAlive(postmaster));
            await("the guard has logged the kill", () -> Files.readString(guardFile("guard.log"))
                    .contains("all server processes gone"));
        } finally {
            Files.move(elsewhere, node.dataDir());
        }
    }

    /** A guard is bound to one data directory, so an agent with another data directory starts a new guard. */
    @Test
    void aGuardOfAnotherDataDirectoryIsNotTakenOver() throws Exception {
        // Create the data directory, because the guard process exits if it does not exist.
        Files.createDirectories(node.dataDir());
        node.guard.ensure(LONG);
        node.guard.arm(in(Duration.ofMinutes(5)), MARGIN, LONG);
        long pid = guardPid();
        node.guard.close();
        Files.writeString(guardFile("guarded"), tempDir.resolve("other") + "\n");
        try (GuardProcess next = new GuardProcess(node.config)) {
            assertThat(next.ensure(LONG)).isTrue();
            assertThat(guardPid()).isNotEqualTo(pid);
            assertThat(next.observe().isArmed()).isFalse();
            assertThat(ProcFs.stat(pid))
                    .as("the guard of the other data directory keeps running")
                    .isPresent();
            next.quit(LONG);
        } finally {
            signal("KILL", pid);
        }
    }

    @Test
    void aNewAgentTakesTheGuardOverWithItsDeadlineAndMargin() throws Exception {
        node.guard.ensure(LONG);
        long deadline = in(Duration.ofMinutes(5));
        node.guard.arm(deadline, MARGIN, LONG);
        long pid = guardPid();
        // Make the guard send replies that the previous agent never reads.
        Files.writeString(guardFile("commands"), "ping 7\nnonsense\n", StandardOpenOption.WRITE);
        node.guard.close();
        try (GuardProcess next = new GuardProcess(node.config)) {
            assertThat(next.observe()).isEqualTo(GuardView.ABSENT);
            assertThat(next.ensure(LONG)).isTrue();
            assertThat(guardPid()).isEqualTo(pid);
            assertThat(next.observe()).isEqualTo(new GuardView(true, java.util.Optional.of(deadline), MARGIN, false));
        }
    }

    @Test
    void ignoresCatchableSignalsWhileArmedAndIsReplacedOnceDead() throws Exception {
        node.guard.ensure(LONG);
        node.guard.arm(in(Duration.ofMinutes(5)), MARGIN, LONG);
        for (String name : List.of("HUP", "INT", "TERM", "QUIT", "PIPE")) {
            signal(name, guardPid());
        }
        long first = guardPid();
        long deadline = in(Duration.ofMinutes(6));
        assertThat(node.guard.arm(deadline, MARGIN, LONG)).isTrue();
        assertThat(ProcFs.stat(first).orElseThrow().session())
                .as("the guard is a session leader")
                .isEqualTo(first);

        signal("STOP", first);
        await("the guard is suspended", () -> ProcFs.stat(first).orElseThrow().isStopped());
        assertThat(node.guard.observe())
                .as("a suspended guard counts as absent")
                .isEqualTo(GuardView.ABSENT);
        assertThat(node.guard.arm(in(Duration.ofMinutes(7)), MARGIN, Duration.ofMillis(300)))
                .isFalse();
        // The timeout is generous, because ensure() waits half of it for the suspended guard process before it starts a
        // new one.
        assertThat(node.guard.ensure(Duration.ofSeconds(30))).isTrue();
        long second = guardPid();
        assertThat(second).isNotEqualTo(first);

        signal("KILL", second);
        await(
                "the guard has exited",
                () -> ProcFs.stat(second).filter(ProcFs.Stat::isAlive).isEmpty());
        assertThat(node.guard.observe()).isEqualTo(GuardView.ABSENT);
        assertThat(node.guard.ensure(LONG)).isTrue();
        assertThat(node.guard.observe().deadlineNanos())
                .as("the new guard inherits the deadline")
                .contains(deadline);
    }

    @Test
    void quitRemovesTheProcessAndItsFiles() throws Exception {
        node.guard.ensure(LONG);
        long pid = guardPid();
        node.guard.quit(LONG);
        assertThat(ProcFs.stat(pid).filter(ProcFs.Stat::isAlive)).isEmpty();
        assertThat(guardFile("commands")).doesNotExist();
        assertThat(guardFile("answers")).doesNotExist();
        assertThat(guardFile("pid")).doesNotExist();
        assertThat(node.guard.observe()).isEqualTo(GuardView.ABSENT);
        assertThat(node.guard.ensure(LONG)).as("a new guard can be started").isTrue();
    }

    @Test
    void leavesOtherProcessesAlone() throws Exception {
        node.primary();
        node.guard.ensure(LONG);
        // Three processes must survive: a non-server process in the data directory, a process named postgres in another
        // directory, and the server of another data directory.
        Process visitor = new ProcessBuilder("sleep", "600")
                .directory(node.dataDir().toFile())
                .start();
        Path lookalike = Files.copy(Path.of("/bin/sleep"), tempDir.resolve("postgres"));
        Process namesake = new ProcessBuilder(lookalike.toString(), "600")
                .directory(tempDir.toFile())
                .start();
        try (PgFixture other = new PgFixture(tempDir, "b")) {
            other.primary();
            letADeadlinePass();
            // Simulate PID reuse: postmaster.pid now refers to an unrelated process.
            Files.writeString(node.dataDir().resolve("postmaster.pid"), namesake.pid() + "\n");
            Thread.sleep(1500);
            assertThat(visitor.isAlive()).isTrue();
            assertThat(namesake.isAlive()).isTrue();
            assertThat(other.query("SELECT 1")).isEqualTo("1");
            Files.delete(node.dataDir().resolve("postmaster.pid"));
        } finally {
            visitor.destroyForcibly();
            namesake.destroyForcibly();
        }
    }

    /**
     * The guard must kill a server in a smart shutdown, because open sessions can still commit although postmaster.pid
     * says "stopping".
     */
    @Test
    void killsDuringASmartShutdownWithAnOpenSession() throws Exception {
        node.primary();
        node.sql("CREATE ROLE checkpointer LOGIN PASSWORD 'x'");
        node.guard.ensure(LONG);
        String url = "jdbc:postgresql://127.0.0.1:" + node.config.network().port() + "/postgres";
        Connection session = DriverManager.getConnection(url, "checkpointer", "x");
        try {
            signal("TERM", node.postmasterPid());
            await("the shutdown has begun", () -> Files.readString(
                            node.dataDir().resolve("postmaster.pid"))
                    .contains("stopping"));
            letADeadlinePass();
            assertThat(Files.readString(guardFile("guard.log"))).doesNotContain("may finish");
        } finally {
            session.abort(Runnable::run);
        }
    }

    /**
     * The guard spares a server that is writing its shutdown checkpoint. Such a server has few processes besides the
     * postmaster and the checkpointer. A server that is restarting after a backend crash can have the same processes,
     * but will accept writes again, so the guard must kill it.
     */
    @Test
    void killsAServerThatRestartsAfterACrash() throws Exception {
        node.primary();
        node.guard.ensure(LONG);
        String pidOf = "SELECT pid FROM pg_stat_activity WHERE backend_type = '%s'";
        long checkpointer = Long.parseLong(node.query(pidOf.formatted("checkpointer")));
        long walWriter = Long.parseLong(node.query(pidOf.formatted("walwriter")));
        signal("STOP", checkpointer);
        signal("KILL", walWriter);
        await(
                "only postmaster and checkpointer are left",
                () -> node.serverProcesses().size() <= 2);
        assertThat(node.guard.arm(in(Duration.ZERO), BRIEF, LONG)).isTrue();
        await("PostgreSQL is gone", () -> node.serverProcesses().isEmpty());
        assertThat(Files.readString(guardFile("guard.log"))).doesNotContain("may finish");
    }

    /**
     * The guard process must not exit while its agent is alive, because a frozen agent may resume and start PostgreSQL
     * long after the lease has expired.
     */
    @Test
    void keepsRunningWhileItsAgentIsAliveAndLogsKillsToSyslog() throws Exception {
        node.primary();
        node.guard.ensure(LONG);
        node.guard.quit(LONG);
        Path systemLog = tempDir.resolve("syslog");
        Path logger = Files.writeString(tempDir.resolve("logger"), "#!/bin/sh\necho \"$*\" >>" + systemLog);
        assertThat(logger.toFile().setExecutable(true)).isTrue();
        // Run a copy of guard.sh that waits only 100 ms instead of 60 s before it considers exiting.
        Path script = Files.writeString(
                tempDir.resolve("guard.sh"),
                Files.readString(guardFile("guard.sh")).replace("60000", "100"));
        ProcessBuilder builder = new ProcessBuilder(
                "bash",
                script.toString(),
                guardFile("").toString(),
                node.dataDir().toString(),
                "postgres");
        builder.environment().merge("PATH", tempDir.toString(), (path, first) -> first + ":" + path);
        Process guard = builder.start();
        await("the guard has started", () -> Files.exists(guardFile("pid")));
        node.guard.ensure(LONG);

        letADeadlinePass();

        await(
                "the kill is logged to syslog",
                () -> Files.exists(systemLog)
                        && Files.readString(systemLog).contains("Terminated PostgreSQL in " + node.dataDir()));
        assertThat(guard.waitFor(2, TimeUnit.SECONDS))
                .as("the guard has exited")
                .isFalse();
    }

    @Test
    void usesLittleMemory() throws Exception {
        node.guard.ensure(LONG);
        node.guard.arm(in(Duration.ofMinutes(5)), MARGIN, LONG);
        long before = cpuTicks();
        Thread.sleep(10_000);
        String status = Files.readString(Path.of("/proc/" + guardPid() + "/status"));
        String rss = status.lines()
                .filter(line -> line.startsWith("VmRSS"))
                .findFirst()
                .orElseThrow();
        LOG.info("MEASURED guard: {}, {} ticks of 10 ms in 10 s", rss, cpuTicks() - before);
        assertThat(Long.parseLong(rss.replaceAll("\\D", ""))).isLessThan(16_000);
    }

    private long cpuTicks() throws Exception {
        String[] fields =
                Files.readString(Path.of("/proc/" + guardPid() + "/stat")).split(" ");
        return Long.parseLong(fields[13]) + Long.parseLong(fields[14]);
    }
}
