package org.pgregent.jdbc;

import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;

/**
 * The routers of one {@link Cluster}. A router that has been unused for a minute is closed, with its monitors.
 * Thread-safe.
 */
final class Routers {

    private static final Duration UNUSED_MAX = Duration.ofMinutes(1);

    private static final class Entry {
        private final Router router;
        private int connecting;
        private long usedNanos;

        Entry(Router router) {
            this.router = router;
        }
    }

    private final Cluster cluster;
    private final boolean ownsCluster;
    private final Map<Route, Entry> entries = new HashMap<>();
    private final Lock lock = new ReentrantLock();
    private boolean closed;

    /** @param ownsCluster if true, closing the last router also closes {@code cluster} and this object */
    Routers(Cluster cluster, boolean ownsCluster) {
        this.cluster = cluster;
        this.ownsCluster = ownsCluster;
    }

    /** Opens a connection. Returns empty if this object has been closed. */
    Optional<Connection> connect(Route route, Duration timeout) throws SQLException {
        Entry entry;
        lock.lock();
        try {
            if (closed) {
                return Optional.empty();
            }
            entry = entries.computeIfAbsent(
                    route, added -> new Entry(new Router(cluster, added, () -> closeIfUnused(added))));
            entry.connecting++;
        } finally {
            lock.unlock();
        }
        try {
            return Optional.of(JdbcCalls.connect(entry.router.connect(timeout)));
        } finally {
            lock.lock();
            try {
                entry.connecting--;
                entry.usedNanos = System.nanoTime();
            } finally {
                lock.unlock();
            }
        }
    }

    private void closeIfUnused(Route route) {
        lock.lock();
        try {
            Entry entry = entries.get(route);
            if (entry == null) {
                return;
            } else if (entry.connecting > 0 || entry.router.hasSessions()) {
                entry.usedNanos = System.nanoTime();
            } else if (System.nanoTime() - entry.usedNanos > UNUSED_MAX.toNanos()) {
                entries.remove(route);
                entry.router.close();
            }
            if (ownsCluster && entries.isEmpty()) {
                close();
            }
        } finally {
            lock.unlock();
        }
    }

    void close() {
        lock.lock();
        try {
            closed = true;
            entries.values().forEach(entry -> entry.router.close());
            entries.clear();
            if (ownsCluster) {
                cluster.close();
            }
        } finally {
            lock.unlock();
        }
    }
}
