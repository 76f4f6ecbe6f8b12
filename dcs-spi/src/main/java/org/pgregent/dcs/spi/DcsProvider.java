package org.pgregent.dcs.spi;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** The entry point of a DCS plug-in. {@link java.util.ServiceLoader} needs a public no-argument constructor. */
public interface DcsProvider {

    /** Returns the provider's name, such as {@code zookeeper}: short, lower case and unique on the class path. */
    String name();

    /** Returns the top-level configuration sections that select this provider, with the preferred name first. */
    default Set<String> sections() {
        return Set.of(name());
    }

    /**
     * Returns the default values (strings, numbers and booleans) of the provider's settings, by key. The provider must
     * apply them itself; the agent only displays them, and only for keys in its configuration schema.
     */
    default Map<String, Object> defaults() {
        return Map.of();
    }

    /** Returns the smallest ttl for which this DCS can keep a lease reliably. */
    Duration shortestTtl();

    /**
     * Opens a connection without waiting for the DCS. If the DCS is unreachable, calls on the connection fail, not this
     * method.
     *
     * @throws DcsRefusedException if the configuration is invalid; the message has one line per problem, with key,
     *     value and remedy
     */
    Dcs connect(DcsConfig config) throws DcsException;

    /**
     * Opens a connection for a client that is not a cluster member, such as regentctl. Unlike {@link #connect}, it must
     * not start an embedded server or affect this node's lease.
     */
    default Dcs connectAsClient(DcsConfig config) throws DcsException {
        return connect(config);
    }

    /**
     * Returns the addresses that {@link #connect} will bind for an embedded server. An agent that runs inside an
     * application refuses to start if one of them is in use.
     *
     * @throws DcsRefusedException if the configuration is invalid, as for {@link #connect}
     */
    default List<HostPort> listenAddresses(DcsConfig config) throws DcsException {
        return List.of();
    }

    /**
     * Makes the running embedded servers accept the server list in the settings, without a restart. A server that the
     * list omits is removed before this method returns. A new server joins by itself when it is started. The caller is
     * a client, as for {@link #connectAsClient}, and may repeat the call.
     *
     * @return the IDs of the servers that vote
     * @throws DcsRefusedException if this DCS has no embedded servers, or if they do not accept the list
     */
    default Set<Integer> applyServers(DcsConfig config) throws DcsException {
        throw new DcsRefusedException("the DCS " + name() + " has no embedded servers: use its own tools");
    }

    /**
     * Validates the settings and the files that they refer to, without starting a server or waiting for the DCS.
     *
     * @throws DcsRefusedException if the configuration is invalid, as for {@link #connect}
     */
    default void check(DcsConfig config) throws DcsException {
        connect(config).close();
    }
}
