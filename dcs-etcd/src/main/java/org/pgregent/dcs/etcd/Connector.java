package org.pgregent.dcs.etcd;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Maintains a connection to one etcd server at a time, and switches to the next server of {@link Endpoints} when it
 * fails. gRPC's load balancing is not used: it would stay with a server that accepts connections but does not answer,
 * and it would wait up to two minutes before it retries a server that was down.
 */
final class Connector {

    private static final Logger LOG = LoggerFactory.getLogger(Connector.class);

    /** The delay before reconnecting to a failed server, so that retries do not flood it while it starts. */
    private static final long RECONNECT_DELAY_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

    private final EtcdSettings settings;
    private final Endpoints endpoints;
    private final Duration ttl;
    private final Map<Endpoint, Long> failedAtNanos = new HashMap<>();
    private final AtomicReference<@Nullable Endpoint> serving = new AtomicReference<>();
    private @Nullable Connection current;
    private @Nullable Endpoint nextServer;
    private Optional<EtcdSettings.Login> configuredLogin;
    private Optional<EtcdSettings.Login> login;
    private boolean closed;
    private volatile Runnable afterChange = () -> {};

    Connector(EtcdSettings settings, Endpoints endpoints, Duration ttl) {
        this.ttl = ttl;
        this.settings = settings;
        this.endpoints = endpoints;
        this.configuredLogin = settings.login();
        this.login = settings.login();
    }

    /** Sets the listener that is called when the current connection is replaced. The listener must not block. */
    void afterChange(Runnable listener) {
        afterChange = listener;
    }

    /** Returns the current connection, opening one if necessary. The caller must release it. */
    Connection acquire(DcsDeadline deadline) throws DcsException {
        List<Endpoint> all = endpoints.all(deadline);
        backOff(all, deadline);
        boolean changed;
        Connection connection;
        synchronized (this) {
            if (closed) {
                throw new DcsUnavailableException("the connection to etcd is closed");
            }
            Connection before = current;
            if (current == null) {
                Endpoint server = nextServer != null && all.contains(nextServer) ? nextServer : all.get(0);
                current = open(server);
                LOG.debug("Connecting to etcd server {}", server);
            }
            connection = current;
            connection.use();
            changed = connection != before;
        }
        if (changed) {
            afterChange.run();
        }
        return connection;
    }

    private Connection open(Endpoint server) throws DcsRefusedException {
        return Connection.open(server, endpoints.withDnsFallback(server), settings.tls(), login, ttl);
    }

    private void backOff(List<Endpoint> all, DcsDeadline deadline) throws DcsException {
        long wait;
        synchronized (this) {
            Endpoint next = nextServer == null ? all.get(0) : nextServer;
            Long failed = failedAtNanos.get(next);
            wait = current != null || failed == null ? 0 : failed + RECONNECT_DELAY_NANOS - System.nanoTime();
        }
        if (wait > 0) {
            deadline.sleep(wait, "etcd");
        }
    }

    /** Records that the server has responded, and logs it if the previous response came from another server. */
    void recordResponse(Connection connection) {
        connection.recordResponse();
        Endpoint server = connection.server();
        if (!server.equals(serving.getAndSet(server))) {
            LOG.info("Selected new etcd server {}", server);
        }
    }

    /** Retires a connection that has failed; the next connection goes to the next server. */
    void switchServer(Connection connection) {
        move(connection, true);
    }

    /** Retires the connection; the next connection goes to the same server. */
    void reconnect(Connection connection) {
        move(connection, false);
    }

    private void move(Connection connection, boolean toNext) {
        synchronized (this) {
            if (current != connection) {
                return;
            }
            current = null;
            nextServer = connection.server();
            if (toNext) {
                failedAtNanos.put(connection.server(), System.nanoTime());
                nextServer = next(connection.server());
            }
        }
        connection.retire();
    }

    private Endpoint next(Endpoint server) {
        try {
            List<Endpoint> all = endpoints.all(DcsDeadline.in(Duration.ZERO));
            return all.get((all.indexOf(server) + 1) % all.size());
        } catch (DcsException unknown) {
            return server;
        }
    }

    /** Reconnects with or without the configured credentials, after authentication was enabled or disabled in etcd. */
    void useLogin(Connection connection, boolean wantLogin) {
        synchronized (this) {
            login = wantLogin ? configuredLogin : Optional.empty();
        }
        reconnect(connection);
    }

    /** Reconnects with the credentials of a reloaded configuration. */
    void changeLogin(Optional<EtcdSettings.Login> next) {
        Connection connection;
        synchronized (this) {
            configuredLogin = next;
            login = next;
            connection = current;
        }
        if (connection != null) {
            reconnect(connection);
        }
    }

    synchronized Optional<EtcdSettings.Login> configuredLogin() {
        return configuredLogin;
    }

    synchronized boolean usesLogin() {
        return login.isPresent();
    }

    synchronized boolean isCurrent(Connection connection) {
        return current == connection;
    }

    void close() {
        Connection last;
        synchronized (this) {
            closed = true;
            last = current;
            current = null;
        }
        if (last != null) {
            last.close();
        }
    }
}
