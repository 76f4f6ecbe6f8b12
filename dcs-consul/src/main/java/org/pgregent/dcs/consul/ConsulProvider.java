package org.pgregent.dcs.consul;

import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsProvider;
import org.pgregent.dcs.spi.DcsRefusedException;

/** The DCS provider for Consul. It connects to the local Consul agent or directly to a Consul server. */
public final class ConsulProvider implements DcsProvider {

    @Override
    public String name() {
        return "consul";
    }

    /** Returns 8 s. Consul guarantees a lease for only half its ttl, which must outlast a Consul leader election. */
    @Override
    public Duration shortestTtl() {
        return Duration.ofSeconds(8);
    }

    @Override
    public Map<String, Object> defaults() {
        return ConsulSettings.DEFAULTS;
    }

    @Override
    public Dcs connect(DcsConfig config) throws DcsException {
        ConsulSettings settings = ConsulSettings.parse(config.section(), config.settings());
        try {
            return new ConsulDcs(settings, config.nodeName());
        } catch (IOException e) {
            throw new DcsRefusedException(
                    "could not load the TLS files: " + e.getMessage() + "; check " + config.section()
                            + ".cacert, cert and key",
                    e);
        }
    }
}
