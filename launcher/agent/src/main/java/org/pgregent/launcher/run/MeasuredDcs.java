package org.pgregent.launcher.run;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.ServiceRegistry;
import org.pgregent.dcs.spi.Watch;
import org.pgregent.dcs.spi.WriteResult;
import org.pgregent.rest.metrics.Meters;
import org.pgregent.rest.metrics.Meters.Meter;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Wraps a DCS connection and records the duration and failures of its calls. A runtime exception from the client
 * library becomes a failed call, so that it cannot terminate the agent of a healthy primary.
 */
final class MeasuredDcs implements Dcs {

    private static final Logger LOG = LoggerFactory.getLogger(MeasuredDcs.class);

    private final Dcs dcs;
    private final Meters meters;
    private volatile String lastLoggedError = "";

    MeasuredDcs(Dcs dcs, Meters meters) {
        this.dcs = dcs;
        this.meters = meters;
    }

    private interface Call<T> {
        T run() throws DcsException;
    }

    private <T> T timed(Meter meter, Call<T> call) throws DcsException {
        long started = System.nanoTime();
        try {
            return call.run();
        } catch (DcsException e) {
            meter.failed();
            throw e;
        } catch (RuntimeException e) {
            meter.failed();
            String message = "the DCS client failed: " + e;
            // Log a repeated error only once, because it may recur on every call.
            if (!message.equals(lastLoggedError)) {
                lastLoggedError = message;
                LOG.error(
                        "Unexpected exception from the DCS client; treating the request as failed: {}",
                        e.toString(),
                        e);
            }
            throw new DcsIndeterminateException(message, e);
        } finally {
            meter.done(started);
        }
    }

    @Override
    public DcsSnapshot readAll(String prefix, Duration timeout) throws DcsException {
        return timed(meters.reads(), () -> dcs.readAll(prefix, timeout));
    }

    @Override
    public WriteResult put(String key, byte[] value, Expect expect, Optional<Lease> lease, Duration timeout)
            throws DcsException {
        return timed(meters.writes(), () -> dcs.put(key, value, expect, lease, timeout));
    }

    @Override
    public WriteResult delete(String key, Expect expect, Duration timeout) throws DcsException {
        return timed(meters.writes(), () -> dcs.delete(key, expect, timeout));
    }

    @Override
    public Lease grant(Duration ttl, Duration timeout) throws DcsException {
        return timed(meters.leases(), () -> dcs.grant(ttl, timeout));
    }

    @Override
    public boolean renew(Lease lease, Duration timeout) throws DcsException {
        return timed(meters.leases(), () -> dcs.renew(lease, timeout));
    }

    @Override
    public Renewal renewAndRead(Lease lease, String prefix, Duration timeout) throws DcsException {
        return timed(meters.leases(), () -> dcs.renewAndRead(lease, prefix, timeout));
    }

    @Override
    public void revoke(Lease lease, Duration timeout) throws DcsException {
        timed(meters.leases(), () -> {
            dcs.revoke(lease, timeout);
            return true;
        });
    }

    @Override
    public Watch watch(Set<String> keys, Runnable hint) {
        return dcs.watch(keys, hint);
    }

    @Override
    public Optional<ServiceRegistry> services() {
        return dcs.services();
    }

    @Override
    public void useCredentials(Map<String, Object> settings) throws DcsException {
        dcs.useCredentials(settings);
    }

    @Override
    public List<Server> servers(Duration timeout) {
        return dcs.servers(timeout);
    }

    @Override
    public void close() {
        dcs.close();
    }
}
