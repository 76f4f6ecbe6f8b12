package org.pgregent.config.plugin;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.ServiceRegistry;
import org.pgregent.dcs.spi.Watch;
import org.pgregent.dcs.spi.WriteResult;

/**
 * Wraps a plug-in's DCS connection. Calls run with the plug-in's context class loader, and watch callbacks with the
 * agent's.
 */
final class PluginDcs implements Dcs {

    private final Dcs plugin;
    private final PluginContext context;

    PluginDcs(Dcs plugin, PluginContext context) {
        this.plugin = plugin;
        this.context = context;
    }

    @Override
    public DcsSnapshot readAll(String prefix, Duration timeout) throws DcsException {
        return context.call(() -> plugin.readAll(prefix, timeout));
    }

    @Override
    public WriteResult put(String key, byte[] value, Expect expect, Optional<Lease> lease, Duration timeout)
            throws DcsException {
        return context.call(() -> plugin.put(key, value, expect, lease, timeout));
    }

    @Override
    public WriteResult delete(String key, Expect expect, Duration timeout) throws DcsException {
        return context.call(() -> plugin.delete(key, expect, timeout));
    }

    @Override
    public Lease grant(Duration ttl, Duration timeout) throws DcsException {
        return context.call(() -> plugin.grant(ttl, timeout));
    }

    @Override
    public boolean renew(Lease lease, Duration timeout) throws DcsException {
        return context.call(() -> plugin.renew(lease, timeout));
    }

    @Override
    public Renewal renewAndRead(Lease lease, String prefix, Duration timeout) throws DcsException {
        return context.call(() -> plugin.renewAndRead(lease, prefix, timeout));
    }

    @Override
    public void revoke(Lease lease, Duration timeout) throws DcsException {
        context.call(() -> {
            plugin.revoke(lease, timeout);
            return true;
        });
    }

    @Override
    public Watch watch(Set<String> keys, Runnable hint) {
        ClassLoader agentLoader = PluginDcs.class.getClassLoader();
        Runnable callback = () -> PluginContext.within(agentLoader, () -> {
            hint.run();
            return true;
        });
        Watch watch = context.run(() -> plugin.watch(keys, callback));
        return () -> context.run(() -> {
            watch.close();
            return true;
        });
    }

    @Override
    public Optional<ServiceRegistry> services() {
        return context.run(plugin::services).map(registry -> new PluginServices(registry, context));
    }

    @Override
    public void useCredentials(Map<String, Object> settings) throws DcsException {
        context.call(() -> {
            plugin.useCredentials(settings);
            return true;
        });
    }

    @Override
    public List<Server> servers(Duration timeout) {
        return context.run(() -> plugin.servers(timeout));
    }

    @Override
    public void close() {
        context.run(() -> {
            plugin.close();
            return true;
        });
    }
}
