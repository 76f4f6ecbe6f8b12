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
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.model.GuardView;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.pg.config.LocalSql;
import org.pgregent.pg.process.BootClock;
import org.pgregent.pg.process.ProcFs;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The guard on a real PostgreSQL. */
class GuardIT {

    private static final Logger LOG = LoggerFactory.getLogger(GuardIT.class);

    /**
     * The guard sends SIGKILL when half of this is left. It is long, because on a busy machine any process may be delayed for
     * seconds.
     */
    private static final Duration MARGIN = Duration.ofSeconds(15);

    /** The time between two deadlines, short enough that the guard kills nothing meanwhile. */
    private static final Duration RENEWAL = Duration.ofSeconds(10);

    /** For tests that do not measure the kill, but need the deadline to pass. */
    private static final Duration BRIEF = Duration.ofSeconds(1);

    private static final BootClock CLOCK = new BootClock();

    @TempDir
    Path folder;

    private PgFixture node;

    @BeforeEach
    void makeNode() throws Exception {
        node = new PgFixture(folder, "a");
    }

    @AfterEach
    void removeNode() throws Exception {
        node.close();
        await("no guard is left", () -> guards(folder) == 0);
    }

    private static long guards(Path folder) {
        return ProcFs.all().stream()
                .filter(stat -> ProcFs.title(stat.pid()).contains("guard.sh " + folder))
                .count();
    }

    private static long in(Duration time) {
        return CLOCK.monotonicNanos() + time.toNanos();
    }

    private Path guardFile(String name) {
        return node.config.folders().stateDir().resolve("guard").resolve(name);
    }

    private long guardPid() throws Exception {
        return Long.parseLong(Files.readString(guardFile("pid")).split(" ")[0]);
    }

    private void arm(long deadline) {
        assertThat(node.guard.arm(deadline, MARGIN, LONG)).isTrue();
    }

    /** Checks the time in the guard's log, because this process may see the end later. */
    private void killedBy(long deadline) throws Exception {
        long millis = deadline / 1_000_000;
        Pattern word = Pattern.compile("deadline " + millis + ":.*; none lives at (\\d+)");
        AtomicLong ended = new AtomicLong();
        await("the guard's word that PostgreSQL is gone", () -> {
            Matcher found = word.matcher(Files.readString(guardFile("guard.log")));
            if (found.find()) {
                ended.set(Long.parseLong(found.group(1)));
            }
            return ended.get() != 0;
        });
        assertThat(node.living()).isEmpty();
        assertThat(ended.get())
                .as("left alone until D - G, and nothing lives at D")
                .isBetween(millis - MARGIN.toMillis(), millis);
    }

    /** Lets a deadline pass. From then on the guard kills every server of this folder at once. */
    private void letADeadlinePass() throws Exception {
        long deadline = in(BRIEF.plusSeconds(1));
        assertThat(node.guard.arm(deadline, BRIEF, LONG)).isTrue();
        await("PostgreSQL is gone", () -> node.living().isEmpty());
        await("the deadline has passed", () -> CLOCK.monotonicNanos() > deadline);
    }

