package org.pgregent.launcher.rest;

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.eclipse.jetty.io.Connection;
import org.eclipse.jetty.io.ssl.SslConnection;

/**
 * Ends connections whose next request, its body included, is not there in time. A byte now and then keeps the server's own idle
 * time from ever running out. Safe for use by many threads.
 */
final class SlowRequests implements Connection.Listener {

    private static final long ANSWERING = Long.MAX_VALUE;

    /** Below the listener's limit on connections, so that idle ones never shut out a health check or a failsafe request. */
    private static final int OPEN_MAX = 400;

    private final Duration patience;

    /** Since when each is waited for. */
    private final Map<Connection, Long> waiting = new ConcurrentHashMap<>();

    SlowRequests(Duration patience) {
        this.patience = patience;
    }

    @Override
    public void onOpened(Connection connection) {
        // Below TLS there is the one of HTTP, which says all.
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

    /** All of the request is here; from now on it is the caller who waits. */
    void arrived(Connection connection) {
        waiting.replace(connection, ANSWERING);
    }

    /** The next request may come, or what belongs to this one. */
    void awaits(Connection connection) {
        waiting.replace(connection, System.nanoTime());
    }

    /** To be called now and then. */
    void end() {
        long now = System.nanoTime();
        waiting.forEach((connection, since) -> {
            if (since != ANSWERING && now - since > patience.toNanos()) {
                connection.getEndPoint().close();
            }
        });
    }
}
