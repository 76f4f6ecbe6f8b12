package org.pgregent.dcs.zookeeper;

import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.zookeeper.AddWatchMode;
import org.apache.zookeeper.KeeperException.Code;
import org.pgregent.dcs.spi.Watch;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Dispatches ZooKeeper watch events to the listeners of each key. The server-side watches are registered again on every
 * connection and never removed: the agent always watches the same few keys, and events without a listener are dropped.
 */
final class Watches {

    private static final Logger LOG = LoggerFactory.getLogger(Watches.class);

    private record Registered(Set<String> keys, Runnable hint) {}

    private final Map<Object, Registered> registered = new ConcurrentHashMap<>();

    Watch register(Set<String> keys, Runnable hint) {
        Object name = new Object();
        registered.put(name, new Registered(Set.copyOf(keys), hint));
        return () -> registered.remove(name);
    }

    void clear() {
        registered.clear();
    }

    /** Restores the watches if connected, and notifies all listeners because events may have been missed. */
    void connectionChanged(Session session) {
        if (session.isConnected()) {
            registered.values().stream()
                    .flatMap(registration -> registration.keys.stream())
                    .distinct()
                    .forEach(key -> set(session, key));
        }
        registered.values().forEach(registration -> registration.hint.run());
    }

    void set(Session session, Set<String> keys) {
        keys.forEach(key -> set(session, key));
    }

    private void set(Session session, String key) {
        session.send((client, answer) -> client.watchers()
                        .add()
                        .withMode(AddWatchMode.PERSISTENT)
                        .inBackground(answer)
                        .usingWatcher((org.apache.zookeeper.Watcher) event -> changed(event.getPath()))
                        .forPath(key))
                .whenComplete((event, failure) -> {
                    // A connection loss needs no warning, because the watches are registered again after reconnecting.
                    if (failure != null) {
                        LOG.warn("Could not watch {} in ZooKeeper; changes will be noticed late", key, failure);
                    } else if (event.getResultCode() != Code.OK.intValue()
                            && event.getResultCode() != Code.CONNECTIONLOSS.intValue()) {
                        LOG.warn(
                                "Could not watch {} in ZooKeeper ({}); changes will be noticed late",
                                key,
                                Code.get(event.getResultCode()));
                    }
                });
    }

    private void changed(String path) {
        registered.values().stream()
                .filter(registration -> path == null || registration.keys.contains(path))
                .forEach(registration -> registration.hint.run());
    }
}
