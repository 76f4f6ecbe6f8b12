package org.pgregent.launcher.rest;

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.eclipse.jetty.io.Connection;
import org.eclipse.jetty.io.ssl.SslConnection;

/**
 * Closes connections that do not deliver a complete request, including its body, in time. Jetty's idle timeout is not
 * enough, because a client can reset it by sending an occasional byte. Thread-safe.
 */
final class RequestReadTimeout implements Connection.Listener {

    private static final long ANSWERING = Long.MAX_VALUE;

    /** Above this many connections the longest idle one is closed, so that health checks can still connect. */
    private static final int OPEN_MAX = 400;

    private final Duration timeout;

    /** Maps each connection to the nanoTime at which its read timer started, or to ANSWERING during a request. */
    private final Map<Connection, Long> waiting = new ConcurrentHashMap<>();

    RequestReadTimeout(Duration timeout) {
        this.timeout = timeout;
    }

    @Override
    public void onOpened(Connection connection) {
        // A TLS connection wraps an HTTP connection; tracking the latter is enough.
        if (!(connection instanceof SslConnection)) {
            waiting.put(connection, System.nanoTime());
            if (waiting.size() > OPEN_MAX) {
                closeLongestIdle();
            }
        }
    }

    private void closeLongestIdle() {
        waiting.entrySet().stream()
                .filter(entry -> entry.getValue() != ANSWERING)
                .min(Map.Entry.comparingByValue())
                .ifPresent(entry -> {
                    waiting.remove(entry.getKey());
                    entry.getKey().getEndPoint().close();
                });
    }

    @Override
    public void onClosed(Connection connection) {
        waiting.remove(connection);
    }

    void stopTimer(Connection connection) {
        waiting.replace(connection, ANSWERING);
    }

    void startTimer(Connection connection) {
        waiting.replace(connection, System.nanoTime());
    }

    /** Closes the connections whose read timeout has expired. Must be called periodically. */
    void closeExpired() {
        long now = System.nanoTime();
        waiting.forEach((connection, since) -> {
            if (since != ANSWERING && now - since > timeout.toNanos()) {
                connection.getEndPoint().close();
            }
        });
    }
}
