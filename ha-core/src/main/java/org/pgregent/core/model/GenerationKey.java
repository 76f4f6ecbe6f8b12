package org.pgregent.core.model;

import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** The /regent_generation key: the cluster's {@link Generation}, and the last request for another one. All values are strings. */
public record GenerationKey(SortedMap<String, String> fields) {
    public static final GenerationKey NONE = new GenerationKey(new TreeMap<>());

    public enum Field {
        GENERATION,
        /** The nodes that had the generation's data at its commit. */
        HOLDERS,
        /** The holder that keeps its former data, as a way back. */
        HELD,
        /** The bytes of WAL per second that were predicted for the time of the hold. */
        HELD_WAL_RATE,
        /** The LSN, as a number, and the time, in seconds since 1970, at which the held standby joins by itself. */
        HELD_UNTIL_LSN,
        HELD_UNTIL,

        /** The ID that the requested generation gets. The next request replaces this field and all below. */
        CHANGE,
        KIND,
        STAGE,
        /** The leader that stops the primary. Empty if there was no primary at the time of the request. */
        COORDINATOR,
        /** The node that produces the new data, which the other members fetch. */
        SOURCE,
        /** The nodes that must all have the new data. The operator knows that any other will be cloned. */
        MEMBERS,
        /** For how long the database may be down before the change is aborted. */
        PAUSE_SECONDS,
        NO_DRAIN,
        VERSION,
        /** The timeline that a restored copy must begin. */
        TIMELINE,
        /** The standby to hold, and for how much WAL and time. */
        HOLD,
        HOLD_BYTES,
        HOLD_SECONDS,
        /** The logical slots whose loss the operator has accepted. */
        LOST_SLOTS,
        /** The operator accepts that the code of ordinary users runs as a superuser. */
        TRUST_SCHEMA,
        /** The primary's shutdown checkpoint. */
        CHECKPOINT,
        /** The generation that the held standby's data becomes. */
        RETURN_TO,
        REASON;

        private String key() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    public enum Kind {
        RESTORE("restore"),
        UPGRADE("upgrade"),
        BACK("return to the former version");

        private final String description;

        Kind(String description) {
            this.description = description;
        }

        public String description() {
            return description;
        }
    }

    public enum Stage {
        /** The members do what they can while clients work. The coordinator then stops the primary. */
        PREPARING,
        /** All servers are stopped, and the new data is completed. Only from here is a commit possible. */
        CONVERTING,
        /** The holders install the new data, and their leader resets the other keys. */
        COMMITTED,
        STARTING,
        /** The primary runs, and clients are held until the standbys stream. */
        JOINING,
        DONE,
        ABORTED
    }

    public GenerationKey {
        fields = Collections.unmodifiableSortedMap(new TreeMap<>(fields));
    }

    public static GenerationKey of(Map<?, ?> json) {
        SortedMap<String, String> fields = new TreeMap<>();
        json.forEach((name, value) -> fields.put(String.valueOf(name), String.valueOf(value)));
        return new GenerationKey(fields);
    }

    /** Returns an empty string if the field is missing. */
    public String text(Field field) {
        return fields.getOrDefault(field.key(), "");
    }

    /** Returns zero if the field is missing. */
    public long number(Field field) {
        return text(field).matches("\\d{1,18}") ? Long.parseLong(text(field)) : 0;
    }

    public List<String> list(Field field) {
        return List.of(text(field).split("/"));
    }

    public List<NodeName> nodes(Field field) {
        return list(field).stream().filter(NodeName::isValid).map(NodeName::new).toList();
    }

    public boolean names(Field field, NodeName node) {
        return nodes(field).contains(node);
    }

    /** An empty value removes the field. A list is joined by slashes, which no name of a node contains. */
    public GenerationKey with(Field field, Object value) {
        String text = value instanceof List<?> list
                ? list.stream().map(String::valueOf).collect(Collectors.joining("/"))
                : value.toString();
        SortedMap<String, String> next = new TreeMap<>(fields);
        next.compute(field.key(), (same, old) -> text.isEmpty() ? null : text);
        return new GenerationKey(next);
    }

    /** Returns this key with a new request in place of the last one. */
    public GenerationKey requesting(Kind kind, Instant now) {
        GenerationKey next = NONE;
        for (Field field : EnumSet.range(Field.GENERATION, Field.HELD_UNTIL)) {
            next = next.with(field, text(field));
        }
        long last = Math.max(change(), generation().map(Generation::id).orElse(0L));
        return next.with(Field.CHANGE, Math.max(last + 1, now.toEpochMilli()))
                .with(Field.KIND, kind)
                .with(Field.STAGE, Stage.PREPARING);
    }

    public GenerationKey aborted(String reason) {
        return with(Field.STAGE, Stage.ABORTED).with(Field.REASON, reason);
    }

    public Optional<Generation> generation() {
        return Optional.ofNullable(fields.get(Field.GENERATION.key())).flatMap(Generation::parse);
    }

    public long change() {
        return number(Field.CHANGE);
    }

    public Kind kind() {
        return constant(Field.KIND, Kind.values(), Kind.RESTORE);
    }

    public Stage stage() {
        return constant(Field.STAGE, Stage.values(), Stage.DONE);
    }

    private <T extends Enum<T>> T constant(Field field, T[] all, T fallback) {
        return fields.isEmpty()
                ? fallback
                : Stream.of(all)
                        .filter(each -> each.name().equals(text(field)))
                        .findFirst()
                        .orElse(fallback);
    }

    /** Whether the change is neither committed nor aborted. */
    public boolean isUndecided() {
        return stage() == Stage.PREPARING || stage() == Stage.CONVERTING;
    }

    public boolean isUnderWay() {
        return stage() != Stage.DONE && stage() != Stage.ABORTED;
    }

    public Duration pause() {
        return Duration.ofSeconds(
                Math.min(number(Field.PAUSE_SECONDS), Duration.ofDays(1).toSeconds()));
    }

    @Override
    public String toString() {
        return fields.toString();
    }

    /** Returns the value of {@link Field#CHECKPOINT} for a stopped server. */
    public static String checkpointOf(PostgresView.Control control) {
        return control.checkpoint() + " on timeline " + control.latestTimeline() + " of system " + control.systemId();
    }

    public Lsn checkpoint() {
        String lsn = text(Field.CHECKPOINT).split(" ", 2)[0];
        return lsn.matches("\\p{XDigit}{1,8}/\\p{XDigit}{1,8}") ? Lsn.parse(lsn) : Lsn.ZERO;
    }

    /** Returns the last record of the replaced primary, if that was shut down cleanly. */
    public Optional<WalEnd> shutdownCheckpoint() {
        return Pattern.compile(" on timeline ([1-9]\\d{0,8}) ")
                .matcher(text(Field.CHECKPOINT))
                .results()
                .findFirst()
                .map(found -> new WalEnd(new Timeline(Long.parseLong(found.group(1))), checkpoint()));
    }

    /** Whether the servers of a committed generation are starting, for which clients still wait. */
    public boolean isStarting() {
        return stage() == Stage.STARTING || stage() == Stage.JOINING;
    }
}
