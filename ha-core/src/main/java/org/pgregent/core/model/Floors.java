package org.pgregent.core.model;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The floors of the most recent timelines. A floor is a WAL position, published by the primary, up to which commits
 * must survive a failover. It never decreases, and only an operator can remove it. ADR 21 explains the design.
 *
 * @param acceptedBefore a timeline number. An operator has accepted the loss of all commits of earlier timelines that
 *     this timeline does not contain
 */
public record Floors(List<Floor> floors, long acceptedBefore) {

    public static final Floors NONE = new Floors(List.of(), 0);

    /**
     * How many timelines have their floor in the /status key. A node on an even older timeline uses the floor that it
     * has saved locally.
     */
    private static final int PUBLISHED_MAX = 4;

    private static final Pattern TIMELINE = Pattern.compile("\\d{1,10}");
    private static final Pattern LSN = Pattern.compile("\\p{XDigit}{1,8}/\\p{XDigit}{1,8}");

    /**
     * The floor of one timeline.
     *
     * @param position in synchronous mode, the end of a record that the required standbys have flushed, or zero if
     *     there is none yet; otherwise {@code written} minus maximum_lag_on_failover
     * @param written the primary's own flush position
     */
    public record Floor(Timeline timeline, Lsn position, Lsn written, boolean synchronous) {

        public WalEnd end() {
            return new WalEnd(timeline, position);
        }

        public WalEnd primaryEnd() {
            return new WalEnd(timeline, written);
        }

        private Floor merged(Floor other) {
            Floor later = written.isAfter(other.written) ? this : other;
            return synchronous && other.synchronous
                    ? new Floor(timeline, Lsn.max(position, other.position), later.written, true)
                    : later;
        }
    }

    public Floors {
        SortedMap<Timeline, Floor> merged = new TreeMap<>();
        floors.stream()
                .filter(floor -> floor.timeline().number() >= acceptedBefore)
                .forEach(floor -> merged.merge(floor.timeline(), floor, Floor::merged));
        floors = List.copyOf(merged.values());
    }

    public Optional<Floor> last() {
        return floors.stream().reduce((earlier, later) -> later);
    }

    /**
     * Returns the WAL position that a new primary must have reached in synchronous mode. Until a new timeline has a
     * floor, the floor of the previous timeline applies.
     */
    public Optional<WalEnd> synchronous() {
        return floors.stream()
                .filter(floor -> !floor.synchronous() || !floor.position().isZero())
                .reduce((earlier, later) -> later)
                .filter(Floor::synchronous)
                .map(Floor::end);
    }

    /** Returns the nonzero floors of the given timeline and of all earlier ones. */
    public List<WalEnd> upTo(Timeline timeline) {
        return floors.stream()
                .filter(floor -> !timeline.isBefore(floor.timeline())
                        && !floor.position().isZero())
                .map(Floor::end)
                .toList();
    }

    public Floors plus(Floors other) {
        return new Floors(
                Stream.concat(floors.stream(), other.floors.stream()).toList(),
                Math.max(acceptedBefore, other.acceptedBefore));
    }

    public Floors accepting(Timeline timeline) {
        return new Floors(floors, timeline.number());
    }

    /**
     * Returns a copy with only the newest floors. It also keeps the last floor at or before the timeline {@code own},
     * which a node on that timeline still needs.
     */
    public Floors trimmed(Timeline own) {
        Optional<Timeline> kept = upTo(own).stream().map(WalEnd::timeline).reduce((earlier, later) -> later);
        return new Floors(
                floors.stream()
                        .filter(floor -> floors.indexOf(floor) >= floors.size() - PUBLISHED_MAX
                                || kept.equals(Optional.of(floor.timeline())))
                        .toList(),
                acceptedBefore);
    }

    /**
     * Returns the floors as JSON fields. Numbers are written as strings, so that the map is still equal after it has
     * been written and parsed.
     */
    public Map<String, Object> fields() {
        Map<String, Object> fields = new TreeMap<>();
        for (Floor floor : floors) {
            fields.put(
                    floor.timeline().toString(),
                    new TreeMap<>(Map.of(
                            floor.synchronous() ? "synchronous" : "asynchronous",
                            floor.position().toString(),
                            "written",
                            floor.written().toString())));
        }
        if (acceptedBefore > 0) {
            fields.put("accepted_before", Long.toString(acceptedBefore));
        }
        return fields;
    }

    /** Parses {@link #fields}, and leaves out whatever is invalid. */
    public static Floors of(Map<?, ?> fields) {
        List<Floor> floors = new ArrayList<>();
        fields.forEach((key, value) -> {
            if (value instanceof Map<?, ?> floor) {
                parseFloor(key, floor).ifPresent(floors::add);
            }
        });
        return new Floors(
                floors,
                timeline(fields.get("accepted_before")).map(Timeline::number).orElse(0L));
    }

    private static Optional<Floor> parseFloor(@Nullable Object key, Map<?, ?> fields) {
        boolean synchronous = fields.containsKey("synchronous");
        Optional<Timeline> timeline = timeline(key);
        if (timeline.isEmpty()) {
            return Optional.empty();
        }
        Optional<Lsn> position = lsn(fields.get(synchronous ? "synchronous" : "asynchronous"));
        if (position.isEmpty()) {
            return Optional.empty();
        }
        return lsn(fields.get("written"))
                .map(written -> new Floor(timeline.get(), position.get(), written, synchronous));
    }

    private static Optional<Timeline> timeline(@Nullable Object value) {
        return value instanceof String text && TIMELINE.matcher(text).matches()
                ? Timeline.of(Long.parseLong(text))
                : Optional.empty();
    }

    private static Optional<Lsn> lsn(@Nullable Object value) {
        return value instanceof String text && LSN.matcher(text).matches()
                ? Optional.of(Lsn.parse(text))
                : Optional.empty();
    }
}
