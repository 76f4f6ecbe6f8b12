package org.pgregent.core.sim;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.pgregent.core.agent.Ports;
import org.pgregent.core.model.Callback;
import org.pgregent.core.model.GuardView;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.port.Clock;
import org.pgregent.core.port.Deadman;
import org.pgregent.core.port.Failsafe;
import org.pgregent.core.port.Peers;
import org.pgregent.core.port.Postgres;
import org.pgregent.core.port.PostgresException;
import org.pgregent.core.port.Scripts;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.Watch;
import org.pgregent.dcs.spi.WriteResult;

/** Ports that pass all calls on. Mutants override single methods. */
final class Wrappers {

    private Wrappers() {}

    static Ports with(Ports p, Dcs dcs) {
        return new Ports(
                dcs,
                p.postgres(),
                p.deadman(),
                p.peers(),
                p.failsafe(),
                p.clock(),
                p.tasks(),
                p.scripts(),
                p.chance(),
                p.waker());
    }

    static Ports with(Ports p, Postgres postgres) {
        return new Ports(
                p.dcs(),
                postgres,
                p.deadman(),
                p.peers(),
                p.failsafe(),
                p.clock(),
                p.tasks(),
                p.scripts(),
                p.chance(),
                p.waker());
    }

    static Ports with(Ports p, Deadman deadman) {
        return new Ports(
                p.dcs(),
                p.postgres(),
                deadman,
                p.peers(),
                p.failsafe(),
                p.clock(),
                p.tasks(),
                p.scripts(),
                p.chance(),
                p.waker());
    }

    static Ports with(Ports p, Peers peers) {
        return new Ports(
                p.dcs(),
                p.postgres(),
                p.deadman(),
                peers,
                p.failsafe(),
                p.clock(),
                p.tasks(),
                p.scripts(),
                p.chance(),
                p.waker());
    }

    static Ports with(Ports p, Failsafe failsafe) {
        return new Ports(
                p.dcs(),
                p.postgres(),
                p.deadman(),
                p.peers(),
                failsafe,
                p.clock(),
                p.tasks(),
                p.scripts(),
                p.chance(),
                p.waker());
    }

    static Ports with(Ports p, Scripts scripts) {
        return new Ports(
                p.dcs(),
                p.postgres(),
                p.deadman(),
                p.peers(),
                p.failsafe(),
                p.clock(),
                p.tasks(),
                scripts,
                p.chance(),
                p.waker());
    }

    static Ports with(Ports p, Clock clock) {
        return new Ports(
                p.dcs(),
                p.postgres(),
                p.deadman(),
                p.peers(),
                p.failsafe(),
                clock,
                p.tasks(),
                p.scripts(),
                p.chance(),
                p.waker());
    }

    static class OtherDcs implements Dcs {
        final Dcs real;

        OtherDcs(Dcs real) {
            this.real = real;
        }

        @Override
        public DcsSnapshot readAll(String prefix, Duration timeout) throws DcsException {
            return real.readAll(prefix, timeout);
        }

        @Override
        public WriteResult put(String key, byte[] value, Expect expect, Optional<Lease> lease, Duration timeout)
                throws DcsException {
            return real.put(key, value, expect, lease, timeout);
        }

        @Override
        public WriteResult delete(String key, Expect expect, Duration timeout) throws DcsException {
            return real.delete(key, expect, timeout);
        }

        @Override
        public Lease grant(Duration ttl, Duration timeout) throws DcsException {
            return real.grant(ttl, timeout);
        }

        @Override
        public boolean renew(Lease lease, Duration timeout) throws DcsException {
            return real.renew(lease, timeout);
        }

        @Override
        public void revoke(Lease lease, Duration timeout) throws DcsException {
            real.revoke(lease, timeout);
        }

        @Override
        public Watch watch(Set<String> keys, Runnable hint) {
            return real.watch(keys, hint);
        }

        @Override
        public void close() {
            real.close();
        }
    }

    static class OtherDeadman implements Deadman {
        final Deadman real;

        OtherDeadman(Deadman real) {
            this.real = real;
        }

        @Override
        public GuardView observe() {
            return real.observe();
        }

        @Override
        public boolean ensure(Duration timeout) {
            return real.ensure(timeout);
        }

        @Override
        public boolean arm(long deadlineNanos, Duration killMargin, Duration timeout) {
            return real.arm(deadlineNanos, killMargin, timeout);
        }

        @Override
        public boolean disarm(Duration timeout) {
            return real.disarm(timeout);
        }

