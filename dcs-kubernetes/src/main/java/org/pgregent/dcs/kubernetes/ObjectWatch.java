package org.pgregent.dcs.kubernetes;

import com.fasterxml.jackson.databind.JsonNode;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Watch;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Notifies the listener of changed or expired keys and of crashed agent containers. Ignores lease renewals. */
final class ObjectWatch implements Watch {

    private static final Logger LOG = LoggerFactory.getLogger(ObjectWatch.class);
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(5);

    private final ApiClient api;
    private final Layout layout;
    private final LeaseExpiryTracker expiry;
    private final String prefix;
    private final Set<String> keys;
    private final Runnable hint;
    private final Map<String, String> states = new HashMap<>();
    private final Map<String, Future<?>> expiryTimers = new HashMap<>();

    /** Two threads run the watches; the others fire the lease expiry timers and add missing annotations. */
    private final ScheduledThreadPoolExecutor threads = new ScheduledThreadPoolExecutor(
            4,
            work -> {
                Thread thread = new Thread(work, "kubernetes-watch");
                thread.setDaemon(true);
                return thread;
            },
            new ThreadPoolExecutor.DiscardPolicy());

    ObjectWatch(
            ApiClient api, Layout layout, LeaseExpiryTracker expiry, String prefix, Set<String> keys, Runnable hint) {
        this.api = api;
        this.layout = layout;
        this.expiry = expiry;
        this.prefix = prefix;
        this.keys = Set.copyOf(keys);
        this.hint = hint;
    }

    /** Starts the watches. Each is reopened after two thirds of the ttl, so that a dead connection is noticed. */
    void start(Duration ttl) {
        long seconds = Math.max(1, ttl.toSeconds() * 2 / 3 - 1);
        for (ObjectName.Resource resource : List.of(layout.resource(), ObjectName.Resource.PODS)) {
            threads.execute(() -> follow(resource, seconds));
        }
    }

    private void follow(ObjectName.Resource resource, long seconds) {
        AtomicReference<String> from = new AtomicReference<>("");
        List<Edit> auxiliaryObjects = layout.auxiliaryObjects(prefix);
        while (!threads.isShutdown()) {
            DcsDeadline next = DcsDeadline.in(Duration.ofSeconds(1));
            try {
                if (resource == layout.resource()) {
                    api.findServers(DcsDeadline.in(REQUEST_TIMEOUT));
                    for (Edit auxiliary : auxiliaryObjects) {
                        api.tryCreate(auxiliary, DcsDeadline.in(REQUEST_TIMEOUT));
                    }
                    auxiliaryObjects = List.of();
                }
                api.watch(
                        resource,
                        layout.selector(prefix, resource),
                        Objects.requireNonNull(from.get()),
                        seconds,
                        event -> from.set(handleEvent(resource, event)));
            } catch (DcsException e) {
                LOG.debug("Restarting the Kubernetes watch: {}", e.getMessage());
                if (!from.getAndSet("").isEmpty()) {
                    resetAfterError();
                }
            }
            while (!next.isOver() && !threads.isShutdown()) {
                LockSupport.parkNanos(next.leftNanos());
            }
        }
    }

    /**
     * Handles a watch event and returns the resourceVersion from which to resume the watch. After an error event, such
     * as 410 Gone, the result is empty, so that the next watch starts by listing all objects.
     */
    private String handleEvent(ObjectName.Resource resource, JsonNode event) {
        ApiObject object = ApiObject.of(resource, event.path("object"), 0);
        switch (event.path("type").asText()) {
            case "ADDED", "MODIFIED" -> changed(object, true);
            case "DELETED" -> changed(object, false);
            case "ERROR" -> resetAfterError();
            default -> LOG.trace("Ignoring watch event: {}", event);
        }
        return object.resourceVersion();
    }

    private synchronized void resetAfterError() {
        states.clear();
        notifyListener();
    }

    private synchronized void changed(ApiObject object, boolean exists) {
        boolean shouldNotify = expiry.recordDeadContainers(object);
        List<KeyMapping> mappings = layout.mappings(prefix, object);
        for (KeyMapping mapping : mappings) {
            Optional<StoredKey> key = StoredKey.in(object, mapping).filter(stored -> exists);
            Optional.ofNullable(expiryTimers.remove(mapping.key())).ifPresent(timer -> timer.cancel(false));
            key.flatMap(StoredKey::term)
                    .ifPresent(term -> expiryTimers.put(
                            mapping.key(),
                            threads.schedule(
                                    this::notifyListener,
                                    expiry.expiresAt(mapping.key(), term) - System.nanoTime(),
                                    TimeUnit.NANOSECONDS)));
            if (keys.contains(mapping.key())) {
                String state = key.map(stored -> stored.stamped()
                                ? stored.version().token()
                                : "=" + new String(stored.value(), StandardCharsets.UTF_8))
                        .orElse("");
                shouldNotify |= !state.equals(states.put(mapping.key(), state));
            }
        }
        if (shouldNotify) {
            notifyListener();
        }
        if (exists && !mappings.isEmpty()) {
            threads.execute(() -> complete(object));
        }
    }

    /**
     * Adds the annotation that protects Endpoints from deletion, which is missing on objects that Patroni created. If
     * the write conflicts, the next watch event for the object retries it.
     */
    private void complete(ApiObject object) {
        try {
            Edit edit = Edit.of(object);
            layout.complete(prefix, edit);
            if (!edit.annotations().equals(object.annotations())) {
                api.write(edit, DcsDeadline.in(REQUEST_TIMEOUT));
            }
        } catch (DcsException e) {
            LOG.warn(
                    "Could not annotate {}, so kube-controller-manager may delete it when it restarts: {}",
                    object.name(),
                    e.getMessage());
        }
    }

    private void notifyListener() {
        if (!threads.isShutdown()) {
            hint.run();
        }
    }

    @Override
    public void close() {
        threads.shutdownNow();
    }
}
