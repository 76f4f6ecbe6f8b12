package org.pgregent.core.agent;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.pgregent.config.LogCapture;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.decide.Action;
import org.pgregent.core.model.ClientsView;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.FailsafeView;
import org.pgregent.core.model.GenerationView;
import org.pgregent.core.model.GuardView;
import org.pgregent.core.model.LeaseView;
import org.pgregent.core.model.Membership;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.PeerAnswers;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.Tags;
import org.pgregent.core.model.WriteRight;
import org.pgregent.core.port.Clock;
import org.pgregent.core.port.Failsafe;
import org.pgregent.core.port.Generations;
import org.pgregent.core.port.Guard;
import org.pgregent.core.port.Peers;
import org.pgregent.core.port.Postgres;
import org.pgregent.core.port.Scripts;
import org.pgregent.core.port.Tasks;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.testkit.MemoryDcs;
import org.pgregent.dcs.testkit.MemoryDcsServer;
import org.pgregent.pg.process.BootClock;

/**
 * Tests the log line for a lost leader race. The test is in this module because ha-core's tests cannot capture the log.
 */
class LostRaceTest {

    private static final Duration CALL = Duration.ofSeconds(3);

    private static <T> T unused(Class<T> port) {
        return port.cast(
                Proxy.newProxyInstance(port.getClassLoader(), new Class<?>[] {port}, (proxy, method, arguments) -> {
                    throw new IllegalStateException(method.getName());
                }));
    }

    @Test
    void losingTheLeaderRaceLogsPatronisMessage() throws Exception {
        ClusterLayout layout = new ClusterLayout("/service/main");
        MemoryDcs dcs = new MemoryDcs(new MemoryDcsServer(System::nanoTime));
        dcs.put(layout.leader(), "n2".getBytes(StandardCharsets.UTF_8), Expect.absent(), Optional.empty(), CALL);
        Settings settings = Settings.from(new DynamicConfig(Map.of()), Duration.ofSeconds(20));
        Clock clock = new BootClock();
        Runnable waker = () -> {};
        LeaseKeeper lease = new LeaseKeeper(dcs, "/service/main", clock);
        lease.renewIfDue(settings, false, false, () -> CALL);
        LocalNode local = new LocalNode(
                "main",
                new NodeName("n1"),
                layout.base(),
                "postgres://n1:5432/postgres",
                Optional.empty(),
                "http://n1:8008/patroni",
                Tags.NONE,
                Optional.empty(),
                Optional.empty(),
                Duration.ofSeconds(20),
                Map.of());
        Failsafe noAcceptances = (Failsafe) Proxy.newProxyInstance(
                Failsafe.class.getClassLoader(),
                new Class<?>[] {Failsafe.class},
                (proxy, method, arguments) -> Map.of());
        FailsafeKeeper failsafe = new FailsafeKeeper(() -> local, noAcceptances, clock, waker);
        ActionExecutor executor = new ActionExecutor(
                local,
                dcs,
                layout,
                new GuardKeeper(unused(Guard.class), lease, failsafe),
                lease,
                new PeerKeeper(unused(Peers.class), clock, waker),
                failsafe,
                new PostgresTasks(
                        unused(Postgres.class),
                        unused(Scripts.class),
                        new TaskRunner(unused(Tasks.class), clock, waker),
                        lease,
                        clock,
                        LastMomentCheck::rightAndGuard),
                new PendingRequests(waker),
                unused(Generations.class));
        CycleBudget budget = new CycleBudget(clock, () -> WriteRight.NONE);
        budget.begin(settings, CALL);
        NodeView node = new NodeView(
                new NodeName("n1"),
                Tags.NONE,
                NodeView.Bootstrap.NONE,
                PostgresView.of(PostgresView.DataDir.PRESENT, PostgresView.Process.STOPPED),
                LeaseView.NONE,
                GuardView.ABSENT,
                Optional.empty(),
                PeerAnswers.NONE,
                false,
                Optional.empty(),
                false,
                List.of(),
                Membership.NONE,
                FailsafeView.NONE,
                ClientsView.NONE,
                GenerationView.NONE);
        try (LogCapture log = new LogCapture()) {
            assertThat(executor.run(
                            new Action.AcquireLeadership(),
                            new ActionExecutor.Context(
                                    ClusterView.UNKNOWN, node, settings, new DynamicConfig(Map.of()), budget)))
                    .isFalse();
            assertThat(log.lines()).singleElement().asString().startsWith("Could not take out TTL lock");
        }
    }
}
