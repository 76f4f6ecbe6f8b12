package org.pgregent.operations.events;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.pgregent.admin.model.Event;
import org.pgregent.admin.protocol.Call;
import org.pgregent.admin.protocol.PeerEndpoints.EventCursor;
import org.pgregent.admin.protocol.PeerEndpoints.EventPage;
import org.pgregent.host.StateEntry;
import org.pgregent.operations.dispatch.StoredFormat;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** This member's copy of the cluster's recent events. Thread-safe; only the constructor and {@link #save} do I/O. */
public final class EventLog {
    private static final Logger LOG = LoggerFactory.getLogger(EventLog.class);

    /** The limit is per category, so that frequent events do not displace rare ones. */
    static final int KEPT_OF_EACH_CATEGORY = 200;

    static final int PAGE_SIZE = 100;

    record Saved(List<Event> events) {}

    static final StoredFormat<Saved> FORMAT = new StoredFormat<>(Saved.class, 1);

    private static final Comparator<Event> BY_TIME =
            Comparator.comparing(Event::time).thenComparing(Event::id);

    /** Orders the copies of one event, the most complete first. All members choose the same. */
    private static final Comparator<Event> BEST_FIRST = Comparator.comparing(
                    (Event event) -> event.durationMillis().isEmpty())
            .thenComparing(event -> event.caller().isEmpty())
            .thenComparing(Event::time)
            .thenComparing(Event::member);

    /** @param sequence counts the changes of this log */
    private record Entry(Event event, long sequence) {}

    private final String id = Call.newId();
    private final Path file;
    private final Object fileLock = new Object();
    private final Map<String, Entry> entries = new HashMap<>();
    private final List<Consumer<Event>> listeners = new CopyOnWriteArrayList<>();
    private final AtomicLong sequence = new AtomicLong();
    private long savedSequence;

    public EventLog(Path stateDir) {
        this.file = StateEntry.EVENTS.in(stateDir);
        try {
            FORMAT.read(file).ifPresent(saved -> saved.events().forEach(this::merge));
        } catch (IOException e) {
            LOG.warn(
                    "The earlier events must come from the other members, because {} cannot be read: {}",
                    file,
                    e.getMessage());
        }
        savedSequence = sequence.get();
    }

    /** Adds a listener for the events that this member records. It must not block. */
    void onOwnEvent(Consumer<Event> listener) {
        listeners.add(listener);
    }

    void add(Event own) {
        if (merge(own)) {
            listeners.forEach(listener -> listener.accept(own));
        }
    }

    /** Adds any member's copy of an event, and returns whether the log has changed. */
    synchronized boolean merge(Event copy) {
        Optional<Event> known = find(copy.id());
        Event merged = known.map(other -> combined(other, copy)).orElse(copy);
        if (known.equals(Optional.of(merged))) {
            return false;
        }
        entries.put(merged.id(), new Entry(merged, sequence.incrementAndGet()));
        List<Event> alike = of(merged.category()).toList();
        if (alike.size() > KEPT_OF_EACH_CATEGORY) {
            entries.remove(Collections.min(alike, BY_TIME).id());
        }
        return true;
    }

    private static Event combined(Event known, Event copy) {
        Event best = BEST_FIRST.compare(known, copy) <= 0 ? known : copy;
        return withCaller(best, best.caller().or(known::caller).or(copy::caller));
    }

    static Event withCaller(Event event, Optional<String> caller) {
        return new Event(
                event.id(),
                event.time(),
                event.category(),
                event.member(),
                event.summary(),
                event.details(),
                caller,
                event.durationMillis(),
                event.health());
    }

    synchronized Optional<Event> find(String eventId) {
        return Optional.ofNullable(entries.get(eventId)).map(Entry::event);
    }

    synchronized Optional<Event> latest(Event.Category category) {
        return of(category).max(BY_TIME);
    }

    private Stream<Event> of(Event.Category category) {
        return entries.values().stream().map(Entry::event).filter(event -> event.category() == category);
    }

    /** Returns the events, the oldest first. */
    public synchronized List<Event> list() {
        return entries.values().stream().map(Entry::event).sorted(BY_TIME).toList();
    }

    synchronized EventPage after(EventCursor cursor) {
        long seen = cursor.log().equals(id) ? cursor.sequence() : 0;
        List<Entry> page = entries.values().stream()
                .filter(entry -> entry.sequence() > seen)
                .sorted(Comparator.comparing(Entry::sequence))
                .limit(PAGE_SIZE)
                .toList();
        long last = page.stream().mapToLong(Entry::sequence).max().orElse(seen);
        return new EventPage(page.stream().map(Entry::event).toList(), new EventCursor(id, last));
    }

    /** Writes the file if the log has changed. A failure is only logged, because the other members have copies. */
    void save() {
        synchronized (fileLock) {
            if (savedSequence == sequence.get()) {
                return;
            }
            savedSequence = sequence.get();
            try {
                FORMAT.write(file, new Saved(list()));
            } catch (IOException e) {
                LOG.warn("Cannot save the latest events in {}: {}", file, e.toString());
            }
        }
    }
}
