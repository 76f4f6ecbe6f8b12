package org.pgregent.dcs.zookeeper;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsProvider;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.dcs.spi.SettingsReader;
import org.pgregent.dcs.zookeeper.embedded.EmbeddedServerSupervisor;
import org.pgregent.dcs.zookeeper.embedded.EmbeddedSettings;
import org.pgregent.dcs.zookeeper.embedded.QuorumMembership;

/** The DCS provider for ZooKeeper, with either an external ensemble or servers embedded in the agents. */
public final class ZooKeeperProvider implements DcsProvider {

    @Override
    public String name() {
        return "zookeeper";
    }

    @Override
    public Duration shortestTtl() {
        return Duration.ofSeconds(5);
    }

    @Override
    public Map<String, Object> defaults() {
        return ZooKeeperSettings.DEFAULTS;
    }

    @Override
    public Dcs connect(DcsConfig config) throws DcsException {
        Optional<EmbeddedSettings> embedded = EmbeddedSettings.parse(config.section(), config.settings());
        ZooKeeperSettings settings = clientSettings(config.section(), config.settings());
        if (embedded.isEmpty()) {
            return client(settings, config);
        }
        EmbeddedServerSupervisor supervisor = EmbeddedServerSupervisor.start(embedded.get());
        try {
            return new ZooKeeperDcs(settings, config.stateDir(), config.ttl(), Optional.of(supervisor));
        } catch (RuntimeException | Error e) {
            supervisor.close();
            throw e;
        }
    }

    /** Connects as a client only. It does not start an embedded server, but uses those of the running agents. */
    @Override
    public Dcs connectAsClient(DcsConfig config) throws DcsException {
        return client(clientSettings(config.section(), config.settings()), config);
    }

    private static Dcs client(ZooKeeperSettings settings, DcsConfig config) {
        ZooKeeperDcs dcs = new ZooKeeperDcs(settings, config.stateDir(), config.ttl());
        return settings.chroot().isEmpty() ? dcs : new ChrootedDcs(dcs, settings.chroot());
    }

    @Override
    public List<HostPort> listenAddresses(DcsConfig config) throws DcsException {
        return EmbeddedSettings.parse(config.section(), config.settings())
                .map(EmbeddedSettings::own)
                .map(own -> List.of(own.peer(), own.election(), own.client()))
                .orElse(List.of());
    }

    @Override
    public Set<Integer> applyServers(DcsConfig config) throws DcsException {
        Optional<EmbeddedSettings> embedded = EmbeddedSettings.parse(config.section(), config.settings());
        return embedded.isPresent()
                ? QuorumMembership.apply(embedded.get(), config.stateDir())
                : DcsProvider.super.applyServers(config);
    }

    /** Validates the configuration without connecting, because {@link #connect} would start the embedded server. */
    @Override
    public void check(DcsConfig config) throws DcsException {
        clientSettings(config.section(), config.settings());
    }

    /** Returns the settings with which a client reaches the section's servers, whether external or embedded. */
    public static ZooKeeperSettings clientSettings(String section, Map<String, Object> settings)
            throws DcsRefusedException {
        Optional<EmbeddedSettings> embedded = EmbeddedSettings.parse(section, settings);
        if (embedded.isEmpty()) {
            return ZooKeeperSettings.parse(section, settings);
        }
        SettingsReader in = new SettingsReader(section, settings, ZooKeeperSettings.DEFAULTS);
        for (String key : List.of("hosts", "set_acls", "auth_data", "tick_time", "use_ssl", "cacert", "cert", "key")) {
            if (settings.containsKey(key)) {
                throw in.refused(
                        key,
                        "cannot be combined with " + section + ".embedded",
                        "embedded servers and the connections to them are configured under " + section + ".embedded");
            }
        }
        EmbeddedSettings peer = embedded.get();
        return new ZooKeeperSettings(
                section, peer.clientHosts(), "", peer.clientAuth(), peer.clientAcls(), peer.tick(), true, peer.tls());
    }
}
