package org.pgregent.core.sim;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.pgregent.core.agent.Ports;
import org.pgregent.core.model.Callback;
import org.pgregent.core.model.GuardView;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.port.Clock;
import org.pgregent.core.port.Failsafe;
import org.pgregent.core.port.Guard;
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

/**
 * Delegating wrappers for the agent's interfaces to the DCS, PostgreSQL, the guard and so on. Tests inject deliberate
 * bugs by overriding individual methods.
 */
final class Wrappers {

    private Wrappers() {}

    static Ports with(Ports p, Dcs dcs) {
        return new Ports(
                dcs,
                p.postgres(),
                p.guard(),
                p.peers(),
                p.failsafe(),
                p.clock(),
                p.tasks(),
                p.scripts(),
                p.clients(),
                p.generations(),
                p.recoveries(),
                p.randomSeeds(),
                p.waker());
    }

    static Ports with(Ports p, Postgres postgres) {
        return new Ports(
                p.dcs(),
                postgres,
                p.guard(),
                p.peers(),
                p.failsafe(),
                p.clock(),
                p.tasks(),
                p.scripts(),
                p.clients(),
                p.generations(),
                p.recoveries(),
                p.randomSeeds(),
                p.waker());
    }

    static Ports with(Ports p, Guard guard) {
        return new Ports(
                p.dcs(),
                p.postgres(),
                guard,
                p.peers(),
                p.failsafe(),
                p.clock(),
                p.tasks(),
                p.scripts(),
                p.clients(),
                p.generations(),
                p.recoveries(),
                p.randomSeeds(),
                p.waker());
    }

    static Ports with(Ports p, Peers peers) {
        return new Ports(
                p.dcs(),
                p.postgres(),
                p.guard(),
                peers,
                p.failsafe(),
                p.clock(),
                p.tasks(),
                p.scripts(),
                p.clients(),
                p.generations(),
                p.recoveries(),
                p.randomSeeds(),
                p.waker());
    }

    static Ports with(Ports p, Failsafe failsafe) {
        return new Ports(
                p.dcs(),
                p.postgres(),
                p.guard(),
                p.peers(),
                failsafe,
                p.clock(),
                p.tasks(),
                p.scripts(),
                p.clients(),
                p.generations(),
                p.recoveries(),
                p.randomSeeds(),
                p.waker());
    }

    static Ports with(Ports p, Scripts scripts) {
        return new Ports(
                p.dcs(),
                p.postgres(),
                p.guard(),
                p.peers(),
                p.failsafe(),
                p.clock(),
                p.tasks(),
                scripts,
                p.clients(),
                p.generations(),
                p.recoveries(),
                p.randomSeeds(),
                p.waker());
    }

    static Ports with(Ports p, Clock clock) {
        return new Ports(
                p.dcs(),
                p.postgres(),
                p.guard(),
                p.peers(),
                p.failsafe(),
                clock,
                p.tasks(),
                p.scripts(),
                p.clients(),
                p.generations(),
                p.recoveries(),
                p.randomSeeds(),
                p.waker());
    }

    static class ForwardingDcs implements Dcs {
        final Dcs real;

