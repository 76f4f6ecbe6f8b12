package org.pgregent.pg;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.pg.PgFixture.LONG;
import static org.pgregent.pg.PgFixture.await;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.Settings;
import org.pgregent.dcs.testkit.WatchdogPipe;
import org.pgregent.host.ProcFs;
import org.pgregent.host.StateEntry;
import org.pgregent.pg.WatchdogConfig.Mode;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.process.BootClock;

/** Tests how the guard process drives the watchdog. A pipe stands in for the watchdog device. */
@Tag("ci")
class GuardWatchdogIT {

    private static final BootClock CLOCK = new BootClock();

    @TempDir
    Path tempDir;

    private PgConfig config;
    private WatchdogPipe device;
    private GuardProcess guard;

    @BeforeEach
    void start() throws Exception {
        config = PgFixture.config(tempDir, "a", 5432, PgFixture.USERS);
        device = new WatchdogPipe(tempDir.resolve("a * device"));
        newAgent();
    }

    @AfterEach
    void tearDown() throws Exception {
        guard.quit(LONG);
        device.close();
    }

    private void newAgent() {
        guard = new GuardProcess(config);
        use(Mode.REQUIRED, device.path(), 5, true);
        assertThat(guard.ensure(LONG)).isTrue();
    }

    private void use(Mode mode, Path path, int safetyMargin, boolean testing) {
        guard.use(new WatchdogConfig(mode, path, safetyMargin, testing));
        guard.onCycle(ttl(30), true);
    }

    private static Settings ttl(int seconds) {
        return Settings.from(new DynamicConfig(Map.of("ttl", seconds)), Settings.CONTRACT_SHORTEST_TTL);
    }

    private void arm(long seconds, long marginSeconds) {
        long deadline = CLOCK.monotonicNanos() + Duration.ofSeconds(seconds).toNanos();
        assertThat(guard.arm(deadline, Duration.ofSeconds(marginSeconds), LONG)).isTrue();
    }

    private void arm() {
        arm(600, 2);
    }

    private Path guardDirectory() {
        return StateEntry.GUARD.in(config.directories().stateDir());
    }

    private void killGuard() throws Exception {
        long pid =
                Long.parseLong(Files.readString(guardDirectory().resolve("pid")).split(" ")[0]);
        ProcessHandle.of(pid).orElseThrow().destroyForcibly();
        await("the guard is gone", () -> !guard.observe().alive());
    }

    @Test
    void theDeviceRunsWhileTheGuardIsArmedAndFollowsTheConfiguration() throws Exception {
        assertThat(device.written()).isEmpty();
        arm();
        arm(601, 2);
        guard.onCycle(ttl(40), true);
        arm();
        assertThat(guard.disarm(LONG)).isTrue();
        use(Mode.AUTOMATIC, device.path(), -1, true);
        arm();
        use(Mode.OFF, device.path(), -1, true);
        arm();
        assertThat(device.written()).matches("\\[25]11+\\[35]1+V\\[15]1+V");
    }

    @Test
    void anEarlierDeadlineShortensTheTimeoutAndStopsKeepalives() throws Exception {
        guard.onCycle(ttl(500), true);
        arm();
        arm(200, 4);
        assertThat(device.written()).matches("\\[495]1+\\[1\\d\\d]1*");
        // The guard may send watchdog keepalives for up to one more second, because the watchdog timeout was rounded
        // down to whole seconds. Wait until they have stopped.
        Thread.sleep(1000);
        assertThat(guard.ensure(LONG)).isTrue();
        String last = device.written();
        Thread.sleep(1300);
        assertThat(device.written()).isEqualTo(last);
    }

    @Test
    void theGuardKeepsTheDeviceAliveWhileTheAgentRestarts() throws Exception {
        arm();
        guard.close();
        String before = device.written();
        await("a keepalive", () -> !device.written().equals(before));
        newAgent();
        arm();
        assertThat(device.written()).matches("\\[25]1+");
    }

    @Test
    void theTimerOfAKilledGuardIsTakenOverOrStopped() throws Exception {
        arm();
        killGuard();
        assertThat(guard.ensure(LONG)).isTrue();
        killGuard();
        guard.close();
        newAgent();
        assertThat(device.written())
                .as("the timer keeps running while PostgreSQL may accept writes")
                .matches("\\[25]1+\\[25]1+");
        guard.onCycle(ttl(30), false);
        guard.onCycle(ttl(30), false);
        assertThat(device.written()).endsWith("1V");
    }

    @Test
    void theGuardStopsTheDeviceIfTheAgentHasStoppedPostgres() throws Exception {
        arm();
        arm(1, 1);
        await("the device is stopped", () -> device.written().endsWith("V"));
    }

    @Test
    void theDeviceKeepsRunningIfTheGuardHadToKillPostgres() throws Exception {
        Path program = Files.createSymbolicLink(tempDir.resolve("postgres"), Path.of("/bin/sleep"));
        Process server = new ProcessBuilder("bash", "-c", "trap '' QUIT; exec \"$0\" 600", program.toString())
                .directory(Files.createDirectories(config.dataDir()).toFile())
                .start();
        try {
            await(
                    "the fake server is running",
                    () -> ProcFs.stat(server.pid()).orElseThrow().name().equals("postgres"));
            arm();
            arm(1, 1);
            await("the fake server is killed", () -> !server.isAlive());
            assertThat(guard.ensure(LONG)).isTrue();
            assertThat(device.written()).doesNotContain("V");
        } finally {
            server.destroyForcibly();
        }
    }

    @ParameterizedTest
    @EnumSource(names = {"AUTOMATIC", "REQUIRED"})
    void anUnusableDeviceIsAFailureOnlyIfItIsRequired(Mode mode) {
        use(mode, tempDir.resolve("missing"), 5, true);
        assertThat(guard.observe().watchdogFailed()).isEqualTo(mode == Mode.REQUIRED);
        use(mode, device.path(), 21, true);
        assertThat(guard.observe().watchdogFailed())
                .as("the timeout is below loop_wait")
                .isEqualTo(mode == Mode.REQUIRED);
        use(mode, device.path(), 5, false);
        assertThat(guard.observe().watchdogFailed()).isFalse();
        arm();
        guard.onCycle(ttl(30), true);
        assertThat(guard.observe().watchdogFailed()).as("a pipe has no ioctl").isEqualTo(mode == Mode.REQUIRED);
        assertThat(guard.observe().isArmed()).isTrue();
    }

    @Test
    void aGuardWithoutWatchdogSupportIsReplaced() throws Exception {
        guard.quit(LONG);
        // Simulate an older guard version, which reads only the first four fields of a command.
        String script = Files.readString(guardDirectory().resolve("guard.sh"))
                .replace("obey() {", "obey() { set -- \"${@:1:4}\"");
        Process older = new ProcessBuilder(
                        "bash",
                        "-c",
                        script,
                        "guard.sh",
                        guardDirectory().toString(),
                        config.dataDir().toString(),
                        "postgres")
                .start();
        await("the older guard has started", () -> Files.exists(guardDirectory().resolve("pid")));
        newAgent();
        assertThat(older.isAlive()).isTrue();
        arm();
        await("the older guard has exited", () -> !older.isAlive());
        assertThat(device.written()).matches("\\[25]1+");
    }
}
