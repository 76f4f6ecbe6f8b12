package org.pgregent.rest;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.time.Duration;
import org.eclipse.jetty.http.UriCompliance;
import org.eclipse.jetty.server.HttpConfiguration;
import org.eclipse.jetty.server.NetworkConnectionLimit;
import org.eclipse.jetty.server.SecureRequestCustomizer;
import org.eclipse.jetty.server.Server;
import org.eclipse.jetty.server.ServerConnector;
import org.eclipse.jetty.server.SslConnectionFactory;
import org.eclipse.jetty.util.ssl.SslContextFactory;
import org.pgregent.config.RestConfig;
import org.pgregent.config.RestConfig.ClientCertificates;
import org.pgregent.config.RestConfig.Tls;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.host.tls.ReloadingTls;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** One listening socket of the REST server, with or without TLS. Not thread-safe. */
final class RestListener {

    private static final Logger LOG = LoggerFactory.getLogger(RestListener.class);

    /** Limits client connections so that resources remain for the connections to the DCS and to PostgreSQL. */
    private static final int CONNECTIONS_MAX = 500;

    private static final int HEADERS_MAX = 8 * 1024;
    private static final int BACKLOG_MIN = 50;
    private static final Duration IDLE = Duration.ofSeconds(30);

    private final Server server;
    private final RestConfig config;
    private final ServerConnector connector;
    private final NetworkConnectionLimit limit;

    RestListener(Server server, RestConfig config, OpenConnections connections) throws IOException {
        this.server = server;
        this.config = config;
        HttpConfiguration http = new HttpConfiguration();
        http.setSendServerVersion(false);
        http.setRequestHeaderSize(HEADERS_MAX);
        // Accept paths such as //leader, which clients produce by concatenating a base URL and a path.
        http.setUriCompliance(UriCompliance.DEFAULT.with("slashes", UriCompliance.Violation.AMBIGUOUS_EMPTY_SEGMENT));
        // Jetty's default answers 400 unless the certificate has the name in the Host header, but load balancers and
        // other members often connect by IP address.
        http.addCustomizer(new SecureRequestCustomizer(false));
        TolerantHttp plain = new TolerantHttp(http);
        connector = config.tls().isPresent()
                ? new ServerConnector(
                        server,
                        1,
                        1,
                        new SslConnectionFactory(context(config.tls().get()), plain.getProtocol()),
                        plain)
                : new ServerConnector(server, 1, 1, plain);
        HostPort listen = config.listen();
        connector.setHost(listen.isWildcard() ? null : listen.host());
        connector.setPort(listen.port());
        connector.setAcceptQueueSize(Math.max(config.backlog(), BACKLOG_MIN));
        connector.setIdleTimeout(IDLE.toMillis());
        connector.setReuseAddress(true);
        connector.addBean(connections);
        limit = new NetworkConnectionLimit(CONNECTIONS_MAX, connector);
    }

    /** Creates a TLS context that checks its files at each handshake, so a renewed certificate needs no reload. */
    private static SslContextFactory.Server context(Tls tls) throws IOException {
        SslContextFactory.Server factory = new SslContextFactory.Server();
        factory.setSslContext(ReloadingTls.of(tls.files()).context());
        factory.setWantClientAuth(tls.clients() == ClientCertificates.OPTIONAL);
        factory.setNeedClientAuth(tls.clients() == ClientCertificates.REQUIRED);
        if (!tls.suites().isEmpty()) {
            factory.setIncludeCipherSuites(tls.suites().toArray(String[]::new));
            factory.setExcludeCipherSuites();
        }
        return factory;
    }

    boolean serves(RestConfig other) {
        return config.listen().equals(other.listen())
                && config.tls().equals(other.tls())
                && config.backlog() == other.backlog();
    }

    /** Starts listening. May be called again after {@link #close}. */
    void open() throws IOException {
        try {
            limit.start();
            server.addConnector(connector);
            connector.start();
        } catch (Exception e) {
            close();
            throw new IOException(
                    "restapi.listen '" + config.listen() + "' cannot be used (" + reason(e)
                            + "): free that port or choose another one",
                    e);
        }
    }

    /**
     * Whether any port can be bound on the listen address. After a failed bind, this distinguishes a port in use from
     * an address that is not local. The error message cannot be used for that, because it is localized.
     */
    boolean canBindAnotherPort() {
        try (ServerSocket any = new ServerSocket(0, 1, InetAddress.getByName(connector.getHost()))) {
            return any.isBound();
        } catch (IOException notLocal) {
            return false;
        }
    }

    private static String reason(Throwable e) {
        return e.getCause() == null ? String.valueOf(e.getMessage()) : reason(e.getCause());
    }

    void close() {
        try {
            connector.stop();
            server.removeConnector(connector);
            limit.stop();
        } catch (Exception e) {
            LOG.warn("The REST API listener on {} did not stop cleanly: {}", config.listen(), e.toString());
        }
    }

    boolean usesPort(int port) {
        return config.listen().port() == port;
    }

    int port() {
        return connector.getLocalPort();
    }
}
