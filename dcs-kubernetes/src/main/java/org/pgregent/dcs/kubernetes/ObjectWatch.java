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

/** Watches the objects and pods of one folder. Hints when a key changes, its lease runs out, or a container dies; not at a renewal. */
final class ObjectWatch implements Watch {

    private static final Logger LOG = LoggerFactory.getLogger(ObjectWatch.class);
    private static final Duration CALL = Duration.ofSeconds(5);

    private final ApiClient api;
    private final Layout layout;
    private final Expiry expiry;
    private final String folder;
    private final Set<String> keys;
    private final Runnable hint;
    private final Map<String, String> states = new HashMap<>();
    private final Map<String, Future<?>> alarms = new HashMap<>();

    /** Two threads watch; the others ring alarms and complete objects. */
    private final ScheduledThreadPoolExecutor threads = new ScheduledThreadPoolExecutor(
            4,
            work -> {
                Thread thread = new Thread(work, "kubernetes-watch");
                thread.setDaemon(true);
                return thread;
            },
            new ThreadPoolExecutor.DiscardPolicy());

    ObjectWatch(ApiClient api, Layout layout, Expiry expiry, String folder, Set<String> keys, Runnable hint) {
        this.api = api;
        this.layout = layout;
        this.expiry = expiry;
        this.folder = folder;
        this.keys = Set.copyOf(keys);
        this.hint = hint;
    }

    /** Each request lasts two thirds of the ttl, so that a silent connection is noticed in time. */
    void start(Duration ttl) {
        long seconds = Math.max(1, ttl.toSeconds() * 2 / 3 - 1);
        for (ObjectName.Resource resource : List.of(layout.resource(), ObjectName.Resource.PODS)) {
            threads.execute(() -> follow(resource, seconds));
        }
    }

    private void follow(ObjectName.Resource resource, long seconds) {
        AtomicReference<String> from = new AtomicReference<>("");
        List<Edit> companions = layout.companions(folder);
        while (!threads.isShutdown()) {
            DcsDeadline next = DcsDeadline.in(Duration.ofSeconds(1));
            try {
                if (resource == layout.resource()) {
                    api.findServers(DcsDeadline.in(CALL));
                    for (Edit companion : companions) {
                        api.offer(companion, DcsDeadline.in(CALL));
                    }
                    companions = List.of();
                }
                api.watch(
                        resource,
                        layout.selector(folder, resource),
                        Objects.requireNonNull(from.get()),
                        seconds,
                        event -> from.set(heard(resource, event)));
            } catch (DcsException e) {
                LOG.debug("{}", e.getMessage());
                if (!from.getAndSet("").isEmpty()) {
                    disturbed();
                }
            }
            while (!next.isOver() && !threads.isShutdown()) {
                LockSupport.parkNanos(next.leftNanos());
            }
        }
    }

    /** Returns the resourceVersion to go on from. After an error, such as 410, that is empty: all objects are listed anew. */
    private String heard(ObjectName.Resource resource, JsonNode event) {
        ApiObject object = ApiObject.of(resource, event.path("object"), 0);
        switch (event.path("type").asText()) {
            case "ADDED", "MODIFIED" -> changed(object, true);
            case "DELETED" -> changed(object, false);
            case "ERROR" -> disturbed();
            default -> LOG.trace("no change: {}", event);
        }
        return object.resourceVersion();
    }

    private synchronized void disturbed() {
        states.clear();
        ring();
    }

    private synchronized void changed(ApiObject object, boolean exists) {
        boolean news = expiry.noteDeaths(object);
        List<Place> places = layout.places(folder, object);
        for (Place place : places) {
            Optional<StoredKey> key = StoredKey.in(object, place).filter(stored -> exists);
            Optional.ofNullable(alarms.remove(place.key())).ifPresent(alarm -> alarm.cancel(false));
            key.flatMap(StoredKey::term)
                    .ifPresent(term -> alarms.put(
                            place.key(),
                            threads.schedule(
                                    this::ring,
                                    expiry.end(place.key(), term) - System.nanoTime(),
                                    TimeUnit.NANOSECONDS)));
            if (keys.contains(place.key())) {
                String state = key.map(stored -> stored.stamped()
                                ? stored.version().token()
                                : "=" + new String(stored.value(), StandardCharsets.UTF_8))
                        .orElse("");
                news |= !state.equals(states.put(place.key(), state));
            }
        }
        if (news) {
            ring();
        }
        if (exists && !places.isEmpty()) {
            threads.execute(() -> complete(object));
        }
    }

    /** For objects that Patroni made. After a conflict another event follows. */
    private void complete(ApiObject object) {
        try {
            Edit edit = Edit.of(object);
            layout.complete(folder, edit);
            if (!edit.annotations().equals(object.annotations())) {
                api.write(edit, DcsDeadline.in(CALL));
            }
        } catch (DcsException e) {
            LOG.warn(
                    "{} is not protected against a restart of the controller manager: {}",
                    object.name(),
                    e.getMessage());
        }
    }

    private void ring() {
        if (!threads.isShutdown()) {
            hint.run();
        }
    }

    @Override
    public void close() {
        threads.shutdownNow();
    }
}
