package org.pgregent.core.agent;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.decide.Action;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.Tags;
import org.pgregent.core.model.WriteRight;
import org.pgregent.core.port.Clock;
import org.pgregent.core.port.Deadman;
import org.pgregent.core.port.Failsafe;
import org.pgregent.core.port.Peers;
import org.pgregent.core.port.Postgres;
import org.pgregent.core.port.Scripts;
import org.pgregent.core.port.Tasks;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.testkit.MemoryDcs;
import org.pgregent.dcs.testkit.MemoryStore;
import org.pgregent.launcher.Logged;
import org.pgregent.pg.process.BootClock;

/** This test of the core is here because the core's own tests have no log to read. */
class LostRaceTest {

    private static final Duration CALL = Duration.ofSeconds(3);

    private static <T> T unused(Class<T> port) {
        return port.cast(
                Proxy.newProxyInstance(port.getClassLoader(), new Class<?>[] {port}, (proxy, method, arguments) -> {
                    throw new IllegalStateException(method.getName());
                }));
    }

    @Test
    void theLoserOfTheLeaderKeyLogsPatronisLine() throws Exception {
        ClusterLayout layout = new ClusterLayout("/service/main");
        MemoryDcs dcs = new MemoryDcs(new MemoryStore(System::nanoTime));
        dcs.put(layout.leader(), "n2".getBytes(StandardCharsets.UTF_8), Expect.absent(), Optional.empty(), CALL);
        Settings settings = Settings.from(new DynamicConfig(Map.of()), Duration.ofSeconds(20));
        Clock clock = new BootClock();
        Runnable waker = () -> {};
        LeaseKeeper lease = new LeaseKeeper(dcs, clock);
        lease.renewIfDue(settings, false, false, CALL);
        LocalNode local = new LocalNode(
                "main",
                new NodeName("n1"),
                layout.base(),
                "postgres://n1:5432/postgres",
                "http://n1:8008/patroni",
                Tags.NONE,
                Optional.empty(),
                Optional.empty(),
                Duration.ofSeconds(20));
        Failsafe nothingNoted = (Failsafe) Proxy.newProxyInstance(
                Failsafe.class.getClassLoader(),
                new Class<?>[] {Failsafe.class},
                (proxy, method, arguments) -> Map.of());
        FailsafeKeeper failsafe = new FailsafeKeeper(() -> local, nothingNoted, clock, waker);
        Effects effects = new Effects(
                local,
                dcs,
                layout,
                new GuardKeeper(unused(Deadman.class), lease, failsafe),
                lease,
                new PeerKeeper(unused(Peers.class), clock, waker),
                failsafe,
                new PostgresWork(
                        unused(Postgres.class),
                        unused(Scripts.class),
                        new TaskRunner(unused(Tasks.class), clock, waker),
                        lease,
                        clock,
                        LastMomentCheck::rightAndGuard),
                new OrderBoard(waker));
        Budget budget = new Budget(clock, () -> WriteRight.NONE);
        budget.begin(settings, CALL);
        try (Logged log = new Logged()) {
            assertThat(effects.run(
                            new Action.AcquireLeadership(),
                            new Effects.Context(ClusterView.UNKNOWN, settings, new DynamicConfig(Map.of()), budget)))
                    .isFalse();
            assertThat(log.lines()).singleElement().asString().startsWith("Could not take out TTL lock");
        }
    }
}
