package org.pgregent.rest;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;
import org.eclipse.jetty.io.Connection;
import org.eclipse.jetty.io.ssl.SslConnection;
import org.pgregent.host.net.ConnectionLimit;

/**
 * Keeps slow or numerous clients from locking out health checks. It closes a connection that does not deliver its
 * request or take its response in time; Jetty's idle timeout is not enough, because an occasional byte resets it. It
 * also limits the number of connections. Thread-safe.
 */
final class OpenConnections implements Connection.Listener {

    private static final long NO_TIMER = Long.MAX_VALUE;

    /** The maximum number of open connections. It is below the limit at which Jetty stops accepting new ones. */
    static final int OPEN_MAX = 400;

    private final Duration timeout;
    private final ConnectionLimit<Connection> limit;

    /** Maps each connection to the nanoTime at which the server began to wait for its client. */
    private final Map<Connection, Long> waiting = new ConcurrentHashMap<>();

    OpenConnections(Duration timeout, Supplier<Set<InetAddress>> members) {
        this.timeout = timeout;
        this.limit = new ConnectionLimit<>(OPEN_MAX, members, OpenConnections::close);
    }

    static void close(Connection connection) {
        connection.getEndPoint().close();
    }

    @Override
    public void onOpened(Connection connection) {
        // A TLS connection wraps an HTTP connection; tracking the latter is enough.
        if (!(connection instanceof SslConnection)) {
            waiting.put(connection, NO_TIMER);
            awaitClient(connection);
        }
    }

    @Override
    public void onClosed(Connection connection) {
        waiting.remove(connection);
        limit.remove(connection);
    }

    /** Starts the timer, because the server now waits until the client has sent or read something. */
    void awaitClient(Connection connection) {
        if (waiting.replace(connection, System.nanoTime()) != null
                && connection.getEndPoint().getRemoteSocketAddress() instanceof InetSocketAddress client) {
            limit.add(connection, client.getAddress());
            // The connection may have been closed meanwhile.
            if (!waiting.containsKey(connection)) {
                limit.remove(connection);
            }
        }
    }

    /** Exempts a connection from the timeout and the connection limit while its request is being handled. */
    void work(Connection connection) {
        waiting.replace(connection, NO_TIMER);
        limit.remove(connection);
    }

    /** Exempts an event stream from the timeout. The stream may still be closed to make room for a new connection. */
    void stream(Connection connection) {
        waiting.replace(connection, NO_TIMER);
    }

    /** Closes the connections whose timeout has expired. Must be called periodically. */
    void closeExpired() {
        long now = System.nanoTime();
        waiting.forEach((connection, since) -> {
            if (since != NO_TIMER && now - since > timeout.toNanos()) {
                close(connection);
            }
        });
    }
}