    @Test
    void killsAtTheDeadlineAndTellsItsState() throws Exception {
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
                .as("an earlier one, of a shorter lease")
                .isTrue();
        assertThat(node.guard.observe().deadlineNanos()).contains(earlier);
        killedBy(earlier);
        // Backends end at once on SIGQUIT, so the second half of the margin was not needed.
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
            killedBy(deadline);
        } finally {
            for (Connection client : clients) {
                client.abort(Runnable::run);
            }
        }
    }

    @Test
    void killsAndTakesItsTurnUnderLoad() throws Exception {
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
            killedBy(deadline);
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
        livesPastTheKillOf(renewed, postmaster);

        long disarmed = in(MARGIN.plus(RENEWAL));
        arm(disarmed);
        assertThat(node.guard.disarm(LONG)).isTrue();
        assertThat(node.guard.observe()).isEqualTo(new GuardView(true, java.util.Optional.empty()));
        livesPastTheKillOf(disarmed, postmaster);

        long obeyed = in(MARGIN.plusSeconds(2));
        arm(obeyed);
        killedBy(obeyed);
    }

    private void livesPastTheKillOf(long deadline, long postmaster) throws Exception {
        long kill = deadline - MARGIN.toNanos();
        await(
                "it would be dead",
                () -> CLOCK.monotonicNanos() > kill + Duration.ofSeconds(2).toNanos());
        assertThat(node.ask("SELECT 1")).isEqualTo("1");
        assertThat(node.postmasterPid()).isEqualTo(postmaster);
    }

    @Test
    void keepsKillingWhatIsStartedPastTheDeadlineUntilItIsToldOtherwise() throws Exception {
        node.primary();
        node.guard.ensure(LONG);
        ProcFs.Stat first = ProcFs.stat(node.postmasterPid()).orElseThrow();
        letADeadlinePass();
        // Until then PostgreSQL would take the zombie for the living owner of its lock file.
        await("it is reaped", () -> ProcFs.stat(first.pid()).isEmpty());
        for (int i = 0; i < 2; i++) {
            long started = CLOCK.monotonicNanos();
            Process byHand = startByHand();
            assertThat(byHand.waitFor(LONG.toSeconds(), TimeUnit.SECONDS))
                    .as("it ended")
                    .isTrue();
            // If the guard kills the startup process first, the postmaster may exit with 1 before it is killed itself.
            String said = Files.readString(folder.resolve("by-hand.log"));
            assertThat(byHand.exitValue() == 128 + 9 || said.contains("terminated by signal 9"))
                    .as("exit code %d after a kill: %s", byHand.exitValue(), said)
                    .isTrue();
            await("nothing of it lives", () -> node.living().isEmpty());
            LOG.info(
                    "MEASURED new postmaster dead {} ms after its start",
                    (CLOCK.monotonicNanos() - started) / 1_000_000);
        }
        arm(in(Duration.ofMinutes(5)));
        node.postgres.startPrimary(PostgresSettings.NONE, LONG);
        Thread.sleep(1500);
        assertThat(node.ask("SELECT 1")).isEqualTo("1");
    }

    private Process startByHand() throws Exception {
        Path bin = PgFixture.PROGRAMS.find("postgres");
        return new ProcessBuilder(
                        "setsid",
                        bin.toString(),
                        "-D",
                        node.dataDir().toString(),
                        "--port=" + node.config.network().port())
                .redirectErrorStream(true)
                .redirectOutput(folder.resolve("by-hand.log").toFile())
                .start();
    }

    /**
     * The guard finds the processes by their working directory, even if it was renamed. PostgreSQL itself would notice the change
     * within a minute.
     */
    @Test
    void killsAlsoAfterTheDataFolderWasMoved() throws Exception {
        node.primary();
        ProcFs.Stat postmaster = ProcFs.stat(node.postmasterPid()).orElseThrow();
        node.guard.ensure(LONG);
        arm(in(MARGIN.plusSeconds(4)));
        Path elsewhere = node.dataDir().resolveSibling("moved");
        Files.move(node.dataDir(), elsewhere);
        try {
            await("PostgreSQL is gone", () -> !ProcFs.isAlive(postmaster));
            await("the guard has said so", () -> Files.readString(guardFile("guard.log"))
                    .contains("none lives"));
        } finally {
            Files.move(elsewhere, node.dataDir());
        }
    }

    /** A guard belongs to one data folder. Another folder gets its own. */
    @Test
    void aGuardOfAnotherFolderIsNotTakenOver() throws Exception {
        // Without a data folder the guard would end by itself.
        Files.createDirectories(node.dataDir());
        node.guard.ensure(LONG);
        node.guard.arm(in(Duration.ofMinutes(5)), MARGIN, LONG);
        long pid = guardPid();
        node.guard.close();
        Files.writeString(guardFile("guarded"), folder.resolve("other") + "\n");
        try (GuardProcess next = new GuardProcess(node.config)) {
            assertThat(next.ensure(LONG)).isTrue();
            assertThat(guardPid()).isNotEqualTo(pid);
            assertThat(next.observe().isArmed()).isFalse();
            assertThat(ProcFs.stat(pid)).as("it still guards the other folder").isPresent();
            next.quit(LONG);
        } finally {
            signal("KILL", pid);
        }
    }

    @Test
    void aNewAgentTakesTheGuardOverWithItsDeadline() throws Exception {
        node.guard.ensure(LONG);
        long deadline = in(Duration.ofMinutes(5));
        node.guard.arm(deadline, MARGIN, LONG);
        long pid = guardPid();
        // The guard's answer to a command of the former agent, which that agent did not read.
        Files.writeString(guardFile("commands"), "ping 7\nnonsense\n", StandardOpenOption.WRITE);
        node.guard.close();
        try (GuardProcess next = new GuardProcess(node.config)) {
            assertThat(next.observe()).isEqualTo(GuardView.ABSENT);
            assertThat(next.ensure(LONG)).isTrue();
            assertThat(guardPid()).isEqualTo(pid);
            assertThat(next.observe()).isEqualTo(new GuardView(true, java.util.Optional.of(deadline)));
        }
    }

    @Test
    void survivesFriendlySignalsWhileArmedAndIsReplacedOnceDead() throws Exception {
        node.guard.ensure(LONG);
        node.guard.arm(in(Duration.ofMinutes(5)), MARGIN, LONG);
        for (String name : List.of("HUP", "INT", "TERM", "QUIT", "PIPE")) {
            signal(name, guardPid());
        }
        long first = guardPid();
        long deadline = in(Duration.ofMinutes(6));
        assertThat(node.guard.arm(deadline, MARGIN, LONG)).isTrue();
        assertThat(ProcFs.stat(first).orElseThrow().session())
                .as("a session of its own")
                .isEqualTo(first);

        signal("STOP", first);
        await("stopped", () -> ProcFs.stat(first).orElseThrow().isStopped());
        assertThat(node.guard.observe()).as("a stopped guard guards nothing").isEqualTo(GuardView.ABSENT);
        assertThat(node.guard.arm(in(Duration.ofMinutes(7)), MARGIN, Duration.ofMillis(300)))
                .isFalse();
        // Half of this time is spent on waiting for the stopped guard.
        assertThat(node.guard.ensure(Duration.ofSeconds(30))).isTrue();
        long second = guardPid();
        assertThat(second).isNotEqualTo(first);

        signal("KILL", second);
        await("dead", () -> ProcFs.stat(second).filter(ProcFs.Stat::isAlive).isEmpty());
        assertThat(node.guard.observe()).isEqualTo(GuardView.ABSENT);
        assertThat(node.guard.ensure(LONG)).isTrue();
        assertThat(node.guard.observe().deadlineNanos())
                .as("the next guard has the deadline of the former")
                .contains(deadline);
    }

    @Test
    void quitLeavesNothing() throws Exception {
        node.guard.ensure(LONG);
        long pid = guardPid();
        node.guard.quit(LONG);
        assertThat(ProcFs.stat(pid).filter(ProcFs.Stat::isAlive)).isEmpty();
        assertThat(guardFile("commands")).doesNotExist();
        assertThat(guardFile("answers")).doesNotExist();
        assertThat(guardFile("pid")).doesNotExist();
        assertThat(node.guard.observe()).isEqualTo(GuardView.ABSENT);
        assertThat(node.guard.ensure(LONG)).as("and a new one may come").isTrue();
    }

    @Test
    void leavesOtherProcessesAlone() throws Exception {
        node.primary();
        node.guard.ensure(LONG);
        // Three processes that must survive: one works in the folder but is no server, one has the server's name but
        // works elsewhere, and one is the server of another folder.
        Process visitor = new ProcessBuilder("sleep", "600")
                .directory(node.dataDir().toFile())
                .start();
        Path lookalike = Files.copy(Path.of("/bin/sleep"), folder.resolve("postgres"));
        Process namesake = new ProcessBuilder(lookalike.toString(), "600")
                .directory(folder.toFile())
                .start();
        try (PgFixture other = new PgFixture(folder, "b")) {
            other.primary();
            letADeadlinePass();
            // Another process now has the pid of the dead postmaster.
            Files.writeString(node.dataDir().resolve("postmaster.pid"), namesake.pid() + "\n");
            Thread.sleep(1500);
            assertThat(visitor.isAlive()).isTrue();
            assertThat(namesake.isAlive()).isTrue();
            assertThat(other.ask("SELECT 1")).isEqualTo("1");
            Files.delete(node.dataDir().resolve("postmaster.pid"));
        } finally {
            visitor.destroyForcibly();
            namesake.destroyForcibly();
        }
    }

    /** A smart shutdown lets sessions go on committing, although postmaster.pid says "stopping". */
    @Test
    void doesNotSpareAShutdownWhileASessionLives() throws Exception {
        node.primary();
        node.sql("CREATE ROLE checkpointer LOGIN PASSWORD 'x'");
        node.guard.ensure(LONG);
        String url = "jdbc:postgresql://127.0.0.1:" + node.config.network().port() + "/postgres";
        Connection session = DriverManager.getConnection(url, "checkpointer", "x");
        try {
            signal("TERM", node.postmasterPid());
            await("the shutdown", () -> Files.readString(node.dataDir().resolve("postmaster.pid"))
                    .contains("stopping"));
            letADeadlinePass();
            assertThat(Files.readString(guardFile("guard.log"))).doesNotContain("may finish");
        } finally {
            session.abort(Runnable::run);
        }
    }

    /** After a crash the server has the same few processes as in a shutdown checkpoint, but it is going to accept writes again. */
    @Test
    void doesNotSpareAServerThatRestartsAfterACrash() throws Exception {
        node.primary();
        node.guard.ensure(LONG);
        String pidOf = "SELECT pid FROM pg_stat_activity WHERE backend_type = '%s'";
        long checkpointer = Long.parseLong(node.ask(pidOf.formatted("checkpointer")));
        long walWriter = Long.parseLong(node.ask(pidOf.formatted("walwriter")));
        signal("STOP", checkpointer);
        signal("KILL", walWriter);
        await("only postmaster and checkpointer are left", () -> node.living().size() <= 2);
        assertThat(node.guard.arm(in(Duration.ZERO), BRIEF, LONG)).isTrue();
        await("PostgreSQL is gone", () -> node.living().isEmpty());
        assertThat(Files.readString(guardFile("guard.log"))).doesNotContain("may finish");
    }

    /** A frozen agent may still start a server, however long ago the deadline was. */
    @Test
    void staysLongAfterTheDeadlineWhileItsAgentLivesAndReportsKillsToTheSystemLog() throws Exception {
        node.primary();
        node.guard.ensure(LONG);
        node.guard.quit(LONG);
        Path systemLog = folder.resolve("syslog");
        Path logger = Files.writeString(folder.resolve("logger"), "#!/bin/sh\necho \"$*\" >>" + systemLog);
        assertThat(logger.toFile().setExecutable(true)).isTrue();
        // The minute is shortened to a tenth of a second.
        Path script = Files.writeString(
                folder.resolve("guard.sh"),
                Files.readString(guardFile("guard.sh")).replace("60000", "100"));
        ProcessBuilder builder = new ProcessBuilder(
                "bash",
                script.toString(),
                guardFile("").toString(),
                node.dataDir().toString(),
                "postgres");
        builder.environment().merge("PATH", folder.toString(), (path, first) -> first + ":" + path);
        Process guard = builder.start();
        await("the guard has started", () -> Files.exists(guardFile("pid")));
        node.guard.ensure(LONG);

        letADeadlinePass();

        await(
                "the message",
                () -> Files.exists(systemLog)
                        && Files.readString(systemLog).contains("Terminated PostgreSQL in " + node.dataDir()));
        assertThat(guard.waitFor(2, TimeUnit.SECONDS))
                .as("the guard has exited")
                .isFalse();
    }

    @Test
    void isSmall() throws Exception {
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