        ForwardingDcs(Dcs real) {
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

    static class ForwardingGuard implements Guard {
        final Guard real;

        ForwardingGuard(Guard real) {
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

    /** Returns ports that apply {@code change} to the keys that the agent reads from the DCS. */
    static Ports showing(Ports ports, Consumer<Map<String, DcsSnapshot.Entry>> change) {
        return with(ports, new ForwardingDcs(ports.dcs()) {
            @Override
            public DcsSnapshot readAll(String prefix, Duration timeout) throws DcsException {
                TreeMap<String, DcsSnapshot.Entry> all =
                        new TreeMap<>(real.readAll(prefix, timeout).entries());
                change.accept(all);
                return new DcsSnapshot(all);
            }
        });
    }

    /**
     * A deliberately faulty guard client that acknowledges every lease deadline without passing it to the guard
     * process.
     */
    static final class NeverArmedGuard extends ForwardingGuard {
        private Optional<Long> deadline = Optional.empty();

        NeverArmedGuard(Guard real) {
            super(real);
        }

        @Override
        public GuardView observe() {
            return new GuardView(real.observe().alive(), deadline);
        }

        @Override
        public boolean arm(long deadlineNanos, Duration killMargin, Duration timeout) {
            deadline = Optional.of(deadlineNanos);
            return true;
        }

        @Override
        public boolean disarm(Duration timeout) {
            deadline = Optional.empty();
            return true;
        }
    }

    /** A deliberately faulty DCS client whose reads return the contents that the DCS had ten or more seconds ago. */
    static final class StaleDcs extends ForwardingDcs {
        private final Ports ports;
        private final TreeMap<Long, DcsSnapshot> seen = new TreeMap<>();

        StaleDcs(Ports ports) {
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

    /** Returns ports that apply {@code change} to the status responses of the other members. */
    static Ports answering(Ports ports, java.util.function.UnaryOperator<PeerAnswer> change) {
        Peers real = ports.peers();
        return with(ports, (Peers)
                (List<Peers.Peer> peers, Duration timeout, Consumer<List<PeerAnswer>> done) -> real.query(
                        peers,
                        timeout,
                        answers -> done.accept(answers.stream().map(change).toList())));
    }

    /** Returns whether one of the given methods is among the top eight frames of the call stack. */
    static boolean calledBy(String simpleClass, String... methods) {
        return StackWalker.getInstance().walk(frames -> frames.limit(8)
                .anyMatch(f -> f.getClassName().endsWith("." + simpleClass)
                        && List.of(methods).contains(f.getMethodName())));
    }

    /** A clock that reads its monotonic time from the given supplier. */
    record SuppliedClock(Clock real, java.util.function.LongSupplier monotonic) implements Clock {
        @Override
        public long monotonicNanos() {
            return monotonic.getAsLong();
        }

        @Override
        public Instant wall() {
            return real.wall();
        }
    }

    /**
     * A deliberately faulty script runner that lets {@code before_stop} run on even when the lease is about to expire.
     */
    record NeverAbortedScripts(Scripts real) implements Scripts {
        @Override
        public void runCallback(PostgresSettings settings, Callback callback) {
            real.runCallback(settings, callback);
        }

        @Override
        public void runPrePromote(PostgresSettings settings, Duration timeout)
                throws PostgresException, InterruptedException {
            real.runPrePromote(settings, timeout);
        }

        @Override
        public void beforeStop(PostgresSettings settings, BooleanSupplier hurry) throws InterruptedException {
            real.beforeStop(settings, () -> false);
        }
    }

    /**
     * Returns a copy of {@code ports} in which the {@link Postgres} method named {@code call} is replaced with
     * {@code change}. A dynamic proxy avoids writing delegates for the many other methods.
     */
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

    /** The replacement for one method of {@link Postgres}. */
    interface PostgresChange {
        Object instead(Postgres real, Object[] args, java.util.concurrent.Callable<Object> call) throws Throwable;
    }

    /** Returns a DCS whose keys lie below the given path of the real one, where no other agent looks for them. */
    static Dcs below(String path, Dcs dcs) {
        return new ForwardingDcs(dcs) {
            @Override
            public DcsSnapshot readAll(String prefix, Duration timeout) throws DcsException {
                SortedMap<String, DcsSnapshot.Entry> entries = new TreeMap<>();
                real.readAll(path + prefix, timeout)
                        .entries()
                        .forEach((key, entry) -> entries.put(key.substring(path.length()), entry));
                return new DcsSnapshot(entries);
            }

            @Override
            public WriteResult put(String key, byte[] value, Expect expect, Optional<Lease> lease, Duration timeout)
                    throws DcsException {
                return real.put(path + key, value, expect, lease, timeout);
            }

            @Override
            public WriteResult delete(String key, Expect expect, Duration timeout) throws DcsException {
                return real.delete(path + key, expect, timeout);
            }
        };
    }
}
