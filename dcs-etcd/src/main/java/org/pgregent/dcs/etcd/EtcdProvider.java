package org.pgregent.dcs.etcd;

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

/** The DCS provider for etcd 3.4 or later. */
public final class EtcdProvider implements DcsProvider {

    @Override
    public String name() {
        return "etcd";
    }

    @Override
    public Set<String> sections() {
        return Collections.unmodifiableSet(new LinkedHashSet<>(List.of("etcd3", "etcd")));
    }

    /**
     * Returns 5 s. By default, etcd grants no lease shorter than 2 s, and an etcd leader election blocks renewals for
     * up to 2.2 s. With a shorter ttl, every such election would cost the agent its lease.
     */
    @Override
    public Duration shortestTtl() {
        return Duration.ofSeconds(5);
    }

    @Override
    public Map<String, Object> defaults() {
        return EtcdSettings.DEFAULTS;
    }

    @Override
    public Dcs connect(DcsConfig config) throws DcsException {
        EtcdSettings settings = EtcdSettings.parse(config.section(), config.settings());
        return EtcdDcs.open(settings, config.ttl(), new SrvLookup(SrvLookup.SYSTEM));
    }
}
