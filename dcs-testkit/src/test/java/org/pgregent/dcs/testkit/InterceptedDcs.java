package org.pgregent.dcs.testkit;

import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.Watch;
import org.pgregent.dcs.spi.WriteResult;

/** Passes each put and delete to an interceptor, and all other calls straight on. */
record InterceptedDcs(Dcs inner, Interceptor interceptor) implements Dcs {

    interface Interceptor {
        WriteResult handle(Request request) throws DcsException;
    }

    /** A put or, without a value, a delete. */
    record Request(
            Dcs dcs, String key, Optional<byte[]> value, Expect expect, Optional<Lease> lease, Duration timeout) {

        WriteResult send() throws DcsException {
            return sendExpecting(expect);
        }

        WriteResult sendExpecting(Expect other) throws DcsException {
            return value.isPresent()
                    ? dcs.put(key, value.get(), other, lease, timeout)
                    : dcs.delete(key, other, timeout);
        }
    }

    @Override
    public WriteResult put(String key, byte[] value, Expect expect, Optional<Lease> lease, Duration timeout)
            throws DcsException {
        return interceptor.handle(new Request(inner, key, Optional.of(value), expect, lease, timeout));
    }

    @Override
    public WriteResult delete(String key, Expect expect, Duration timeout) throws DcsException {
        return interceptor.handle(new Request(inner, key, Optional.empty(), expect, Optional.empty(), timeout));
    }

    @Override
    public DcsSnapshot readAll(String prefix, Duration timeout) throws DcsException {
        return inner.readAll(prefix, timeout);
    }

    @Override
    public Lease grant(Duration ttl, Duration timeout) throws DcsException {
        return inner.grant(ttl, timeout);
    }

    @Override
    public boolean renew(Lease lease, Duration timeout) throws DcsException {
        return inner.renew(lease, timeout);
    }

    @Override
    public void revoke(Lease lease, Duration timeout) throws DcsException {
        inner.revoke(lease, timeout);
    }

    @Override
    public Watch watch(Set<String> keys, Runnable hint) {
        return inner.watch(keys, hint);
    }

    @Override
    public void close() {
        inner.close();
    }
}
