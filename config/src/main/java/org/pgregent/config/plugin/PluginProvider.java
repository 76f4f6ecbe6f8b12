package org.pgregent.config.plugin;

import java.time.Duration;
import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsProvider;
import org.pgregent.dcs.spi.HostPort;

/** Wraps a plug-in's DCS provider and caches its name, sections and shortest TTL. */
final class PluginProvider implements DcsProvider {

    private final DcsProvider plugin;
    private final PluginContext context;
    private final String name;
    private final Set<String> sections;
    private final Duration shortestTtl;

    PluginProvider(DcsProvider plugin, PluginContext context) {
        this.plugin = plugin;
        this.context = context;
        this.name = context.run(plugin::name);
        // Preserve the order of the section names, because the plug-in lists its preferred name first.
        this.sections = Collections.unmodifiableSet(new LinkedHashSet<>(context.run(plugin::sections)));
        this.shortestTtl = context.run(plugin::shortestTtl);
    }

    @Override
    public String name() {
        return name;
    }

    @Override
    public Set<String> sections() {
        return sections;
    }

    @Override
    public Duration shortestTtl() {
        return shortestTtl;
    }

    @Override
    public Map<String, Object> defaults() {
        return context.run(plugin::defaults);
    }

    @Override
    public Dcs connect(DcsConfig config) throws DcsException {
        return new PluginDcs(context.call(() -> plugin.connect(config)), context);
    }

    @Override
    public Dcs connectAsClient(DcsConfig config) throws DcsException {
        return new PluginDcs(context.call(() -> plugin.connectAsClient(config)), context);
    }

    @Override
    public List<HostPort> listenAddresses(DcsConfig config) throws DcsException {
        return context.call(() -> plugin.listenAddresses(config));
    }

    @Override
    public Set<Integer> applyServers(DcsConfig config) throws DcsException {
        return context.call(() -> plugin.applyServers(config));
    }

    @Override
    public void check(DcsConfig config) throws DcsException {
        context.call(() -> {
            plugin.check(config);
            return config;
        });
    }

    @Override
    public String toString() {
        return plugin.getClass().getName();
    }
}
