package org.pgregent.core.agent;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.reflect.Proxy;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.pgregent.core.decide.Action;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.port.Clock;
import org.pgregent.core.port.Postgres;
import org.pgregent.core.port.PostgresException;
import org.pgregent.core.port.Scripts;
import org.pgregent.core.port.Tasks;

class PostgresTasksTest {

    private static final Clock CLOCK = new Clock() {
        @Override
        public long monotonicNanos() {
            return 1;
        }

        @Override
        public Instant wall() {
            return Instant.EPOCH;
        }
    };

    /** Runs each task synchronously on the calling thread. */
    private static final Tasks TASKS = new Tasks() {
        @Override
        public Handle run(String name, Runnable body) {
            body.run();
            return () -> {};
        }

        @Override
        public void pause(Duration time) {}
    };

    /**
     * Log monitoring tools search for the message "failed to bootstrap from ...", so it must name the member that was
     * being cloned.
     */
    @Test
    void aFailedCloneReportsItsSource() {
        Postgres full = (Postgres) Proxy.newProxyInstance(
                Postgres.class.getClassLoader(), new Class<?>[] {Postgres.class}, (proxy, method, arguments) -> {
                    throw new PostgresException("the disk is full");
                });
        TaskRunner runner = new TaskRunner(TASKS, CLOCK, () -> {});
        PostgresTasks work = new PostgresTasks(full, null, runner, null, CLOCK, null);

        work.start(
                new Action.Clone(Optional.empty(), "from leader 'n2'"),
                Settings.from(new DynamicConfig(Map.of()), Settings.CONTRACT_SHORTEST_TTL),
                PostgresSettings.NONE,
                () -> null);

        assertThat(runner.view().orElseThrow().failure())
                .contains("failed to bootstrap from leader 'n2': the disk is full");
    }

    @Test
    void reinitKeepsTheDataIfTheFirstMethodHasKeepData() {
        assertThat(reinitialize(Map.of("keep_data", true)))
                .containsExactly("requireReachable", "stop", "requireReachable", "keepDataForClone", "cloneFrom");
        assertThat(reinitialize(Map.of()))
                .containsExactly("requireReachable", "stop", "requireReachable", "removeData", "cloneFrom");
    }

    @Test
    void reinitKeepsTheDataIfTheSourceFailsWhilePostgresqlStops() {
        List<String> calls = new ArrayList<>();
        TaskRunner runner = reinitialize(Map.of(), calls, "requireReachable, stop, requireReachable");
        assertThat(calls).containsExactly("requireReachable", "stop", "requireReachable");
        assertThat(runner.view().orElseThrow().failure()).contains("no answer");
    }

    private static List<String> reinitialize(Map<String, Object> method) {
        List<String> calls = new ArrayList<>();
        TaskRunner runner = reinitialize(method, calls, "never");
        assertThat(runner.view().orElseThrow().failure()).isEmpty();
        return calls;
    }

    /**
     * Runs a reinit against a mock PostgreSQL adapter and records the names of the called methods in {@code calls}.
     *
     * @param failing a comma-separated sequence of method names; the call that completes this sequence throws
     */
    private static TaskRunner reinitialize(Map<String, Object> method, List<String> calls, String failing) {
        Postgres postgres = (Postgres) Proxy.newProxyInstance(
                Postgres.class.getClassLoader(), new Class<?>[] {Postgres.class}, (proxy, called, arguments) -> {
                    calls.add(called.getName());
                    if (String.join(", ", calls).equals(failing)) {
                        throw new PostgresException("no answer");
                    }
                    return null;
                });
        Scripts scripts = (Scripts) Proxy.newProxyInstance(
                Scripts.class.getClassLoader(), new Class<?>[] {Scripts.class}, (proxy, called, arguments) -> null);
        TaskRunner runner = new TaskRunner(TASKS, CLOCK, () -> {});
        Map<String, Object> postgresql = Map.of("create_replica_methods", List.of("restore"), "restore", method);
        Settings settings =
                Settings.from(new DynamicConfig(Map.of("postgresql", postgresql)), Settings.CONTRACT_SHORTEST_TTL);
        new PostgresTasks(postgres, scripts, runner, null, CLOCK, null)
                .start(
                        new Action.Reinitialize(new Upstream(new NodeName("n2"), "n2", 5432, "postgres"), false, 1),
                        settings,
                        settings.postgres(),
                        () -> null);
        return runner;
    }
}
