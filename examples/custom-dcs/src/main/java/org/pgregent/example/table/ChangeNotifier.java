package org.pgregent.example.table;

import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import org.pgregent.dcs.spi.Watch;
import org.postgresql.PGConnection;
import org.postgresql.PGNotification;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Implements watches with LISTEN on a dedicated connection. While idle, it calls the SQL function {@code tick()}, so
 * that leases expire on time and watchers are notified.
 */
final class ChangeNotifier implements Runnable {

    private static final Logger LOG = LoggerFactory.getLogger(ChangeNotifier.class);
    private static final int TICK_MILLIS = 300;
    private static final Duration NETWORK_TIMEOUT = Duration.ofSeconds(3);
    private static final Duration PAUSE = Duration.ofMillis(200);

    private final CopyOnWriteArrayList<Consumer<String>> watchers = new CopyOnWriteArrayList<>();
    private final SessionFactory sessions;
    private final StatementRunner calls;

    ChangeNotifier(SessionFactory sessions, StatementRunner calls) {
        this.sessions = sessions;
        this.calls = calls;
        StatementRunner.thread(this).start();
    }

    Watch add(Set<String> keys, Runnable hint) {
        Set<String> wanted = Set.copyOf(keys);
        Consumer<String> watcher = key -> {
            if (key.isEmpty() || wanted.contains(key)) {
                hint.run();
            }
        };
        watchers.add(watcher);
        return () -> watchers.remove(watcher);
    }

    @Override
    public void run() {
        while (!calls.closed) {
            try (Connection session = sessions.open(NETWORK_TIMEOUT);
                    Statement statement = session.createStatement()) {
                session.setNetworkTimeout(Runnable::run, (int) NETWORK_TIMEOUT.toMillis());
                statement.execute("LISTEN pgregent_store");
                // Notifications sent before LISTEN are lost, so notify all watchers.
                notifyWatchers("");
                while (!calls.closed) {
                    PGNotification[] notifications =
                            session.unwrap(PGConnection.class).getNotifications(TICK_MILLIS);
                    for (PGNotification each : notifications) {
                        notifyWatchers(each.getParameter());
                    }
                    if (notifications.length == 0) {
                        statement.execute("SELECT tick()");
                    }
                }
            } catch (SQLException e) {
                LOG.debug("The LISTEN connection failed and will be reopened: {}", e.getMessage());
                calls.dropIdle();
            }
            LockSupport.parkNanos(PAUSE.toNanos());
        }
    }

    /** Notifies the watchers of a changed key. An empty string means that any key may have changed. */
    private void notifyWatchers(String key) {
        watchers.forEach(watcher -> watcher.accept(key));
    }
}
