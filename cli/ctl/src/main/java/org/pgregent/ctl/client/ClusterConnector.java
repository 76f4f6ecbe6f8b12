package org.pgregent.ctl.client;

import java.net.ConnectException;
import java.util.Optional;
import org.pgregent.config.ClientConfig;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;

/** Provides access to clusters, through the DCS or one member's REST API. Connects to the DCS on first use. */
public final class ClusterConnector implements AutoCloseable {

    @FunctionalInterface
    public interface DcsOpener {
        Dcs open() throws ConfigException, DcsException;
    }

    private final ClientConfig config;
    private final Optional<String> apiUrl;
    private final MemberApi api;
    private final DcsOpener dcsOpener;
    private Optional<Dcs> dcs = Optional.empty();

    /** @param apiUrl the URL of any member's REST API; if present, it is used instead of the DCS */
    public ClusterConnector(ClientConfig config, Optional<String> apiUrl, MemberApi api, DcsOpener dcsOpener) {
        this.config = config;
        this.apiUrl = apiUrl.map(url -> url.replaceFirst("/(patroni/?)?$", ""));
        boolean tlsOnly =
                apiUrl.map(url -> url.startsWith("https:")).orElseGet(() -> config.flag("restapi.verify_members"));
        this.api = tlsOnly ? withTlsOnly(api) : api;
        this.dcsOpener = dcsOpener;
    }

    /** Wraps the client so that it refuses http URLs, over which the password would be sent in clear text. */
    private static MemberApi withTlsOnly(MemberApi api) {
        return (method, url, body, timeout) -> {
            if (!url.startsWith("https://")) {
                throw new ConnectException(
                        url + " does not use TLS, which restapi.verify_members or --api-url requires");
            }
            return api.send(method, url, body, timeout);
        };
    }

    public MemberApi api() {
        return api;
    }

    public ClientConfig config() {
        return config;
    }

    public Optional<String> apiUrl() {
        return apiUrl;
    }

    public boolean hasDefaultCluster() {
        return apiUrl.isPresent() || config.scope().isPresent();
    }

    /** Returns the named or else the default cluster. A Citus group is treated as a cluster of its own. */
    public Cluster cluster(Optional<String> named, Optional<Integer> group) throws CtlException {
        if (apiUrl.isPresent()) {
            return new ApiCluster(apiUrl.get(), named, api);
        }
        String scope = named.or(config::scope)
                .orElseThrow(() -> new CtlException(
                        "no cluster name was given: pass it as an argument, or set scope in the configuration file"));
        return new DcsCluster(scope, group, dcs(), config.basePath(scope), api);
    }

    /** Like {@link #cluster}, but prefers the agent that the configuration describes, if it embeds a DCS server. */
    public Cluster clusterOfLocalAgent(Optional<String> named) throws CtlException {
        Optional<String> scope = named.or(config::scope);
        if (scope.isEmpty()
                || config.embeddedHosts().isEmpty()
                || config.stateDir().isEmpty()) {
            return cluster(named, Optional.empty());
        }
        return new LocalAgentCluster(scope.get(), config.stateDir().get(), () -> cluster(named, Optional.empty()));
    }

    Dcs dcs() throws CtlException {
        if (dcs.isEmpty()) {
            try {
                dcs = Optional.of(dcsOpener.open());
            } catch (ConfigException | DcsException e) {
                throw new CtlException(e.getMessage());
            }
        }
        return dcs.get();
    }

    @Override
    public void close() {
        dcs.ifPresent(Dcs::close);
    }
}
