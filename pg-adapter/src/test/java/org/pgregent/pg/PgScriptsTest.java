package org.pgregent.pg;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.pgregent.pg.PgFixture.await;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.model.Callback;
import org.pgregent.core.model.Callback.Event;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.Role;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.ProcFs;

/** Tests callbacks and other user-defined scripts, using scripts that log their arguments. */
class PgScriptsTest {

    /**
     * A script that logs its child's PID and then hangs. It sleeps for 100 s, which is longer than a test takes, but
     * ensures that it exits eventually if a failed test does not kill it.
     */
    private static final String HANGS = "sleep 100 & echo $! >> '%s'; wait";

    @TempDir
    Path tempDir;

    private Path log;
    private PgScripts scripts;

    @BeforeEach
    void setUp() {
        log = tempDir.resolve("log");
        scripts = new PgScripts(PgFixture.config(tempDir, "a", 5432, PgFixture.USERS));
    }

    @AfterEach
    void tearDown() {
        scripts.close();
    }

    private static PostgresSettings with(Map<String, Object> postgresql) {
        return new PostgresSettings(new TreeMap<>(), postgresql, List.of());
    }

    private static String shell(String script) {
        return "bash -c \"" + script.replace("\\", "\\\\").replace("\"", "\\\"") + "\" own";
    }

    private String loggingScript() {
        return shell("echo $* >> '" + log + "'");
    }

    private List<String> written() throws Exception {
        return Files.exists(log) ? Files.readAllLines(log) : List.of();
    }

    private long child() throws Exception {
        await("the script is running", () -> !written().isEmpty());
        return Long.parseLong(written().get(0));
    }

    private static boolean isAlive(long pid) {
        return ProcFs.stat(pid).filter(ProcFs.Stat::isAlive).isPresent();
    }

    @Test
    void aCallbackReceivesEventRoleAndScope() throws Exception {
        PostgresSettings settings = with(Map.of("callbacks", Map.of("on_start", loggingScript(), "on_stop", " ")));
        scripts.runCallback(settings, new Callback(Event.ON_STOP, Role.REPLICA));
        scripts.runCallback(settings, new Callback(Event.ON_RESTART, Role.REPLICA));
        scripts.runCallback(settings, new Callback(Event.ON_START, Role.REPLICA));
        await("the callback has run", () -> !written().isEmpty());
        assertThat(written()).containsExactly("on_start replica it's a scope");
    }

    @Test
    void aNewCallbackKillsTheRunningOneAndItsChildren() throws Exception {
        PostgresSettings settings = with(Map.of(
                "callbacks", Map.of("on_start", shell(HANGS.formatted(log)), "on_role_change", loggingScript())));
        scripts.runCallback(settings, new Callback(Event.ON_START, Role.REPLICA));
        long child = child();
        scripts.runCallback(settings, new Callback(Event.ON_ROLE_CHANGE, Role.PRIMARY));
        await("the callback has run", () -> written().size() == 2);
        assertThat(isAlive(child)).isFalse();
        assertThat(written().get(1)).startsWith("on_role_change primary ");
    }

    @Test
    void onReloadKillsNoOtherCallback() throws Exception {
        PostgresSettings settings = with(
                Map.of("callbacks", Map.of("on_start", shell(HANGS.formatted(log)), "on_reload", loggingScript())));
        scripts.runCallback(settings, new Callback(Event.ON_START, Role.PRIMARY));
        long child = child();
        scripts.runCallback(settings, new Callback(Event.ON_RELOAD, Role.PRIMARY));
        await("the callback has run", () -> written().size() == 2);
        assertThat(isAlive(child)).isTrue();
        ProcessHandle.of(child).ifPresent(ProcessHandle::destroyForcibly);
    }

    @Test
    void aBrokenCallbackDoesNotBlockOthers() throws Exception {
        PostgresSettings settings = with(Map.of(
                "callbacks", Map.of("on_start", "/not/there", "on_restart", "'open", "on_stop", loggingScript())));
        for (Event event : List.of(Event.ON_START, Event.ON_RESTART, Event.ON_STOP)) {
            scripts.runCallback(settings, new Callback(event, Role.PRIMARY));
        }
        await("the callback has run", () -> !written().isEmpty());
        assertThat(written()).hasSize(1);
    }

    @Test
    void aFailingPrePromoteScriptPreventsPromotion() throws Exception {
        Duration timeout = Duration.ofSeconds(60);
        scripts.runPrePromote(with(Map.of()), timeout);
        scripts.runPrePromote(with(Map.of("pre_promote", "true")), timeout);
        assertThatThrownBy(() -> scripts.runPrePromote(with(Map.of("pre_promote", shell("exit 3"))), timeout))
                .isInstanceOf(PostgresException.class)
                .hasMessage("pre_promote exited with code 3");
        PostgresSettings hanging = with(Map.of("pre_promote", shell(HANGS.formatted(log))));
        assertThatThrownBy(() -> scripts.runPrePromote(hanging, Duration.ofSeconds(2)))
                .isInstanceOf(PostgresException.class)
                .hasMessageContaining("did not finish within 2 s");
        assertThat(written()).allMatch(pid -> !isAlive(Long.parseLong(pid)));
    }

    @Test
    void beforeStopIsAwaitedUntilTheStopBecomesUrgent() throws Exception {
        scripts.beforeStop(with(Map.of("before_stop", "/not/there")), () -> false);
        scripts.beforeStop(with(Map.of("before_stop", shell("echo $$ >> '" + log + "'; exit 1"))), () -> false);
        assertThat(written()).hasSize(1);

        AtomicBoolean urgent = new AtomicBoolean();
        Thread leaseExpiry = new Thread(() -> {
            try {
                await("the script is running", () -> written().size() == 2);
            } catch (Exception e) {
                throw new IllegalStateException(e);
            } finally {
                urgent.set(true);
            }
        });
        leaseExpiry.start();
        PostgresSettings hanging = with(Map.of("before_stop", shell(HANGS.formatted(log))));
        scripts.beforeStop(hanging, urgent::get);
        leaseExpiry.join();
        assertThat(isAlive(Long.parseLong(written().get(1)))).isFalse();

        scripts.beforeStop(hanging, urgent::get);
        assertThat(written())
                .as("the script is not started if the stop is already urgent")
                .hasSize(2);
    }
}
