package org.pgregent.pg.process;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.pgregent.pg.PgFixture.LONG;
import static org.pgregent.pg.PgFixture.await;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.host.ProcFs;
import org.pgregent.pg.GuardProcess;
import org.pgregent.pg.PgFixture;
import org.pgregent.pg.config.PgConfig;

/**
 * Tests servers whose executable name differs from the configured name. A {@code sleep} process stands in for the
 * server.
 */
class ServerProcessesTest {

    private static final String CONFIGURED = "pg_wrapper";

    @TempDir
    Path tempDir;

    private PgConfig config;
    private Path data;
    private Process server;

    @BeforeEach
    void createDirectories() throws Exception {
        config = PgFixture.withPrograms(
                PgFixture.config(tempDir, "a", 5432, PgFixture.USERS), Map.of("postgres", CONFIGURED));
        data = Files.createDirectories(config.dataDir());
        Files.createDirectories(config.directories().stateDir());
    }

    @AfterEach
    void tearDown() throws Exception {
        server.destroyForcibly().waitFor();
    }

    private void start(String name) throws Exception {
        Path program = Files.createSymbolicLink(tempDir.resolve(name), Path.of("/bin/sleep"));
        server = new ProcessBuilder(program.toString(), "600")
                .directory(data.toFile())
                .start();
        Files.writeString(data.resolve("postmaster.pid"), server.pid() + "\n");
        await(
                "the program runs",
                () -> ProcFs.stat(server.pid()).orElseThrow().name().equals(name));
    }

    @Test
    void aServerCalledPostmasterIsSeenAndTheGuardKillsIt() throws Exception {
        start("postmaster");
        assertThat(new ServerProcesses(data, CONFIGURED).scan().postmaster().map(ProcFs.Stat::pid))
                .isEqualTo(Optional.of(server.pid()));
        try (GuardProcess guard = new GuardProcess(config)) {
            assertThat(guard.ensure(LONG)).isTrue();
            long deadline =
                    new BootClock().monotonicNanos() + Duration.ofSeconds(1).toNanos();
            assertThat(guard.arm(deadline, Duration.ofMillis(500), LONG)).isTrue();
            await("the guard has killed the server", () -> !server.isAlive());
            guard.quit(LONG);
        }
    }

    /**
     * The guard must still kill PostgreSQL when it has no free file descriptor, and so can read neither its clock nor
     * the process list in {@code /proc}.
     */
    @Test
    void theGuardKillsWithoutAFreeFileDescriptor() throws Exception {
        start("postgres");
        Path pid = config.directories().stateDir().resolve("guard/pid");
        try (GuardProcess guard = new GuardProcess(config)) {
            assertThat(guard.ensure(LONG)).isTrue();
            long deadline =
                    new BootClock().monotonicNanos() + Duration.ofSeconds(3).toNanos();
            assertThat(guard.arm(deadline, Duration.ofSeconds(1), LONG)).isTrue();
            assertThat(guard.ensure(LONG))
                    .as("the guard has recorded the server's PID")
                    .isTrue();
            limitDescriptors(pid, "3:");
            await("the guard has killed the server", () -> !server.isAlive());
            limitDescriptors(pid, "1024:");
            assertThat(guard.ensure(LONG)).as("the guard keeps running").isTrue();
            guard.quit(LONG);
        }
    }

    private static void limitDescriptors(Path pidFile, String limit) throws Exception {
        String pid = Files.readString(pidFile).split(" ")[0];
        Process prlimit = new ProcessBuilder("prlimit", "--pid", pid, "--nofile=" + limit)
                .inheritIO()
                .start();
        assertThat(prlimit.waitFor()).isZero();
    }

    @Test
    void anImmediateStopWorksWithoutPostgresExecutables() throws Exception {
        start("postgres");
        Programs none = new Programs(Optional.of(tempDir.resolve("typo")), Map.of());
        try (PgProcess process = new PgProcess(none, data, config.directories().stateDir())) {
            process.stop(StopMode.IMMEDIATE, Deadline.in(LONG));
        }
        assertThat(server.isAlive()).isFalse();
    }

    @Test
    void keepsThePidFileOfALiveProcessInTheDataDirectory() throws Exception {
        start("edb-postgres");
        try (PgProcess process = new PgProcess(
                new Programs(Optional.empty(), Map.of()),
                data,
                config.directories().stateDir())) {
            assertThatThrownBy(() -> process.cleanUpDeadPostmaster(Deadline.in(LONG)))
                    .isInstanceOf(PostgresException.class)
                    .hasMessageContaining("may be a server with a different executable name");
        }
        assertThat(data.resolve("postmaster.pid")).exists();
    }
}