        @Override
        public void quit(Duration timeout) {
            real.quit(timeout);
        }
    }

    /** Changes what the agent reads from the store. */
    static Ports showing(Ports ports, Consumer<Map<String, DcsSnapshot.Entry>> change) {
        return with(ports, new OtherDcs(ports.dcs()) {
            @Override
            public DcsSnapshot readAll(String prefix, Duration timeout) throws DcsException {
                TreeMap<String, DcsSnapshot.Entry> all =
                        new TreeMap<>(real.readAll(prefix, timeout).entries());
                change.accept(all);
                return new DcsSnapshot(all);
            }
        });
    }

    /** Acknowledges every deadline without telling the guard. */
    static final class DeafGuard extends OtherDeadman {
        private Optional<Long> told = Optional.empty();

        DeafGuard(Deadman real) {
            super(real);
        }

        @Override
        public GuardView observe() {
            return new GuardView(real.observe().alive(), told);
        }

        @Override
        public boolean arm(long deadlineNanos, Duration killMargin, Duration timeout) {
            told = Optional.of(deadlineNanos);
            return true;
        }

        @Override
        public boolean disarm(Duration timeout) {
            told = Optional.empty();
            return true;
        }
    }

    /** Shows the store as it was ten seconds ago or longer. */
    static final class Past extends OtherDcs {
        private final Ports ports;
        private final TreeMap<Long, DcsSnapshot> seen = new TreeMap<>();

        Past(Ports ports) {
            super(ports.dcs());
            this.ports = ports;
        }

        @Override
        public DcsSnapshot readAll(String prefix, Duration timeout) throws DcsException {
            long now = ports.clock().monotonicNanos();
            seen.put(now, real.readAll(prefix, timeout));
            Long old = seen.floorKey(now - 10_000_000_000L);
            if (old != null) {
                seen.headMap(old).clear();
            }
            return seen.firstEntry().getValue();
        }
    }

    /** Changes the answers of the other members. */
    static Ports answering(Ports ports, java.util.function.UnaryOperator<PeerAnswer> change) {
        Peers real = ports.peers();
        return with(
                ports, (Peers) (List<Peers.Peer> peers, Duration timeout, Consumer<List<PeerAnswer>> done) -> real.ask(
                        peers,
                        timeout,
                        answers -> done.accept(answers.stream().map(change).toList())));
    }

    /** Whether one of these methods is among the next callers. */
    static boolean calledBy(String simpleClass, String... methods) {
        return StackWalker.getInstance().walk(frames -> frames.limit(8)
                .anyMatch(f -> f.getClassName().endsWith("." + simpleClass)
                        && List.of(methods).contains(f.getMethodName())));
    }

    /** A clock whose monotonic time comes from elsewhere. */
    record OtherClock(Clock real, java.util.function.LongSupplier monotonic) implements Clock {
        @Override
        public long monotonicNanos() {
            return monotonic.getAsLong();
        }

        @Override
        public Instant wall() {
            return real.wall();
        }
    }

    /** Scripts where {@code before_stop} never learns that time is short. */
    record Unhurried(Scripts real) implements Scripts {
        @Override
        public void tell(PostgresSettings settings, Callback callback) {
            real.tell(settings, callback);
        }

        @Override
        public void askToPromote(PostgresSettings settings, Duration timeout)
                throws PostgresException, InterruptedException {
            real.askToPromote(settings, timeout);
        }

        @Override
        public void beforeStop(PostgresSettings settings, BooleanSupplier hurry) throws InterruptedException {
            real.beforeStop(settings, () -> false);
        }
    }

    /** PostgreSQL with one call changed. A proxy, because the port has many methods and a mutant changes only one. */
    static Ports changing(Ports ports, String call, PostgresChange change) {
        Postgres real = ports.postgres();
        return with(ports, (Postgres) java.lang.reflect.Proxy.newProxyInstance(
                Wrappers.class.getClassLoader(), new Class<?>[] {Postgres.class}, (proxy, method, args) -> {
                    try {
                        return method.getName().equals(call)
                                ? change.instead(real, args, () -> method.invoke(real, args))
                                : method.invoke(real, args);
                    } catch (java.lang.reflect.InvocationTargetException thrown) {
                        throw thrown.getCause();
                    }
                }));
    }

    /** Runs instead of the original call. */
    interface PostgresChange {
        Object instead(Postgres real, Object[] args, java.util.concurrent.Callable<Object> call) throws Throwable;
    }
}
