package org.pgregent.launcher.run;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.GuardView;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.Settings;
import org.pgregent.core.port.Guard;
import org.pgregent.core.port.Postgres;
import org.pgregent.rest.Statuses;

class UnmanagedServerCheckTest {

    private final PostgresView primary = Statuses.primary().postgres();
    private final List<String> stops = new ArrayList<>();

    @TempDir
    Path directory;

    private Path server;

    @BeforeEach
    void recordPostmasterOfPreviousAgent() throws Exception {
        server = Files.writeString(
                directory.resolve("server"), primary.postmasterId().orElseThrow());
    }

    private void runCheck(GuardView guard, Map<String, Object> dynamic) throws Exception {
        Postgres postgres = fake(Postgres.class, Map.of("observe", primary, "isPromotionRequested", false));
        Guard fakeGuard = fake(Guard.class, Map.of("observe", guard, "ensure", true));
        Settings settings = Settings.from(new DynamicConfig(dynamic), Settings.CONTRACT_SHORTEST_TTL);
        new UnmanagedServerCheck(postgres, fakeGuard, new ManagedPostmaster(server), settings).stopIfUnguarded();
    }

    private <T> T fake(Class<T> port, Map<String, Object> answers) {
        return port.cast(Proxy.newProxyInstance(port.getClassLoader(), new Class<?>[] {port}, (self, method, given) -> {
            if (method.getName().equals("stop")) {
                stops.add(String.valueOf(given[0]));
            }
            return answers.get(method.getName());
        }));
    }

    @Test
    void aPrimaryOfAFormerAgentIsStoppedIfNoGuardHasADeadline() throws Exception {
        runCheck(new GuardView(true, Optional.empty()), Map.of());
        assertThat(stops).containsExactly("IMMEDIATE");
    }

    @Test
    void anArmedGuardOrPauseLeavesThePrimaryRunning() throws Exception {
        runCheck(new GuardView(true, Optional.of(1L)), Map.of());
        runCheck(new GuardView(true, Optional.empty()), Map.of("pause", true));
        assertThat(stops).isEmpty();
    }

    private void fault(GuardView guard) {
        fault(guard, false);
    }

    private void fault(GuardView guard, boolean fenced) {
        Postgres postgres = fake(Postgres.class, Map.of("observe", primary, "isPromotionRequested", false));
        Guard fakeGuard = fake(Guard.class, Map.of("observe", guard, "ensure", true));
        new FaultHandler(postgres, fakeGuard, () -> false, () -> fenced)
                .accept(new NoClassDefFoundError("the jar was overwritten"));
    }

    @Test
    void aFaultStopsAPrimaryThatHasLostTheLeaderKey() {
        fault(new GuardView(true, Optional.of(1L)), true);
        assertThat(stops).hasSize(1);
    }

    @Test
    void aFaultInTheAgentStopsAPrimaryOnlyIfNoGuardIsArmed() {
        fault(new GuardView(true, Optional.of(1L)));
        assertThat(stops).isEmpty();

        fault(new GuardView(true, Optional.empty()));
        assertThat(stops).containsExactly("IMMEDIATE");
    }

    /**
     * The agent must not stop a running PostgreSQL server that it has never managed: if an operator starts the agent on
     * a Patroni host, that server could be Patroni's primary.
     */
    @Test
    void aServerThisNodeNeverManagedIsLeftRunning() throws Exception {
        Files.writeString(server, "another");
        runCheck(new GuardView(true, Optional.empty()), Map.of());
        Files.delete(server);
        runCheck(new GuardView(true, Optional.empty()), Map.of());
        assertThat(stops).isEmpty();
    }
}
