package org.pgregent.dcs.zookeeper.embedded;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.ProxySelector;
import java.net.SocketAddress;
import java.net.URI;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.apache.zookeeper.server.quorum.QuorumPeer.QuorumServer;
import org.pgregent.dcs.spi.HostPort;

/**
 * Exempts the connections between the embedded servers from the JVM's SOCKS proxy. ZooKeeper creates those sockets
 * itself, so the only way is to wrap the default proxy selector. That still decides about all other connections.
 */
final class QuorumProxyBypass extends ProxySelector {

    private final ProxySelector others;
    private final Set<URI> exempt;

    private QuorumProxyBypass(ProxySelector others, Set<URI> exempt) {
        this.others = others;
        this.exempt = exempt;
    }

    /** Installs the bypass, but only if a connection to one of the servers would otherwise use a SOCKS proxy. */
    static synchronized void exempt(Collection<QuorumServer> servers) {
        ProxySelector current = ProxySelector.getDefault();
        if (current == null) {
            return;
        }
        Set<URI> ports = new HashSet<>();
        for (QuorumServer server : servers) {
            server.addr.getAllAddresses().forEach(address -> ports.add(uri(address)));
            server.electionAddr.getAllAddresses().forEach(address -> ports.add(uri(address)));
        }
        if (ports.stream().anyMatch(port -> usesSocks(current, port))) {
            ProxySelector.setDefault(new QuorumProxyBypass(current, ports));
        }
    }

    /** Returns the URI with which a socket asks for its proxy. */
    private static URI uri(InetSocketAddress address) {
        return URI.create("socket://" + new HostPort(address.getHostString(), address.getPort()));
    }

    private static boolean usesSocks(ProxySelector selector, URI port) {
        return selector.select(port).stream().anyMatch(proxy -> proxy.type() == Proxy.Type.SOCKS);
    }

    @Override
    public List<Proxy> select(URI uri) {
        return exempt.contains(uri) ? List.of(Proxy.NO_PROXY) : others.select(uri);
    }

    @Override
    public void connectFailed(URI uri, SocketAddress proxy, IOException failure) {
        others.connectFailed(uri, proxy, failure);
    }
}
