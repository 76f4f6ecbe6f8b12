package org.pgregent.config.plugin;

import java.time.Duration;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Service;
import org.pgregent.dcs.spi.ServiceRegistry;

/** Wraps a plug-in's service registry so that each call runs with the plug-in's context class loader. */
record PluginServices(ServiceRegistry plugin, PluginContext context) implements ServiceRegistry {

    @Override
    public void register(Service service, Duration timeout) throws DcsException {
        context.call(() -> {
            plugin.register(service, timeout);
            return true;
        });
    }

    @Override
    public void deregister(String id, Duration timeout) throws DcsException {
        context.call(() -> {
            plugin.deregister(id, timeout);
            return true;
        });
    }
}
