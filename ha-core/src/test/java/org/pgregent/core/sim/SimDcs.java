package org.pgregent.core.sim;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.Watch;
import org.pgregent.dcs.spi.WriteResult;
import org.pgregent.dcs.testkit.MemoryDcsServer;

/**
 * An agent's connection to the simulated DCS. Requests and responses are lost independently: a write may be applied
 * without a response, or applied late and out of order after its sender timed out.
 */
final class SimDcs extends SimPort implements Dcs {

    private final SimDcsServer server;
    private final SimNetwork network;
    private final List<Runnable> watches = new ArrayList<>();
    private final List<Runnable> listeners = new ArrayList<>();
    private final int connection;
    private boolean fresh = true;
    private boolean closed;

    SimDcs(SimNode node, SimProcess process) {
        super(node, process);
        this.server = cluster.dcs();
        this.network = cluster.network();
        this.connection = node.agentStarts();
    }

    private static final class Reply<T> {
        private T value;
        private boolean done;
        private boolean abandoned;
    }

    @Override
    public DcsSnapshot readAll(String prefix, Duration timeout) throws DcsException {
        return call("read " + prefix, false, timeout, () -> server.readAll(prefix));
    }

    @Override
    public WriteResult put(String key, byte[] value, Expect expect, Optional<Lease> lease, Duration timeout)
            throws DcsException {
        if (value.length > MemoryDcsServer.VALUE_BYTES_MAX) {
            throw new DcsRefusedException("too large: " + key);
        }
        if (key.endsWith("/leader")) {
            requireAlive();
        }
        SimDcsServer.Sender sender = server.sender(node.name());
        return call("put " + key, true, timeout, () -> server.put(sender, key, value, expect, lease));
    }

    @Override
    public WriteResult delete(String key, Expect expect, Duration timeout) throws DcsException {
        SimDcsServer.Sender sender = server.sender(node.name());
        return call("delete " + key, true, timeout, () -> server.delete(sender, key, expect));
    }

    @Override
    public Lease grant(Duration ttl, Duration timeout) throws DcsException {
        // The DCS may answer a connection's first request with the previous agent's lease. Record now whether this is
        // the first request, because a delayed request may reach the DCS after a later one.
        boolean hadLease = !fresh;
        Lease lease = call(
                "grant",
                true,
                timeout,
                () -> server.grant(node.name(), connection, ttl, cluster.setup().resumesLeases(), hadLease));
        fresh = false;
        return lease;
    }

    @Override
    public boolean renew(Lease lease, Duration timeout) throws DcsException {
        return call("renew", true, timeout, () -> server.renew(lease));
    }

    /** Two runs of three have a DCS that returns the keys with a renewal, as etcd does. */
    @Override
    public Renewal renewAndRead(Lease lease, String prefix, Duration timeout) throws DcsException {
        boolean reads = cluster.setup().seed() % 3 != 0;
        return call("renew", true, timeout, () -> {
            boolean renewed = server.renew(lease);
            return new Renewal(renewed, renewed && reads ? Optional.of(server.readAll(prefix)) : Optional.empty());
        });
    }

    @Override
    public void revoke(Lease lease, Duration timeout) throws DcsException {
        call("revoke", true, timeout, () -> {
            server.revoke(lease);
            return Boolean.TRUE;
        });
    }

    private <T> T call(String what, boolean write, Duration timeout, Supplier<T> operation) throws DcsException {
        SimThread thread = enter(what, 200_000);
        if (closed) {
            throw new DcsUnavailableException("this connection was closed");
        }
        if (thread.isCancelled()) {
            throw new DcsIndeterminateException(what + " was interrupted");
        }
        long deadline = scheduler.now() + Math.max(0, timeout.toNanos());
        if (server.refuses() && network.openBothWays(node.index(), network.dcs())) {
            thread.sleep(Math.min(network.latency(), Math.max(0, timeout.toNanos())));
            throw new DcsUnavailableException("connection refused");
        }
        Reply<T> reply = new Reply<>();
        if (network.open(node.index(), network.dcs())) {
            long late = !write
                    ? 0
                    : what.endsWith("/sync")
                            ? cluster.faults().callFaults().syncWriteDelay(node)
                            : cluster.faults().writeDelay();
            // As in etcd and Consul, a renewal takes two round trips.
            long out = network.dcsDelay() / 2;
            long back = what.equals("renew") ? 3 * out : out;
            scheduler.after(
                    network.latency() + late + out, () -> server.arrive(() -> answer(thread, reply, back, operation)));
        }
        while (!reply.done && scheduler.now() < deadline && !thread.isCancelled()) {
            thread.awaitUntil(deadline);
        }
        boolean answered = reply.done;
        reply.abandoned = true;
        leave(thread, what);
        if (answered) {
            return reply.value;
        }
        if (write) {
            throw new DcsIndeterminateException(what + ": no response within " + timeout.toMillis() + " ms");
        }
        throw new DcsUnavailableException(what + ": no response within " + timeout.toMillis() + " ms");
    }

    private <T> void answer(SimThread thread, Reply<T> reply, long delay, Supplier<T> operation) {
        if (!server.listensTo(node.name(), connection)) {
            return;
        }
        T value = operation.get();
        if (network.open(network.dcs(), node.index())) {
            scheduler.after(network.latency() + delay, () -> {
                if (!reply.abandoned) {
                    reply.value = value;
                    reply.done = true;
                    thread.wake();
                }
            });
        }
    }

    @Override
    public Watch watch(Set<String> keys, Runnable listener) {
        requireAlive();
        Runnable stop = server.watch(keys, () -> deliver(listener));
        watches.add(stop);
        listeners.add(listener);
        return () -> {
            stop.run();
            watches.remove(stop);
            listeners.remove(listener);
        };
    }

    private void deliver(Runnable listener) {
        if (!network.open(network.dcs(), node.index()) || random.nextInt(20) == 0) {
            return;
        }
        process.deliver(network.latency(), listener);
        if (random.nextInt(20) == 0) {
            process.deliver(random.nextLong(2_000_000_000L), listener);
        }
    }

    /** Notifies all watch listeners after a network fault, because events may have been lost. */
    void reconnected() {
        for (Runnable listener : List.copyOf(listeners)) {
            process.deliver(network.latency(), listener);
        }
    }

    /** Closes the connection and removes its watches, for example when the process terminates. */
    void drop() {
        closed = true;
        List.copyOf(watches).forEach(Runnable::run);
        watches.clear();
        listeners.clear();
    }

    @Override
    public void close() {
        drop();
    }
}
