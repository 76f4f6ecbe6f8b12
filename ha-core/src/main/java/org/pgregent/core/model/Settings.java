package org.pgregent.core.model;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.pgregent.core.model.PostgresView.Slot;

/**
 * The dynamic configuration, read into what the rules use. Bad values give way to defaults, with a warning each.
 *
 * @param replicaStartTimeout {@code pg_ctl_timeout}: how long the start of a replica is waited for
 * @param permanentSlots the slots that the configuration names
 * @param ignoreSlots the entries of ignore_slots
 * @param primaryRaceBackoff after the loss of a leader, for how long replicas wait while its WAL still arrives
 * @param unsupported keys of modes this version cannot honour, present and switched on: with any of them this node never leads
 * @param warnings one sentence per value that was not taken as written
 */
public record Settings(
        Duration ttl,
        Duration loopWait,
        Duration retryTimeout,
        long maximumLagOnFailover,
        Duration primaryStartTimeout,
        Duration replicaStartTimeout,
        boolean paused,
        boolean failsafeMode,
        boolean usePgRewind,
        boolean useSlots,
        Duration memberSlotsTtl,
        int maxTimelinesHistory,
        boolean removeDataOnRewindFailure,
        boolean removeDataOnDivergence,
        PermanentSlots permanentSlots,
        List<Map<?, ?>> ignoreSlots,
        Duration primaryRaceBackoff,
        SyncSettings sync,
        List<String> unsupported,
        PostgresSettings postgres,
        List<String> warnings) {

    public static final Duration CONTRACT_SHORTEST_TTL = Duration.ofSeconds(20);

    /** @param shortestTtl the least ttl allowed; with the contract's 20 s its other minimums hold too */
    public static Settings from(DynamicConfig config, Duration shortestTtl) {
        return new Reader(config, shortestTtl).read();
    }

    /** Why a new document cannot be used at all; the one before it stays in force then. */
    public static Optional<String> refusal(DynamicConfig config) {
        return DynamicChecks.refusal(config);
    }

    public Settings {
        ignoreSlots = List.copyOf(ignoreSlots);
        unsupported = List.copyOf(unsupported);
        warnings = List.copyOf(warnings);
    }

    /** PostgreSQL's settings in this cluster. After synchronous_mode is switched off, commits wait until the key sync is deleted. */
    public PostgresSettings postgresIn(ClusterView cluster) {
        Optional<SyncView> key = cluster.activeSync();
        if (!sync.isOn() && key.isEmpty()) {
            return postgres;
        }
        StandbyNames names = key.orElseGet(() -> SyncView.of(Map.of())).leastNames(sync);
        return postgres.with(new PostgresSettings.Synchronous(names, false, sync.strict()));
    }

    /** Whether an entry of ignore_slots matches this slot: every property that the entry gives must be that of the slot. */
    public boolean ignoresSlot(Slot slot) {
        Map<String, String> properties = new TreeMap<>();
        properties.put("name", slot.name());
        properties.put("type", slot.physical() ? "physical" : "logical");
        slot.logical().ifPresent(logical -> {
            properties.put("database", logical.database());
            properties.put("plugin", logical.plugin());
        });
        return ignoreSlots.stream().anyMatch(entry -> Stream.of("name", "type", "database", "plugin")
                .allMatch(property -> {
                    Object given = entry.get(property);
                    return given == null || given.toString().equals(properties.get(property));
                }));
    }

    /** Reads one document; holds the warnings while it does. */
    private static final class Reader {
        /** Some thirty years. The sum of a few such values still fits into a long of nanoseconds. */
        private static final long MOST_SECONDS = 1_000_000_000;

        private final Map<String, Object> document;
        private final Map<String, Object> postgresql;
        private final DynamicConfig config;
        private final long ttlMin;
        private final List<String> warnings = new ArrayList<>();

        Reader(DynamicConfig config, Duration shortestTtl) {
            this.config = config;
            this.document = config.document();
            this.postgresql = config.section("postgresql");
            this.ttlMin = shortestTtl.toSeconds();
        }

        Settings read() {
            warnings.addAll(DynamicChecks.warnings(config));
            long loopWait = within("loop_wait", 10, 1, MOST_SECONDS);
            long retryTimeout =
                    within("retry_timeout", 10, ttlMin < CONTRACT_SHORTEST_TTL.toSeconds() ? 1 : 3, MOST_SECONDS);
            long ttl = within("ttl", 30, ttlMin, MOST_SECONDS);
            if (loopWait + 2 * retryTimeout > ttl) {
                long askedLoop = loopWait;
                long askedRetry = retryTimeout;
                if (1 + 2 * retryTimeout > ttl) {
                    loopWait = 1;
                    retryTimeout = (ttl - 1) / 2;
                } else {
                    loopWait = ttl - 2 * retryTimeout;
                }
                warnings.add(
                        ("loop_wait %d + 2 * retry_timeout %d is above ttl %d, so a slow store could cost a healthy lease;"
                                        + " going on with loop_wait %d and retry_timeout %d. Raise ttl or lower one of the others.")
                                .formatted(askedLoop, askedRetry, ttl, loopWait, retryTimeout));
            }
            return new Settings(
                    Duration.ofSeconds(ttl),
                    Duration.ofSeconds(loopWait),
                    Duration.ofSeconds(retryTimeout),
                    within("maximum_lag_on_failover", 1_048_576, 0, Long.MAX_VALUE),
                    Duration.ofSeconds(within(
                            document.containsKey("primary_start_timeout")
                                    ? "primary_start_timeout"
                                    : "master_start_timeout",
                            300,
                            0,
                            MOST_SECONDS)),
                    Duration.ofSeconds(within(postgresql, "postgresql.pg_ctl_timeout", 60, 0, 86_400)),
                    bool(document, "pause", false),
                    bool(document, "failsafe_mode", false),
                    bool(postgresql, "use_pg_rewind", false),
                    bool(postgresql, "use_slots", true),
                    memberSlotsTtl(),
                    (int) within("max_timelines_history", 0, 0, Integer.MAX_VALUE),
                    bool(postgresql, "remove_data_directory_on_rewind_failure", false),
                    bool(postgresql, "remove_data_directory_on_diverged_timelines", false),
                    PermanentSlots.of(config),
                    ignoreSlots(),
                    Duration.ofSeconds(within("primary_race_backoff", 0, 0, MOST_SECONDS)),
                    sync(),
                    DynamicChecks.unsupported(config),
                    postgres(),
                    warnings);
        }

        private SyncSettings sync() {
            String stopTimeout =
                    document.containsKey("primary_stop_timeout") ? "primary_stop_timeout" : "master_stop_timeout";
            return new SyncSettings(
                    // A standby cluster has no commits of its own.
                    DynamicChecks.isStandbyCluster(config) ? SyncSettings.Mode.OFF : SyncSettings.Mode.of(config),
                    bool(document, "synchronous_mode_strict", false),
                    (int) within("synchronous_node_count", 1, 0, Integer.MAX_VALUE),
                    within("maximum_lag_on_syncnode", -1, -1, Long.MAX_VALUE),
                    Optional.of(Duration.ofSeconds(within(stopTimeout, 0, 0, MOST_SECONDS))));
        }

        private Duration memberSlotsTtl() {
            Object value = document.get("member_slots_ttl");
            if (value == null) {
                return Duration.ofMinutes(30);
            }
            Optional<Long> seconds = Conversions.integer(value, "s").filter(s -> s >= 0 && s <= MOST_SECONDS);
            if (seconds.isEmpty()) {
                warnings.add("member_slots_ttl is '" + value + "', not a time such as 30min; going on with 30min.");
            }
            return Duration.ofSeconds(seconds.orElse(1800L));
        }

        private List<Map<?, ?>> ignoreSlots() {
            List<Map<?, ?>> entries = new ArrayList<>();
            if (document.get("ignore_slots") instanceof List<?> list) {
                for (Object entry : list) {
                    if (entry instanceof Map<?, ?> map) {
                        entries.add(map);
                    }
                }
            }
            return entries;
        }

        private PostgresSettings postgres() {
            TreeMap<String, String> parameters = new TreeMap<>();
            if (postgresql.get("parameters") instanceof Map<?, ?> given) {
                given.forEach((name, value) -> {
                    if (value != null) {
                        parameters.put(name.toString().toLowerCase(Locale.ROOT), value.toString());
                    }
                });
            } else if (postgresql.get("parameters") != null) {
                warnings.add("postgresql.parameters is not a mapping of names to values; it is not used.");
            }
            List<String> hba = new ArrayList<>();
            if (postgresql.get("pg_hba") instanceof List<?> lines) {
                lines.stream().filter(Objects::nonNull).forEach(line -> hba.add(line.toString()));
            }
            Map<String, Object> rest = new TreeMap<>(postgresql);
            rest.remove("parameters");
            rest.remove("pg_hba");
            return new PostgresSettings(parameters, rest, hba);
        }

        private long within(String key, long otherwise, long min, long most) {
            return within(document, key, otherwise, min, most);
        }

        /** @param key with the name of the section before it, if that is one */
        private long within(Map<String, Object> section, String key, long otherwise, long min, long most) {
            Object value = section.get(key.substring(key.indexOf('.') + 1));
            if (value == null) {
                return otherwise;
            }
            Optional<Long> number = Conversions.integer(value, "");
            if (number.isEmpty()) {
                warnings.add(key + " is '" + value + "', not a whole number; going on with " + otherwise + ".");
                return otherwise;
            }
            if (number.get() < min) {
                warnings.add(key + " is " + number.get() + ", the least is " + min + "; going on with that.");
                return min;
            }
            if (number.get() > most) {
                warnings.add(key + " is " + number.get() + ", the most is " + most + "; going on with that.");
                return most;
            }
            return number.get();
        }

        private static boolean bool(Map<String, Object> map, String key, boolean otherwise) {
            Object value = map.get(key);
            return value == null ? otherwise : Conversions.bool(value).orElse(otherwise);
        }
    }

    /** Modes that come with a later version and that the former configuration did not ask for. */
    public static List<String> newlyAsked(DynamicConfig former, DynamicConfig present) {
        List<String> before = DynamicChecks.unsupported(former);
        return DynamicChecks.unsupported(present).stream()
                .filter(mode -> !before.contains(mode))
                .toList();
    }
}
