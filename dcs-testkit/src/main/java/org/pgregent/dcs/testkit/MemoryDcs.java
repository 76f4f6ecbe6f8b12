package org.pgregent.dcs.testkit;

import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.Watch;
import org.pgregent.dcs.spi.WriteResult;

/** An in-memory {@link Dcs} for tests, backed by a {@link MemoryDcsServer}. Calls never wait and never time out. */
public final class MemoryDcs implements Dcs {

    private final MemoryDcsServer server;
    private final Set<Runnable> unwatch = ConcurrentHashMap.newKeySet();
    private volatile boolean closed;

    public MemoryDcs(MemoryDcsServer server) {
        this.server = server;
    }

    @Override
    public DcsSnapshot readAll(String prefix, Duration timeout) throws DcsException {
        requireOpen();
        return server.readAll(prefix);
    }

    @Override
    public WriteResult put(String key, byte[] value, Expect expect, Optional<Lease> lease, Duration timeout)
            throws DcsException {
        requireOpen();
        if (value.length > MemoryDcsServer.VALUE_BYTES_MAX) {
            throw new DcsRefusedException("the value of " + key + " has " + value.length
                    + " bytes, but this DCS accepts at most " + MemoryDcsServer.VALUE_BYTES_MAX);
        }
        return server.put(key, value, expect, lease);
    }

    @Override
    public WriteResult delete(String key, Expect expect, Duration timeout) throws DcsException {
        requireOpen();
        return server.delete(key, expect);
    }

    @Override
    public Lease grant(Duration ttl, Duration timeout) throws DcsException {
        requireOpen();
        if (ttl.compareTo(server.slack()) <= 0) {
            throw new DcsRefusedException("a lease of " + ttl
                    + " could expire immediately; the ttl must exceed this DCS's slack of " + server.slack());
        }
        return server.grant(ttl);
    }

    @Override
    public boolean renew(Lease lease, Duration timeout) throws DcsException {
        requireOpen();
        return server.renew(lease);
    }

    @Override
    public void revoke(Lease lease, Duration timeout) throws DcsException {
        requireOpen();
        server.revoke(lease);
    }

    @Override
    public Watch watch(Set<String> keys, Runnable hint) {
        Runnable stop = server.watch(keys, hint);
        unwatch.add(stop);
        return () -> {
            stop.run();
            unwatch.remove(stop);
        };
    }

    @Override
    public void close() {
        closed = true;
        unwatch.forEach(Runnable::run);
        unwatch.clear();
    }

    private void requireOpen() throws DcsException {
        if (closed) {
            throw new DcsUnavailableException("this connection was closed");
        }
    }
}
